// What is shown in place of data: while it loads, when there is none, and when it cannot be read.
import type { ComponentChildren } from "preact";
import type { ApiError } from "../api/client";
import type { Loaded } from "../api/resource";
import { sentence, visible } from "../model/format";
import type { Tone } from "../model/health";
import { Icon, type IconName } from "./icon";

export function Notice({ tone, title, children }: { tone: Tone; title?: string; children?: ComponentChildren }) {
    return (
        <div class={`notice tone-${tone}`} role={tone === "bad" ? "alert" : undefined}>
            <Icon name={tone} />
            <div>{title && <strong>{title} </strong>}{children}</div>
        </div>
    );
}

export function Empty({ icon, title, children }: { icon: IconName; title: string; children?: ComponentChildren }) {
    return <div class="empty"><Icon name={icon} /><strong>{title}</strong><div>{children}</div></div>;
}

export function Loading({ what }: { what: string }) {
    return <div class="loading" role="status"><Icon name="busy" />Loading {what}…</div>;
}

function adviceFor({ status }: ApiError): string {
    if (status === 0) return "Check that the manager, or swarm ui, is running. This page keeps trying.";
    if (status === 403) return "Ask an admin for a token with more rights.";
    if (status === 404) return "It may have been removed, or be outside your stacks.";
    return status === 429 || status >= 500 ? "This page keeps trying." : "";
}

export function Failure({ what, error, retry }: { what: string; error: ApiError; retry: () => void }) {
    return (
        <div role="alert">
            <Empty icon="bad" title={`Cannot load ${what}`}>
                <p>{sentence(visible(error.message))} {adviceFor(error)}</p>
                <button type="button" onClick={retry}>Try again</button>
            </Empty>
        </div>
    );
}

interface AwaitProps<T> {
    resource: Loaded<T>;
    /** As in "Loading the nodes". */
    what: string;
    children: (data: T) => ComponentChildren;
}

/** Data that can no longer be read stays, with a warning. */
export function Await<T>({ resource: { data, error, reload }, what, children }: AwaitProps<T>) {
    if (data === undefined) return error ? <Failure what={what} error={error} retry={reload} /> : <Loading what={what} />;
    return (
        <>
            {error && <Notice tone="warn" title="This may be out of date.">{sentence(visible(error.message))} {adviceFor(error)}</Notice>}
            {children(data)}
        </>
    );
}

// The frame of a page: its heading, tabs and cards.
import type { ComponentChildren } from "preact";
import { useEffect, useId } from "preact/hooks";
import { useSwarmName } from "../api/queries";
import { href } from "../app/router";
import { visible } from "../model/format";
import type { Health } from "../model/health";
import { Status } from "./text";

interface PageProps {
    title: string;
    /** The pages above this one: a label and a route each. */
    parents?: [string, ...string[]][];
    health?: Health;
    summary?: ComponentChildren;
    actions?: ComponentChildren;
    children: ComponentChildren;
}

export function Page({ title, parents, health, summary, actions, children }: PageProps) {
    const swarm = useSwarmName();
    useEffect(() => void (document.title = `${swarm} · ${visible(title)}`), [swarm, title]); // a narrow tab shows only the start
    return (
        <>
            <div class="page-head">
                <div>
                    {parents && (
                        <nav class="breadcrumbs" aria-label="Breadcrumbs">
                            {parents.map(([label, ...route]) => <a href={href(...route)}>{visible(label)}</a>)}
                        </nav>
                    )}
                    <div class="page-title"><h1>{visible(title)}</h1>{health && <Status {...health} />}</div>
                    {summary && <p class="muted">{summary}</p>}
                </div>
                {actions && <div class="actions">{actions}</div>}
            </div>
            {children}
        </>
    );
}

export interface Tab {
    /** The last segment of its route; "" for the first tab. */
    id: string;
    label: string;
    render: () => ComponentChildren;
}

export function Tabs({ base, current, tabs }: { base: string[]; current?: string; tabs: (Tab | false)[] }) {
    const shown = tabs.filter((tab) => tab !== false);
    const active = shown.find((tab) => tab.id === current) ?? shown[0];
    return (
        <>
            <nav class="tabs" aria-label="Sections">
                {shown.map((tab) => (
                    <a key={tab.id} href={tab.id ? href(...base, tab.id) : href(...base)} aria-current={tab === active ? "page" : undefined}>
                        {tab.label}
                    </a>
                ))}
            </nav>
            <div class="column" key={active.id}>{active.render()}</div>
        </>
    );
}

export function Card({ title, actions, children }: { title?: string; actions?: ComponentChildren; children: ComponentChildren }) {
    const id = useId();
    return (
        <section class="card" aria-labelledby={title ? id : undefined}>
            {title && <div class="card-head"><h2 id={id}>{visible(title)}</h2>{actions && <div class="actions">{actions}</div>}</div>}
            {children}
        </section>
    );
}

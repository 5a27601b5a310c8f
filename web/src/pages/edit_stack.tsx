// Opens the compose files of a stack's last revision, unless the stack is no longer what they say.
import { useState } from "preact/hooks";
import { get, path } from "../api/client";
import { useResource } from "../api/resource";
import type { Source } from "../api/stack_command";
import { href } from "../app/router";
import { visible } from "../model/format";
import { Card, Page } from "../ui/page";
import { Await, Empty, Notice } from "../ui/states";
import { DeployPage } from "./deploy";

interface Stored {
    Revision: number;
    Outcome: string;
    Good: boolean;
    Source?: Omit<Source, "Revision">;
    /** What differs from the revision, by service. */
    Drift?: Record<string, string[]>;
}

/** Null if the stack has no revision. */
async function loadStored(stack: string, signal: AbortSignal): Promise<Stored | null> {
    const revisions = await get<unknown[]>(path`/swarm.v1/stacks/${stack}`, signal);
    return revisions.length === 0 ? null : get<Stored>(path`/swarm.v1/stacks/${stack}/source`, signal);
}

function Drift({ stack, stored, onOpen }: { stack: string; stored: Stored; onOpen: () => void }) {
    const { Revision: number, Outcome: outcome, Good: isGood, Drift: drift = {} } = stored;
    return (
        <div class="card-body">
            <Notice tone="warn" title="The stored file is not what runs.">
                {isGood
                    ? `Since revision ${number}, the stack was changed without a file: by Docker's CLI, a change of a service, or a stop.`
                    : `The outcome of revision ${number} is "${outcome}", and the services differ from it.`}
            </Notice>
            <ul aria-label="Differences">
                {Object.entries(drift).map(([name, reasons]) => <li key={name}><strong>{visible(name)}</strong><small class="detail">{visible(reasons.join("; "))}</small></li>)}
            </ul>
            <p class="muted">Applying the file of revision {number} would undo these differences.</p>
            <div class="actions">
                <a class="button primary" href={href("deploy", stack)}>Deploy the current file</a>
                <button type="button" onClick={onOpen}>Edit revision {number} anyway</button>
            </div>
        </div>
    );
}

export function EditStackPage({ stack }: { stack: string }) {
    const [visitId] = useState(Math.random); // in the key, so that an earlier visit's file is never shown
    const resource = useResource({ key: `source ${stack} ${visitId}`, load: (signal) => loadStored(stack, signal), pollMs: Infinity });
    const [acceptsDrift, setAcceptsDrift] = useState(false);
    const stored = resource.data;
    if (stored?.Source && (acceptsDrift || Object.keys(stored.Drift ?? {}).length === 0)) {
        return <DeployPage key={stack} stack={stack} source={{ ...stored.Source, Revision: stored.Revision }} />;
    }
    return (
        <Page title={`Edit ${stack}`} parents={[["Stacks", "stacks"], [stack, "stacks", stack]]}>
            <Card>
                <Await resource={resource} what="the compose file">
                    {(stored) => (stored?.Source ? <Drift stack={stack} stored={stored} onOpen={() => setAcceptsDrift(true)} /> : (
                        <Empty icon="stacks" title="No compose file is stored">
                            Docker's CLI or an older version deployed this stack, or its deploy warned that it could not store the file.{" "}
                            <a href={href("deploy", stack)}>Deploy the file</a> once, here or with <code>swarm stack deploy</code>.
                        </Empty>
                    ))}
                </Await>
            </Card>
        </Page>
    );
}

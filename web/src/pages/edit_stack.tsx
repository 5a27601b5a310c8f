// Opens the compose files of a stack's last revision, unless the stack is no longer what they say.
import { useState } from "preact/hooks";
import { get, path } from "../api/client";
import { useResource } from "../api/resource";
import { type Source, runStackCommand } from "../api/stack_command";
import { useRights } from "../app/rights";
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
    /** Drift comes from a plan of the unchanged files. */
    isPlanned?: boolean;
}

/** What the unchanged files would change. The managers compare only the revision's services with those that run. */
async function plannedDrift(stack: string, source: Source, signal: AbortSignal): Promise<Record<string, string[]>> {
    const drift: Record<string, string[]> = {}, messages: string[] = [];
    for await (const event of runStackCommand(stack, { Command: "plan", Source: source }, signal)) {
        if (event.Event === "message") messages.push(event.Text);
        if (event.Event === "exit" && event.ExitCode !== 0) drift["The plan has failed"] = messages;
        if (event.Event !== "plan") continue;
        for (const { Kind, Name, Action, Reasons = [] } of event.Changes) {
            if (Action !== "none" && Action !== "keep") drift[`${Kind} ${Name}`] = [Action, ...Reasons];
        }
    }
    return drift;
}

/** Null if the stack has no revision. */
async function loadStored(stack: string, isAdmin: boolean, signal: AbortSignal): Promise<Stored | null> {
    const revisions = await get<unknown[]>(path`/swarm.v1/stacks/${stack}`, signal);
    if (revisions.length === 0) return null;
    const stored = await get<Stored>(path`/swarm.v1/stacks/${stack}/source`, signal);
    if (!isAdmin || stored.Source?.LimitedWriter === undefined) return stored;
    const planned = await plannedDrift(stack, { ...stored.Source, Revision: stored.Revision }, signal);
    return Object.keys(planned).length === 0 ? stored : { ...stored, Drift: planned, isPlanned: true };
}

function Drift({ stack, stored, onOpen }: { stack: string; stored: Stored; onOpen: () => void }) {
    const { Revision: number, Outcome: outcome, Good: isGood, Drift: drift = {} } = stored;
    return (
        <div class="card-body">
            <Notice tone="warn" title="The stored file is not what runs.">
                {stored.isPlanned
                    ? `${visible(stored.Source?.LimitedWriter ?? "")} stored it with fewer rights than yours. Read it and its variables before you apply it.`
                    : isGood
                    ? `Since revision ${number}, the stack was changed without a file: by Docker's CLI, a change of a service, or a stop.`
                    : `The outcome of revision ${number} is "${outcome}", and the services differ from it.`}
            </Notice>
            <ul aria-label="Differences">
                {Object.entries(drift).map(([name, reasons]) => <li key={name}><strong>{visible(name)}</strong><small class="detail">{visible(reasons.join("; "))}</small></li>)}
            </ul>
            <p class="muted">Applying the file of revision {number} would {stored.isPlanned ? "make these changes" : "undo these differences"}.</p>
            <div class="actions">
                <a class="button primary" href={href("deploy", stack)}>Deploy the current file</a>
                <button type="button" onClick={onOpen}>Edit revision {number} anyway</button>
            </div>
        </div>
    );
}

export function EditStackPage({ stack }: { stack: string }) {
    const [visitId] = useState(Math.random); // in the key, so that an earlier visit's file is never shown
    const { administerSwarm } = useRights();
    const resource = useResource({ key: `source ${stack} ${visitId}`, load: (signal) => loadStored(stack, administerSwarm, signal), pollMs: Infinity });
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

// The deploys and outages that a plot marks, from the entries of the swarm's timeline.

export interface TimelineEntry {
    Time: string;
    Phase: "event" | "begin" | "end";
    Kind: string;
    Message: string;
    Subject?: string;
    ServiceID?: string;
    NodeID?: string;
    Stack?: string;
    Who?: string;
    Count?: number;
    LastTime?: string;
    Began?: string;
}

export interface Mark {
    kind: "deploy" | "crash" | "outage";
    /** In Unix seconds. They differ in an outage and in repeated events; `to` is Infinity while an outage lasts. */
    from: number;
    to: number;
    count: number;
    text: string;
}

const KINDS = new Map<string, Mark["kind"]>([
    ["deploy", "deploy"], ["rollback", "deploy"], ["crash", "crash"], ["oom", "crash"],
    ...["node-down", "quorum-lost", "crash-loop", "replicas-missing", "disk"].map((kind) => [kind, "outage"] as const),
]);
const MEMBERS = { service: "ServiceID", stack: "Stack", node: "NodeID" } as const;

function markOf(entry: TimelineEntry, kind: Mark["kind"]): Mark {
    const { Time: time, Began: began = time, LastTime: last = time, Subject: subject, Message: message, Who: who, Count: count = 1 } = entry;
    const text = [subject, message, who && `(by ${who})`, count > 1 && `(${count} times)`].filter(Boolean).join(" ");
    return { kind, from: Date.parse(began) / 1000, to: entry.Phase === "begin" ? Infinity : Date.parse(entry.Phase === "end" ? time : last) / 1000, count, text };
}

/** Newest first. An incident is taken from its end, or from `open`. A lost quorum concerns all: no samples are taken then. */
export function marksOf(entries: TimelineEntry[], open: TimelineEntry[], of: keyof typeof MEMBERS, id: string): Mark[] {
    return [...open, ...entries.filter((entry) => entry.Phase !== "begin")]
        .filter((entry) => entry[MEMBERS[of]] === id || entry.Kind === "quorum-lost")
        .flatMap((entry) => {
            const kind = KINDS.get(entry.Kind);
            return kind === undefined ? [] : [markOf(entry, kind)];
        })
        .sort((a, b) => b.from - a.from);
}

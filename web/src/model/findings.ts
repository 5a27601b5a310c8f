// The leader judges the swarm. As in `swarm doctor`, only the quorum and a measurement of the data path are added here.
import type { Quorum } from "../api/types";
import { byName, groupBy } from "./format";

export interface Finding {
    Check: string;
    Level: "ok" | "warning" | "error";
    Message: string;
    Remedy: string;
    /** Empty if it is about the whole swarm. */
    Node: string;
}

export interface DataPath {
    Ways: { From: string; To: string; Problem: string }[];
    Silent: { Node: string; Why: string }[];
}

function warning(Check: string, Message: string, Remedy: string, Node = ""): Finding {
    return { Check, Level: "warning", Message, Remedy, Node };
}

function error(Check: string, Message: string, Remedy: string, Node = ""): Finding {
    return { Check, Level: "error", Message, Remedy, Node };
}

export function quorumFindings({ HasQuorum, Managers }: Quorum, nodeCount?: number): Finding[] {
    const findings = Managers.filter((manager) => !manager.Answers).map((manager) =>
        error("quorum", "this manager does not answer", "start it; if it is permanently lost: swarm node demote NODE", manager.Hostname || manager.Addr));
    if (!HasQuorum) findings.push(error("quorum", "the managers have no quorum", "swarm recover"));
    if (Managers.length === 2 && nodeCount !== 2) findings.push(warning("quorum", "two managers are no safer than one", "swarm node promote NODE"));
    return findings;
}

export function dataPathFindings({ Ways, Silent }: DataPath): Finding[] {
    return [
        ...Ways.filter((way) => way.Problem !== "").map((way) => error("data path", `to ${way.To}: ${way.Problem}`, "swarm network probe --all", way.From)),
        ...Silent.map(({ Node, Why }) => warning("data path", `it was not measured: ${Why}`, "on that node: swarm doctor", Node)),
    ];
}

/** The problems, errors first. What several nodes have in common is one entry. */
export function mergeFindings(findings: Finding[]): (Finding & { nodes: string[] })[] {
    const groups = groupBy(findings.filter((finding) => finding.Level !== "ok"), (f) => JSON.stringify([f.Level, f.Check, f.Message]));
    return [...groups.values()]
        .map((group) => ({ ...group[0], nodes: group.flatMap((finding) => finding.Node || []).sort(byName) }))
        .sort((a, b) => Number(b.Level === "error") - Number(a.Level === "error"));
}

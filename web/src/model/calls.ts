// Who may call whom on one network, from GET /swarm.v1/network-policies.
import { byName } from "./format";

export interface Peer {
    Kind: string;
    Name: string;
    Missing?: boolean;
}

export interface Member {
    ID: string;
    Name: string;
    Stack: string;
    Networks: { ID: string; Name: string }[];
    Policy: null | {
        Rules: { Ports: string; From: Peer[] }[];
        Refused: { Kind: string; Caller: string; Network: string; Port: string; Count: number; LastAt: string }[];
        RefusedTotal: number;
        UnenforcedOn: string[];
    };
}

/** The key of the caller that stands for everything on the network. */
export const ANYONE = "any:";
const PUBLISHED = "published:";

export interface Endpoint {
    key: string;
    label: string;
    note: string;
}

export interface Call {
    from: string;
    to: string;
    /** Empty if it is only refused. */
    ports: string[];
    refused: number;
}

export interface CallGraph {
    /** Every member, and the other callers that a rule or a refusal names. */
    callers: Endpoint[];
    callees: (Endpoint & { isOpen: boolean })[];
    calls: Call[];
}

function serviceKey(name: string): string {
    return `service:${name}`;
}

/** A service that is not on this network cannot call over it. */
function callersOf({ Kind: kind, Name: name }: Peer, members: Member[]): string[] {
    if (kind === "stack") return members.filter((member) => member.Stack === name).map((member) => serviceKey(member.Name));
    if (kind === "service") return members.some((member) => member.Name === name) ? [serviceKey(name)] : [];
    return [`${kind}:${name}`];
}

function outsider(key: string): Endpoint {
    const [kind, ...name] = key.split(":");
    if (key === PUBLISHED) return { key, label: "Outside clients", note: "published ports" };
    return { key, label: name.join(":") || "Other callers", note: kind === "other" ? "" : kind };
}

/** `published` has the names of the services that publish a port. `everyone` also has the members that are not drawn. */
export function callGraph(network: string, members: Member[], published: Set<string>, everyone = members): CallGraph {
    const calls = new Map<string, Call>();
    function callOf(from: string, to: string): Call {
        const key = JSON.stringify([from, to]);
        const call = calls.get(key) ?? { from, to, ports: [], refused: 0 };
        calls.set(key, call);
        return call;
    }
    const sorted = [...members].sort((a, b) => byName(a.Name, b.Name));
    for (const { Name: name, Policy: policy } of sorted) {
        const to = serviceKey(name);
        if (policy === null) callOf(ANYONE, to).ports.push("all");
        if (policy === null && published.has(name)) callOf(PUBLISHED, to).ports.push("published");
        for (const rule of policy?.Rules ?? []) {
            for (const from of new Set(rule.From.flatMap((peer) => callersOf(peer, everyone)))) callOf(from, to).ports.push(rule.Ports);
        }
        for (const refusal of policy?.Refused ?? []) {
            if (refusal.Network === network) callOf(`${refusal.Kind}:${refusal.Caller}`, to).refused += refusal.Count;
        }
    }
    const services = sorted.map((member) => ({ key: serviceKey(member.Name), label: member.Name, note: "" }));
    const known = new Set([ANYONE, ...services.map((service) => service.key)]);
    const outsiders = new Set([...calls.values()].map((call) => call.from).filter((key) => !known.has(key)));
    const noteOf = ({ Policy: policy }: Member) => {
        const ports = new Set(policy?.Rules.filter((rule) => rule.From.length > 0).map((rule) => (rule.Ports === "all" ? "all ports" : rule.Ports)));
        return policy === null ? "no policy: all ports" : [...ports].join(", ") || "nobody may call it";
    };
    return {
        callers: [...services, ...[...outsiders].map(outsider)],
        callees: sorted.map((member, i) => ({ ...services[i], note: noteOf(member), isOpen: member.Policy === null })),
        calls: [...calls.values()],
    };
}

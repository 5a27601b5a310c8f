import assert from "node:assert/strict";
import { test } from "node:test";
import { ANYONE, type Member, type Peer, callGraph } from "./calls";

function member(Name: string, Stack: string, from?: Peer[], Refused: NonNullable<Member["Policy"]>["Refused"] = []): Member {
    return { ID: Name, Name, Stack, Networks: [], Policy: from ? { Rules: [{ Ports: "80/tcp", From: from }], Refused, RefusedTotal: 0, UnenforcedOn: [] } : null };
}

function allowed(members: Member[], published: string[] = []): string[] {
    return callGraph("net", members, new Set(published)).calls.filter((call) => call.ports.length > 0).map(({ from, to }) => `${from} ${to}`).sort();
}

test("a service without a policy is open to the network, and to the outside if it publishes a port", () => {
    assert.deepEqual(allowed([member("a", ""), member("b", "")], ["b"]), [`${ANYONE} service:a`, `${ANYONE} service:b`, "published: service:b"]);
});

test("a stack stands for its members, and a service on another network cannot call", () => {
    const db = member("db", "data", [{ Kind: "stack", Name: "shop" }, { Kind: "service", Name: "elsewhere" }]);
    assert.deepEqual(allowed([db, member("web", "shop", []), member("blog", "news", [])], ["db"]), ["service:web service:db"]);
});

test("refusals on this network are counted, and their callers appear", () => {
    const refusal = (Network: string, Count: number) => ({ Kind: "address", Caller: "fd00::9", Network, Port: "80/tcp", Count, LastAt: "" });
    const graph = callGraph("net", [member("db", "", [], [refusal("net", 2), refusal("net", 3), refusal("other", 100)])], new Set());
    assert.deepEqual(graph.calls, [{ from: "address:fd00::9", to: "service:db", ports: [], refused: 5 }]);
    assert.deepEqual(graph.callers.map((caller) => caller.label), ["db", "fd00::9"]);
    assert.equal(graph.callees[0].note, "nobody may call it");
});

test("a caller that is not among the drawn services keeps its arrow", () => {
    const db = member("db", "", [{ Kind: "service", Name: "api" }]);
    const graph = callGraph("net", [db], new Set(), [db, member("api", "")]);
    assert.deepEqual(graph.calls.map((call) => call.from), ["service:api"]);
    assert.deepEqual(graph.callers.map((caller) => caller.label), ["db", "api"]);
});

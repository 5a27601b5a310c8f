import assert from "node:assert/strict";
import { test } from "node:test";
import type { NodeRow, Quorum, ServiceHealth, ServiceRow } from "../api/types";
import { backupFindings, hostFindings, managerFindings, mergeFindings, offsiteFindings, serviceFindings } from "./findings";
import { bytes, relativeTime } from "./format";
import { quorumHealth, serviceHealth, stacksOf } from "./health";

function service(State: string, Level: ServiceHealth["Level"], running: number, desired: number, more: Partial<ServiceRow> = {}): ServiceRow {
    const ServiceStatus = { RunningTasks: running, DesiredTasks: desired, CompletedTasks: 1, Health: { State, Level, Message: "crashes" } };
    return { ID: "", Name: "web", Image: "", Mode: "replicated", UpdatedAt: "", PendingTasks: 0, ServiceStatus, ...more };
}

test("a service is green only on the manager's word, whatever its counts", () => {
    const ofOlderManager = service("", "ok", 1, 1, { ServiceStatus: { RunningTasks: 1, DesiredTasks: 1, CompletedTasks: 0 } });
    const services = [service("healthy", "ok", 1, 1), service("crash-loop", "error", 1, 1), service("updating", "ok", 1, 1), ofOlderManager];
    assert.deepEqual(services.map(serviceHealth).map(({ tone, label }) => `${tone} ${label}`), ["good Running", "bad Crash loop", "busy Updating", "idle Not known"]);
    assert.deepEqual(serviceFindings(services).map(({ Level }) => Level), ["error", "warning"]);
});

test("a stack of any name has the state of its worst service, and does not count jobs", () => {
    const Stack = "__proto__";
    const stacks = stacksOf([
        service("healthy", "ok", 2, 2, { Stack }), service("down", "error", 0, 1, { Stack }),
        service("completed", "ok", 0, 5, { Stack, Mode: "global-job" }), service("healthy", "ok", 1, 1),
    ]);
    assert.deepEqual(stacks.map(({ name, health, running, desired }) => [name, health.label, running, desired]), [[Stack, "Degraded", 2, 3]]);
});

test("only one of an even number of managers may be without a vote", () => {
    const named = (votes: boolean[]) => managerFindings(
        { Voters: votes.filter(Boolean).length, Managers: votes.map((Voter, i) => ({ ID: `${i}`, Voter, Answers: true })) } as Quorum,
        votes.map((_, i) => ({ ID: `${i}`, Hostname: `h${i}`, Role: "manager", ManagerStatus: { Reachability: "reachable" } }) as NodeRow),
    ).map((finding) => finding.node);
    assert.deepEqual([named([true, false]), named([true, false, false])], [[], ["h1", "h2"]]);
});

test("the quorum says how many more managers may fail", () => {
    const spare = (voters: number, answering: number) => quorumHealth({
        HasQuorum: true, Voters: voters, Managers: Array.from({ length: voters }, (_, i) => ({ Voter: true, Answers: i < answering })),
    } as Quorum).spare;
    assert.deepEqual([spare(1, 1), spare(2, 2), spare(3, 3), spare(3, 2), spare(4, 4), spare(5, 5)], [0, 0, 1, 0, 1, 2]);
});

test("a finding that hosts share is one entry, and errors come first", () => {
    const nodes = ["a", "b", "c"].map((name) => ({ ID: name, Hostname: name, State: name === "c" ? "down" : "ready" }) as NodeRow);
    const finding = (Level: "ok" | "warning" | "error") => ({ Check: Level, Level, Message: "", Remedy: "" });
    const merged = mergeFindings(hostFindings({ Nodes: [
        { ID: "a", Answered: true, Findings: [finding("warning")], PeerFindings: [finding("ok")] },
        { ID: "b", Answered: true, Findings: [finding("warning"), finding("error")], ClockOffsetMs: -1500 },
        { ID: "c", Answered: false },
    ] }, nodes));
    assert.deepEqual(merged.map(({ Check, nodes }) => [Check, nodes]), [["error", ["b"]], ["warning", ["a", "b"]], ["clock", ["b"]]]);
});

test("sizes and times are short", () => {
    assert.deepEqual([0, 999, 1536, 200 * 2 ** 20].map(bytes), ["0 B", "999 B", "1.5 KiB", "200 MiB"]);
    const now = Date.parse("2026-03-02T09:00:00Z");
    assert.deepEqual(["2026-03-02T09:00:03.123456789Z", "2026-03-02T08:58:30Z", "2026-03-05T10:00:00Z"].map((time) => relativeTime(time, now)),
        ["just now", "1 min ago", "in 3 d"]);
});

test("an off-site backup that fails is an error, and one that is scheduled stands in for the managers' own", () => {
    const findings = offsiteFindings({ State: "failed", Problem: "it failed", Warning: "no restic" });
    assert.deepEqual(findings.map(({ Level, Message }) => `${Level}: ${Message}`), ["error: it failed", "warning: no restic"]);
    assert.deepEqual(offsiteFindings({ State: "ok", Problem: "", Warning: "" }), []);
    assert.deepEqual((["off", "ok"] as const).map((State) => backupFindings({ Schedule: null, Managers: [] }, 0, { State }).length), [1, 0]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { NodeRow, Quorum, ServiceRow } from "../api/types";
import { hostFindings, mergeFindings } from "./findings";
import { bytes, relativeTime } from "./format";
import { quorumHealth, serviceHealth, stacksOf } from "./health";

function service(running: number, desired: number, more: Partial<ServiceRow> = {}): ServiceRow {
    const ServiceStatus = { RunningTasks: running, DesiredTasks: desired, CompletedTasks: 1 };
    return { ID: "", Name: "", Image: "", Mode: "replicated", UpdatedAt: "", PendingTasks: 0, ServiceStatus, ...more };
}

test("a service's state follows from its tasks, unless it is being updated", () => {
    const services = [
        service(3, 3, { UpdateState: "completed" }), service(1, 3), service(0, 3), service(0, 0), service(2, 3, { PendingTasks: 1 }),
        service(2, 3, { UpdateState: "updating" }), service(0, 1, { Mode: "replicated-job" }),
    ];
    assert.deepEqual(services.map((s) => serviceHealth(s).label), ["Running", "Degraded", "Down", "Stopped", "Pending", "Updating", "Completed"]);
});

test("a stack of any name has the state of its worst service, and does not count jobs", () => {
    const Stack = "__proto__";
    const stacks = stacksOf([service(2, 2, { Stack }), service(0, 1, { Stack }), service(0, 5, { Stack, Mode: "global-job" }), service(1, 1)]);
    assert.deepEqual(stacks.map(({ name, health, running, desired }) => [name, health.label, running, desired]), [[Stack, "Degraded", 2, 3]]);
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

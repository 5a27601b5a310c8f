import assert from "node:assert/strict";
import { test } from "node:test";
import { marksOf, type TimelineEntry } from "./marks";

const at = (seconds: number) => new Date(seconds * 1000).toISOString();
const web = { ServiceID: "s1", Stack: "shop", Subject: "web" };

test("an incident is one mark, from its beginning to its end or for as long as it lasts", () => {
    const loop = { ...web, Kind: "crash-loop", Message: "is in a crash loop" };
    const again: TimelineEntry = { ...loop, Phase: "begin", Time: at(50) };
    const entries: TimelineEntry[] = [again, { ...loop, Phase: "end", Began: at(10), Time: at(20) }, { ...loop, Phase: "begin", Time: at(10) }];
    assert.deepEqual(marksOf(entries, [again], "service", "s1").map(({ kind, from, to }) => [kind, from, to]), [["outage", 50, Infinity], ["outage", 10, 20]]);
});

test("a plot has the marks of its own subject, and those of a lost quorum", () => {
    const entries: TimelineEntry[] = [
        { ...web, Phase: "event", Kind: "deploy", Time: at(4), Message: "was updated", Who: "ci" },
        { Phase: "end", Kind: "quorum-lost", Began: at(2), Time: at(3), Message: "the quorum was lost" },
        { ...web, NodeID: "n1", Phase: "event", Kind: "oom", Time: at(1), Message: "ran out of memory", Count: 3, LastTime: at(9) },
        { NodeID: "n1", Phase: "event", Kind: "election", Time: at(0), Message: "leads" },
    ];
    const texts = (of: "stack" | "node", id: string) => marksOf(entries, [], of, id).map((mark) => mark.text);
    assert.deepEqual(texts("stack", "shop"), ["web was updated (by ci)", "the quorum was lost", "web ran out of memory (3 times)"]);
    assert.deepEqual(texts("node", "n1"), ["the quorum was lost", "web ran out of memory (3 times)"]);
    assert.deepEqual(marksOf(entries, [], "node", "n1").map(({ from, to, count }) => [from, to, count]), [[2, 3, 1], [1, 9, 3]]);
    assert.deepEqual(texts("stack", "bank"), ["the quorum was lost"]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { jsonLines, listHead, logFrames } from "./streams";

async function* inChunks(data: Uint8Array | string, size: number) {
    const bytes = Buffer.from(data);
    for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
    const all = [];
    for await (const item of items) all.push(item);
    return all;
}

function frame(stream: number, text: string): Buffer {
    const head = Buffer.alloc(8);
    head[0] = stream;
    head.writeUInt32BE(Buffer.byteLength(text), 4);
    return Buffer.concat([head, Buffer.from(text)]);
}

test("JSON lines may be cut anywhere, also within a character", async () => {
    for (let size = 1; size < 30; size++) {
        assert.deepEqual(await collect(jsonLines(inChunks('\n{"a":"é€"}\n\n{"b":2}', size))), [{ a: "é€" }, { b: 2 }]);
    }
});

test("log frames may be cut anywhere, and a truncated one is not shown", async () => {
    const data = Buffer.concat([frame(1, "é\n"), frame(2, ""), frame(3, "x".repeat(300)), frame(1, "lost").subarray(0, 10)]);
    for (const size of [1, 3, 8, 9, 1000]) {
        assert.deepEqual((await collect(logFrames(inChunks(data, size)))).flat(),
            [{ stream: 1, text: "é\n" }, { stream: 2, text: "" }, { stream: 3, text: "x".repeat(300) }]);
    }
});

test("the head of a list ends between objects, whatever their strings contain", async () => {
    const items = [{ a: '"},{\\' }, { b: [1, { c: "]" }], d: "," }, { e: 3 }];
    for (const size of [1, 7, 1000]) {
        assert.deepEqual(await listHead(inChunks(JSON.stringify(items), size), 2), { items: items.slice(0, 2), isCut: true });
        assert.deepEqual(await listHead(inChunks(JSON.stringify(items), size), 3), { items, isCut: false });
    }
    assert.deepEqual(await listHead(inChunks("[]\n", 1), 2), { items: [], isCut: false });
});

test("the rest of a long list is not read", async () => {
    let read = 0;
    async function* endless() {
        for (yield Buffer.from("["); ; read++) yield Buffer.from("{},");
    }
    assert.equal((await listHead(endless(), 100)).items.length, 100);
    assert.equal(read, 99);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { differences } from "./diff";
import { incremented, jsonText, parseJson } from "./json";

test("a spec is written as it was read", () => {
    const text = '{"Hard":9223372036854775807,"All":[-9223372036854775808,9007199254740993,7,0.12345678901234566,1e+300],'
        + '"Env":["A=\\":9223372036854775807","\\\\",":12345678901234567890"],"__proto__":{"Unknown":null}}';
    assert.equal(jsonText(parseJson(text)), text);
});

test("a large integer counts as a number, and is incremented exactly", () => {
    const [expiry, force] = parseJson<number[]>("[315360000000000000, 17984321001234567]");
    assert.equal(expiry / 1e9, 315_360_000);
    assert.equal(jsonText([incremented(force), incremented(0)]), "[17984321001234568,1]");
});

test("large integers that round to the same number differ", () => {
    assert.deepEqual(differences(parseJson('{"N":9007199254740992}'), parseJson('{"N":9007199254740993}')),
        [{ field: "N", before: "9007199254740992", after: "9007199254740993" }]);
});

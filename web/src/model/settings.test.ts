import assert from "node:assert/strict";
import { test } from "node:test";
import type { ServiceSpec } from "../api/types";
import { jsonText, parseJson } from "./json";
import { applySettings, settingsOf } from "./settings";

const TEXT = '{"Name":"web","Unknown":9223372036854775807,"Mode":{},"TaskTemplate":{"ContainerSpec":{"Image":"web","Env":["BARE","A=b=\\r\\n"]},'
    + '"Resources":{"Limits":{"MemoryBytes":100000001,"NanoCPUs":1}}},"EndpointSpec":{"Mode":"vip"}}';

test("only what was changed in the form is written", () => {
    const spec = parseJson<ServiceSpec>(TEXT), before = settingsOf(spec);
    applySettings(spec, before, { ...before, variables: [...before.variables, { name: "C", value: "" }], limits: ["", ...before.limits.slice(1)] });
    assert.equal(jsonText(spec), TEXT.replace('\\n"]', '\\n","C="]').replace(',"NanoCPUs":1', ""));
});

test("somebody else's change is kept, or is a conflict", () => {
    const before = settingsOf(parseJson(TEXT)), latest = parseJson<ServiceSpec>(TEXT.replace("BARE", "THEIRS"));
    applySettings(latest, before, { ...before, ports: [{ Protocol: "tcp", TargetPort: 80, PublishMode: "host" }] });
    assert.match(jsonText(latest), /THEIRS.*"Mode":"vip","Ports"/);
    assert.throws(() => applySettings(latest, before, { ...before, variables: [] }), /changed the variables/);
});

test("a mount is saved with the options of its type alone", () => {
    const spec = parseJson<ServiceSpec>(TEXT), before = settingsOf(spec);
    const volume = { Type: "volume", Source: "data", Target: "/data", VolumeOptions: { Labels: { a: "b" } } };
    applySettings(spec, before, { ...before, mounts: [volume, { ...volume, Type: "tmpfs" }] });
    assert.deepEqual(spec.TaskTemplate.ContainerSpec?.Mounts, [volume, { Type: "tmpfs", Target: "/data" }]);
});

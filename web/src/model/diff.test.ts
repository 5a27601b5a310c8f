import assert from "node:assert/strict";
import { test } from "node:test";
import { differences } from "./diff";

test("changed, added and removed fields are listed by their paths", () => {
    assert.deepEqual(differences({ Task: { Image: "a:1", User: "root" }, Same: 0 }, { Task: { Image: "a:2", Init: false }, Same: 0 }), [
        { field: "Task.Image", before: "a:1", after: "a:2" },
        { field: "Task.Init", before: undefined, after: "false" },
        { field: "Task.User", before: "root", after: undefined },
    ]);
});

test("a variable is compared by its name", () => {
    assert.deepEqual(differences({ C: { Env: ["A=1", "B=x=y"] } }, { C: { Env: ["B=x=z", "A=1"] } }), [{ field: "C.Env.B", before: "x=y", after: "x=z" }]);
});

test("inserting a service does not change those after it", () => {
    const web = { Spec: { Name: "web", Replicas: 2 } };
    assert.deepEqual(differences({ Services: [web] }, { Services: [{ Spec: { Name: "db" } }, web] }),
        [{ field: "Services[db].Spec.Name", before: undefined, after: "db" }]);
});

test("items that share a key do not hide each other", () => {
    const ports = (protocol: string) => ({ Ports: [{ TargetPort: 53, Protocol: protocol }, { TargetPort: 53, Protocol: "udp" }] });
    assert.deepEqual(differences(ports("tcp"), ports("sctp")), [{ field: "Ports[0].Protocol", before: "tcp", after: "sctp" }]);
});

test("the order of arguments matters, and an empty value equals an absent one", () => {
    assert.equal(differences({ Args: ["a", "b"] }, { Args: ["b", "a"] }).length, 1);
    assert.deepEqual(differences({ Args: [], Labels: {}, Mounts: null }, {}), []);
});

"""Named generic resources: a host has two GPUs, and each is one task's at a time."""
import json

import pytest

from lib.containers import Boxes
from lib.lab import Lab
from lib.services import tasks_of
from lib.wait import wait_until

MINORS = {"GPU-aaaa": "3", "GPU-bbbb": "5"}  # of /dev/null and /dev/zero
CDI = {"cdiVersion": "0.6.0", "kind": "example.com/gpu", "devices": [
    {"name": name + "-0123",
     "containerEdits": {"deviceNodes": [{"path": "/dev/card", "type": "c", "major": 1, "minor": int(minor)}]}}
    for name, minor in MINORS.items()]}


@pytest.fixture(scope="module")
def lab():
    made = Lab(LAB_SWARMD_ARGS="-H tcp://0.0.0.0 --tlsverify")
    try:
        yield made
    finally:
        made.down()


def test_each_task_gets_a_device_of_its_own(lab):
    def holders(count):
        """{name of the GPU: task}, once so many run."""
        def running():
            up = [t for t in tasks_of(lab, "h1", "app") if t["Status"]["State"] == "running"]
            return len(up) == count and up
        tasks = wait_until(running, 30, f"{count} tasks run")
        held = {t["GenericResources"][0]["NamedResourceSpec"]["Value"]: t for t in tasks}
        assert len(held) == count
        for name, task in held.items():
            inside = lab.swarm("h1", "exec", task["Status"]["ContainerStatus"]["ContainerID"], "sh", "-c",
                               "echo $DOCKER_RESOURCE_GPU; stat -c %T /dev/card").stdout
            assert inside.split() == [name, MINORS[name]]
        return held

    lab.run("registry", "start")
    lab.up(1)
    config = json.loads(lab.exec("h1", "cat", "/etc/swarm/daemon.json").stdout)
    config["node-generic-resources"] = ["gpu=" + name for name in MINORS] + ["seat=window"]
    lab.exec("h1", "tee", "/etc/swarm/daemon.json", stdin=json.dumps(config))
    lab.exec("h1", "sh", "-c", "mkdir -p /etc/cdi; cat >/etc/cdi/gpus.json", stdin=json.dumps(CDI))
    lab.daemon("h1", "restart")
    lab.form_cluster(managers=("h1",))
    image = lab.image("box:v1")
    create = ["service", "create", "-d", "--stop-grace-period", "0s", "--no-resolve-image"]
    advertised = lab.api("h1").get("/nodes/h1").json["Description"]["Resources"]["GenericResources"]
    assert [r["NamedResourceSpec"]["Value"] for r in advertised] == [*MINORS, "window"]

    lab.swarm("h1", *create, "--name", "app", "--generic-resource", "gpu=1", image, "sleep", 1000)
    (name, first), = holders(1).items()
    assert "example.com/gpu=" + name in first["Status"]["UsernsReason"]

    lab.daemon("h1", "restart")  # a new leader, and a new agent
    wait_until(lambda: lab.swarm("h1", "service", "scale", "-d", "app=3", check=False).returncode == 0, 30, "it leads")
    held = holders(2)
    assert held[name]["ID"] == first["ID"]
    lab.swarm("h1", "kill", first["Status"]["ContainerStatus"]["ContainerID"])
    wait_until(lambda: first["ID"] not in [t["ID"] for t in tasks_of(lab, "h1", "app")
                                           if t["Status"]["State"] == "running"], 30)
    assert set(holders(2)) == set(MINORS)
    lab.swarm("h1", "service", "rm", "app")

    certificate = f"{lab.dir}/h1/ci"
    lab.swarm("h1", "client-cert", "create", "ci", "--role", "deploy", "--out", certificate)
    as_deploy = ["env", "-uSWARM_HOST", f"DOCKER_HOST=tcp://{lab.ip('h1')}:2376", "DOCKER_TLS_VERIFY=1",
                 f"DOCKER_CERT_PATH={certificate}", "/run/lab-bin/swarm"]
    wait_until(lambda: lab.exec("h1", *as_deploy, "service", "ls", check=False).returncode == 0, 30,
               "the certificate is accepted")
    for kind in ("gpu", "seat"):
        lab.exec("h1", *as_deploy, *create, "--name", kind, "--generic-resource", kind + "=1", image,
                 "sh", "-c", "echo seat=$DOCKER_RESOURCE_SEAT; echo done=; exec sleep 1000")
    assert Boxes(lab, image).facts("seat")["seat"] == "window"
    wait_until(lambda: any("role deploy cannot grant" in t["Status"].get("Err", "")
                           for t in tasks_of(lab, "h1", "gpu", desired=None)), 20, "the task is rejected")

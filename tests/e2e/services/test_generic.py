"""Generic resources: a host has two licences, and no more tasks than that run there."""
import json

from lib.containers import Boxes
from lib.services import tasks_of
from lib.wait import wait_until


def counted(n):
    return [{"DiscreteResourceSpec": {"Kind": "licence", "Value": n}}]


def test_no_more_tasks_run_than_there_are_licences(lab):
    def give(*resources):
        config = json.loads(lab.exec("h1", "cat", "/etc/swarm/daemon.json").stdout)
        lab.exec("h1", "tee", "/etc/swarm/daemon.json", stdin=json.dumps({**config, "node-generic-resources": resources}))

    def wait_for(running, waiting):
        def seen():
            tasks = tasks_of(lab, "h1", "app")
            up = [t for t in tasks if t["Status"]["State"] == "running"]
            short = [t for t in tasks if t["Status"].get("Err") == "no suitable node (insufficient resources on 1 node)"]
            return (len(up), len(short)) == (running, waiting) and (up, short)
        return wait_until(seen, 30, f"{running} run, {waiting} wait")

    lab.run("registry", "start")
    lab.up(1)
    lab.form_cluster(managers=("h1",))
    api, boxes = lab.api("h1"), Boxes(lab, lab.image("box:v1"))
    made = lab.docker("h1", "service", "create", "-d", "--name", "app", "--replicas", "3", "--generic-resource", "licence=2",
                      "--env", "DOCKER_RESOURCE_LICENCE=9", "--stop-grace-period", "0s", "--no-resolve-image", boxes.image,
                      "sh", "-c", "echo has=$DOCKER_RESOURCE_LICENCE; echo done=; exec sleep 1000")
    assert "no node has the generic resource licence=2" in made.stderr
    wait_for(0, 3)

    for bad in ("licence", "licence=-1", "a b=1"):
        refused = lab.exec("h1", "/run/lab-bin/swarmd", "--validate", "--node-generic-resource", bad, check=False)
        assert refused.returncode != 0 and "--node-generic-resource: " in refused.stderr
    give("licence=5", "licence=ignored")
    lab.daemon("h1", "restart")
    up, short = wait_for(2, 1)
    assert api.get("/nodes/h1").json["Description"]["Resources"]["GenericResources"] == counted(5)
    assert api.get("/info").json["GenericResources"] == counted(5)
    assert up[0]["GenericResources"] == counted(2) and "GenericResources" not in short[0]
    assert boxes.facts("app")["has"] == "2"
    explained = lab.swarm("h1", "service", "explain", "app").stdout
    assert "needs 2 of licence, 1 are free" in explained and "node h1 1 more of licence" in explained

    boxes.create("named", task={"Resources": {"Reservations": {"GenericResources": [
        {"NamedResourceSpec": {"Kind": "licence", "Value": "mine"}}]}}})
    boxes.create("next", "exec sleep 1000", task={"Resources": {"Reservations": {"GenericResources": counted(5)}}})
    boxes.remove("app")
    boxes.wait_running("next", timeout_s=30)  # they were given back
    assert "only a number can be reserved" in lab.swarm("h1", "service", "explain", "named").stdout

"""GET /events: which events, in which order, with which attributes. What is expected here is what dockerd tells."""
import json
import time
import urllib.parse

import pytest

from lib.services import leader
from lib.standalone import Docker
from lib.wait import wait_until

HOLD = "trap : USR1; trap 'exit 3' TERM; touch /ready; while :; do sleep 1 & wait; done"


@pytest.fixture(scope="module")
def docker(lab):
    lab.run("registry", "start")
    lab.up(3)
    lab.form_cluster()
    made = Docker(lab, "h1", lab.image("box:v1", "/www/index.html=x"))
    made("pull", made.image)
    return made


class Past:
    """What a host has told since this was made."""

    def __init__(self, docker, host="h1"):
        self.api, self.since = docker.lab.api(host), time.time()

    def events(self, **filters):
        query = urllib.parse.quote(json.dumps({key: [value] for key, value in filters.items()}))
        answer = self.api.get(f"/events?since={self.since:.6f}&until={time.time():.6f}&filters={query}")
        return [json.loads(line) for line in answer.text.splitlines()]

    def story(self, **filters):
        """"Type Action" of each, of networks with the name."""
        return [f"{e['Type']} {e['Action']}" + (" " + e["Actor"]["Attributes"].get("name", "") if e["Type"] == "network" else "")
                for e in self.events(**{"scope": "local", **filters})]

    def attributes(self, event, **filters):
        return [e["Actor"]["Attributes"] for e in self.events(event=event, **filters)]


def wait_ready(docker, name):
    """It has its handlers of signals. Makes no event."""
    pid = docker.state(name)["Pid"]
    wait_until(lambda: docker.lab.exec("h1", "test", "-e", f"/proc/{pid}/root/ready", check=False).returncode == 0, 15)


def test_a_container_comes_and_goes_with_its_network_and_volume(docker):
    past = Past(docker)
    box = docker("run", "-d", "--name", "box", "-l", "tier=front", "-v", "/data", docker.image, "sh", "-c", HOLD)
    wait_ready(docker, "box")
    docker("kill", "-s", "USR1", "box")
    docker("rename", "box", "crate")
    docker("top", "crate")
    docker("exec", "crate", "rm", "/ready")
    docker("restart", "crate")
    wait_ready(docker, "crate")
    docker("stop", "crate")
    docker("rm", "-v", "crate")

    up = ["network connect bridge", "volume mount", "container start"]
    down = ["container kill", "container die", "network disconnect bridge", "volume unmount", "container stop"]
    assert [line for line in past.story() if "exec_" not in line] == [
        "volume create", "container create", *up, "container kill", "container rename", "container top",
        *down, *up, "container restart", *down, "volume destroy", "container destroy"]
    assert [a["signal"] for a in past.attributes("kill")] == ["10", "15", "15"]
    assert past.attributes("rename") == [{"image": docker.image, "name": "crate", "oldName": "/box", "tier": "front"}]
    assert [(a["exitCode"], a["execDuration"].isdigit()) for a in past.attributes("die")] == [("3", True)] * 2
    assert past.attributes("mount")[0] == {"container": box, "destination": "/data", "driver": "local",
                                           "propagation": "", "read/write": "true"}
    assert past.events(event="connect")[0]["Actor"] == {
        "ID": docker("network", "inspect", "-f", "{{.Id}}", "bridge"),
        "Attributes": {"container": box, "name": "bridge", "type": "bridge"}}
    assert past.story(event="exec_start", label="tier=front") == ["container exec_start: rm /ready"]
    assert past.story(event="start", image=docker.image.rsplit(":", 1)[0]) == ["container start"] * 2


def test_no_stop_follows_a_kill(docker):
    docker.start("shot", "sleep 1000")
    past = Past(docker)
    docker("kill", "shot")
    docker("start", "shot")
    docker("stop", "-t", 0, "shot")
    docker("rm", "shot")
    told = [line.split()[1] for line in past.story(type="container", container="shot")]
    assert told[:3] == ["kill", "die", "start"] and told[-3:] == ["die", "stop", "destroy"]


def test_networks_change_while_it_runs(docker):
    docker("network", "create", "side")
    docker.start("moved", "sleep 1000")
    past = Past(docker)
    docker("network", "connect", "side", "moved")
    docker("network", "disconnect", "bridge", "moved")
    docker("network", "connect", "bridge", "moved")
    docker("rm", "-f", "moved")
    docker.once("true", "--network", "host")
    assert past.story(type="network") == ["network " + words for words in (
        "connect side", "disconnect bridge", "connect bridge", "disconnect bridge", "disconnect side",
        "connect host", "disconnect host")]


def test_a_task_is_told_of_like_any_container(docker):
    docker("network", "create", "-d", "overlay", "back")
    past = Past(docker)
    docker("service", "create", "-d", "--name", "web", "--network", "back", "--constraint", "node.hostname==h1",
           "--init", docker.image, "sleep", 1000)
    wait_until(lambda: "container start" in past.story(), 30)
    docker("service", "rm", "web")
    wait_until(lambda: "container destroy" in past.story(), 30)
    assert [line for line in past.story() if line != "image pull"] == [
        "container create", "network connect back", "container start", "container kill", "container die",
        "network disconnect back", "container stop", "container destroy"]
    assert past.attributes("connect")[0]["type"] == "overlay"


def test_images_are_known_by_their_ids_and_prunes_are_told(docker, tmp_path):
    docker("create", "--name", "clay", "-v", "kept:/kept", docker.image, "true")
    past = Past(docker)
    made = docker("commit", "-m", "first", "clay", "made:1")
    docker("save", "-o", tmp_path / "made.tar", "made:1")
    docker("rmi", "made:1")
    docker("load", "-i", tmp_path / "made.tar")
    docker("pull", docker.image)
    assert [(e["Action"], e["Actor"]["ID"], e["Actor"]["Attributes"]["name"]) for e in past.events(type="image")] == [
        ("tag", made, "made:1"), *((action, made, made) for action in ("save", "untag", "delete", "load")),
        ("pull", docker.image, docker.image.rsplit(":", 1)[0])]
    assert past.attributes("commit") == [{"comment": "first", "image": docker.image, "imageID": made,
                                          "imageRef": "made:1", "name": "clay"}]

    past = Past(docker)
    assert past.api.delete("/volumes/never?force=1").status == 204
    for kind in ("containers", "volumes", "images"):
        assert past.api.post(f"/v1.41/{kind}/prune").status == 200
    assert past.story() == ["container destroy", "container prune", "volume destroy", "volume prune", "image prune"]
    assert past.api.get(f"/events?until={time.time():.6f}").text.count('"prune"') >= 3  # no `since`: all that is kept


def test_a_lost_leader_is_told_of(docker):
    def told(past, key, value):
        return [a["name"] for a in past.attributes("update", type="node") if a.get(key) == value]

    def leader_of_three():
        host = leader(docker.lab, pasts)
        return host and "\nswarm_raft_voters_reachable 3\n" in docker.lab.api(host).get("/metrics").text and host

    pasts = {host: Past(docker, host) for host in ("h1", "h2", "h3")}
    lost = wait_until(leader_of_three, 30)
    docker.lab.kill(lost)
    del pasts[lost]
    wait_until(lambda: any(lost in told(past, "reachability.new", "unreachable") for past in pasts.values()), 40)
    for past in pasts.values():
        wait_until(lambda p=past: lost in told(p, "leader.new", "false") and told(p, "leader.new", "true"), 20)

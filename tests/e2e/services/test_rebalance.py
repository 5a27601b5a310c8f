"""The scheduler says what would make a task fit, and is right; tasks are moved to an empty node and lose no request."""
import json
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.load import HEALTH, Load, network_of, server_image
from lib.services import create, leader, node_id, nodes_of, service_spec, tasks_of
from lib.wait import wait_until

HOSTS = ("h1", "h2", "h3")
PATIENCE_S = 60


@pytest.fixture(scope="module")
def swarm(lab):
    lab.run("registry", "start")
    lab.up(3)
    lab.form_cluster()
    lab.swarm("h1", "node", "update", "--availability", "drain", "h3")  # it only votes
    lab.counted = server_image(lab)
    lab.swarm("h1", "update", "--dispatcher-heartbeat", "6s")  # a busy machine shall not look like a dead host
    return lab


def running(lab, name):
    return [t["NodeID"] for t in tasks_of(lab, "h1", name, None) if t["Status"]["State"] == "running"]


def on_h1_alone(lab, *specs):
    lab.swarm("h1", "node", "update", "--availability", "pause", "h2")
    for spec in specs:
        create(lab, "h1", {"Labels": {"swarm.rebalance": "false"}, **spec})
    for spec in specs:
        wait_until(lambda: len(running(lab, spec["Name"])) == spec["Mode"]["Replicated"]["Replicas"], PATIENCE_S)
    lab.swarm("h1", "node", "update", "--availability", "active", "h2")


def rebalance(lab, *args):
    done = lab.swarm("h1", "rebalance", "--json", "--delay", "0s", *args, check=False)
    return done.returncode, [json.loads(line) for line in done.stdout.splitlines()]


def test_the_smallest_change_does_make_it_fit(swarm):
    swarm.swarm("h1", "node", "update", "--availability", "drain", "h2")
    swarm.swarm("h1", "service", "create", "-d", "--name", "db", "--constraint", "node.labels.disk == fast ssd",
                "--constraint", "node.hostname==h2", "--reserve-memory", "4096g", "--update-monitor", "1ms", swarm.counted)
    swarm.swarm("h1", "node", "update", "--label-add", "disk=slow", "h1")
    wait_until(lambda: "no suitable node" in swarm.swarm("h1", "service", "explain", "db.1", check=False).stdout, PATIENCE_S)
    words = swarm.swarm("h1", "service", "explain", "db.1").stdout
    assert "no: drained; needs 4194304.0 MiB of memory" in words and "smallest change: make node h2 active, and reserve" in words
    remedy = json.loads(swarm.swarm("h1", "service", "explain", "--json", "db.1").stdout)["Remedies"][0]
    assert (len(remedy["Steps"]), len(remedy["Commands"])) == (3, 2), remedy
    for command in remedy["Commands"]:
        swarm.swarm("h1", *shlex.split(command)[1:])
    wait_until(lambda: running(swarm, "db") == [node_id(swarm, "h2")], PATIENCE_S)
    words = swarm.swarm("h1", "service", "explain", "db.1").stdout
    assert "db.1 is running on h2" in words and "why here: no other node is eligible" in words
    swarm.swarm("h1", "service", "rm", "db")


def test_tasks_move_to_an_empty_node_and_no_request_fails(swarm):
    web = service_spec("web", swarm.counted, 4, Healthcheck=HEALTH)
    web["EndpointSpec"] = {"Ports": [{"TargetPort": 80, "PublishedPort": 8080}]}
    on_h1_alone(swarm, web, service_spec("store", swarm.counted, 2, Mounts=[{"Type": "volume", "Target": "/data"}]))
    h1, h2 = node_id(swarm, "h1"), node_id(swarm, "h2")
    assert "now h2 would be chosen" in swarm.swarm("h1", "service", "explain", "web.4").stdout
    assert swarm.swarm("h1", "rebalance", check=False).returncode == 2
    assert [line.split() for line in swarm.swarm("h1", "rebalance", "--dry-run").stdout.splitlines()] == [line.split() for line in (
        "TASK FROM TO REASON",
        "web.4 h1 h2 h1 has 4 tasks of the service, h2 has 0",
        "web.3 h1 h2 h1 has 3 tasks of the service, h2 has 1",
        "store is not moved: its volume at /data would stay behind on the node",
        "2 to move; run again with --apply")]
    assert swarm.api("h1").post(f"/swarm.v1/services/store/move?slot=1&from={h1}&to={h2}").status == 400
    swarm.swarm("h1", "net", "verify")  # every node has the port by now
    with Load(network_of(swarm, "registry"), 500, 8080, [swarm.ip("h1"), swarm.ip("h2")]) as load:
        code, events = rebalance(swarm, "--apply")
        told = load.finish()
    assert (code, [e["Event"] for e in events]) == (0, ["begun", "moved", "begun", "moved", "held", "summary"]), events
    assert sorted(running(swarm, "web")) == sorted([h1, h1, h2, h2]) and nodes_of(swarm, "h1", "store") == [h1, h1]
    assert told["failed"] == 0 and told["answered"] == told["sent"] > 0, told
    assert "it was moved here on request" in swarm.swarm("h1", "service", "explain", "web.4").stdout
    again = swarm.api("h1").post(f"/swarm.v1/services/web/move?slot=4&from={h1}&to={h2}").json["ID"]
    assert [again] == [t["ID"] for t in tasks_of(swarm, "h1", "web") if t["Slot"] == 4]
    assert swarm.swarm("h1", "rebalance", "--apply", "web").stdout == "nothing to move\n"
    swarm.swarm("h1", "service", "rm", "web", "store")


def test_only_stateless_replicas_spread_again_after_an_outage_and_no_request_fails(swarm):
    """`late` has no health check, and listens only after two seconds. `queue` has a volume by its image alone."""
    def warnings():
        findings = json.loads(swarm.swarm("h1", "doctor", "--json", check=False).stdout)["Findings"]
        return [finding["Message"] for finding in findings if finding["Check"] == "redundancy"]

    h1, h2 = node_id(swarm, "h1"), node_id(swarm, "h2")
    with_volume = swarm.counted.replace(":v1", ":volume")
    swarm.swarm("h1", "create", "--name", "base", swarm.counted)
    swarm.swarm("h1", "commit", "-c", "VOLUME /data", "base", with_volume)
    swarm.swarm("h1", "rm", "base")
    swarm.swarm("h1", "push", with_volume)
    late = service_spec("late", swarm.counted, 2, ["sh", "-c", "sleep 2; exec /bin/counted"])
    create(swarm, "h1", {**late, "EndpointSpec": {"Ports": [{"TargetPort": 80, "PublishedPort": 8081}]}})
    wait_until(lambda: set(running(swarm, "late")) == {h1, h2}, PATIENCE_S)
    on_h1_alone(swarm, {**service_spec("queue", with_volume, 2), "Labels": {}}, service_spec("off", swarm.counted, 2))
    swarm.swarm("h1", "update", "--dispatcher-heartbeat", "1s")
    swarm.kill("h2")
    wait_until(lambda: running(swarm, "late").count(h1) == 2, PATIENCE_S)
    swarm.swarm("h1", "update", "--dispatcher-heartbeat", "6s")
    swarm.restart("h2")
    wait_until(lambda: running(swarm, "late") == [h1, h1], PATIENCE_S)
    for slot in (1, 2):
        wait_until(lambda: ":80 " in swarm.swarm("h1", "exec", f"late.{slot}", "netstat", "-ltn").stdout, PATIENCE_S)
    with Load(network_of(swarm, "registry"), 100, 8081, [swarm.ip("h1")]) as load:
        wait_until(lambda: sorted(running(swarm, "late")) == sorted([h1, h2]), 2 * PATIENCE_S)
        told = load.finish()
    assert told["failed"] == 0 and told["answered"] == told["sent"] > 0, told
    assert nodes_of(swarm, "h1", "queue") == nodes_of(swarm, "h1", "off") == [h1, h1]
    assert warnings() == ["queue has 2 of its 2 replicas on h1: its image has a VOLUME, whose data a move would lose"]
    asked = swarm.swarm("h1", "rebalance", "--apply", "queue")
    assert "queue is not moved: its image has a VOLUME" in asked.stdout + asked.stderr
    assert "its image has a VOLUME" in swarm.api("h1").post(f"/swarm.v1/services/queue/move?slot=1&from={h1}&to={h2}").json["message"]
    assert nodes_of(swarm, "h1", "queue") == [h1, h1]
    refused = swarm.swarm("h1", "service", "update", "--label-add", "swarm.rebalance=never", "off", check=False)
    assert refused.returncode != 0 and "label swarm.rebalance" in refused.stderr
    swarm.swarm("h1", "service", "rm", "late", "queue", "off")


def test_a_task_goes_to_its_partner_and_knows_the_labels_of_that_node(swarm):
    def zones():
        """What the environment and the config of the running task say."""
        return swarm.swarm("h1", "exec", "pair_app.1", "sh", "-c", "echo $ZONE $(cat /zone)",
                           check=False).stdout.split()
    quick = {"image": swarm.counted, "command": ["sleep", "1000"], "stop_grace_period": "1ms"}
    stack = {"configs": {"zone": {"external": True}}, "services": {
        "app": {**quick, "environment": {"ZONE": "{{.Node.Labels.zone}}"}, "configs": ["zone"],
                "deploy": {"labels": {"swarm.affinity": "db"}}},
        "db": {**quick, "deploy": {"placement": {"constraints": ["node.hostname==h2"]}}}}}
    swarm.swarm("h1", "node", "update", "--label-add", "zone=west", "--label-add", "a.b=1", "h1")
    swarm.swarm("h1", "config", "create", "--template-driver", "golang", "zone", "-",
                stdin='{{index .Node.Labels "a.b"}}')
    refused = swarm.swarm("h1", "stack", "deploy", "-c", "-", "pair", check=False,
                          stdin=json.dumps(stack).replace('affinity": "db"', 'affinity": "bd"'))
    assert refused.returncode != 0 and "there is no service pair_bd" in refused.stderr, refused
    deployed = swarm.swarm("h1", "stack", "deploy", "-d", "-c", "-", "pair", stdin=json.dumps(stack))
    assert "no service" not in deployed.stderr
    wait_until(lambda: running(swarm, "pair_db"), PATIENCE_S)
    words = swarm.swarm("h1", "service", "explain", "pair_app.1").stdout
    assert "must share its node with a task of pair_db" in words and "no field .zone" in words, words
    swarm.swarm("h1", "node", "update", "--label-add", "zone=east", "--label-add", "a.b=2", "h2")
    wait_until(lambda: zones() == ["east", "2"], PATIENCE_S)
    assert len(tasks_of(swarm, "h1", "pair_app", None)) == 1, "the node had the task before its labels"

    swarm.swarm("h1", "service", "update", "-d", "--constraint-rm", "node.hostname==h2", "--constraint-add",
                "node.hostname==h1", "pair_db")
    wait_until(lambda: running(swarm, "pair_db") == [node_id(swarm, "h1")], PATIENCE_S)
    assert "an affinity rule is broken" in swarm.swarm("h1", "service", "explain", "pair_app").stdout
    code, events = rebalance(swarm, "--apply", "pair_app")
    assert (code, [e["Event"] for e in events]) == (0, ["begun", "moved", "summary"]), events
    wait_until(lambda: zones() == ["west", "1"], PATIENCE_S)
    warned = swarm.swarm("h1", "service", "update", "-d", "--affinity", "", "--anti-affinity", "db", "pair_app")
    assert "1 of its tasks is on the same node as pair_db" in warned.stderr, warned
    swarm.swarm("h1", "service", "rm", "pair_app", "pair_db")


def test_a_task_stays_if_its_successor_fails_or_is_late(swarm):
    def only_on_h1(name, elsewhere):
        return service_spec(name, swarm.counted, 4, Env=["ON={{.Node.Hostname}}"], StopGracePeriod=1, Command=["sleep", "1000"],
                            Healthcheck={"Test": ["CMD-SHELL", "[ $ON = h1 ]"], "Interval": 10**8, "StartInterval": 10**8,
                                         **elsewhere})
    on_h1_alone(swarm, only_on_h1("ill", {"Retries": 3}), only_on_h1("slow", {"StartPeriod": 3600 * 10**9}))
    before = {t["ID"] for name in ("ill", "slow") for t in tasks_of(swarm, "h1", name)}
    code, events = rebalance(swarm, "--apply", "ill")
    assert (code, [e["Event"] for e in events]) == (7, ["begun", "not moved", "summary"]), events
    assert "has failed" in events[1]["Message"] and events[2]["Message"] == "0 of 2 moved"
    code, events = rebalance(swarm, "--apply", "--timeout", "2s", "slow")
    assert (code, [e["Event"] for e in events]) == (9, ["begun", "open", "summary"]), events
    assert "one of its tasks is being moved" in swarm.swarm("h1", "rebalance", "--dry-run", "slow").stdout
    assert before == {t["ID"] for name in ("ill", "slow") for t in tasks_of(swarm, "h1", name) if t["Status"]["State"] == "running"}
    swarm.swarm("h1", "service", "rm", "ill", "slow")


def test_a_move_and_who_waits_for_it_live_through_a_change_of_leader(swarm):
    """The successor is not healthy before the leader has been killed."""
    on_h1_alone(swarm, service_spec("held", swarm.counted, 4, ["sleep", "1000"], Env=["ON={{.Node.Hostname}}"], StopGracePeriod=1,
                                    Mounts=[{"Type": "bind", "Source": "/run", "Target": "/host", "ReadOnly": True}],
                                    Healthcheck={**HEALTH, "Test": ["CMD-SHELL", "[ $ON = h1 -o -e /host/go ]"],
                                                 "StartInterval": 10**8}))
    first = wait_until(lambda: leader(swarm, HOSTS), PATIENCE_S)
    with ThreadPoolExecutor() as pool:
        applying = pool.submit(rebalance, swarm, "--apply", "--timeout", "90s", "held")
        wait_until(lambda: len(tasks_of(swarm, "h1", "held")) == 5, PATIENCE_S)
        swarm.exec(first, "sh", "-c", "kill -9 $(pidof swarm-manager swarmd)")
        swarm.daemon(first, "kill9")  # waits for its end
        swarm.daemon(first, "start")
        swarm.exec("h2", "touch", "/run/go")
        code, events = applying.result()
    assert (code, [e["Event"] for e in events]) == (0, ["begun", "moved", "begun", "moved", "summary"]), events
    assert len(tasks_of(swarm, "h1", "held", None)) == 6
    assert sorted(running(swarm, "held")) == sorted(2 * [node_id(swarm, "h1"), node_id(swarm, "h2")])

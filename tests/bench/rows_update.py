"""Rows about rolling updates: how long they take, and what clients notice."""
import contextlib
import subprocess
import time

from daemons import at_once, drained_managers, elapsed, peer_rows, service_spec, swarms
from faults import attempt
from lib.fleet import Fleet
from lib.load import HEALTH, Load, network_of, server_image
from lib.services import quote
from machine import rounds, wait_for
from rows_network import NET, ran_at_ns
from table import Row, Series

ROUNDS = rounds(3)
REPLICAS = 10
AFTERMATH_S = 0.7  # hosts look for flows to the old tasks half a second after the last: that is part of an update
MONITOR_S = 0.2  # left alone it is as long as three checks
MANY, MANY_AGENTS, MANY_AT_ONCE, MANY_START_MS = 1000, 200, 100, 1000


def _create(swarm, spec):
    """On an overlay network."""
    client = swarm.client("h1")
    client.ok("POST", "/networks/create", {"Name": NET, "Driver": "overlay", "IPAM": {"Config": [{"Subnet": "10.20.0.0/16"}]}})
    spec["TaskTemplate"]["Networks"] = [{"Target": NET}]
    client.ok("POST", "/services/create", spec)
    swarm.await_running("web", spec["Mode"]["Replicated"]["Replicas"], interval_s=0.2)


def _begin(swarm, version):
    client = swarm.client("h1")
    now = client.ok("GET", "/services/web")
    now["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] = [f"V={version}"]
    client.ok("POST", f"/services/web/update?version={now['Version']['Index']}", now["Spec"])


def _is_new(task, version):
    return task["Spec"]["ContainerSpec"].get("Env") == [f"V={version}"]


def _is_done(swarm, version):
    tasks = swarm.client("h1").ok("GET", "/tasks?filters=" + quote({"service": ["web"]}))
    return [_is_new(t, version) for t in tasks if t["Status"]["State"] == "running"] == [True] * REPLICAS


def _update(swarm, version):
    """Seconds from the call until all new tasks run and no old one does."""
    def begin_and_wait():
        _begin(swarm, version)
        wait_for(lambda: _is_done(swarm, version), 300, f"{swarm.kind}: all tasks new", 0.05)
    return elapsed(begin_and_wait)


def _await_completed(swarm, interval_s=0.2):
    wait_for(lambda: swarm.client("h1").ok("GET", "/services/web")["UpdateStatus"]["State"] == "completed", 300,
             f"{swarm.kind}: the update completed", interval_s)


def rolling():
    """Docker gets one round: it takes 40 s, and rounds differ by 2 %."""
    took = {"ours": []}
    with swarms(3) as pair:
        at_once(lambda swarm: _create(swarm, {**service_spec("web", REPLICAS), "EndpointSpec": {"Mode": "dnsrr"}}), pair)
        for version in range(ROUNDS):
            if version > 0:
                _await_completed(pair["ours"])
            took["ours"].append(_update(pair["ours"], version))
        took["docker"] = [attempt("docker", _update, pair["docker"], 0)]
    return peer_rows(f"rolling update of {REPLICAS} replicas on an overlay network", "s", took, "0.1 ×")


@contextlib.contextmanager
def _serving():
    """Ours, with counted_server behind a published port and a health check."""
    with swarms(3, ["ours"]) as pair:
        swarm = pair["ours"]
        swarm.hosts.run("registry", "start")
        spec = service_spec("web", REPLICAS)
        spec["TaskTemplate"]["ContainerSpec"] = {"Image": server_image(swarm.hosts), "Healthcheck": HEALTH}
        spec["EndpointSpec"] = {"Ports": [{"TargetPort": 80, "PublishedPort": 8080}]}
        spec["UpdateConfig"] = {"Parallelism": 1, "Monitor": int(MONITOR_S * 1e9)}
        _create(swarm, spec)
        yield swarm


def per_replica():
    took = []
    with _serving() as swarm:
        for version in range(ROUNDS):
            took.append(_update(swarm, version) * 1e3 / REPLICAS)
            _await_completed(swarm)
    return [Row("update per replica, healthy at once, no open flows", "ms", Series(took), None, "", "200")]


def _crowd():
    """The floor: what any work costs the requests, where all hosts and the client share a few CPUs."""
    subprocess.run(["timeout", "2", "sh", "-c", "while :; do :; done"], check=False)


def latency():
    before, during, crowded = [], [], []
    with _serving() as swarm, Load(network_of(swarm.hosts, "registry"), 2000, 8080,
                                   [swarm.hosts.ip(name) for name in swarm.names]) as load:
        for version in range(ROUNDS):
            load.tell()
            time.sleep(3)
            before.append(load.tell()["p99_ms"])
            _begin(swarm, version)
            _await_completed(swarm, 0.05)  # polling the list of tasks would be a load of its own
            time.sleep(AFTERMATH_S - MONITOR_S)
            during.append(load.tell()["p99_ms"])
            if not _is_done(swarm, version):
                raise RuntimeError("the update is completed, and not all tasks are new")
            load.tell()
            _crowd()
            crowded.append(load.tell()["p99_ms"])
        told = load.finish()
    if told["failed"] > 0 or told["given"] != told["answered"]:
        raise RuntimeError(f"requests were lost: {told}")
    return [Row("p99 latency of 2,000 requests a second during an update", "ms", Series(during), Series(before),
                "before it", "3 × (aim 1.5)", paired=True),
            Row("… with no update, while another program computes", "ms", Series(crowded), Series(before),
                "before it", "", paired=True)]


def many():
    took = []
    with drained_managers() as swarm, Fleet(swarm.hosts, "h4", swarm.leader(), MANY_AGENTS) as fleet:
        fleet.await_all(attached=MANY_AGENTS)
        _create(swarm, {**service_spec("web", MANY), "UpdateConfig": {"Parallelism": MANY_AT_ONCE}})
        fleet.ask(f"start {MANY_START_MS}")
        for version in range(rounds(2)):
            begin_ns = time.time_ns()
            _begin(swarm, version)
            _await_completed(swarm)
            tasks = swarm.running("web")
            if [_is_new(t, version) for t in tasks] != [True] * MANY:
                raise RuntimeError(f"the update is completed, and not all {MANY} tasks are new")
            took.append((max(map(ran_at_ns, tasks)) - begin_ns) / 1e9)
    return [Row(f"update of {MANY} replicas on {MANY_AGENTS} nodes, {MANY_AT_ONCE} at once", "s", Series(took),
                Series([MANY / MANY_AT_ONCE * MANY_START_MS / 1e3]), "ideal", "1.2 ×")]


ROWS = {"rolling": rolling, "per-replica": per_replica, "update-of-many": many, "update-latency": latency}

"""Rows over swarms that are well: services, memory, idle CPU, writes."""
import collections
import json
import subprocess
import time

from daemons import at_once, elapsed, peer_rows
from faults import attempt
from machine import memory_kb, program, resident_kb, rounds, wait_for
from nomad import swarms_and_nomad

SETTLE_S, IDLE_S = 10, 60  # a whole minute: the history is sampled and copied once in each
DAEMONS = {"ours": {"swarmd", "swarm-manager"}, "docker": {"dockerd", "containerd"}, "nomad": {"nomad"}}


def _in_turns(one_round, clusters, ours, peers):
    """Calls one_round(cluster, number) for the clusters in turns; the peers drop out after their rounds."""
    for number in range(rounds(ours)):
        for kind, cluster in clusters.items():
            if kind == "ours" or number < peers:
                attempt(kind, one_round, cluster, number)


def _check_processes(cluster, expected):
    """A task that is reported as running must have its process."""
    there = len(cluster.container_pids("h1"))
    if there != expected:
        raise RuntimeError(f"{cluster.kind}: {expected} tasks are reported as running, {there} processes run")


def service_create():
    """One replica, image present: from the request until a client that asks every 10 ms sees it run."""
    def one_round(cluster, _):
        begin = time.monotonic()
        cluster.create("web", 1)
        cluster.await_running("web", 1)
        seconds = time.monotonic() - begin
        _check_processes(cluster, 1)
        cluster.remove("web")
        told[cluster.kind].append(seconds * 1e3)

    told = collections.defaultdict(list)
    with swarms_and_nomad(1) as clusters:
        _in_turns(one_round, clusters, 1, 1)  # to warm up
        told.clear()
        _in_turns(one_round, clusters, 9, 9)
    return peer_rows("service create to running, 1 replica", "ms", told, "0.25 ×")


def _settle(cluster):
    """Until its daemons rest: nobody's round pays for what another's left to do."""
    def used_ns():
        return sum(map(cluster.cpu_ns, cluster.names))

    def quiet():
        before = used_ns()
        time.sleep(0.5)
        return used_ns() - before < 0.05e9
    wait_for(quiet, 90, f"{cluster.kind}: daemons at rest", 0)


def scale(replicas=50):
    """0 → 50 on one host, and what the daemons hold in memory with and without the containers."""
    rate, pss, anonymous, cpu = (collections.defaultdict(list) for _ in range(4))

    def one_round(cluster, _):
        kind = cluster.kind
        cluster.create("web", 0)
        before, cpu_before = memory_kb(cluster.daemon_pids("h1")), cluster.cpu_ns("h1")

        def scale_and_wait():
            cluster.scale("web", replicas)
            cluster.await_running("web", replicas, interval_s=0.05)
        rate[kind].append(replicas / elapsed(scale_and_wait))
        cpu[kind].append((cluster.cpu_ns("h1") - cpu_before) / 1e6 / replicas)
        after = memory_kb(cluster.daemon_pids("h1"))
        pss[kind].append((after.pss - before.pss) / replicas)
        anonymous[kind].append((after.anonymous - before.anonymous) / replicas)
        _check_processes(cluster, replicas)
        cluster.remove("web")
        _settle(cluster)

    with swarms_and_nomad(1) as clusters:
        _in_turns(one_round, clusters, 5, 2)
    return [*peer_rows("containers started, 0 → 50 on one host", "1/s", rate, "≥ 5 ×"),
            *peer_rows("… CPU time of the host per container", "ms", cpu, ""),
            *peer_rows("PSS of the daemons and shims per container", "KB", pss, "100 KB"),
            *peer_rows("… its anonymous part", "KB", anonymous, "")]


def idle():
    """Three managers with nothing to do: the leader's host, all clusters at the same time."""
    cpu, pss, anonymous, alone = {}, {}, {}, {}

    def watch(cluster):
        kind, leader = cluster.kind, cluster.leader()
        time.sleep(SETTLE_S)
        begin, before = time.monotonic(), cluster.cpu_ns(leader)
        time.sleep(IDLE_S)
        cpu[kind] = [(cluster.cpu_ns(leader) - before) / 1e7 / (time.monotonic() - begin)]
        daemons = cluster.daemon_pids(leader)
        memory = memory_kb(daemons)
        pss[kind], anonymous[kind] = [memory.pss / 1024], [memory.anonymous / 1024]
        alone[kind] = [resident_kb(daemons) / 1024]
        found = set(daemons.values())
        if found != DAEMONS[kind]:
            raise RuntimeError(f"{kind}: weighed {found}, not {DAEMONS[kind]}")

    with swarms_and_nomad(3) as clusters:
        at_once(watch, clusters)
    return [*peer_rows("PSS of the daemons on an idle leader's host", "MB", pss, "0.12 × (aim 0.05)"),
            *peer_rows("… its anonymous part", "MB", anonymous, ""),
            *peer_rows("… with no page shared, as on a host of its own", "MB", alone, ""),
            *peer_rows(f"idle CPU of a leader's host over {IDLE_S} s", "% of a CPU", cpu, "0.4 × (aim 0.1)")]


def writes(count=1000, clients=64):
    """Services with 0 replicas, created by 64 clients on the leader's host."""
    rate, latency = collections.defaultdict(list), collections.defaultdict(list)

    def one_round(cluster, number):
        kind, leader = cluster.kind, cluster.leader()
        path, body, status = cluster.create_request(f"s{number}-@", 0)
        done = subprocess.run(
            ["nsenter", "-t", str(cluster.hosts.init_pid(leader)), "-n", "--", program("http_load"),
             cluster.endpoint(leader), cluster.client(leader).api + path, str(clients), str(count), str(status)],
            input=json.dumps(body), capture_output=True, text=True, timeout=120, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{kind}: {done.stderr}")
        answer = json.loads(done.stdout)
        rate[kind].append(answer["per_second"])
        latency[kind].append(answer["p99_ms"])
        _check_count(cluster, (number + 1) * count)
        _settle(cluster)

    with swarms_and_nomad(3) as clusters:
        _in_turns(one_round, clusters, 3, 3)
    return [*peer_rows(f"acknowledged writes, 3 managers, {clients} clients", "1/s", rate, "≥ 20 × (aim 50)"),
            *peer_rows("… the 99th percentile of their latency", "ms", latency, "")]


def _check_count(cluster, expected):
    """An acknowledged write that is not there would be no write."""
    there = cluster.count_services()
    if there != expected:
        raise RuntimeError(f"{cluster.kind}: {expected} services were acknowledged, {there} are there")


ROWS = {"service": service_create, "scale": scale, "idle": idle, "writes": writes}

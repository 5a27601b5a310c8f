"""Rows about what goes wrong: a leader, a host, a task. The targets are in seconds, not ratios. `leader` and
`host` mostly wait for timers, so their clusters run their rounds at the same time."""
import contextlib
import glob
import os
import re
import signal
import subprocess
import time

from daemons import at_once, peer_rows, swarms
from faults import attempt
from machine import process, rounds, wait_for
from nomad import swarms_and_nomad
from table import Row, Series

# Of three hosts two that fall silent within 10 s are a third of the swarm and more: ours then takes the
# network for the culprit and moves nothing for 15 s. Rounds that are closer would measure that.
APART_S = 20
# swarmd starts a manager again at once only if it was up for 3 s: a round that comes sooner finds two of
# three away, and measures when they are back.
STEADY_S = 3.2
LOAD_S = 30  # of full CPU load, in which no leader may be lost
ROUNDS = {"leader": (19, 3), "host": (5, 2), "task": (20, 2)}  # ours, a peer
LEADING = {"ours": "swarm-manager", "docker": "dockerd", "nomad": "nomad"}


def _rounds(row, kind):
    return rounds(ROUNDS[row][kind != "ours"])


def _leader_pid(swarm, host):
    """What leads: our manager process, a peer's whole daemon."""
    return next(pid for pid, name in swarm.daemon_pids(host).items() if name == LEADING[swarm.kind])


def _write_until_acknowledged(swarm, hosts, name, deadline_s=60):
    """Asks the other hosts in turn until one has created the service."""
    deadline = time.monotonic() + deadline_s
    path, body, created = swarm.create_request(name, 0)
    for i in range(100_000):
        with contextlib.suppress(OSError):
            status, _ = swarm.client(hosts[i % len(hosts)], 1).call("POST", path, body)
            # 409: an attempt whose answer was lost is there.
            if status in (created, 409):
                return
        if time.monotonic() > deadline:
            raise RuntimeError(f"{swarm.kind}: no write was acknowledged for {deadline_s} s")
        time.sleep(0.005)


def _lose_leaders(swarm):
    """swarmd starts our manager again; a peer's daemon is started when the write has been timed."""
    took = []
    for i in range(_rounds("leader", swarm.kind)):
        time.sleep(STEADY_S)
        leader = swarm.leader()
        others = [h for h in swarm.names if h != leader]
        pid = _leader_pid(swarm, leader)
        begin = time.monotonic()
        os.kill(pid, signal.SIGKILL)
        _write_until_acknowledged(swarm, others, f"after-{i}")
        took.append(time.monotonic() - begin)
        if swarm.kind != "ours":
            swarm.start_daemon(leader)
        swarm.await_ready(3, via=others[0])
    if wait_for(swarm.count_services, 30, f"{swarm.kind}: the killed manager answers again") != len(took):
        raise RuntimeError(f"{swarm.kind}: not all of {len(took)} acknowledged services are there")
    return took


def leader_lost():
    with swarms_and_nomad(3) as clusters:
        told = at_once(_lose_leaders, clusters)
        for kind in clusters.keys() - {"ours"}:  # their election timers are not what is measured
            clusters[kind].hosts.down()
        seconds = min(LOAD_S, 6 * _rounds("leader", "ours"))
        elections = _elections_under_load(clusters["ours"], seconds)
    return [*peer_rows("kill -9 of the leader to the next acknowledged write", "s", told, "0.35 s (aim 0.15)"),
            Row(f"terms begun in {seconds} s of full CPU load", "number", Series([elections]), None, "", "0")]


def _elections_under_load(swarm, seconds):
    """Two busy loops per CPU; how many terms were begun meanwhile, as the leaders of terms tell."""
    def term():
        terms = [0]
        for path in glob.glob(f"{swarm.hosts.dir}/*/daemon.log"):
            with open(path, encoding="utf-8", errors="replace") as f:
                terms += map(int, re.findall(r"this manager is the leader of term (\d+)", f.read()))
        return max(terms)

    before = term()
    if before == 0:
        raise RuntimeError("no daemon.log names the leader of a term, so elections cannot be counted")
    with contextlib.ExitStack() as stack:
        for _ in range(2 * os.cpu_count()):
            stack.enter_context(process("sh", "-c", "while :; do :; done", stdout=subprocess.DEVNULL))
        time.sleep(seconds)
    time.sleep(2)  # an election that was begun has its leader by now
    return term() - before


def host_lost(replicas=6):
    """Power cut of a follower's host that runs tasks, until all replicas run on the others. They are stateless:
    a task that may hold state is given longer. Each round has a service of its own: a scheduler may shun a host
    where one failed lately."""
    def lose_hosts(swarm):
        leader = swarm.leader()
        victims = [h for h in swarm.names if h != leader]
        ids = {h: swarm.node_id(h) for h in victims}
        return [_lose_host(swarm, leader, victims[i % 2], ids[victims[i % 2]], f"web{i}", replicas)
                for i in range(_rounds("host", swarm.kind))]

    with swarms_and_nomad(3) as clusters:
        told = at_once(lose_hosts, clusters)
    return peer_rows(f"host lost (power) to {replicas} replicas running elsewhere", "s", told, "max 10 s")


def _lose_host(swarm, leader, victim, victim_id, service, replicas):
    swarm.create(service, replicas, via=leader)
    wait_for(lambda: len(swarm.running(service, via=leader)) == replicas, 60, "replicas", 0.05)
    if not any(t["NodeID"] == victim_id for t in swarm.running(service, via=leader)):
        raise RuntimeError(f"{swarm.kind}: nothing runs on {victim}: nothing to lose")

    def replaced():
        tasks = swarm.running(service, via=leader)
        return len(tasks) == replicas and all(t["NodeID"] != victim_id for t in tasks) and tasks
    begin = time.monotonic()  # `lab kill` cuts the cable first: all of it counts
    swarm.hosts.kill(victim)
    tasks = wait_for(replaced, 90, f"{swarm.kind}: replacements", 0.02)
    seconds = time.monotonic() - begin
    there = sum(len(swarm.task_pids(h, tasks)) for h in swarm.names if h != victim)
    if there != replicas:
        raise RuntimeError(f"{swarm.kind}: {replicas} tasks are reported as running, {there} processes run")

    swarm.boot(victim)
    swarm.await_ready(3, via=leader, timeout_s=90)
    swarm.remove(service, via=leader)
    time.sleep(max(0, begin + APART_S - time.monotonic()))
    return seconds


def task_killed():
    """The only process of a fresh service's only task: kill -9, until another task runs."""
    def kill_task(swarm, service):
        swarm.create(service, 1)
        swarm.await_running(service, 1)
        first = swarm.running(service)[0]["ID"]
        begin = time.monotonic()
        for pid in swarm.container_pids("h1"):
            os.kill(pid, signal.SIGKILL)
        wait_for(lambda: any(t["ID"] != first for t in swarm.running(service)), 60,
                 f"{swarm.kind}: a replacement", 0.01)
        seconds = time.monotonic() - begin
        swarm.remove(service)
        return seconds

    with swarms(1) as pair:
        told = {kind: [attempt(kind, kill_task, swarm, f"web{i}") for i in range(_rounds("task", kind))]
                for kind, swarm in pair.items()}
    return peer_rows("a killed task to its replacement, first time", "s", told, "1.0 s")


ROWS = {"leader": leader_lost, "host": host_lost, "task": task_killed}

"""Simulated nodes (tests/bench/agents_bench.c): real keys and sessions, and no containers."""
import json
import os
import shutil
import subprocess
import tempfile
import time

from lib.load import PROGRAMS
from lib.wait import wait_until

ZONES = 10


class Fleet:
    """`count` nodes in the network of `host`, which join the swarm at the manager on the host `leader`.
    They are divided among `n_processes`, each of which gets every command; `time` needs a single one."""

    def __init__(self, lab, host, leader, count, n_processes=1):
        token = lab.api(leader).get("/swarm").json["JoinTokens"]["Worker"]
        address = f"{lab.ip(leader)}:2377"
        # Each node syncs its list of managers: on a disk, that would be what is measured.
        self._dir = tempfile.mkdtemp(prefix="swarm-fleet-", dir="/dev/shm")
        self.n_processes = n_processes
        firsts = [count * i // n_processes for i in range(n_processes + 1)]
        self._processes = [subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", "nsenter", "-t", str(lab.init_pid(host)), "-n", "--",
             os.path.join(PROGRAMS, "agents_bench"), address, token, str(first), str(end - first), self._dir],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) for first, end in zip(firsts, firsts[1:])]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self._processes:
            process.kill()
            process.wait()
        shutil.rmtree(self._dir, ignore_errors=True)

    def ask(self, command="stat"):
        for process in self._processes:
            process.stdin.write(command + "\n")
            process.stdin.flush()
        total, *others = [json.loads(process.stdout.readline()) for process in self._processes]
        for other in others:
            for name, value in other.items():
                total[name] = max(total[name], value) if name == "last_task_ns" else total[name] + value
        return total

    def await_all(self, interval_s=0.05, **figures):
        """Waits until each figure is reached, and returns the seconds that took."""
        def reached():
            now = self.ask()
            assert all(now[name] >= value for name, value in figures.items()), now
            return True

        begin = time.monotonic()
        wait_until(reached, 120, f"the fleet has {figures}", interval_s)
        return time.monotonic() - begin


def fleet_service(number, replicas):
    """Every other service is constrained to a zone, and reserves memory."""
    template = {"ContainerSpec": {"Image": "bench:1", "Command": ["/bin/sleep", "1000000"]}}
    if number % 2 == 1:
        template["Placement"] = {"Constraints": [f"engine.labels.zone == z{number // 2 % ZONES}"]}
        template["Resources"] = {"Reservations": {"MemoryBytes": 64 << 20}}
    return {"Name": f"s{number}", "Mode": {"Replicated": {"Replicas": replicas}}, "TaskTemplate": template}


def metrics(lab, host):
    """{series: value}, such as {'swarm_tasks{state="running"}': 3.0}."""
    lines = lab.api(host).get("/metrics").text.splitlines()
    return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line[:1] not in "#")}

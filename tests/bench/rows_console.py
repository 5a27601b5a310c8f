"""The benchmark `console`: the first view of a swarm of 1,000 simulated nodes and 100,000 tasks, in Chromium."""
import os
import subprocess

from daemons import drained_managers
from lib.fleet import Fleet, fleet_service
from machine import BUILD, rounds
from rows_c1m import Cluster
from table import Row, Series

NODES = 1000
SERVICES = 1000
REPLICAS = 100
ROUNDS = rounds(7)
FIRST_VIEW = os.path.join(os.path.dirname(os.path.abspath(__file__)), "first_view.mjs")


def _first_views_ms(cluster: Cluster) -> list[float]:
    """`swarm ui` and the browser run in the leader's network namespace."""
    hosts = cluster.swarm.hosts
    enter = ["nsenter", "--net", "--target", str(hosts.init_pid(cluster.leader))]
    command = [os.path.join(BUILD, "bin", "swarm"), "-H", f"unix://{hosts.socket(cluster.leader)}", "ui"]
    with subprocess.Popen([*enter, *command], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as ui:
        try:
            assert ui.stdout is not None
            done = subprocess.run([*enter, "node", FIRST_VIEW, ui.stdout.readline().strip(), str(ROUNDS)],
                                  stdout=subprocess.PIPE, text=True, timeout=120, check=True)
        finally:
            ui.terminate()
    return [float(line) for line in done.stdout.split()]


def console() -> list[Row]:
    with drained_managers() as swarm:
        cluster = Cluster(swarm, NODES)
        with Fleet(swarm.hosts, "h4", cluster.leader, NODES, os.cpu_count()) as fleet:
            fleet.await_all(whole=NODES)
            cluster.create_all([fleet_service(number, REPLICAS) for number in range(SERVICES)])
            cluster.await_tasks(["running"], SERVICES * REPLICAS)
            took_ms = _first_views_ms(cluster)
    what = f"the console's first view of {NODES} nodes and {SERVICES * REPLICAS} tasks"
    return [Row(what, "ms", Series(took_ms), None, "", "1000")]


ROWS = {"console": console}

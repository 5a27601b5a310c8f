"""Three managers, three machines, one power line: all go off at once amidst acknowledged writes."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.wait import wait_until
from qemu.node import Node, archive
from test_power import write_until


def each(nodes, act):
    """`act` on all machines side by side; as every one of them waits for its own emulator."""
    with ThreadPoolExecutor(len(nodes)) as pool:
        try:
            return list(pool.map(act, nodes))
        except KeyboardInterrupt:
            for node in nodes:
                node.machine.power_cut()  # whoever waits for it waits no longer
            raise


@pytest.fixture(scope="module")
def nodes(machines):
    image = archive()
    made = [Node(machines()) for _ in range(3)]

    def boot(node):
        node.machine.boot()
        node.start()
        node.load(image)
    each(made, boot)
    made[0].init()
    token = made[0].swarm("join-token -q manager").strip()
    for node in made[1:]:
        node.swarm(f"join --token {token} {made[0].machine.address}:2377")
    wait_until(lambda: voters(made[0]) == 3, 120, "three voters")
    return made


def voters(node):
    lines = node.swarm("node ls --format '{{.ManagerStatus}}'").splitlines()
    return sum(line in ("Leader", "Reachable") for line in lines)


def running_containers(nodes):
    return {name for node in nodes for name, state in node.containers().items() if state == "running"}


def test_no_acknowledged_write_is_lost_when_all_lose_power(nodes):
    nodes[0].service("web", "sleep 100000", "--replicas 3", "--stop-grace-period 1s")
    wait_until(lambda: len(nodes[0].running("web")) == 3, 120, "three tasks run")
    before = running_containers(nodes)
    acknowledged = write_until(nodes[0], 30, 1)
    unread = each(nodes, lambda node: node.machine.power_cut())
    acknowledged += unread[0]

    def boot(node):
        node.machine.boot()
        node.start()
    each(nodes, boot)
    wait_until(lambda: voters(nodes[1]) == 3, 180, "three voters again")
    for node in nodes:
        services = node.services()
        assert set(acknowledged) <= services
        assert len(services - set(acknowledged) - {"web"}) <= 1

    def is_whole():
        """A task keeps its ID if its node restarts it before there is a leader."""
        tasks, containers = nodes[2].running("web"), running_containers(nodes)
        assert len(tasks) == len(containers) == 3 and not containers & before, (tasks, containers)
        return True
    wait_until(is_whole, 180, "three tasks run in new containers")

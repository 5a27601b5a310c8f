"""A swarm of one machine loses its power, and finds its way back from what its disk has.

Power goes by killing the emulator: what the machine had not yet given to its disk is lost."""
import os

import pytest

from lib.wait import wait_until
from qemu.machine import Done
from qemu.node import Node, archive

# Each line is an acknowledged write: the API had answered before it was printed.
WRITES = """
i={first}
while swarm service create -q -d --no-resolve-image --replicas 0 --name w$i app:1 >/dev/null; do
    echo w$i
    i=$((i + 1))
done
"""


@pytest.fixture(scope="module")
def node(machines):
    made = Node(machines())
    made.machine.boot()
    made.start()
    made.load(archive())
    made.init()
    made.service("web", "echo started on $(cat /proc/sys/kernel/random/boot_id); sleep 100000",
                 "--stop-grace-period 1s")
    wait_until(lambda: made.running("web"), 60, "web runs")
    return made


def write_until(node, count, first):
    """The names of `count` services whose making was acknowledged; the machine goes on making."""
    acknowledged = []
    for line in node.machine.lines(WRITES.format(first=first), 300):
        assert not isinstance(line, Done), f"the writer ended after {acknowledged}"
        acknowledged.append(line)
        if len(acknowledged) == count:
            return acknowledged
    raise AssertionError("unreachable: the last line is a Done")


def is_whole(node, boot_id):
    """The service runs, in a container of this boot; all of the old ones is gone."""
    tasks = node.running("web")
    assert len(tasks) == 1, tasks
    assert boot_id in node.logs("web")
    containers = node.containers()
    running = [name for name, state in containers.items() if state == "running"]
    assert len(running) == 1, containers
    assert node.groups() == [f"/sys/fs/cgroup/swarm/{running[0]}"]
    assert node.mounts() == [], "seen by the host itself"
    # Of an ended task its container may be kept, to be asked for its log; of nothing else anything.
    assert set(node.machine.check("ls /var/lib/swarm/containers").split()) == set(containers)
    assert node.machine.check("ls /run/swarm/containers").split() == running
    assert node.machine.check("ls /var/lib/swarm/trash") == ""
    return True


def disk_was_in_use(node):
    """Had the disk to be repaired at this boot, for nobody had unmounted it?"""
    return "(vdb): recovery complete" in node.machine.check("dmesg")


def comes_back(node, task_before):
    """After a boot: the daemon starts, and the service is whole again in a new container. The old task is
    replaced, unless the node has restarted it while the manager was starting."""
    node.start()
    boot_id = node.machine.check("cat /proc/sys/kernel/random/boot_id")
    wait_until(lambda: is_whole(node, boot_id), 120, "web is whole again")
    now = node.tasks("web")
    print(now, node.containers())
    if now[0]["ID"] == task_before:
        restarted = node.swarm(f"inspect {task_before}")
        assert "restarted without a leader" in restarted, restarted
        return
    ended = [t for t in now if t["ID"] == task_before]
    assert ended and ended[0]["CurrentState"].split()[0] in ("Failed", "Shutdown"), now


@pytest.mark.parametrize("cut", range(1, 9 if os.environ.get("SWARM_TEST_LONG") else 4))
def test_no_acknowledged_write_is_lost_in_a_power_cut(node, cut):
    before = node.services()
    task = node.running("web")[0]["ID"]
    acknowledged = write_until(node, 10 * cut, 1000 * cut)
    acknowledged += node.machine.power_cut()
    node.machine.boot()
    assert disk_was_in_use(node)
    comes_back(node, task)
    now = node.services()
    assert before | set(acknowledged) <= now
    # One more may be there, whose answer was under way.
    assert len(now - before - set(acknowledged)) <= 1


def test_a_clean_reboot_is_as_good(node):
    before = node.services()
    task = node.running("web")[0]["ID"]
    node.machine.reboot()
    assert not disk_was_in_use(node)
    comes_back(node, task)
    assert node.services() == before


def test_writes_go_on_after_it_all(node):
    node.swarm("service update -q -d --env-add AFTER=1 web")
    wait_until(lambda: "AFTER=1" in node.swarm("service inspect web"), 30)
    node.swarm("service rm web")
    wait_until(lambda: not node.groups() and not node.containers(), 60, "no container is left")

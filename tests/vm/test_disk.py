"""What was answered is on the disk: power is cut right after an answer, or amidst the work."""
import os

import pytest

from lib.wait import wait_until
from image_tools import entry, tar
from qemu.node import Node, archive


@pytest.fixture(scope="module")
def node(machines):
    made = Node(machines())
    made.machine.boot()
    made.start()
    return made


def power_cycle(node):
    node.machine.power_cut()
    node.machine.boot()
    node.start()


def large_layer(mib):
    """Bytes that neither gzip nor a disk can make less of."""
    return tar((entry("large"), os.urandom(mib << 20)))


def test_a_load_that_was_cut_can_be_done_again(node):
    node.machine.put("/var/lib/swarm/large.tar", archive(large_layer(8), name="large:1"))
    node.machine.check("sync; swarm load -q -i /var/lib/swarm/large.tar >/dev/null 2>&1 &")
    wait_until(lambda: node.machine.check("find /var/lib/swarm/image/tmp -type f"), 60,
               "swarm-image has begun")
    power_cycle(node)
    # It had not been answered, so it is not there, or it is there whole; and nothing lies about.
    images = node.swarm("images -q").split()
    node.swarm("load -q -i /var/lib/swarm/large.tar")
    assert len(node.swarm("images -q").split()) == 1 >= len(images)
    wait_until(lambda: not node.machine.check("ls /var/lib/swarm/image/tmp"), 30)


def test_an_image_that_was_loaded_is_whole(node):
    layer = large_layer(2)
    node.load(archive(layer))
    digest = node.machine.check("find /var/lib/swarm/image/layers -name large | sort | "
                                "xargs md5sum")
    assert len(digest.splitlines()) == 2
    power_cycle(node)
    assert node.machine.check("find /var/lib/swarm/image/layers -name large | sort | "
                              "xargs md5sum") == digest
    assert len(node.swarm("images -q").split()) == 2


def test_a_swarm_that_was_made_is_a_swarm(node):
    node.init()
    me = node.swarm("info --format '{{.Swarm.NodeID}}'")
    power_cycle(node)
    assert len(me) == 25 and node.swarm("info --format '{{.Swarm.NodeID}}'") == me
    wait_until(lambda: "Leader" in node.swarm("node ls"), 60, "its manager leads")


def test_the_log_of_a_task_that_power_ended_can_be_read(node):
    node.service("talker", "echo last words; sleep 100000", "--restart-condition none")
    wait_until(lambda: "last words" in node.logs("talker"), 60)
    before = node.running("talker")[0]["ID"]
    node.machine.check("sync")  # as the kernel does by itself within half a minute
    power_cycle(node)

    def has_ended():
        ended = [task for task in node.tasks("talker") if task["ID"] == before][0]
        assert ended["CurrentState"].startswith("Shutdown"), ended
        assert "went down with its host" in ended["Error"], ended
        return True
    # It is no failure of its own: another one runs, in spite of the restart policy.
    wait_until(has_ended, 60)
    wait_until(lambda: node.running("talker"), 60, "another task runs")
    assert node.logs(before).strip() == "last words"
    assert sorted(node.containers().values()) == ["exited", "running"]

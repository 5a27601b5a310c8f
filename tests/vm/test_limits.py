"""A task's limits, on one cgroup tree: they bite, and what the swarm then says is true."""
import pytest

from lib.wait import wait_until
from image_tools import directory, tar
from qemu.node import IMAGE, Node, archive


@pytest.fixture(scope="module")
def node(machines):
    made = Node(machines())
    made.machine.boot()
    made.start()
    made.load(archive(
        tar(directory("data"), ("data/which", "middle"), ("data/gone", "x"), directory("old"),
            ("old/file", "x")),
        tar(("data/which", "top"), "data/.wh.gone", directory("old"), "old/.wh..wh..opq",
            ("old/new", "x"))))
    made.init()
    return made


def group(node, service):
    """The cgroup of the only task of `service`."""
    wait_until(lambda: node.running(service), 60, f"{service} runs")
    name = node.swarm("ps --no-trunc --format '{{.ID}} {{.Names}}'")
    ids = [line.split()[0] for line in name.splitlines() if f" {service}." in line]
    assert len(ids) == 1, name
    return f"/sys/fs/cgroup/swarm/{ids[0]}"


def test_layers_are_read_from_the_top(node):
    node.service("layers", "cat /data/which; echo; ls /data /old; echo end; sleep 1000")
    said = wait_until(lambda: "end" in node.logs("layers") and node.logs("layers"), 60)
    assert said.split() == ["top", "/data:", "which", "/old:", "new", "end"]


def test_a_task_gets_no_more_cpu_than_its_limit(node):
    node.service("busy", "while :; do :; done", "--limit-cpu 0.2")
    where = group(node, "busy")
    assert node.machine.check(f"cat {where}/cpu.max") == "20000 100000"

    def figures():
        text = node.machine.check(f"cut -d. -f1 /proc/uptime; cat {where}/cpu.stat").split()
        return {"uptime": int(text[0]), **dict(zip(text[1::2], map(int, text[2::2])))}
    first = figures()
    wait_until(lambda: figures()["uptime"] >= first["uptime"] + 5, 60, "five seconds in there")
    last = figures()
    assert last["nr_throttled"] > first["nr_throttled"] + 10
    used_s = (last["usage_usec"] - first["usage_usec"]) / 1e6
    # Twice the limit is far from the whole CPU that it would take.
    assert 0 < used_s < 0.4 * (last["uptime"] - first["uptime"] + 1)
    node.swarm("service rm busy")


def test_a_task_out_of_memory_is_killed_and_says_so(node):
    node.service("hungry", "dd if=/dev/zero of=/dev/null bs=64M count=1 iflag=fullblock; sleep 1000",
                 "--limit-memory 16M")
    # The shell lives on: it was dd that the kernel killed; the task's own end is the next story.
    where = group(node, "hungry")
    wait_until(lambda: "oom_kill 1" in node.machine.check(f"cat {where}/memory.events"), 60)
    node.swarm("service rm hungry")

    node.service("starved", "exec dd if=/dev/zero of=/dev/null bs=64M count=1 iflag=fullblock",
                 "--limit-memory 16M", "--restart-condition none")
    task = wait_until(lambda: [t for t in node.tasks("starved")
                               if t["CurrentState"].startswith("Failed")], 60, "it has failed")[0]
    assert "memory" in task["Error"], task
    node.swarm("service rm starved")


def test_a_task_cannot_fork_beyond_its_limit(node):
    node.service("many", 'for i in 1 2 3 4 5 6 7 8 9; do sleep 1000 & done; echo all; wait',
                 "--limit-pids 5", "--restart-condition none")
    wait_until(lambda: "can't fork" in node.logs("many"), 60, "fork has failed")
    assert "all" not in node.logs("many")
    node.swarm("service rm many")


def test_a_device_that_is_not_on_the_list_cannot_be_opened(node):
    node.service("device", "mknod /tmp/disk b 254 0 && echo made; cat /tmp/disk; "
                 "cat /dev/null && echo null; sleep 1000")
    said = wait_until(lambda: "null" in node.logs("device") and node.logs("device"), 60)
    assert "cat: can't open '/tmp/disk'" in said or "made" not in said
    node.swarm("service rm device")


def test_a_container_has_its_cgroup_parent_and_its_cpu_and_disk_limits(node):
    box = node.swarm("run -d --cgroup-parent /batch/low --cgroupns host --cpu-quota 25000 --cpu-period 50000 "
                     f"--cpuset-mems 0 --device-read-bps /dev/vda:1gb {IMAGE} sleep 1000")
    where = f"/sys/fs/cgroup/batch/low/{box}"
    assert node.swarm(f"exec {box} cat /proc/1/cgroup") == f"0::/batch/low/{box}"
    assert node.machine.check(f"cat {where}/cpu.max {where}/cpuset.mems").split() == ["25000", "50000", "0"]
    assert f" rbps={1 << 30} " in node.machine.check(f"cat {where}/io.max")
    node.swarm(f"update --cpu-period 100000 {box}")
    assert node.machine.check(f"cat {where}/cpu.max") == "25000 100000"
    node.swarm(f"rm -f {box}")
    assert node.machine.run(f"test -e {where}").code == 1


def test_a_device_cgroup_rule_opens_a_device(node):
    script = "mknod /dev/k c 1 11 && (true >/dev/k) 2>/dev/null && echo open || echo shut"
    for option, result in (("", "shut"), ("--device-cgroup-rule 'c 1:* mw'", "open")):
        assert node.swarm(f"run --rm --userns host {option} {IMAGE} sh -c '{script}'") == result


def test_what_was_removed_leaves_no_group(node):
    node.swarm("service rm layers")

    def is_clean():
        left = node.groups()
        assert not left, f"groups {left}, containers {node.swarm('ps -a')}"
        return True
    wait_until(is_clean, 60, "no group of a container is left")

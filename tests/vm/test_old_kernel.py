"""A swarm on Debian 11's kernel, which has neither id-mapped mounts nor mount_setattr nor cgroup.kill."""

import pytest

from conftest import OLD_KERNEL
from lib.wait import wait_until
from qemu.node import IMAGE, Node, archive

SERVE = "echo started; echo served >/data/index.html; exec httpd -f -p 80 -h /data"


@pytest.fixture(scope="module")
def node(machines):
    made = Node(machines(OLD_KERNEL))
    made.machine.boot()
    assert made.machine.check("uname -r").startswith("5.10.")
    made.start()
    made.load(archive())
    made.init()
    return made


@pytest.fixture(scope="module")
def task(node):
    """The container of a service with an overlay network, a published port and each kind of mount."""
    node.machine.check("mkdir -p /srv/rw /srv/ro/below && mount -t tmpfs tmpfs /srv/ro/below && echo text >/srv/file")
    node.swarm("network create -d overlay --attachable net")
    node.machine.check("echo hidden | swarm secret create key -")
    node.service(
        "web", SERVE, "--network net -p 8080:80 --secret key --read-only --limit-memory 64M --stop-grace-period 0s",
        "--mount type=volume,source=data,target=/data --mount type=tmpfs,target=/tmp",
        "--mount type=bind,source=/srv/rw,target=/rw --mount type=bind,source=/srv/ro,target=/ro,readonly",
        "--mount type=bind,source=/srv/file,target=/file,readonly",
    )
    wait_until(lambda: node.running("web"), 60, "web runs")
    return node.swarm("ps -q --filter name=web")


def test_a_service_answers_on_its_published_port_and_its_name(node, task):
    url = f"http://{node.machine.address}:8080/"
    wait_until(lambda: node.machine.run(f"timeout 5 wget -qO- {url}").out == "served", 60, "the port answers")
    assert node.swarm(f"run --rm --network net {IMAGE} wget -qO- http://web/") == "served"
    assert node.logs("web") == "started"
    assert node.swarm(f"logs {task}") == "started"


def test_only_the_writable_mounts_can_be_written(node, task):
    paths = "/new /rw/new /ro/new /ro/below/new /file /data/new /tmp/new /run/secrets/key /proc/sys/kernel/domainname"
    script = f"for p in {paths}; do (echo x >$p) 2>/dev/null && echo $p; done; cat /file /run/secrets/key"
    assert node.swarm(f"exec {task} sh -c '{script}'").split() == ["/rw/new", "/data/new", "/tmp/new", "text", "hidden"]
    assert node.machine.check("cat /srv/rw/new; touch /srv/ro/below/host") == "x"


def test_a_container_sees_its_limits(node, task):
    limits = node.swarm(f"exec {task} cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory.swap.max")
    assert limits.split() == [str(64 << 20)] * 2


def test_files_are_copied_and_compared(node, task):
    node.machine.check(f"tar -C /srv -c file | swarm cp - {task}:/data")
    assert node.machine.check(f"swarm cp {task}:/data/file - | tar -xO") == "text"
    assert "ead-only" in node.machine.run(f"tar -C /srv -c file | swarm cp - {task}:/etc").out
    node.swarm(f"run --name ended {IMAGE} mknod /made c 1 3")
    assert node.swarm("diff ended") == "A /made"
    node.swarm("rm ended")


@pytest.mark.usefixtures("task")
def test_removal_leaves_no_cgroup_and_no_mount(node):
    node.swarm("service rm web")
    wait_until(lambda: not node.groups() and not node.mounts(), 60, "all is gone")


def test_the_limit_of_locked_memory_stops_no_container_and_is_inherited(node):
    """This kernel counts a page against it for each container's device filter."""
    assert node.machine.check("ulimit -l") == "64"
    for _ in range(17):
        node.swarm(f"run -d --network none {IMAGE} sleep 1000")
    assert node.swarm(f"run --rm --network none {IMAGE} sh -c 'ulimit -l; ulimit -Hl'").split() == ["64", "64"]

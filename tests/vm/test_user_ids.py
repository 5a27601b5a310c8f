"""What a stock kernel cannot do in a user namespace, a container does with the host's ids."""
import json

from conftest import KERNELS, OLD_KERNEL
from qemu.node import IMAGE, Node, archive


def boot(machines, package):
    node = Node(machines(package))
    node.machine.boot()
    node.start()
    node.load(archive())
    return node


def run(node, name, options, script):
    """What the container printed, and why it had the host's ids (None: it had its own)."""
    said = node.swarm(f"run --name {name} --network none {options} {IMAGE} sh -c '{script}'")
    return said.strip(), json.loads(node.swarm(f"container inspect {name}"))[0]["HostConfig"].get("UsernsReason")


def test_linux_6_1_maps_layers_but_not_tmpfs(machines):
    node = boot(machines, KERNELS[0])
    assert run(node, "plain", "--user 100000", "id -u") == ("100000", None)
    node.machine.check("mkdir /shared && mount -t tmpfs -o mode=700 tmpfs /shared")
    said, reason = run(node, "tmpfs", "-v /shared:/s", "touch /s/f; stat -c %u /s/f")
    assert said == "0" and "/shared" in reason
    assert run(node, "sysctl", "--sysctl kernel.shmmni=777", "cat /proc/sys/kernel/shmmni")[0] == "777"


def test_linux_5_10_runs_every_container_with_the_host_s_ids(machines):
    node = boot(machines, OLD_KERNEL)
    said, reason = run(node, "plain", "", "stat -c %u /bin/busybox")
    assert said == "0" and "Linux 5.19" in reason
    assert "asks for private ones" in node.machine.check(f"swarm run --userns private {IMAGE} true 2>&1 || true", 120)

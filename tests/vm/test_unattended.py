"""What a swarm does while nobody watches, on cgroup v2 and in the sandboxes that stock kernels give: it samples a task,
pauses it for restic and for a standby, and sends an alert. The last test cuts the worker's power."""
import json

import pytest

from conftest import KERNELS, OLD_KERNEL
from lib.wait import wait_until
from qemu.node import Node, archive

# At any instant, /a/n has as many lines as /b/n, or one more. A second start keeps what it finds.
WRITER = "[ -e /a/n ] && exec sleep 1d; while :; do echo >>/a/n; echo >>/b/n; usleep 50000; done"
RECEIVER = b"#!/bin/sh\nhead -c $CONTENT_LENGTH >>/tmp/alerts; echo Content-Type: text/plain; echo\n"
PACKAGES = ("curl", "restic", "rsync")
REPOSITORY = "/var/lib/swarm/restic"  # on the machine's own disk


@pytest.fixture(scope="module", params=(KERNELS[0], OLD_KERNEL))
def nodes(machines, request):
    manager, worker = made = [Node(machines(request.param, packages=PACKAGES)) for _ in range(2)]
    for node in made:
        node.machine.boot()
        node.machine.check("SWARM_HISTORY_STEP=10 /etc/vm/swarmd", 120)
        node.load(archive())
    manager.init()
    worker.swarm(f"join --token {manager.swarm('join-token -q worker').strip()} {manager.machine.address}:2377")
    manager.swarm(f"node update --availability pause {manager.machine.name}")
    manager.service("pair", WRITER, "--stop-grace-period 0s --mount src=one,dst=/a --mount src=two,dst=/b")
    wait_until(lambda: manager.running("pair"), 120, "the task runs")
    manager.swarm(f"node update --availability active {manager.machine.name}")
    yield made
    for node in made:
        node.machine.power_cut()


def get(node, path):
    return json.loads(node.machine.check(f"curl -sS --unix-socket /run/swarm/swarm.sock 'http://swarm/swarm.v1{path}'"))


def lines(node, volume):
    return int(node.machine.check(f"wc -l </var/lib/swarm/volumes/{volume}/_data/n"))


def assert_goes_on(worker):
    before = lines(worker, "one")
    wait_until(lambda: lines(worker, "one") > before, 60, "the task is not left paused")


def test_a_service_and_its_node_are_sampled(nodes):
    manager, worker = nodes
    for path, values in (("services/pair", ("NanoCPUs", "MemoryBytes", "WrittenBytesPerSecond", "RunningTasks")),
                         (f"nodes/{worker.machine.name}", ("NanoCPUs", "MemoryBytes", "DiskUsedBytes"))):
        for value in values:
            wait_until(lambda: any(get(manager, f"/{path}/samples?since=10m")[value]), 120, f"{path} has {value}")


def test_restic_gets_both_volumes_as_of_one_instant(nodes):
    manager, worker = nodes
    manager.machine.check(f"mkdir {REPOSITORY}; echo a long enough passphrase >/tmp/passphrase")
    said = manager.swarm(f"backup schedule --repository {REPOSITORY} --passphrase-file /tmp/passphrase", 600)
    assert "is complete" in said
    dump = f"restic --no-cache -r {REPOSITORY} -p /tmp/passphrase dump --path /volume.NAME.tar latest /volume.NAME.tar"
    one, two = (int(manager.machine.check(dump.replace("NAME", name) + " | tar -xO | wc -l", 120))
                for name in ("one", "two"))
    assert two > 0 and one - two in (0, 1)
    assert_goes_on(worker)


def test_a_lost_host_is_reported_and_its_task_goes_on_from_the_standby(nodes):
    manager, worker = nodes
    manager.machine.put("/tmp/www/cgi-bin/alert", RECEIVER)
    manager.machine.check("chmod +x /tmp/www/cgi-bin/alert")
    manager.machine.check("httpd -p 127.0.0.1:8000 -h /tmp/www </dev/null >/dev/null 2>&1 4<&-")
    manager.swarm("alert add http://127.0.0.1:8000/cgi-bin/alert")
    written = lines(worker, "two")
    manager.swarm("service update -d --label-add swarm.volume.standby=10s --label-add swarm.volume.failover=0s pair")
    wait_until(lambda: manager.swarm("volume ls").count("standby, ") == 2, 180, "both volumes have a standby")
    # Without a lease, the standby would wait for a person.
    wait_until(lambda: b"its node enforces it" in manager.machine.log.read_bytes(), 120, "an active lease")
    assert_goes_on(worker)

    worker.machine.power_cut()
    wait_until(lambda: "running" in manager.containers().values(), 300, "the task runs on the other host")
    assert lines(manager, "two") >= written and lines(manager, "one") - lines(manager, "two") in (0, 1)
    wait_until(lambda: f"{worker.machine.name} is down" in manager.machine.check("cat /tmp/alerts"), 180, "the alert")
    assert "standby" in manager.swarm("report --since 1h")

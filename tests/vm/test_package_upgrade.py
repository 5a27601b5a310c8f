"""An upgrade from the released package, under systemd, with containers running.

RELEASE_BIN has the programs of 0.5: `tests/run vm` builds them."""

import os
import subprocess

import pytest

from lib.signing import get_the_client, signed_release
from lib.wait import wait_until
from qemu.apt import ROOT, run
from qemu.disk import BUILD
from qemu.main_job import deploy_web, update_web
from qemu.node import IMAGE, Node
from qemu.site import serve
from test_three_managers import each

RELEASE = "8bb392f3"
PATIENCE_S = 1800
CLIENT = """until [ -e /run/enough ]; do
    timeout 20 busybox wget -qO /dev/null http://10.90.0.1:8080/ && echo ok || echo failed
    sleep 0.5
done >/run/requests 2>&1 4<&- &"""


def released_package(folder):
    """Built by the release's own scripts, with its unit and its maintainer scripts."""
    sources = subprocess.run(["git", "-C", ROOT, "archive", RELEASE], check=True, stdout=subprocess.PIPE).stdout
    subprocess.run(["tar", "-x", "-C", folder], input=sources, check=True)
    return run(folder / "deploy/make-deb", os.environ["RELEASE_BIN"], folder).strip()


def test_containers_run_on_through_an_upgrade(debian_machines, deb, tmp_path):
    old = released_package(tmp_path)
    machine = debian_machines(debs=[old, deb])
    machine.boot()
    machine.install(old)
    node = Node(machine)
    wait_until(lambda: node.swarm("ping") is not None, 60, "the released swarmd answers")
    deploy_web(node)
    node.swarm(f"run -d --name alone {IMAGE} sleep 1000000")
    processes = "pgrep -a -f '^(httpd|sleep 1000000)'; pgrep -x swarm-shim"
    before, old_manager = (node.containers(), machine.check(processes)), machine.check("pgrep -x swarm-manager")

    machine.check(CLIENT)
    machine.install(deb)
    assert machine.check("systemctl show --value -p Type swarmd") == "notify"
    assert machine.check("systemctl is-active swarmd swarm-shutdown").split() == ["active"] * 2
    wait_until(lambda: machine.check("pgrep -x swarm-manager") != old_manager and node.running("web"), 120,
               "the new manager runs")
    assert set(machine.check("touch /run/enough; cat /run/requests").split()) == {"ok"}
    assert (node.containers(), machine.check(processes)) == before
    update_web(node)
    machine.power_cut()  # the next test needs both cores


@pytest.mark.timeout(2 * PATIENCE_S)
def test_the_new_client_upgrades_a_loaded_swarm_of_0_5_from_its_publisher(debian_machines, deb, tmp_path):
    def install(node):
        node.machine.boot()
        node.machine.install(old)

    def containers():
        return [(node.containers(), node.machine.check("pgrep -x swarm-shim")) for node in nodes]

    old = released_package(tmp_path)
    nodes = [Node(debian_machines(debs=[old, deb], packages=("curl",))) for _ in range(2)]
    manager, worker = nodes
    address, release = f"http://{worker.machine.address}:8000/swarm", tmp_path / "release"
    release.mkdir()
    signed_release(BUILD / "bin", release, address)
    each(nodes, install)
    serve(worker.machine, release)
    deploy_web(manager)
    worker.swarm(f"join --token {manager.swarm('join-token -q worker').strip()} {manager.machine.address}:2377")
    manager.swarm("service update -q --mount-rm /data --replicas 2 web", 600)
    wait_until(lambda: len(manager.running("web")) == 2, 300, "a task on each host")
    manager.swarm("net verify")
    manager.machine.check("export HOME=/root; cd; " + get_the_client(release, address), PATIENCE_S)
    before = containers()
    each(nodes, lambda node: node.machine.check(CLIENT.replace("10.90.0.1", node.machine.address)))

    said = manager.machine.check("/root/.local/swarm/bin/swarm upgrade --latest", PATIENCE_S)
    version = run("dpkg-deb", "--field", deb, "Version").strip()
    assert "the publisher has signed" in said and f"Every node runs {version}" in said and "warning" not in said
    assert containers() == before
    for node in nodes:
        assert set(node.machine.check("touch /run/enough; cat /run/requests").split()) == {"ok"}
    again = manager.swarm("upgrade --latest", PATIENCE_S)  # the host's own client now has the key and the address
    assert f"Every node runs {version}" in again and "installing" not in again

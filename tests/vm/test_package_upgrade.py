"""An upgrade from the released package, under systemd, with containers running.

RELEASE_BIN has the programs of the release: `tests/run vm` builds them."""

import os
import subprocess

from lib.wait import wait_until
from qemu.apt import ROOT, run
from qemu.main_job import deploy_web, update_web
from qemu.node import IMAGE, Node

RELEASE = "11d1a7d"
CLIENT = """until [ -e /run/enough ]; do
    timeout 20 busybox wget -qO /dev/null http://10.90.0.1:8080/ && echo ok || echo failed
    sleep 0.5
done >/run/requests 2>&1 4<&- &"""


def released_package(folder):
    """Built by the release's own scripts, with its unit and its maintainer scripts."""
    sources = subprocess.run(["git", "-C", ROOT, "archive", RELEASE, "deploy", "LICENSE"], check=True,
                             stdout=subprocess.PIPE).stdout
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
    machine.install(deb)  # now with an active swarm-shutdown.service
    assert set(machine.check("touch /run/enough; cat /run/requests").split()) == {"ok"}
    assert (node.containers(), machine.check(processes)) == before
    update_web(node)

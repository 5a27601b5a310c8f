"""`swarm upgrade` under systemd: first with a broken package, then with a good one."""

import pytest

from lib.wait import wait_until
from qemu.main_job import deploy_web, page, update_web
from qemu.node import Node
from releases import NEXT, break_daemon, break_program, next_release
from test_package_upgrade import CLIENT
from test_three_managers import each, voters

PATIENCE_S = 3600
SLOWDOWN = 5
PACKAGE = "dpkg-query -W -f '${db:Status-Status} ${Version}' swarmd; dpkg --verify swarmd | grep -v /share/ || true"
PREVIOUS = "/var/lib/swarm/upgrade.v1/previous/upgrade-host"


def upgrade(node, file):
    node.machine.put(f"/root/{file.name}", file.read_bytes())
    return node.machine.run(f"swarm upgrade /root/{file.name}", PATIENCE_S)


def then_swarmd_never_crashed(node):
    journal = node.machine.check("journalctl -u swarmd | grep -e stopping -e 'crashed with'", PATIENCE_S)
    assert "stopping" in journal and "crashed with" not in journal


@pytest.mark.timeout(2 * PATIENCE_S)
def test_one_host_keeps_no_release_that_starts_no_container(debian_machines, deb, tmp_path):
    machine = debian_machines(debs=[deb], memory_mib=768, slowdown=SLOWDOWN)
    node = Node(machine)
    machine.boot()
    machine.install(deb)
    deploy_web(node)
    old = machine.check(PACKAGE)

    broken = upgrade(node, next_release(deb, tmp_path / "broken.deb", break_program("swarm-shim")))
    assert broken.code == 7 and "the new release fails the self-test" in broken.out, broken.out
    assert machine.check(PACKAGE) == old and page(node) == ["hidden", "v1"]

    good = upgrade(node, next_release(deb, tmp_path / "good.deb"))
    assert good.code == 0 and "self-test" not in good.out, good.out
    wait_until(lambda: machine.run(f"test -e {PREVIOUS}").code == 0, 60, "the old release is kept")
    machine.check(f"rm /usr/sbin/swarm-image; bash {PREVIOUS} roll-back", PATIENCE_S)
    assert machine.check(PACKAGE) == old
    wait_until(lambda: machine.run("swarm node ls").code == 0, 180, "the old manager answers")
    update_web(node)
    then_swarmd_never_crashed(node)
    machine.power_cut()


@pytest.mark.timeout(3 * PATIENCE_S)
def test_five_hosts_upgrade_under_load(debian_machines, deb, tmp_path):
    def install(node):
        node.machine.boot()
        node.machine.install(deb)

    def packages():
        return {node.machine.check(PACKAGE) for node in nodes}

    def containers():
        return [(node.containers(), node.machine.check("pgrep -x swarm-shim")) for node in nodes]

    nodes = [Node(debian_machines(debs=[deb], memory_mib=768, slowdown=SLOWDOWN)) for _ in range(5)]
    first = nodes[0]
    each(nodes, install)
    deploy_web(first)
    for node, role in zip(nodes[1:], ("manager", "manager", "worker", "worker")):
        node.swarm(f"join --token {first.swarm(f'join-token -q {role}').strip()} {first.machine.address}:2377")
    wait_until(lambda: voters(first) == 3, 180, "three voters")
    first.swarm("swarm update --autolock")
    first.swarm("service update -q --mount-rm /data --replicas 5 web", 600)
    wait_until(lambda: len(first.running("web")) == 5, 300, "a task on each host")
    first.swarm("net verify")
    old, before = packages(), containers()
    each(nodes, lambda node: node.machine.check(CLIENT.replace("10.90.0.1", node.machine.address)))

    broken = upgrade(first, next_release(deb, tmp_path / "broken.deb", break_daemon))
    assert broken.code == 7 and "put-back" in broken.out, broken.out
    assert packages() == old

    good = upgrade(first, next_release(deb, tmp_path / "good.deb"))
    assert good.code == 0, good.out
    assert packages() == {f"installed {NEXT}"} and voters(first) == 3
    assert containers() == before
    for node in nodes:
        then_swarmd_never_crashed(node)
        assert set(node.machine.check("touch /run/enough; cat /run/requests").split()) == {"ok"}
        wait_until(lambda: node.machine.run("systemctl cat swarm-upgrade").code != 0, 60, "the unit is removed")

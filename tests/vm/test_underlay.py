"""macvlan and ipvlan networks on VLAN and dummy parents, seen from another machine on the cable."""
import pytest

from lib.wait import wait_until
from qemu.node import IMAGE, Node, archive


@pytest.fixture(scope="module")
def node(machines):
    made = Node(machines())
    made.machine.boot()
    made.start()
    made.load(archive())
    return made


@pytest.fixture(scope="module")
def router(machines):
    """10.<id>.0.1 on VLANs 10 and 20. It remembers addresses that are only announced."""
    machine = machines()
    machine.boot()
    machine.check("echo 1 >/proc/sys/net/ipv4/conf/default/arp_accept")
    for vlan in (10, 20):
        machine.check(f"ip link add link eth0 name v{vlan} type vlan id {vlan} && ip link set v{vlan} up && "
                      f"ip address add 10.{vlan}.0.1/24 dev v{vlan}")
    machine.check("ip address add fd00:10::1/64 dev v10")
    return machine


def start(node, name, options):
    node.swarm(f"run -d --name {name} {options} {IMAGE} sh -c 'echo {name} >/tmp/index.html; exec httpd -f -h /tmp'")


def answers(machine, address):
    return machine.run(f"timeout 10 wget -qO- http://{address}/").out


def links(node):
    """The module dummy brings dummy0 along."""
    return [name for name in node.machine.check("ls /sys/class/net").split() if name != "dummy0"]


def test_macvlan_on_a_vlan_is_announced_and_back_after_a_reboot(node, router):
    node.swarm("network create -d macvlan -o parent=eth0.10 --subnet 10.10.0.0/24 --ipv6 --subnet fd00:10::/64 lan")
    assert "eth0.10" in links(node)
    start(node, "web", "--network lan --ip 10.10.0.50 --restart always")
    wait_until(lambda: "10.10.0.50" in router.check("cat /proc/net/arp"), 60, "the gratuitous ARP arrives")
    wait_until(lambda: router.check("grep InNeighborAdv /proc/net/dev_snmp6/v10").split()[1] != "0", 60,
               "the neighbour advertisement arrives")
    ipv6 = node.swarm("inspect -f '{{.NetworkSettings.Networks.lan.GlobalIPv6Address}}' web")
    wait_until(lambda: answers(router, "10.10.0.50") == answers(router, f"[{ipv6}]") == "web", 60, "it answers")
    node.machine.reboot()
    node.start()
    wait_until(lambda: answers(router, "10.10.0.50") == "web", 120, "it answers after the reboot")
    node.machine.check("ip link delete eth0.10")
    wait_until(lambda: answers(router, "10.10.0.50") == "web", 120, "its parent and its interface are repaired")
    node.swarm("rm -f web")
    node.swarm("network rm lan")
    assert "eth0.10" not in links(node)


def test_ipvlan_l2_has_the_mac_of_its_parent(node, router):
    node.swarm("network create -d ipvlan -o parent=eth0.20 --subnet 10.20.0.0/24 two")
    assert "already using parent" in node.machine.run("swarm network create -d macvlan -o parent=eth0.20 clash").out
    start(node, "web", "--network two --ip 10.20.0.50")
    wait_until(lambda: answers(router, "10.20.0.50") == "web", 60, "it answers")
    show_mac = "cat /sys/class/net/eth0/address"
    assert node.swarm(f"exec web {show_mac}") == node.machine.check(show_mac)
    node.swarm("rm -f web")
    node.swarm("network rm two")


@pytest.mark.parametrize("mode", ["l3", "l3s"])
def test_ipvlan_l3_is_reached_through_its_host(node, router, mode):
    node.swarm(f"network create -d ipvlan -o parent=eth0 -o ipvlan_mode={mode} --subnet 10.30.0.0/24 three")
    start(node, "web", "--network three --ip 10.30.0.50")
    router.check(f"ip route replace 10.30.0.0/24 via {node.machine.address}")
    assert "default dev eth0" in node.swarm("exec web ip route")
    wait_until(lambda: answers(router, "10.30.0.50") == "web", 60, "it answers")
    node.swarm("rm -f web")
    node.swarm("network rm three")


@pytest.mark.parametrize("driver", ["macvlan", "ipvlan"])
def test_without_a_parent_containers_reach_only_each_other(node, driver):
    before = links(node)
    made = node.swarm(f"network create -d {driver} alone")
    assert set(links(node)) - set(before) == {f"d{driver[0]}-{made[:12]}"}
    start(node, "web", "--network alone")
    script = "until wget -qO- http://web/; do sleep 1; done; ip route"
    seen = node.swarm(f"run --rm --network alone {IMAGE} sh -c '{script}'")
    assert "web" in seen.splitlines() and "default" not in seen
    node.swarm("rm -f web")
    node.swarm("network rm alone")
    assert links(node) == before


def test_a_missing_module_is_named(node):
    node.machine.check("modprobe -r dummy && mv $(find /lib/modules -name 'dummy.ko*') /tmp")
    assert "modprobe dummy" in node.machine.run("swarm network create -d macvlan alone").out

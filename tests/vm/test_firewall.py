"""Stock kernels: Debian's ufw is enabled on a node, and tasks need more neighbour entries than the
kernel allows by default. The first machine has ufw; the second is a worker and the client."""

import json

import pytest

from conftest import KERNELS, OLD_KERNEL
from lib.wait import wait_until
from qemu.node import IMAGE, Node, archive

WAIT_S = 180
SERVE = "mkdir /tmp/w; hostname >/tmp/w/index.html; exec httpd -f -p 80 -h /tmp/w"
LIMITS = "/proc/sys/net/ipv4/neigh/default/gc_thresh"
LIMITS6 = "/proc/sys/net/ipv6/neigh/default/gc_thresh"
NEIGHBOURS = 1500


@pytest.fixture(scope="module", params=(KERNELS[0], OLD_KERNEL))
def nodes(machines, request):
    image, made = archive(), [Node(machines(request.param, ("ufw",))) for _ in range(2)]
    for node in made:
        node.machine.boot()
    assert made[0].machine.check(f"cat {LIMITS}?").split() == ["128", "512", "1024"]
    made[1].machine.check(f"echo 100000 >{LIMITS}3")
    for node in made:
        node.start()
        node.load(image)
    made[0].init()
    token = made[0].swarm("join-token -q worker").strip()
    made[1].swarm(f"join --token {token} {made[0].machine.address}:2377")
    made[0].swarm("network create -d overlay back")
    ports = {"near": "-p 8080:80 -p mode=host,published=8082,target=80", "far": "-p 8081:80"}
    for node, name in zip(made, ports):
        place = f"--network back --constraint node.hostname=={node.machine.name}"
        made[0].service(name, SERVE, ports[name], place, f"--hostname {name}")
    wait_until(lambda: all(made[0].running(name) for name in ports), WAIT_S, "both tasks run")
    yield made
    for node in made:
        node.machine.power_cut()


def fetch(machine, url, prefix=""):
    return machine.run(f"{prefix} timeout 10 wget -qO- http://{url}/", 60).out.strip()


def in_task(node):
    return "swarm exec " + node.swarm("ps -q").strip()


def blocked(node):
    warnings = json.loads(node.swarm("info --format '{{json .Warnings}}'")) or []
    return [line for line in warnings if "firewall blocks" in line]


def test_traffic_passes_ufw(nodes):
    host, client = nodes[0].machine, nodes[1].machine
    client.check("mkdir /tmp/w; echo outside >/tmp/w/index.html; httpd -p 8000 -h /tmp/w 4<&-")
    host.check("ufw --force enable", WAIT_S)
    assert "-P FORWARD DROP" in host.check("iptables -S FORWARD")
    wait_until(lambda: len(blocked(nodes[0])) == 2, WAIT_S, "info names the two closed ports")
    for line in blocked(nodes[0]):
        host.check(line.split("each other node: ")[1].replace("NODE_IP", client.address), WAIT_S)
    wait_until(lambda: not blocked(nodes[0]), WAIT_S, "the commands have opened them")

    task = in_task(nodes[0])
    paths = [
        (client, f"{host.address}:8080", "", "near"),  # routing mesh, to a task here
        (client, f"{host.address}:8081", "", "far"),  # and to one on the other node
        (client, f"{host.address}:8082", "", "near"),  # host mode
        (host, f"{client.address}:8000", task, "outside"),
        (host, "far", task, "far"),  # overlay
    ]
    for *path, answer in paths:
        wait_until(lambda p=path, a=answer: fetch(*p) == a, WAIT_S, f"{path[1]} answers")
    assert "No differences found" in nodes[0].swarm("net verify")


def test_bridge_networks_pass_ufw(nodes):
    """After the test above, which enables ufw."""
    node, host, client = nodes[0], nodes[0].machine, nodes[1].machine
    assert "-P FORWARD DROP" in host.check("iptables -S FORWARD")
    networks = {"plain": ("--ipv6", 8091), "named": ("-o com.docker.network.bridge.name=named0", 8092)}
    for name, (options, port) in networks.items():
        node.swarm(f"network create -d bridge {options} {name}")
        node.swarm(f"run -d --name {name} -h {name} --network {name} -p {port}:80 {IMAGE} sh -c '{SERVE}'")
    for name, (_, port) in networks.items():
        inside = f"swarm exec {name}"
        paths = [
            (client, f"{host.address}:{port}", "", name),
            (host, f"{host.address}:{port}", inside, name),  # hairpin
            (host, f"{client.address}:8000", inside, "outside"),
            (host, f"{host.address}:8081", inside, "far"),  # routing mesh
        ]
        for *path, answer in paths:
            wait_until(lambda p=path, a=answer: fetch(*p) == a, WAIT_S, f"{path[1]} answers")
    assert not blocked(node)
    node.swarm("rm -f plain named")


def test_the_neighbour_limits_are_raised_and_never_lowered(nodes):
    assert nodes[0].machine.check(f"cat {LIMITS}? {LIMITS6}?").split() == 2 * ["8192", "49152", "65536"]
    assert nodes[1].machine.check(f"cat {LIMITS}?").split() == ["8192", "49152", "100000"]


def test_the_table_holds_more_neighbours_than_a_stock_host_allows(nodes):
    """A datagram to each of many addresses makes an entry for each; a full table refuses it."""
    machine = nodes[0].machine
    script = f"""
import socket
for i in range({NEIGHBOURS}):
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        s.sendto(b"", ("172.17.%d.%d" % (100 + i // 250, i % 250), 9))
print(int(open("/proc/net/stat/arp_cache").readlines()[1].split()[0], 16))
"""
    machine.put("/tmp/fill.py", script.encode())
    assert int(machine.check("python3 /tmp/fill.py", WAIT_S)) >= NEIGHBOURS
    assert "neighbor table overflow" not in machine.check("dmesg")

"""Bridge networks as their containers' gateway, and the default bridge, on hosts that are in no swarm."""
import concurrent.futures
import json

import pytest

from lib.standalone import SERVE, Docker, Line
from lib.wait import wait_until

BRIDGE = "com.docker.network.bridge."
# Answers with the client's address.
WHO = r"""mkdir /www/cgi-bin; printf '#!/bin/sh\necho; echo $REMOTE_ADDR\n' >/www/cgi-bin/who
chmod +x /www/cgi-bin/who; """ + SERVE
LISTEN = """
import select, socket
sockets = [socket.socket(type=socket.SOCK_RAW, proto=50), *(socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))]
sockets[1].bind(("10.77.0.2", 4789))
sockets[2].bind(("10.77.0.2", 4788))
print("ready", flush=True)
word = ""
while word != "last":
    word = select.select(sockets, [], [], 50)[0][0].recv(99).decode(errors="replace")
    print(word)
"""
SEND = """
import socket
def send(word, port, source="10.5.1.2", source_port=0):
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        s.bind((source, source_port))
        s.sendto(word, ("10.77.0.2", port))
send(b"first", 4788, source_port=67)  # a DHCP server answers through the gateway
send(b"vxlan", 4789)
send(b"spoofed", 4788, "10.5.1.99")
socket.socket(type=socket.SOCK_RAW, proto=50).sendto(b"12345678 esp", ("10.77.0.2", 0))
send(b"last", 4788)
"""


@pytest.fixture(scope="module")
def hosts(lab):
    lab.run("registry", "start")
    lab.up(2)
    image = lab.image("box:v1", "/www/index.html=x")
    h1, h2 = (Docker(lab, host, image) for host in ("h1", "h2"))
    for number in (1, 2):
        lab.exec(f"h{number}", "ip", "addr", "add", f"fd77::{number}/64", "dev", "eth0", "nodad")
    h2.start("outside", WHO, "--network", "host")
    lab.exec("h2", "ip", "route", "add", "10.5.0.0/16", "via", "10.77.0.1")
    lab.exec("h2", "ip", "route", "add", "fd05::/32", "via", "fd77::1")
    h1.start("host", SERVE.replace("hostname", "echo host").replace("80", "81"), "--network", "host")
    return h1, h2


@pytest.fixture
def docker(hosts):
    yield hosts[0]
    names = set(hosts[0]("ps", "-a", "--format", "{{.Names}}").split()) - {"host"}
    if names:
        hosts[0]("rm", "-f", *names)
    hosts[0]("network", "prune", "-f")


def create(docker, name, number, /, *options, **bridge):
    docker("network", "create", "--subnet", f"10.5.{number}.0/24", *options,
           *(f"--opt={BRIDGE}{key}={value}" for key, value in bridge.items()), name)


def start(docker, name, network, *options):
    docker.start(name, SERVE, "--network", network, "-h", name, *options)


def reach(*paths):
    """Each path is (docker, container, address, who must answer there); "": nobody."""
    for docker, container, address, who in paths:
        if who:
            wait_until(lambda: docker.fetch(container, address) == who, 20, f"{container} reaches {who} at {address}")
    closed = [path[:3] for path in paths if not path[3]]
    with concurrent.futures.ThreadPoolExecutor(len(paths)) as pool:
        answers = pool.map(lambda path: path[0].fetch(*path[1:]), closed)
    assert [path[1:] for path, answer in zip(closed, answers) if answer] == []


def seen_as(docker, container, server="10.77.0.2"):
    answer = docker.attempt("exec", container, "timeout", 5, "wget", "-qO-", f"http://{server}/cgi-bin/who").stdout
    return answer.decode().strip().strip("[]").removeprefix("::ffff:")


def interfaces(docker, container):
    lines = docker("exec", container, "ip", "-o", "-4", "addr").splitlines()
    return {words[1]: words[3].split("/")[0] for words in map(str.split, lines) if words[1] != "lo"}


def gateway(docker, container, family="-4"):
    routes = [line.split() for line in docker("exec", container, "ip", family, "route").splitlines()]
    return [(words[2], words[4]) for words in routes if words[0] == "default"]


def test_a_bridge_network_is_routed_and_isolated(docker, hosts):
    create(docker, "app", 1, "--ipv6", "--subnet", "fd05:1::/64")
    create(docker, "other", 2)
    create(docker, "shut", 3, "--internal")
    wait_until(lambda: "10.5.1.1/24" in docker.lab.exec("h1", "ip", "addr").stdout, 20, "the host has the gateway")
    start(docker, "web", "app", "-p", "8080:80", "--add-host", "up:host-gateway")
    start(docker, "peer", "app")
    start(docker, "stranger", "other")
    start(docker, "inmate", "shut", "-p", "8083:80")
    start(docker, "plain", "bridge")
    assert interfaces(docker, "web") == {"eth0": "10.5.1.2"} and gateway(docker, "inmate") == []
    assert gateway(docker, "web") + gateway(docker, "web", "-6") == [("10.5.1.1", "eth0"), ("fd05:1::1", "eth0")]
    assert docker.networks("web")["app"]["IPv6Gateway"] == "fd05:1::1"
    outside = (hosts[1], "outside")
    reach(*((docker, "host", address, "web") for address in ("10.5.1.2", "[fd05:1::2]", "127.0.0.1:8080")),
          *((docker, name, "10.77.0.1:8080", "web") for name in ("web", "peer", "stranger", "plain")),
          *((docker, "web", address, "host") for address in ("10.5.1.1:81", "[fd05:1::1]:81", "up:81")),
          (docker, "peer", "[fd77::1]:8080", "web"),
          (*outside, "10.77.0.1:8080", "web"), (*outside, "[fd77::1]:8080", "web"),
          (docker, "host", "10.5.3.2", "inmate"), (docker, "inmate", "10.5.3.1:81", "host"),
          (*outside, "10.5.1.2", ""), (*outside, "[fd05:1::2]", ""), (*outside, "10.5.3.2", ""),
          (*outside, "10.77.0.1:8083", ""), (docker, "inmate", "10.5.3.1:8080", ""),
          (docker, "stranger", "10.5.1.2", ""), (docker, "plain", "10.5.1.2", ""),
          (docker, "web", interfaces(docker, "plain")["eth0"], ""))
    assert (seen_as(docker, "web"), seen_as(docker, "web", "[fd77::2]")) == ("10.77.0.1", "fd77::1")

    docker.lab.exec("h1", "ip", "link", "del", "slb000001")
    docker("exec", "--privileged", "peer", "ip", "link", "del", "eth0")
    docker.lab.exec("h1", "nft", "flush", "ruleset")
    wait_until(lambda: seen_as(docker, "peer") == seen_as(docker, "web") == "10.77.0.1", 40, "it is repaired")
    assert "chain no_router" in docker.lab.exec("h1", "nft", "list", "table", "inet", "swarm_bridges").stdout


def test_the_gateway_and_the_ports_follow_connect_and_disconnect(docker, hosts):
    for number, name in enumerate(("app", "zoo", "zz"), 1):
        create(docker, name, number)
    start(docker, "box", "bridge", "-p", "8080:80")
    default = gateway(docker, "box")

    def expect(route):
        assert gateway(docker, "box") == route
        reach((hosts[1], "outside", "10.77.0.1:8080", "box"))
    docker("network", "connect", "zoo", "box")
    expect(default)
    docker("network", "connect", "app", "box")
    expect([("10.5.1.1", "eth2")])
    docker("network", "disconnect", "app", "box")
    expect(default)
    docker("network", "disconnect", "bridge", "box")
    expect([("10.5.2.1", "eth1")])
    docker("network", "connect", "app", "box")
    before = interfaces(docker, "box")
    assert before == {"eth0": "10.5.1.2", "eth1": "10.5.2.2"}
    start(docker, "peer", "zoo")
    line = Line(docker, "box", docker, "peer", "peer")
    docker.lab.daemon("h1", "kill9")
    docker.lab.daemon("h1", "start")
    docker("network", "connect", "zz", "box")
    assert interfaces(docker, "box") == {**before, "eth2": "10.5.3.2"}
    expect([("10.5.1.1", "eth0")])
    docker("network", "disconnect", "zz", "box")
    endpoint = {"GwPriority": 1, "DriverOpts": {"com.docker.network.endpoint.ifname": "wan"}}
    preferred = {"Container": "box", "EndpointConfig": endpoint}
    assert docker.lab.api("h1").post("/v1.48/networks/zz/connect", preferred).status == 200
    expect([("10.5.3.1", "wan")])
    line.check()


def test_spoofed_packets_esp_and_vxlan_do_not_pass_the_gateway(docker):
    """The last datagram is an ordinary one: whatever was sent before it and passed has arrived by then."""
    create(docker, "app", 1)
    start(docker, "box", "app")
    listener = docker.lab.popen("exec", "h2", "/usr/bin/python3", "-c", LISTEN, stdout=-1)
    try:
        assert listener.stdout.readline() == "ready\n"
        docker.lab.exec("h1", "nsenter", "-t", docker.state("box")["Pid"], "-n", "sh", "-ec",
                        'ip addr add 10.5.1.99/24 dev eth0; /usr/bin/python3 -c "$0"', SEND)
        assert listener.communicate(timeout=60)[0].split() == ["first", "last"]
    finally:
        listener.kill()


def test_the_options_of_the_bridge_driver(docker, hosts):
    lab, outside = docker.lab, (hosts[1], "outside")
    lab.exec("h1", "ip", "addr", "add", "10.77.0.101/24", "dev", "eth0")
    create(docker, "apart", 1, "-o", "com.docker.network.container_iface_prefix=lan",
           "-o", "com.docker.network.host_ipv4=10.77.0.101",
           name="apart0", enable_icc="false", host_binding_ipv4="127.0.0.1")
    create(docker, "bare", 2, enable_ip_masquerade="false", gateway_mode_ipv4="nat-unprotected")
    create(docker, "routed", 3, gateway_mode_ipv4="routed")
    create(docker, "trusting", 4, trusted_host_interfaces="eth0")
    create(docker, "isolated", 5, "--internal", gateway_mode_ipv4="isolated")
    start(docker, "one", "apart", "-p", "8080:80")
    start(docker, "two", "apart")
    start(docker, "bare", "bare")
    start(docker, "open", "routed", "-p", "80")
    start(docker, "closed", "routed")
    start(docker, "trusting", "trusting", "-p", "80")
    start(docker, "isolated", "isolated")
    assert interfaces(docker, "one") == {"lan0": "10.5.1.2"}
    addresses = lab.exec("h1", "ip", "-o", "addr").stdout
    assert "apart0    inet 10.5.1.1/24" in addresses and "10.5.5.1" not in addresses
    assert [seen_as(docker, name) for name in ("one", "bare", "open")] == ["10.77.0.101", "10.5.2.2", "10.5.3.2"]
    reach((docker, "host", "127.0.0.1:8080", "one"), (*outside, "10.5.2.2", "bare"), (*outside, "10.5.3.2", "open"),
          (*outside, "10.5.4.2", "trusting"), (*outside, "10.77.0.1:8080", ""), (*outside, "10.5.3.3", ""),
          (docker, "two", "10.5.1.2", ""), (docker, "host", "10.5.5.2", ""))
    for option, why in (("name=eth0", "already has an interface"), ("name=apart0", "network apart"),
                        ("enable_icc=maybe", "true or false"), ("gateway_mode_ipv4=isolated", "--internal"),
                        ("name=a/b", "interface name")):
        assert why in docker.refusal("network", "create", "-o", BRIDGE + option, "bad")
    docker("rm", "-f", "one", "two")
    docker("network", "rm", "apart")
    wait_until(lambda: "apart0" not in lab.exec("h1", "ip", "link").stdout, 20, "the bridge is removed")
    lab.exec("h1", "ip", "addr", "del", "10.77.0.101/24", "dev", "eth0")


def test_on_the_default_bridge_only_its_members_reach_each_other(docker):
    def has_icc():
        return json.loads(docker("network", "inspect", "bridge"))[0]["Options"][BRIDGE + "enable_icc"]
    create(docker, "plain", 1)
    create(docker, "named", 2, name="named0")
    wait_until(lambda: "10.5.2.1/24" in docker.lab.exec("h1", "ip", "addr").stdout, 20, "the host has the gateways")
    docker.lab.exec("h1", "ip", "addr", "del", "fd77::1/64", "dev", "eth0")
    docker("swarm", "init")  # gateways are no candidates for the advertised address
    docker("network", "create", "-d", "overlay", "--attachable", "--subnet", "10.6.0.0/24", "front")
    start(docker, "db", "bridge", "--expose", "80")
    start(docker, "client", "bridge")
    start(docker, "routed", "front")
    db, routed = interfaces(docker, "db")["eth0"], interfaces(docker, "routed")
    assert routed["eth0"].startswith("10.6.0.") and gateway(docker, "routed")[0][1] == "eth1"
    reach((docker, "client", db, "db"), (docker, "routed", db, ""), (docker, "client", routed["eth1"], ""))
    docker("network", "connect", "bridge", "routed")
    reach((docker, "routed", db, "db"))
    assert has_icc() == "true"

    start(docker, "linked", "bridge", "--link", "db")
    config = json.loads(docker.lab.exec("h1", "cat", "/etc/swarm/daemon.json").stdout)
    docker.lab.exec("h1", "tee", "/etc/swarm/daemon.json", stdin=json.dumps({**config, "icc": False}))
    docker.lab.daemon("h1", "stop")
    docker.lab.daemon("h1", "start")
    reach((docker, "linked", db, "db"), (docker, "client", db, ""),
          (docker, "db", interfaces(docker, "linked")["eth0"], ""))
    assert has_icc() == "false"

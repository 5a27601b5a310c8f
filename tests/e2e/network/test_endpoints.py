"""A container's settings on each network (links, MAC and further addresses, driver options), and a network's IPAM."""
import json

import pytest

from lib.api import Api
from lib.standalone import SERVE, Docker
from lib.wait import wait_until

MAC = "02:00:00:00:12:34"
SYSCTL = "com.docker.network.endpoint.sysctls=net.ipv4.conf.IFNAME.log_martians=1"


@pytest.fixture(scope="module")
def hosts(lab):
    lab.run("registry", "start")
    lab.up(2)
    image = lab.image("box:v1", "/www/index.html=x")
    return [Docker(lab, host, image) for host in ("h1", "h2")]


@pytest.fixture
def docker(hosts):
    yield hosts[0]
    for host in hosts:
        host.remove_all()
    hosts[0]("network", "prune", "-f")


def check_settings(docker, name, network, ipv6):
    shown = docker.networks(name)[network]
    assert (shown["MacAddress"], shown["GlobalIPv6Address"]) == (MAC, ipv6)
    assert shown["IPAMConfig"] == {"IPv6Address": ipv6, "LinkLocalIPs": ["169.254.7.7"]}
    inside = docker("exec", name, "ip", "address")
    assert MAC in inside and f"{ipv6}/64" in inside and "169.254.7.7/16" in inside


def status(docker, network):
    return Api(docker.lab.socket(docker.host)).get(f"/v1.52/networks/{network}").json["Status"]["IPAM"]["Subnets"]


def test_links_and_addresses_on_a_bridge_network(docker):
    docker("network", "create", "--ipv6", "--subnet", "198.18.0.0/24", "--subnet", "fd00:28::/64",
           "--aux-address", "router=198.18.0.2", "app")
    config = json.loads(docker("network", "inspect", "app"))[0]["IPAM"]["Config"]
    assert config[0]["AuxiliaryAddresses"] == {"router": "198.18.0.2"} and config[1]["Gateway"] == "fd00:28::1"
    docker("create", "--name", "db", "-h", "first", "--stop-timeout", "0", "--network", "app", "--mac-address", MAC,
           "--ip6", "fd00:28::2", "--link-local-ip", "169.254.7.7", docker.image, "sh", "-c", SERVE)
    docker("start", "db")
    docker.start("web", SERVE, "--network", "app", "--link", "db:database", "--link-local-ip", "169.254.7.8")
    docker.start("other", SERVE, "--network", "none")
    docker("network", "disconnect", "none", "other")
    docker("network", "connect", "--driver-opt", SYSCTL, "app", "other")
    assert docker("exec", "other", "sh", "-c", "cat /proc/sys/net/ipv4/conf/eth*/log_martians") == "1"
    assert docker.networks("db")["app"]["IPAddress"] == "198.18.0.3"
    assert docker.networks("web")["app"]["Links"] == ["db:database"]
    for option, value in (("--mac-address", MAC), ("--ip6", "fd00:28::2"), ("--ip", "198.18.0.2")):
        refusal = docker.refusal("run", "--rm", "--network", "app", option, value, docker.image, "true")
        assert "already in use" in refusal
    docker.lab.daemon("h1", "restart")
    docker("restart", "db")
    check_settings(docker, "db", "app", "fd00:28::2")
    for name in ("database", "[fd00:28::2]", "169.254.7.7"):
        wait_until(lambda: docker.fetch("web", name) == "first", 30, name)
    assert docker.fetch("other", "db") == "first" and docker.fetch("other", "database") != "first"


def test_a_network_without_ipv4(docker):
    docker.lab.swarm("h1", "network", "create", "--driver", "bridge", "--ipv4=false", "--ipv6",
                     "--subnet", "fd00:7::/120", "six")
    assert "overlaps" in docker.refusal("network", "create", "--ipv6", "--subnet", "fd00:7::/64", "twin")
    docker.start("near", SERVE, "--network", "six")
    docker.lab.swarm("h1", "run", "-d", "--name", "far", "-h", "far", "--network", "name=six,link-local-ip=fe80::77",
                     docker.image, "sh", "-c", SERVE)
    inside = docker("exec", "far", "ip", "address", "show", "eth0")
    assert " inet " not in inside and "fe80::77/64" in inside
    wait_until(lambda: docker.fetch("near", "far") == "far", 30, "they meet")
    assert "fd00:7::3\tfar" in docker("exec", "far", "cat", "/etc/hosts")
    assert status(docker, "six") == {"fd00:7::/120": {"IPsInUse": 4, "DynamicIPsAvailable": 252}}


def test_a_router_as_gateway_and_a_container_recreated_from_inspect(docker):
    docker("network", "create", "--subnet", "10.6.0.0/24", "--aux-address", "DefaultGatewayIPv4=10.6.0.99", "routed")
    docker.start("old", SERVE, "--network", "routed")
    assert "default via 10.6.0.99 " in docker("exec", "old", "ip", "route")
    api = Api(docker.lab.socket(docker.host))
    for version, endpoint in (("1.47", docker.networks("old")["routed"]), ("1.43", {"MacAddress": MAC})):
        made = api.post(f"/v{version}/containers/create", {
            "Image": docker.image, "Cmd": ["true"], "NetworkingConfig": {"EndpointsConfig": {"routed": endpoint}}}).json
        assert docker.networks(made["Id"])["routed"]["MacAddress"] == ""


def test_legacy_links_on_the_default_bridge(docker):
    docker.start("db", SERVE, "-h", "first", "--expose", "80", "-e", "USER=ann", "--mac-address", MAC)
    docker.start("web", "env; echo end; " + SERVE, "--link", "db:my-db", "-e", "MY_DB_NAME=own")
    address = docker.networks("db")["bridge"]["IPAddress"]
    wait_until(lambda: docker("logs", "web").endswith("end"), 30, "it prints its variables")
    variables = docker("logs", "web").split()
    assert {f"MY_DB_PORT=tcp://{address}:80", "MY_DB_PORT_80_TCP_PORT=80", "MY_DB_ENV_USER=ann",
            "MY_DB_NAME=own"} <= set(variables)
    assert docker("exec", "web", "sh", "-c", "echo $MY_DB_PORT_80_TCP_ADDR") == address
    assert f"{address}\tmy-db first db" in docker("exec", "web", "cat", "/etc/hosts")
    docker.lab.daemon("h1", "restart")
    assert MAC in docker("exec", "db", "ip", "link") and docker.networks("db")["bridge"]["MacAddress"] == MAC
    wait_until(lambda: docker.fetch("web", "my-db") == "first", 30, "the link works")
    assert docker("inspect", "-f", "{{.HostConfig.Links}}", "web") == "[/db:/web/my-db]"
    assert docker("ps", "--no-trunc", "-f", "name=^db$", "--format", "{{.Names}}") == "db,web/my-db"
    docker("kill", "db")
    assert "non running container" in docker.refusal("run", "--rm", "--link", "db", docker.image, "true")
    docker.start("between", SERVE)
    docker("start", "db")
    moved = docker.networks("db")["bridge"]["IPAddress"]
    assert moved != address
    wait_until(lambda: f"{moved}\tmy-db " in docker("exec", "web", "cat", "/etc/hosts"), 30, "the link follows")
    docker("rm", "--link", "/web/my-db")
    assert docker("inspect", "-f", "{{.HostConfig.Links}}", "web") == "[]"


def test_links_and_addresses_on_an_overlay_network(docker, hosts):
    docker.lab.form_cluster(["h1"], ["h2"])
    docker("network", "create", "-d", "overlay", "--attachable", "--ipv6", "--subnet", "10.9.0.0/24", "--subnet",
           "fd00:9::/64", "--aux-address", "router=10.9.0.2", "wide")
    docker.start("db", SERVE, "-h", "first", "--network", "wide", "--mac-address", MAC, "--ip6", "fd00:9::4",
                 "--link-local-ip", "169.254.7.7")
    far = hosts[1]
    far.start("web", SERVE, "--network", "wide", "--link", "db:database", "--link-local-ip", "169.254.7.8")
    check_settings(docker, "db", "wide", "fd00:9::4")
    assert "belong to the default network" in docker.refusal("run", "--rm", "--link", "db", docker.image, "true")
    assert docker.networks("db")["wide"]["IPAddress"] == "10.9.0.3"
    assert far.networks("web")["wide"]["IPAddress"] == "10.9.0.5"
    for name in ("database", "10.9.0.3", "[fd00:9::4]", "169.254.7.7"):
        wait_until(lambda: far.fetch("web", name) == "first", 30, name)
    docker.lab.swarm("h1", "service", "create", "-d", "--name", "named", "--endpoint-mode", "dnsrr",
                     "--stop-grace-period", "0s", "--constraint", "node.role==manager", "--network",
                     "name=wide,driver-opt=com.docker.network.endpoint.ifname=wide0,driver-opt=" + SYSCTL,
                     docker.image, "sh", "-c", SERVE)
    task = wait_until(lambda: docker("ps", "-q", "-f", "name=named", "-f", "status=running"), 30, "its task runs")
    assert docker("exec", task, "cat", "/proc/sys/net/ipv4/conf/wide0/log_martians") == "1"
    assert status(docker, "wide")["10.9.0.0/24"] == {"IPsInUse": 7, "DynamicIPsAvailable": 249}
    docker.lab.swarm("h1", "network", "verify")

"""Each key that shapes connectivity has its effect under Compose 2 and 5. See compose/networks."""
import pytest

from lib.wait import wait_until
from programs import COMPOSE, PAGE, PATIENCE_S, Project, fetch, start_hosts

ADDRESSES = "ip -o addr show dev {} | awk '{{print $4}}' | grep -v ^fe80 | sort"
GATEWAY = "ip route | awk '$1 == \"default\" {print $3, $5}'"

# key, service, script, output
EFFECTS = [
    ("networks", "client", "wget -qO- web", PAGE),
    ("networks", "database", "wget -qO- web", PAGE),
    ("eth0", "client", GATEWAY, "172.28.0.254 eth0"),
    ("aliases", "client", "wget -qO- www", PAGE),
    ("links", "client", "wget -qO- linked", PAGE),
    ("mac_address", "client", "cat /sys/class/net/eth0/address", "02:00:00:00:56:78"),
    ("interface_name mac_address", "web", "cat /sys/class/net/public0/address", "02:00:00:00:12:34"),
    ("ipv4_address ipv6_address link_local_ips", "web", ADDRESSES.format("public0"),
     "169.254.8.8/16 172.28.0.10/24 fd00:28::10/64"),
    ("enable_ipv6", "client", "wget -qO- 'http://[fd00:28::10]'", PAGE),
    ("driver_opts", "web", "cat /proc/sys/net/ipv4/conf/public0/log_martians /sys/class/net/public0/mtu", "1 1400"),
    ("gw_priority", "web", GATEWAY + " | cut -d ' ' -f 1", "172.29.0.1"),
    ("ip_range aux_addresses", "client", ADDRESSES.format("eth0") + " | grep ^172", "172.28.0.130/24"),
    ("internal", "database", GATEWAY, ""),
]


@pytest.fixture(scope="module")
def image(lab):
    return start_hosts(lab)


@pytest.fixture(scope="module", params=COMPOSE, ids="compose{}".format)
def project(request, lab, image, tmp_path_factory):
    made = Project(request.param, "networks", lab, tmp_path_factory.mktemp("project"), IMAGE=image)
    made("up", "--detach")
    for container in made.ids():
        pid = made.api.inspect_container(container)["State"]["Pid"]
        wait_until(lambda p=pid: ":80 " in made.on_host(f"nsenter -t {p} -n ss -Hltn"), PATIENCE_S,
                   "its server listens")
    return made


def address_of(project, container):
    [endpoint] = project.api.inspect_container(container)["NetworkSettings"]["Networks"].values()
    return endpoint["IPAddress"]


@pytest.mark.parametrize("service, script, output", [pytest.param(*row[1:], id=row[0]) for row in EFFECTS])
def test_a_key_has_its_effect_in_the_container(project, service, script, output):
    assert project.sh(service, script) == output


def test_ports_are_published_on_the_addresses_that_are_named(project):
    host = project.lab.ip("h1")
    assert [fetch(project.lab, "registry", f"{host}:{port}") for port in (8080, 8081, 8082)] == [PAGE, "", ""]
    assert [fetch(project.lab, "h1", address) for address in ("127.0.0.1:8081", "[::1]:8082")] == [PAGE, PAGE]


def test_port_ranges_are_published(project):
    ports = project.inspect("web")["NetworkSettings"]["Ports"]
    [chosen] = {int(binding["HostPort"]) for binding in ports["80/tcp"]} & set(range(8090, 8096))
    project.sh("web", "httpd -p 82 -h /www")
    assert [fetch(project.lab, "h1", f"127.0.0.1:{port}") for port in (chosen, 8101)] == [PAGE, PAGE]
    assert project("port", "--protocol", "udp", "web", 53).endswith(":8053")
    assert [ports[port] for port in ("7000/tcp", "7002/udp")] == [None, None]  # exposed, not published


def test_the_host_is_the_gateway(project):
    assert "172.28.0.254/24" in project.on_host("ip -o addr show dev br-front")
    assert fetch(project.lab, "h1", "172.28.0.10") == PAGE


def test_networks_are_isolated_and_so_are_containers_without_icc(project):
    def reaches(service, address):
        return project.sh(service, f"timeout 1 wget -qO- {address} 2>/dev/null") == PAGE
    assert not reaches("tenant", address_of(project, project.ids("tenant")[1]))
    assert not reaches("client", address_of(project, project.ids("database")[0]))
    for index in (1, 2):
        port = project("port", "--index", index, "tenant", 80).rpartition(":")[2]
        assert fetch(project.lab, "registry", f"{project.lab.ip('h1')}:{port}") == PAGE


def test_an_external_link_finds_a_container_that_starts_later(project, image):
    project.lab.swarm("h1", "run", "-d", "--name", "outside", "--network", "networks_front", image)
    wait_until(lambda: project.sh("client", "wget -qO- legacy") == PAGE, PATIENCE_S)
    project.api.remove_container("outside", force=True)


def test_a_second_up_changes_nothing(project):
    project.assert_second_up_changes_nothing()


def test_a_recreated_service_keeps_its_addresses_and_links(project):
    project("up", "--detach", "--force-recreate", "--no-deps", "web")
    assert project.sh("web", "cat /sys/class/net/public0/address") == "02:00:00:00:12:34"
    wait_until(lambda: project.sh("client", "wget -qO- linked; wget -qO- 172.28.0.10") == f"{PAGE} {PAGE}", PATIENCE_S)


def test_down_leaves_nothing(project):
    project.assert_down_leaves_nothing()

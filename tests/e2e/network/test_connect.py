"""`docker network connect` and `disconnect` of containers that run, on networks of the swarm: a manager and a worker."""
import pytest

from lib.standalone import SERVE, Docker, Line
from lib.wait import wait_until


@pytest.fixture(scope="module")
def swarm(lab):
    lab.run("registry", "start")
    lab.up(2)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    image = lab.image("box:v1", "/www/index.html=x")
    h1, h2 = (Docker(lab, host, image) for host in ("h1", "h2"))
    for name, *options in (("front", "--subnet", "10.9.0.0/24"), ("side",), ("shut", "--internal")):
        h1("network", "create", "-d", "overlay", "--attachable", *options, name)
    h1("network", "create", "-d", "overlay", "closed")
    h1("service", "create", "-d", "--name", "web", "--network", "side", "--constraint", "node.hostname==h1",
       "--hostname", "task", "--init", "--entrypoint", "sh", image, "-c", SERVE)
    wait_until(lambda: h1("ps", "-q"), 30, "the service runs")
    return h1, h2


@pytest.fixture
def hosts(swarm):
    yield swarm
    for docker in swarm:
        docker.remove_all()


def test_networks_come_and_go_and_a_connection_on_another_stays(hosts):
    h1, h2 = hosts
    h1.start("peer", SERVE, "--network", "front", "-h", "peer")
    h1.start("beside", SERVE, "--network", "side")
    h2.start("box", SERVE, "--network", "shut", "--network", "front", "-h", "box")
    wait_until(lambda: h2.fetch("box", "peer") == "peer", 10)
    front = h2.networks("box")["front"]["IPAddress"]
    line = Line(h2, "box", h1, "peer", "peer")

    h2("network", "connect", "--alias", "second", "side", "box")
    wait_until(lambda: h2.fetch("box", "web") == "task" and h1.fetch("beside", "second") == "box", 10)
    line.check()
    h2("network", "disconnect", "shut", "box")
    line.check()
    h2.lab.daemon("h2", "stop")
    h2.lab.daemon("h2", "start")
    wait_until(lambda: sorted(h2.networks("box")) == ["front", "side"] and h2.fetch("box", "web") == "task", 10)
    h1("network", "rm", "shut")
    h1("network", "create", "-d", "overlay", "--attachable", "--internal", "shut")

    side = h2.networks("box")["side"]["IPAddress"]
    h2("network", "disconnect", "side", "box")
    assert side not in h2("exec", "box", "ip", "addr") and h2.fetch("box", "web") == ""
    wait_until(lambda: h1.attempt("exec", "beside", "nslookup", "-type=a", "second.side").returncode != 0, 10, "no name")
    line.check()
    assert h2.networks("box")["front"]["IPAddress"] == front
    h1.lab.run("swarm", "h1", "net", "verify")
    h2("restart", "box")
    assert list(h2.networks("box")) == ["front"]


def test_one_of_the_plain_bridge_gets_names_and_keeps_its_port(hosts):
    h1, h2 = hosts
    h1.start("peer", SERVE, "--network", "front", "-h", "peer")
    h2.start("box", SERVE, "-p", "8080:80", "-p", "7000:7000", "-h", "box")
    line = Line(h1, "peer", h2, "box", "10.77.0.2")
    h2("network", "connect", "--ip", "10.9.0.77", "front", "box")
    assert "127.0.0.11" in h2("exec", "box", "cat", "/etc/resolv.conf")
    assert sorted(h2.networks("box")) == ["bridge", "front"]
    wait_until(lambda: h2.fetch("box", "peer") == "peer" and h1.fetch("peer", "10.9.0.77") == "box", 10)
    line.check()

    h2("network", "disconnect", "front", "box")
    h2.lab.daemon("h2", "stop")
    h2.lab.daemon("h2", "start")
    assert h1.fetch("peer", "10.77.0.2:8080") == "box"
    h2("network", "connect", "--ip", "10.9.0.77", "front", "box")
    wait_until(lambda: h2.fetch("box", "peer") == "peer", 10)
    line.check()
    h1.lab.run("swarm", "h1", "net", "verify")


def test_the_way_out_follows_its_networks(hosts):
    h1, h2 = hosts
    h1.start("outside", SERVE, "-p", "8081:80", "-h", "outside")
    wait_until(lambda: h1.fetch("outside", "127.0.0.1") == "outside", 10, "its server listens")
    h2("create", "--name", "both", "--network", "shut", h2.image, "wget", "-q", "-O", "-", "http://10.77.0.1:8081/")
    h2("network", "connect", "bridge", "both")
    assert h2("start", "-a", "both") == "outside"
    h2.start("box", SERVE, "--network", "shut")
    for verb, network, finds in (("connect", "bridge", "outside"), ("disconnect", "bridge", ""),
                                 ("connect", "front", "outside"), ("disconnect", "front", ""),
                                 ("disconnect", "shut", ""), ("connect", "bridge", "outside")):
        h2("network", verb, network, "box")
        assert h2.fetch("box", "10.77.0.1:8081") == finds, (verb, network)


def test_what_cannot_be_connected_says_why_and_changes_nothing(hosts):
    _, h2 = hosts
    h2.start("box", SERVE, "--network", "front")
    h2("create", "--name", "idle", h2.image, "true")
    for container in ("box", "idle"):
        assert "network nowhere not found" in h2.refusal("network", "connect", "nowhere", container)
        assert "not manually attachable" in h2.refusal("network", "connect", "closed", container)
        assert "is not connected" in h2.refusal("network", "disconnect", "side", container)
    assert "already exists" in h2.refusal("network", "connect", h2.networks("box")["front"]["NetworkID"][:8], "box")
    assert "host network" in h2.refusal("network", "connect", "host", "box")
    assert list(h2.networks("box")) == ["front"] and list(h2.networks("idle")) == ["bridge"]
    h2("start", "idle")


def test_networks_are_set_before_the_start_and_known_by_their_ids_after_a_stop(hosts):
    """The steps of Terraform's provider, and then those of Portainer's "recreate"."""
    _, h2 = hosts
    h2("create", "--name", "box", "--network", "front", "--ip", "10.9.0.88", "-p", "8088:80", "--init", h2.image,
       "sleep", "1000")
    assert "is not connected to the network bridge" in h2.refusal("network", "disconnect", "bridge", "box")
    h2("network", "connect", "--alias", "shop", "front", "box")
    h2("network", "connect", "front", "box")
    h2("start", "box")
    front = h2.networks("box")["front"]
    assert (front["IPAddress"], front["Aliases"]) == ("10.9.0.88", ["shop"])
    assert "is not connected to network bridge" in h2.refusal("network", "disconnect", "bridge", "box")
    assert "port is already allocated" in h2.refusal("run", "-p", "8088:80", h2.image, "true")
    h2("stop", "box")
    assert h2.networks("box")["front"]["NetworkID"] == front["NetworkID"]
    h2("network", "disconnect", "--force", front["NetworkID"], "box")
    assert "front" not in h2.networks("box")


def test_a_workers_own_network_does_not_take_the_name_of_one_in_use(hosts):
    _, h2 = hosts
    h2.start("box", SERVE, "--network", "front")
    assert "already exists" in h2.refusal("network", "create", "front")

"""macvlan networks on the lab's LAN, local and swarm-scoped. ipvlan, VLANs and dummy parents: tests/vm."""
import json

import pytest

from lib.standalone import SERVE, Docker
from lib.wait import wait_until

LAN = ("--subnet", "10.99.0.0/24", "--gateway", "10.99.0.1", "-o", "parent=eth0")


@pytest.fixture(scope="module")
def hosts(lab):
    lab.run("registry", "start")
    lab.up(2)
    lab.form_cluster(("h1",), ("h2",))
    image = lab.image("box:v1", "/www/index.html=x")
    return tuple(Docker(lab, host, image) for host in ("h1", "h2"))


def interfaces(docker, container):
    return sorted(docker("exec", container, "ls", "/sys/class/net").split())


def task_on(docker, service):
    def running():
        return docker("ps", "-q", "-f", f"label=com.docker.swarm.service.name={service}")
    return wait_until(running, 60, f"a task of {service} runs on {docker.host}")


def test_containers_are_on_the_lan_and_stay_there(hosts):
    h1, h2 = hosts
    assert "nope was not found" in h1.refusal("network", "create", "-d", "macvlan", "-o", "parent=nope", "lan")
    for docker, first in ((h1, "16"), (h2, "32")):
        docker("network", "create", "-d", "macvlan", *LAN, "--ip-range", f"10.99.0.{first}/28", "lan")
    h1.start("aa", SERVE, "--network", "lan", "-h", "aa", "--ip", "10.99.0.9")
    h1.start("bb", SERVE, "--network", "lan", "-h", "bb")
    h2.start("far", SERVE, "--network", "lan", "-h", "far")
    wait_until(lambda: (h1.fetch("bb", "aa"), h2.fetch("far", "10.99.0.9"), h1.fetch("aa", "10.99.0.32"))
               == ("aa", "aa", "far"), 60, "they reach each other")
    assert interfaces(h1, "aa") == ["eth0", "lo"]
    assert "default via 10.99.0.1 dev eth0" in h1("exec", "aa", "ip", "route")
    index = h1("exec", "aa", "cat", "/sys/class/net/eth0/ifindex")
    h1.lab.daemon("h1", "restart")
    wait_until(lambda: h1.fetch("bb", "aa") == "aa", 60, "names resolve again")
    assert h1("exec", "aa", "cat", "/sys/class/net/eth0/ifindex") == index
    h1("network", "connect", "bridge", "aa")
    h1("network", "disconnect", "lan", "aa")
    assert len(interfaces(h1, "aa")) == 2 and "10.99.0.9" not in h1("exec", "aa", "ip", "address")
    h1("network", "connect", "--ip", "10.99.0.10", "lan", "aa")
    assert h2.fetch("far", "10.99.0.10") == "aa"
    h2.start("heir", SERVE, "--network", "lan", "-h", "heir", "--ip", "10.99.0.9")
    wait_until(lambda: h1.fetch("bb", "10.99.0.9") == "heir", 60, "the address has moved to the other host")
    for docker in hosts:
        docker.remove_all()
        docker("network", "rm", "lan")


def test_each_node_configures_a_swarm_scoped_network(hosts):
    h1, h2 = hosts
    h1("network", "create", "--config-only", *LAN, "--ip-range", "10.99.0.64/32", "conf")
    assert "configuration-only" in h1.refusal("run", "--rm", "--network", "conf", h1.image, "true")
    made = h1("network", "create", "-d", "macvlan", "--scope", "swarm", "--attachable", "--config-from", "conf", "wide")
    h1("network", "create", "-d", "overlay", "inner")
    h1("service", "create", "-d", "--name", "web", "--mode", "global", "--init", "--restart-delay", "1s", "--network",
       "inner", "--network", "wide", "-p", "8080:80", "--hostname", "{{.Node.Hostname}}", h1.image, "sh", "-c", SERVE)
    wait_until(lambda: '"conf" does not exist on this node' in h1("service", "ps", "--no-trunc", "web"), 60,
               "the node without the configuration rejects its task")
    h2("network", "create", "--config-only", *LAN, "--ip-range", "10.99.0.128/28", "conf")
    near, far = task_on(h1, "web"), task_on(h2, "web")
    wait_until(lambda: (h1.fetch(near, "10.99.0.128"), h2.fetch(far, "10.99.0.64")) == ("h2", "h1"), 60,
               "the tasks meet")
    assert "default via 10.99.0.1 " in h2("exec", far, "ip", "route")
    shown = json.loads(h2("network", "inspect", "wide"))[0]
    assert (shown["Id"], shown["Scope"], shown["Driver"]) == (made, "swarm", "macvlan")
    assert h2.networks(far)["wide"]["NetworkID"] == made
    assert h1("network", "ls", "-q", "-f", "driver=macvlan") == made[:12]
    h2.start("guest", SERVE, "--network", "wide", "--ip", "10.99.0.200", "-h", "guest")
    h2.lab.daemon("h2", "restart")
    wait_until(lambda: h2.fetch(far, "guest") == "guest" and h2.fetch("guest", "web") == "h2", 60, "names resolve")
    h1.start("client", "sleep 1000")
    wait_until(lambda: h1.fetch("client", "10.77.0.2:8080") in ("h1", "h2"), 60, "the published port answers")
    assert "in use" in h2.refusal("network", "rm", "conf") and "in use" in h1.refusal("network", "rm", "wide")
    h1("service", "update", "-d", "--force", "--update-parallelism", "0", "web")
    wait_until(lambda: task_on(h1, "web") != near, 60, "the node's only address passes to the next task")
    assert "no available" not in h1("service", "ps", "--no-trunc", "web")
    h2.remove_all()
    h1("service", "rm", "web")
    h1("network", "rm", "wide")
    wait_until(lambda: h2.attempt("network", "rm", "conf").returncode == 0, 60, "the configuration is free")


def test_a_stack_uses_a_swarm_scoped_bridge_network(hosts, tmp_path):
    h1 = hosts[0]
    h1("network", "create", "-d", "bridge", "--scope", "swarm", "--subnet", "10.98.0.0/24", "each")
    service = {"image": h1.image, "command": ["sh", "-c", SERVE], "init": True, "hostname": "app", "networks": ["each"],
               "deploy": {"placement": {"constraints": ["node.hostname==h1"]}}}
    file = tmp_path / "stack.yml"
    file.write_text(json.dumps({"version": "3.8", "services": {"app": service},
                                "networks": {"each": {"external": True}}}))
    h1("stack", "deploy", "-c", file, "shop")
    task = task_on(h1, "shop_app")
    assert h1.networks(task)["each"]["IPAddress"] == "10.98.0.2" and interfaces(h1, task) == ["eth0", "lo"]
    wait_until(lambda: h1.fetch(task, "app") == "app", 60, "its alias resolves")
    assert "not manually attachable" in h1.refusal("run", "--rm", "--network", "each", h1.image, "true")

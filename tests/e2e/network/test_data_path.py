"""Networks' packets over an interface of their own (--data-path-addr eth1), whose address changes; with a port and a
pool of addresses of one's own."""
import re

from lib.services import create, running, service_spec, tasks_of
from lib.wait import wait_until


def test_packets_follow_the_interface_to_its_new_address(lab):
    lab.up(2, "--second-net")
    lab.run("registry", "start")
    lab.swarm("h1", "init", "--advertise-addr", "eth0", "--data-path-addr", "eth1", "--data-path-port", 5789,
              "--default-addr-pool", "10.44.0.0/16", "--default-addr-pool-mask-length", 26)
    token = lab.swarm("h1", "join-token", "-q", "worker").stdout.strip()
    lab.swarm("h2", "join", "--token", token, "--data-path-addr", "eth1", lab.ip("h1"))
    lab.swarm("h1", "network", "create", "front")
    for name, host in (("web", "h2"), ("client", "h1")):
        spec = service_spec(name, lab.image("box:v1"), 1, ["/bin/sh", "-c", "exec sleep 100000"])
        spec["TaskTemplate"].update(Networks=[{"Target": "front"}],
                                    Placement={"Constraints": [f"node.hostname=={host}"]})
        create(lab, "h1", spec)
        wait_until(lambda name=name: running(lab, "h1", name) == 1, 30, f"{name} runs")
    client = tasks_of(lab, "h1", "client")[0]["Status"]["ContainerStatus"]["PID"]

    def is_reached():
        return lab.exec("h1", "nsenter", "-t", client, "-a", "/bin/busybox", "ping", "-c", 1, "-W", 1, "tasks.web",
                        check=False).returncode == 0

    def packets(address):
        """Does h1's kernel send there what is for the container on h2?"""
        return f"dst {address} " in lab.exec("h1", "bridge", "fdb", "show").stdout

    wait_until(is_reached, 10, "web is reached")
    assert "dstport 5789" in lab.exec("h1", "ip", "-d", "link", "show", "type", "vxlan").stdout
    assert re.search(r"inet 10\.44\.\d+\.\d+/26", lab.exec("h1", "nsenter", "-t", client, "-n", "ip", "addr").stdout)
    old = lab.exec("h2", "ip", "-4", "-o", "addr", "show", "eth1").stdout.split()[3]
    new = old.replace(".2/", ".77/")
    assert new != old and packets(old.split("/", maxsplit=1)[0])
    lab.exec("h2", "ip", "addr", "del", old, "dev", "eth1")
    wait_until(lambda: not is_reached(), 5, "nobody is there any more")
    lab.exec("h2", "ip", "addr", "add", new, "dev", "eth1")
    wait_until(is_reached, 15, "web is reached at the new address")
    assert packets(new.split("/", maxsplit=1)[0]) and not packets(old.split("/", maxsplit=1)[0])

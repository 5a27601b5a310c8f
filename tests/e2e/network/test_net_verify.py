"""`swarm net verify`: what every node has in its kernel, beside what it should have."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.networks import what_differs
from lib.services import create, node_id, running, service_spec, tasks_of
from lib.wait import wait_until

NET = "front"


@pytest.fixture(scope="module")
def swarm(lab):
    """Three hosts, the last a worker, with a task each on a network of their own, which publish a port."""
    lab.run("registry", "start")
    lab.up(3)
    lab.form_cluster(managers=("h1", "h2"), workers=("h3",))
    lab.swarm("h1", "network", "create", NET)
    spec = service_spec("web", lab.image("box:v1"), 3, ["/bin/sh", "-c", "exec sleep 100000"])
    spec["TaskTemplate"]["Networks"] = [{"Target": NET}]
    spec["TaskTemplate"]["Placement"] = {"MaxReplicas": 1}
    spec["EndpointSpec"] = {"Ports": [{"TargetPort": 80, "PublishedPort": 8080}]}
    create(lab, "h1", spec)
    wait_until(lambda: running(lab, "h1", "web") == 3, 30, "a task on each host")
    return lab


def device(lab, host, kind):
    """The interface of NET on the host: its bridge ("sob") or its VXLAN device ("sox")."""
    options = lab.api("h1").get(f"/v1.47/networks/{NET}").json["Options"]
    name = f"{kind}{int(options['com.docker.network.driver.overlay.vxlanid_list']):06x}"
    assert name in lab.exec(host, "ls", "/sys/class/net").stdout.split()
    return name


def break_it(lab, host, *command):
    """Runs somebody's command on the host; what `net verify` says then. A node looks by itself now and then, and may
    have been quicker."""
    for _ in range(3):
        lab.exec(host, *command)
        said = lab.swarm("h2", "net", "verify", check=False)
        if said.returncode != 0:
            return said
    raise AssertionError(f"{command} is never found: {said}")


def test_a_swarm_is_as_it_should_be(swarm):
    for host in ("h1", "h2"):
        assert swarm.swarm(host, "net", "verify").stdout == "Nodes: 3, networks: 2. No differences found.\n"
    assert "Nodes: 3, networks: 1. No differences" in swarm.swarm("h1", "network", "verify", NET).stdout
    answer = swarm.api("h1").get(f"/v1.47/swarm.v1/networks/{NET}/verify").json
    assert answer["IsClean"] and {a["Hostname"] for a in answer["Answers"]} == {"h1", "h2", "h3"}
    assert len({a["Checksum"] for a in answer["Answers"]}) == 1  # all have the same table
    assert "not found" in swarm.swarm("h1", "net", "verify", "nowhere", check=False).stderr
    assert "not a swarm manager" in swarm.swarm("h3", "net", "verify", check=False).stderr


def test_tables_that_change_meanwhile_are_no_finding(swarm):
    """A service without tasks changes the table of every node, and nothing else."""
    api = swarm.api("h1")
    spec = service_spec("passing", "box:v1", 0)
    spec["TaskTemplate"]["Networks"] = [{"Target": NET}]

    def change_tables():
        for _ in range(100):
            assert api.delete("/v1.47/services/" + api.post("/v1.47/services/create", spec).json["ID"]).status == 200

    with ThreadPoolExecutor(1) as pool:
        changing = pool.submit(change_tables)
        while True:
            assert not what_differs(swarm)
            if changing.done():
                break
        changing.result()


def test_rows_that_differ_are_told_node_by_node_and_mended(swarm):
    vxlan = device(swarm, "h3", "sox")
    neighbour = swarm.exec("h3", "ip", "neigh", "show", "dev", vxlan).stdout.split()
    address, mac = neighbour[0], neighbour[2]
    said = break_it(swarm, "h3", "ip", "neigh", "del", address, "dev", vxlan)
    assert said.returncode == 1 and "The differences have been repaired." in said.stderr
    header, row = said.stdout.splitlines()
    assert header.split() == ["NODE", "NETWORK", "ROW", "WANTED", "FOUND"]
    assert row.split() == ["h3", NET, "the", "MAC", "of", address, mac, "-"]
    assert address in swarm.exec("h3", "ip", "neigh", "show", "dev", vxlan).stdout

    # in a container: what happens to the host's own tables is mended before anybody asks
    here = node_id(swarm, "h1")
    pid = next(t["Status"]["ContainerStatus"]["PID"] for t in tasks_of(swarm, "h1", "web") if t["NodeID"] == here)
    said = break_it(swarm, "h1", "nsenter", "-t", pid, "-n", "nft", "delete", "table", "inet", "swarm_vip")
    assert "table inet swarm_vip: " in said.stdout
    assert all(line.startswith("h1 ") for line in said.stdout.splitlines()[1:])
    assert swarm.swarm("h1", "net", "verify").returncode == 0


def test_a_device_that_somebody_takes_down_comes_back_by_itself(swarm):
    bridge = device(swarm, "h2", "sob")
    swarm.exec("h2", "ip", "link", "set", bridge, "down")
    wait_until(lambda: "UP" in swarm.exec("h2", "ip", "link", "show", bridge).stdout.split("<")[1].split(">")[0],
               5, "the bridge is up again")


def test_a_node_that_cannot_answer_is_named(swarm):
    swarm.cut("h3")
    try:
        said = swarm.swarm("h1", "net", "verify", check=False)
        assert said.returncode == 1 and "h3: " in said.stderr and "h2: " not in said.stderr
    finally:
        swarm.heal("h3")
    wait_until(lambda: swarm.swarm("h1", "net", "verify", check=False).returncode == 0, 20, "h3 is back")

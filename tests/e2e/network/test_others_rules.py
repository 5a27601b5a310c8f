"""Somebody's firewall tool throws all rules of a host away, ours too, while the host is busy."""
import contextlib
import time

import pytest

from lib.services import create, running, service_spec, tasks_of
from lib.wait import wait_until

CLIENT = "h3"  # no node of the swarm
SERVE = "mkdir -p /tmp/w; echo hello >/tmp/w/index.html; exec httpd -f -p 80 -h /tmp/w"
OUTSIDE = 9000
# The periodic check takes 30 s. This leaves room for a stall of the machine: host_watch_test.c and bridge_mend_test.c
# assert the documented times, on the loop's clock.
HEALS_S = 4

# Calls in a loop. Says "ready" after 25 answers, and is then told a moment. Ends after 25 more answers to calls that
# began after that moment, or says how much later one began that was lost.
LOAD = """
import select, socket, sys, time
def answered():
    try:
        with socket.create_connection((sys.argv[1], int(sys.argv[2])), 3) as s:
            s.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
            return b" 200 " in s.recv(1000)
    except OSError:
        return False
count, give_up = 0, time.monotonic() + 30
while count < 25:
    assert time.monotonic() < give_up, "no answers before the rules were touched"
    count += answered()
print("ready", flush=True)
while not select.select([sys.stdin], [], [], 0.01)[0]:
    answered()
limit, count = float(input()), 0
while count < 25:
    late = time.monotonic() - limit
    if not answered() and late > 0:
        print(f"lost a call {late:.2f} s after the limit")
        break
    count += late > 0
    time.sleep(0.01)
else:
    print("answered")
"""

ACTS = {
    "flush": "nft flush ruleset",
    # what `systemctl restart nftables` does: off, then on with a file that begins with a flush
    "restart": "nft flush ruleset; nft 'flush ruleset; table inet filter { chain forward { type filter hook forward"
               " priority 0; ct state established accept; }; }'",
    "bridge": "ip link set swarm0 down; nft delete table inet swarm_ingress",
}


@pytest.fixture(scope="module")
def ways(lab):
    """{what is called: the command that does, on its host}, all by way of h1."""
    lab.run("registry", "start")
    lab.up(3)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    lab.swarm("h1", "network", "create", "front")
    image = lab.image("box:v1")
    for name, replicas, script in (("web", 2, SERVE), ("caller", 1, "exec sleep 100000")):
        spec = service_spec(name, image, replicas, ["/bin/sh", "-c", script])
        spec["TaskTemplate"]["Networks"] = [{"Target": "front"}]
        if name == "web":
            spec["EndpointSpec"] = {"Ports": [{"TargetPort": 80, "PublishedPort": 8080},
                                              {"TargetPort": 80, "PublishedPort": 8090, "PublishMode": "host"}]}
        else:
            spec["TaskTemplate"]["Placement"] = {"Constraints": ["node.hostname==h1"]}
        create(lab, "h1", spec)
        wait_until(lambda name=name, replicas=replicas: running(lab, "h1", name) == replicas, 30, f"{name} runs")
    pid = tasks_of(lab, "h1", "caller")[0]["Status"]["ContainerStatus"]["PID"]
    vip = lab.api("h1").get("/v1.47/services/web").json["Endpoint"]["VirtualIPs"]
    front = lab.api("h1").get("/v1.47/networks/front").json["Id"]
    vip = next(v["Addr"].split("/")[0] for v in vip if v["NetworkID"] == front)
    server = lab.popen("exec", CLIENT, "/usr/bin/python3", "-m", "http.server", "-d", "/mnt", str(OUTSIDE),
                       stdout=-3, stderr=-3)
    inside = ("h1", "nsenter", "-t", str(pid), "-n", "/usr/bin/python3", "-c", LOAD)
    outside = (CLIENT, "/usr/bin/python3", "-c", LOAD)
    yield {"a published port": (*outside, lab.ip("h1"), "8080"),
           "a port of the host": (*outside, lab.ip("h1"), "8090"),
           "a service's address": (*inside, vip, "80"),
           "the way out": (*inside, lab.ip(CLIENT), str(OUTSIDE))}
    lab.exec(CLIENT, "pkill", "-f", f"http.server.*{OUTSIDE}")
    server.wait(10)


@pytest.mark.parametrize("act", ACTS)
def test_all_answers_again_before_the_periodic_check(lab, ways, act):
    with contextlib.ExitStack() as stack:
        calling = {what: stack.enter_context(lab.popen("exec", *command, stdin=-1, stdout=-1))
                   for what, command in ways.items()}
        for what, load in calling.items():
            assert load.stdout.readline() == "ready\n", what
        lab.exec("h1", "sh", "-c", ACTS[act])
        limit = time.monotonic() + HEALS_S
        for load in calling.values():
            print(limit, file=load.stdin, flush=True)
        assert {what: load.stdout.read() for what, load in calling.items()} == dict.fromkeys(ways, "answered\n")
    assert "No differences found" in lab.swarm("h1", "net", "verify").stdout

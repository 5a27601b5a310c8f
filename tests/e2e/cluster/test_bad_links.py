"""Broken, slow and saturated links, on the defaults: no node is down, no task is replaced, nobody is elected."""
import re
import subprocess
import time
from collections.abc import Iterator

import pytest

from lib.lab import Lab
from lib.load import network_of
from lib.services import create, leader, running, service_spec, tasks_of
from lib.wait import never, wait_until

HOSTS = ("h1", "h2", "h3", "h4")
MANAGERS = HOSTS[:3]
PATIENCE_S = 60
DOWN_S = 8
SINK = """import socket, socketserver
class Sink(socketserver.BaseRequestHandler):
    def handle(self):
        while self.request.recv(1 << 16):
            pass
server = socketserver.ThreadingTCPServer(("", 0), Sink)
print(server.server_address[1], flush=True)
server.serve_forever()"""
SOURCE = """import socket, sys
with socket.create_connection((sys.argv[1], int(sys.argv[2]))) as upload:
    upload.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")  # which fills every queue
    while True:
        upload.sendall(bytes(1 << 16))"""


@pytest.fixture(scope="module")
def formed(lab: Lab) -> Lab:
    lab.run("registry", "start")
    lab.up(len(HOSTS))
    lab.form_cluster(MANAGERS, HOSTS[3:])
    image = lab.image("web:v1", "/www/index.html=hello")
    create(lab, "h1", service_spec("web", image, len(HOSTS)))
    wait_until(lambda: running(lab, "h1", "web") == len(HOSTS), PATIENCE_S)
    tied = service_spec("tied", image, 1, ["sh", "-c", "echo started; exec sleep 9999"])
    tied["TaskTemplate"]["Placement"] = {"Constraints": ["node.hostname==h4"]}
    create(lab, "h1", tied)
    wait_until(lambda: running(lab, "h1", "tied") == 1, PATIENCE_S)
    return lab


def log(lab: Lab, *hosts: str) -> str:
    return "".join(lab.run("logs", host).stdout for host in hosts)


def upsets(lab: Lab) -> list[str]:
    return re.findall(r".*(?:the leader of term \d+|-> down)", log(lab, *MANAGERS))


def is_well(lab: Lab, via: str) -> bool:
    statuses = {n["Description"]["Hostname"]: n["Status"] for n in lab.api(via).get("/nodes").json}
    return statuses == {host: {"State": "ready", "Addr": lab.ip(host)} for host in HOSTS}


def is_direct(lab: Lab, host: str) -> bool:
    _, relayed, since = log(lab, host).rpartition("through the manager")
    return not relayed or bool(re.search("(connecting directly|asking another|lost:).*-> attached", since, re.S))


def stays_calm(lab: Lab, seconds: float) -> None:
    before = upsets(lab)
    never(lambda: set(upsets(lab)) - set(before), seconds, "an election, or a node that is down", interval_s=1)


@pytest.fixture
def head(formed: Lab) -> Iterator[str]:
    """The leader's host. Afterwards the links are healed, and the leader and all tasks must be the same."""
    host = wait_until(lambda: leader(formed, MANAGERS), PATIENCE_S)
    wait_until(lambda: "\nswarm_raft_voters_reachable 3\n" in formed.api(host).get("/metrics").text, PATIENCE_S)

    def state() -> tuple[list[str], set[str]]:
        wait_until(lambda: is_well(formed, host), PATIENCE_S)
        return upsets(formed), {task["ID"] for task in tasks_of(formed, host, "web", desired=None)}

    before = state()
    yield host
    for each in HOSTS:
        formed.heal(each)
    assert state() == before


def followers(head: str) -> list[str]:
    return [host for host in MANAGERS if host != head]


@pytest.mark.parametrize("role", ["worker", "manager"])
def test_5_s_without_a_network_replace_nothing(lab: Lab, head: str, role: str) -> None:
    host = "h4" if role == "worker" else followers(head)[0]
    began = time.monotonic()
    lab.cut(host)
    never(lambda: False, began + 5 - time.monotonic())
    lab.heal(host)


def test_a_worker_that_reaches_one_follower_keeps_its_session(lab: Lab, head: str) -> None:
    for other in (followers(head)[0], head):
        lab.cut("h4", "--from", other)
    stays_calm(lab, DOWN_S + 1)
    assert is_well(lab, head)
    assert "started" in lab.swarm(head, "service", "logs", "tied").stdout
    assert len(lab.swarm(head, "exec", "tied.1", "sh", "-c", "yes | head -c 8000000").stdout) == 8_000_000

    seen = len(log(lab, "h4"))
    lab.swarm(head, "ca", "--rotate", "--quiet")
    assert "certificate renewed" in log(lab, "h4")[seen:]
    lab.daemon("h4", "restart")
    seen = log(lab, "h4").rindex("certificate renewed")
    wait_until(lambda: re.search("through the manager.*-> attached", log(lab, "h4")[seen:], re.S), PATIENCE_S)
    lab.heal("h4")
    wait_until(lambda: re.search("connecting directly.*-> attached", log(lab, "h4")[seen:], re.S), PATIENCE_S)


def test_a_manager_that_is_cut_from_the_leader_keeps_its_session(lab: Lab, head: str) -> None:
    lab.cut(followers(head)[0], "--from", head)
    stays_calm(lab, DOWN_S + 1)
    assert is_well(lab, head)


@pytest.mark.parametrize("index", [0, 1])  # one of the two asks its own manager first
def test_a_cut_after_a_slow_link_keeps_the_session(lab: Lab, head: str, index: int) -> None:
    """The slow link lengthens the election timeout, so the manager still names the leader that it cannot reach."""
    host = followers(head)[index]
    wait_until(lambda: is_direct(lab, host), PATIENCE_S)
    lab.degrade(host, delay_ms=400)
    stays_calm(lab, 4)
    seen = len(log(lab, host))
    lab.cut(host, "--from", head)
    lab.degrade(host)
    wait_until(lambda: re.search("through the manager.*-> attached", log(lab, host)[seen:], re.S), PATIENCE_S)
    relays = re.findall(r"through the manager at (.*):", log(lab, host)[seen:])
    assert set(relays) == {lab.ip(followers(head)[1 - index])}


@pytest.mark.parametrize("role, seconds", [
    ("leader", 10), *(pytest.param(role, 60, marks=pytest.mark.long) for role in ("leader", "worker"))])
def test_a_saturated_uplink(lab: Lab, head: str, role: str, seconds: int) -> None:
    def python(host: str, *args: str) -> subprocess.Popen[str]:
        return subprocess.Popen(["nsenter", f"--net={network_of(lab, host)}", "python3", "-c", *args],
                                stdout=subprocess.PIPE, text=True)

    source, sink = head if role == "leader" else "h4", followers(head)[0]
    lab.degrade(source, rate="2mbit")
    programs = [python(sink, SINK)]
    try:
        port = programs[0].stdout.readline().strip()
        programs += [python(source, SOURCE, lab.ip(sink), port) for _ in range(8)]
        stays_calm(lab, seconds)
        assert all(program.poll() is None for program in programs)
    finally:
        for program in reversed(programs):
            program.kill()
            program.communicate()


@pytest.mark.long
@pytest.mark.timeout(780)
@pytest.mark.usefixtures("head")
def test_ten_minutes_at_150_ms_with_2_percent_loss(lab: Lab) -> None:
    for host in HOSTS:
        lab.degrade(host, delay_ms=75, loss_percent=2)
    stays_calm(lab, 600)

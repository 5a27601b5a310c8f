"""Rows about the overlay network: the wire, services' addresses, a large network, and how soon names are right."""
import contextlib
import datetime
import json
import re
import subprocess
import sys

from daemons import Swarm, drained_managers, service_spec
from lib.fleet import Fleet
from machine import ROOT, process, program, rounds, run, wait_for
from table import Row, Series

INSIDE = [sys.executable, f"{ROOT}/tests/bench/inside.py"]
NET = "front"


@contextlib.contextmanager
def _swarm(count):
    """Ours, with a network and on each host a container `client` on it, which sleeps."""
    swarm = Swarm("ours", count)
    try:
        swarm.start()
        _create_network(swarm)
        create(swarm, "client", mode={"Global": {}})
        swarm.await_running("client", count)
        yield swarm
    except Exception:
        print(swarm.hosts.log_tails(12), file=sys.stderr)
        raise
    finally:
        swarm.hosts.down()


def _create_network(swarm, subnet="10.20.0.0/16"):
    swarm.client("h1").ok("POST", "/networks/create",
                          {"Name": NET, "Driver": "overlay", "IPAM": {"Config": [{"Subnet": subnet}]}})


def create(swarm, name, mode=None, command=None, network=True):
    spec = service_spec(name, 1)
    spec["Mode"] = mode or spec["Mode"]
    spec["TaskTemplate"]["ContainerSpec"].update({"Command": command} if command else {})
    if network:
        spec["TaskTemplate"]["Networks"] = [{"Target": NET}]
    swarm.client("h1").ok("POST", "/services/create", spec)


def _in(pid):
    return ["nsenter", "-t", str(pid), "-n", "--"]


# --- the wire --------------------------------------------------------------------------------------

WIRE_ROUNDS, WIRE_S, ASKED = rounds(60), 0.08, 200  # short and many: the machine is never the same for long


def _bare_container(stack):
    """The pid of a server in a new network namespace: one without rules, where no flow is followed."""
    return _server(stack, "unshare", "--net")


def _by_hand(swarm, containers, n):
    """What `ip` makes of it: a bridge and a VXLAN device on each host, and an interface in its container, on the
    network 192.168.n.0/24."""
    ips = [swarm.hosts.ip(name) for name in swarm.names]
    for i, name in enumerate(swarm.names):
        run([*_in(swarm.hosts.init_pid(name)), "sh", "-ec", f"""
            ip link add hand{n}b type bridge
            ip link add hand{n}x type vxlan id {n} dstport 4790 local {ips[i]} remote {ips[1 - i]}
            ip link add hand{n}v type veth peer name hand netns {containers[i]}
            for i in x v; do ip link set hand{n}$i mtu 1450 master hand{n}b; done
            for i in b x v; do ip link set hand{n}$i up; done"""], 10)
        run([*_in(containers[i]), "sh", "-ec", f"""
            ip link set hand mtu 1450 up
            ip addr add 192.168.{n}.{i + 1}/24 dev hand"""], 10)
    return f"{containers[0]},192.168.{n}.2"


def _server(stack, *where):
    server = stack.enter_context(process(*where, *INSIDE, "serve", stdout=subprocess.PIPE))
    assert server.stdout.readline() == b"ready\n"
    return server.pid


def _address(pid, interface):
    return re.search(r"inet ([0-9.]+)/", run([*_in(pid), "ip", "-4", "-o", "addr", "show", interface], 10))[1]


def _measure(how, *what):
    return json.loads(run([*INSIDE, how, *map(str, (WIRE_ROUNDS, *what))], 120))


def _rate_rows(streams, ways):
    ours, same, bare = map(Series, _measure("send", WIRE_S, streams, *ways))
    return [Row(f"container to container over two hosts, TCP, {streams} at a time", "Gbit/s", ours, same,
                "VXLAN by hand, same namespaces", "≥ 0.97 ×", paired=True),
            Row("… the same", "Gbit/s", ours, bare, "VXLAN by hand, bare namespaces", "", paired=True)]


def _round_trip_row(cpu, where, host_way, ways):
    """What a way adds is taken within each round."""
    host, *others = _measure("ask", ASKED, cpu, host_way, *ways)
    ours, by_hand = (Series(us - host_us for us, host_us in zip(way, host)) for way in others)
    return Row(f"… round trip of a datagram, over the {Series(host).median:.1f} from host to host, {where}, p50", "µs",
               ours, by_hand, "VXLAN by hand, bare namespaces", "15")


def wire():
    with _swarm(2) as swarm, contextlib.ExitStack() as stack:
        hosts = [swarm.hosts.init_pid(name) for name in swarm.names]
        containers = [swarm.container_pids(name)[0] for name in swarm.names]
        bare = [_bare_container(stack) for _ in swarm.names]
        _server(stack, *_in(hosts[1]))
        _server(stack, *_in(containers[1]))
        host_way = f"{hosts[0]},{swarm.hosts.ip('h2')}"
        ways = [f"{containers[0]},{_address(containers[1], 'eth0')}", _by_hand(swarm, bare, 77)]
        with_same = [ways[0], _by_hand(swarm, containers, 78), ways[1]]
        return [*_rate_rows(1, with_same), *_rate_rows(4, with_same),
                _round_trip_row("same", "both ends on one CPU", host_way, ways),
                _round_trip_row("other", "on two CPUs", host_way, ways)]


# --- services' addresses, and a large network ------------------------------------------------------

def vip():
    told = json.loads(run([program("vip_bench"), str(WIRE_S), str(WIRE_ROUNDS), "32"], 60))
    return [Row("new connections through a service's address", "1/s", Series(told["vip"]), Series(told["direct"]),
                "direct", "≥ 0.8 × (aim 0.95)", paired=True)]


def many(services=10_000, tasks=10, containers=100):
    told = json.loads(run([program("overlay_bench"), str(services), str(tasks), str(containers), "100"], 120))
    what = f"{services} services of {tasks} tasks on one network, {containers} of them here"
    return [Row(f"{what}: in the kernel", "s", Series([told["programmed_ms"] / 1e3]), None, "", "3"),
            Row("… longest turn of the loop, for which a heartbeat waits", "ms", Series([told["turn_ms"]]), None, "",
                "never late"),
            Row("… a task of a service that all of them use comes or goes", "ms", Series(told["change_ms"]), None, "",
                "10")]


# --- how soon names are right ----------------------------------------------------------------------

AGENTS = 1000
NAMES_ROUNDS = rounds(100)


def ran_at_ns(task):
    """When it began to run, in ns since 1970, as its host says."""
    seconds, _, fraction = task["Status"]["Timestamp"].rstrip("Z").partition(".")
    whole = datetime.datetime.fromisoformat(seconds).replace(tzinfo=datetime.timezone.utc).timestamp()
    return int(whole) * 10**9 + int(fraction.ljust(9, "0"))


def names():
    """A service's task runs; when does each of three hosts find it by the service's name?"""
    took = []
    with _swarm(3) as swarm, contextlib.ExitStack() as stack:
        probes = [stack.enter_context(subprocess.Popen(
            [*_in(swarm.container_pids(name)[0]), *INSIDE, "reach"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True)) for name in swarm.names]
        for i in range(NAMES_ROUNDS):
            create(swarm, f"web{i}", command=["/bin/busybox", "httpd", "-f", "-p", "80"])
            for probe in probes:
                probe.stdin.write(f"web{i}\n")
                probe.stdin.flush()
            reached = max(int(probe.stdout.readline()) for probe in probes)
            task = wait_for(lambda name=f"web{i}": swarm.running(name), 10, "a task that runs")[0]
            took.append((reached - ran_at_ns(task)) / 1e6)
            swarm.client("h1").ok("DELETE", f"/services/web{i}")
        for probe in probes:
            probe.stdin.close()
    return [Row("a task runs → its service is reached by name from three hosts", "ms", Series(took), None, "", "p99 150",
                percent=99)]


def names_of_many():
    """The same for a network that is on every node of a fleet."""
    with drained_managers() as swarm, Fleet(swarm.hosts, "h4", swarm.leader(), AGENTS) as fleet:
        fleet.await_all(attached=AGENTS)
        _create_network(swarm)
        create(swarm, "client", mode={"Global": {}})
        fleet.await_all(told=AGENTS)
        fleet.ask("time")
        for i in range(NAMES_ROUNDS):
            create(swarm, f"web{i}")
            fleet.await_all(known=i + 1)
        took = fleet.ask()["known_ms"]
    return [Row(f"a task runs → each of {AGENTS} nodes knows that it serves", "ms", Series(took), None, "", "p99 500",
                percent=99)]


# --- a container's start ---------------------------------------------------------------------------

START_ROUNDS = rounds(40)
STEP = re.compile(r"T(\d+):(\d+):([0-9.]+)Z \w+ +task (\w+): (?:accepted -> (preparing)|starting -> (running))")


def _starts_ms(swarm):
    """Of each task of h1, in the order of their ends: from its coming to its running, as swarmd logs it."""
    begun, took = {}, []
    with open(f"{swarm.hosts.dir}/h1/daemon.log", encoding="utf-8", errors="replace") as f:
        for hours, minutes, seconds, task, begins, _ in STEP.findall(f.read()):
            at = (int(hours) * 60 + int(minutes)) * 60e3 + float(seconds) * 1e3
            if begins:
                begun[task] = at
            else:
                took.append((at - begun[task]) % 86400e3)
    return took


def start():
    with _swarm(1) as swarm:
        before = len(_starts_ms(swarm))
        for i in range(START_ROUNDS * 2):
            create(swarm, f"web{i}", network=i % 2 == 0)
            swarm.await_running(f"web{i}", 1)
            swarm.client("h1").ok("DELETE", f"/services/web{i}")
            wait_for(lambda: len(swarm.container_pids("h1")) == 1, 20, "the container gone")
        took = _starts_ms(swarm)[before:]
        assert len(took) == START_ROUNDS * 2, took
    return [Row("start of a container, as its host sees it, with an overlay network", "ms", Series(took[::2]),
                Series(took[1::2]), "without", "≤ 2.5 ×")]


ROWS = {"wire": wire, "vip": vip, "large-network": many, "names": names, "names-of-many": names_of_many,
        "network-start": start}

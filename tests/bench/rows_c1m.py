"""The benchmark `c1m`: three real managers and a fleet of simulated nodes, at several sizes up to
1,000,000 tasks on 5,000 nodes."""
import contextlib
import os
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from daemons import drained_managers
from lib.fleet import Fleet, fleet_service, metrics
from machine import memory_kb, rounds, wait_for
from table import Row, Series

SIZES = [int(n) for n in os.environ.get("BENCH_NODES", "500,1000,5000").split(",")]
TASKS_PER_NODE = 200
REPLICAS = 1000
LARGE_SERVICES = 20
SMALL_SERVICES = 300
PAIRS = 3  # runs of the join and the load, at the smallest and the largest size
IDLE_S = 60  # the history asks every node for its usage once in this time
CLIENTS = 8
POLL_S_MIN, POLL_S_MAX = 0.01, 0.25  # a scrape of the metrics is work for the leader, too
SETTLE_S = 6  # the snapshot that follows a burst
BUSY = re.compile(r"loop: was busy for \d+ ms \((\d+) ms of CPU time\)")
PLACED = ("assigned", "running")


class Phase:
    """How long something took, and what it did to the cluster meanwhile."""

    def __init__(self, seconds, turn_ms, elections, down):
        self.seconds, self.turn_ms, self.elections, self.down = seconds, turn_ms, elections, down


class Cluster:
    """One size: the managers, the fleet, and the figures so far."""

    def __init__(self, swarm, nodes):
        self.swarm, self.nodes, self.tasks = swarm, nodes, nodes * TASKS_PER_NODE
        self.leader = swarm.leader()
        self.fleet = None
        self.services = []
        self.phases, self.figures = {}, {}
        self.down = 0

    def metrics(self):
        """Those of the present leader, which becomes `self.leader`."""
        def ask():
            for host in sorted(self.swarm.names, key=lambda name: name != self.leader):
                found = metrics(self.swarm.hosts, host)
                if found.get("swarm_raft_is_leader"):
                    return host, found
            return None
        self.leader, found = wait_for(ask, 60, "a leader")
        self.down = max(self.down, self.nodes_down(found))
        return found

    @staticmethod
    def nodes_down(found):
        return int(sum(value for name, value in found.items() if re.match('swarm_nodes{.*"down"', name)))

    def await_none(self, count_left, what):
        """Polls until count_left(metrics) is 0. The pause is half of the time that the rest should take, so the
        end is seen within a few milliseconds, and a long wait costs few scrapes."""
        begin = time.monotonic()
        first = left = count_left(self.metrics())
        while left > 0:
            waited_s = time.monotonic() - begin
            if waited_s > 240:
                raise RuntimeError(f"not within 240 s: {what}")
            rest_s = waited_s * left / max(first - left, 1)
            time.sleep(max(POLL_S_MIN, min(rest_s / 2, waited_s, POLL_S_MAX)))
            left = count_left(self.metrics())

    def await_tasks(self, states, count):
        self.await_none(lambda found: count - sum(found[f'swarm_tasks{{state="{state}"}}'] for state in states),
                        f"{count} tasks are {' or '.join(states)}")

    def _log(self, host):
        return f"{self.swarm.hosts.dir}/{host}/daemon.log"

    @contextlib.contextmanager
    def phase(self, name, elections=0, down=0):
        """Measures the block. So many elections and lost nodes are its own doing."""
        offsets = {host: os.path.getsize(self._log(host)) for host in self.swarm.names}
        term, self.down = self.metrics()["swarm_raft_term"], 0
        begin = time.monotonic()
        yield
        seconds = time.monotonic() - begin
        time.sleep(0.1)  # for the log line of the last turn
        term = self.metrics()["swarm_raft_term"] - term
        with open(self._log(self.leader), encoding="utf-8", errors="replace") as log:
            log.seek(offsets[self.leader])
            turn_ms = max([10] + [int(ms) for ms in BUSY.findall(log.read())])  # shorter ones are not logged
        self.phases[name] = Phase(seconds, turn_ms, int(term) - elections, max(self.down - down, 0))
        print(f"c1m: {self.nodes} nodes: {name}: {vars(self.phases[name])}", flush=True)

    def note(self, name, value):
        self.figures[name] = value
        print(f"c1m: {self.nodes} nodes: {name}: {value}", flush=True)

    def leader_pid(self):
        return next(pid for pid, name in self.swarm.daemon_pids(self.leader).items()
                    if "swarm-manager".startswith(name))

    def note_memory(self, when):
        """The leader's, in bytes."""
        memory = memory_kb([self.leader_pid()])
        self.note(f"PSS {when}", memory.pss * 1024)
        self.note(f"anonymous {when}", memory.anonymous * 1024)

    def cpu_s(self):
        with open(f"/proc/{self.leader_pid()}/stat", encoding="ascii") as f:
            fields = f.read().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def create(self, spec):
        self.services.append(self.swarm.client(self.leader).ok("POST", "/services/create", spec)["ID"])

    def create_all(self, specs):
        def create(part):
            with contextlib.closing(self.swarm.connect(self.leader, 30)) as client:
                return [client.ok("POST", "/services/create", spec)["ID"] for spec in part]
        with ThreadPoolExecutor(CLIENTS) as pool:
            for made in pool.map(create, [specs[i::CLIENTS] for i in range(CLIENTS)]):
                self.services += made


def _load(cluster, name, services):
    """The nodes hold their statuses back until all tasks are placed, and then all report at once."""
    cluster.fleet.ask("hold")
    with cluster.phase(name):
        begin = time.monotonic()
        cluster.create_all([fleet_service(number, cluster.tasks // services) for number in range(services)])
        cluster.await_tasks(PLACED, cluster.tasks)
        cluster.note(name + " placed", time.monotonic() - begin)
        cluster.fleet.ask("report")
        cluster.await_tasks(["running"], cluster.tasks)
    cluster.fleet.await_all(told=cluster.tasks)
    _check_tasks(cluster, cluster.tasks)


def _check_tasks(cluster, count):
    """A node that was wrongly down, however briefly, leaves replacements behind."""
    stored = cluster.metrics()['swarm_store_objects{kind="task"}']
    if stored != count:
        raise RuntimeError(f"the store has {stored:.0f} tasks, and should have {count}")


def _remove_services(cluster, name):
    with cluster.phase(name):
        while cluster.services:
            cluster.swarm.client(cluster.leader).ok("DELETE", f"/services/{cluster.services.pop()}")
        cluster.await_none(lambda found: found['swarm_store_objects{kind="task"}'], "no tasks")
    wait_for(lambda: cluster.fleet.ask()["tasks"] == 0, 60, "the nodes have no tasks")


def _idle(cluster):
    with cluster.phase("idle"):
        cpu_s = cluster.cpu_s()
        time.sleep(IDLE_S)
        cluster.note("idle CPU", (cluster.cpu_s() - cpu_s) / IDLE_S * 100)


def _small_services(cluster):
    """From before the request until the node has the task."""
    took_ms = []
    with cluster.phase("small"):
        for i in range(SMALL_SERVICES):
            begin_ns = time.monotonic_ns()
            cluster.create(fleet_service(cluster.tasks + i, 1))
            time.sleep(0.015)  # a poll would take CPU time from what is measured
            cluster.fleet.await_all(0.005, told=cluster.tasks + i + 1)
            took_ms.append((cluster.fleet.ask()["last_task_ns"] - begin_ns) / 1e6)
    cluster.figures["small"] = Series(took_ms)
    print(f"c1m: small: {Series(took_ms)}, p99 {Series(took_ms).percentile(99):.1f}", flush=True)
    for _ in range(SMALL_SERVICES):
        cluster.swarm.client(cluster.leader).ok("DELETE", f"/services/{cluster.services.pop()}")
    wait_for(lambda: cluster.fleet.ask()["tasks"] == cluster.tasks, 60, "the small services are gone")


def _list_tasks(cluster):
    with cluster.phase("list"):
        size = subprocess.run(["curl", "-sS", "--fail", "-o", "/dev/null", "-w", "%{size_download}", "--unix-socket",
                               cluster.swarm.hosts.socket(cluster.leader), "http://x/v1.41/tasks"],
                              capture_output=True, timeout=120, check=True).stdout
    cluster.note("list MB", int(size) / 1e6)


def _reconnect(cluster):
    with cluster.phase("reconnect"):
        cpu_s = cluster.cpu_s()
        cluster.fleet.ask("drop")
        cluster.fleet.await_all(whole=cluster.nodes)
        cluster.note("reconnect CPU", (cluster.cpu_s() - cpu_s) / cluster.nodes * 1e3)
    _check_tasks(cluster, cluster.tasks)


def _failover(cluster):
    pid = cluster.leader_pid()
    detached = cluster.fleet.ask()["detached"]
    with cluster.phase("failover", elections=1):
        os.kill(pid, signal.SIGKILL)
        cluster.fleet.await_all(detached=detached + cluster.nodes, whole=cluster.nodes)
    _check_tasks(cluster, cluster.tasks)


def _await_managers(cluster):
    """The killed manager is restarted, and loads the store on the same cores."""
    index = cluster.metrics()["swarm_raft_applied_index"]
    wait_for(lambda: all(metrics(cluster.swarm.hosts, host).get("swarm_raft_applied_index", 0) >= index
                         for host in cluster.swarm.names), 120, "all managers are up to date", 0.2)


def _lose_nodes(cluster):
    lost = cluster.nodes // 5 // cluster.fleet.n_processes * cluster.fleet.n_processes
    with cluster.phase("loss", down=lost):
        cluster.fleet.ask("hold")
        cluster.fleet.ask(f"lose {lost // cluster.fleet.n_processes}")
        wait_for(lambda: cluster.nodes_down(cluster.metrics()) > 0, 120, "a node is down", 0.1)
        first = time.monotonic()
        cluster.await_none(lambda found: lost - cluster.nodes_down(found), f"{lost} nodes are down")
        last = time.monotonic()
        cluster.fleet.await_all(tasks=cluster.tasks)
        cluster.note("replaced after the first", time.monotonic() - first)
        cluster.note("replaced after the last", time.monotonic() - last)
        cluster.fleet.ask("report")
        cluster.fleet.await_all(told=cluster.tasks)


def _publish(cluster):
    """The first published port puts every node on the ingress network."""
    fleet = cluster.fleet
    with cluster.phase("publish", down=cluster.nodes // 5):
        cluster.create({**fleet_service(2 * cluster.tasks, 3), "EndpointSpec": {"Ports": [{"TargetPort": 80}]}})
        fleet.await_all(routing=fleet.ask()["attached"])


def _measure(nodes, stops_after_load=False):
    """The smaller sizes run only what is compared across sizes."""
    is_largest = nodes == SIZES[-1]
    with drained_managers() as swarm, contextlib.ExitStack() as stack:
        cluster = Cluster(swarm, nodes)
        with cluster.phase("join"):
            cluster.fleet = stack.enter_context(Fleet(swarm.hosts, "h4", cluster.leader, nodes, os.cpu_count()))
            cluster.fleet.await_all(whole=nodes)
        cluster.note_memory("without tasks")
        _load(cluster, "many", cluster.tasks // REPLICAS)
        cluster.note_memory("with tasks")
        if stops_after_load:
            return cluster
        if is_largest:
            with cluster.phase("settle"):
                time.sleep(SETTLE_S)
            _idle(cluster)
            cluster.note_memory("later")
            _small_services(cluster)
            _list_tasks(cluster)
            _reconnect(cluster)
        _failover(cluster)
        if is_largest:
            _await_managers(cluster)
            _remove_services(cluster, "removal")
            _load(cluster, "large", LARGE_SERVICES)
            _lose_nodes(cluster)
            _publish(cluster)
    return cluster


def _row(what, unit, value, target=""):
    return Row(what, unit, Series([value]), None, "", target)


def _seconds(runs, phase):
    return Series(cluster.phases[phase].seconds for cluster in runs)


def _rows(clusters, repeats):
    """`clusters` has one of each size, and `repeats` the further runs of the smallest and the largest."""
    least, most = clusters[0], clusters[-1]
    small, large = [*repeats[0::2], least], [*repeats[1::2], most]
    phases, figures, tasks = most.phases, most.figures, most.tasks
    rows = [Row(f"{most.nodes} nodes join", "s", _seconds(large, "join"), None, "", "30")]
    for name, services, runs in (("many", tasks // REPLICAS, large), ("large", LARGE_SERVICES, [most])):
        rows += [Row(f"{tasks} tasks as {services} services: placed and committed", "s",
                     Series(c.figures[name + " placed"] for c in runs), None, "", "15"),
                 Row("… all reported running", "s", _seconds(runs, name), None, "", "30")]
    peer = f"{least.tasks} tasks on {least.nodes} nodes"
    rows += [Row(f"time until all run, pair {i + 1}", "s", _seconds([a], "many"), _seconds([b], "many"), peer,
                 "no worse than 13 to 16 × (aim 10)")
             for i, (a, b) in enumerate(zip(large, small))]
    rows += [
        Row("PSS of the leader", "MB", Series([figures["PSS with tasks"] / 1e6]),
            Series([least.figures["PSS with tasks"] / 1e6]), peer, "12 ×"),
        Row("… its anonymous part", "MB", Series([figures["anonymous with tasks"] / 1e6]),
            Series([least.figures["anonymous with tasks"] / 1e6]), peer, ""),
        _row("PSS added per task, when the last one runs", "bytes",
             (figures["PSS with tasks"] - figures["PSS without tasks"]) / tasks),
        _row("… seconds later, when the log is compacted", "bytes",
             (figures["PSS later"] - figures["PSS without tasks"]) / tasks, "400"),
        _row("idle CPU of the leader", "% of a core", figures["idle CPU"], "25"),
        Row("a small service is created, until its node has the task", "ms", figures["small"], None, "", "20",
            percent=99),
        _row(f"GET /tasks, {figures['list MB']:.0f} MB", "s", phases["list"].seconds),
        _row("all nodes are back after their connections were cut", "s", phases["reconnect"].seconds),
        _row("… CPU time of the leader per node", "ms", figures["reconnect CPU"])]
    rows += [_row(f"{c.nodes} nodes are back after kill -9 of the leader", "s", c.phases["failover"].seconds,
                  {1000: "3", 5000: "12"}.get(c.nodes, "")) for c in clusters]
    rows += [
        _row(f"{most.nodes // 5} nodes are lost: their tasks are on other nodes, after the last is down", "s",
             figures["replaced after the last"], "5"),
        _row("… after the first is down", "s", figures["replaced after the first"]),
        _row("… running, after the loss", "s", phases["loss"].seconds),
        _row("the first port is published, until all nodes have its endpoints", "s", phases["publish"].seconds),
        _row("all services are removed", "s", phases["removal"].seconds)]
    every = [phase for cluster in clusters + repeats for phase in cluster.phases.values()]
    return rows + [
        _row("elections that no kill caused, in all phases", "number", sum(p.elections for p in every), "0"),
        _row("nodes wrongly down, in all phases", "number", sum(p.down for p in every), "0"),
        _row("longest turn of the leader's loop while tasks are placed", "ms of CPU",
             max(p.turn_ms for p in [phases["large"], *(c.phases["many"] for c in large)]), "100"),
        _row("… in all phases", "ms of CPU", max(p.turn_ms for p in every), "100")]


def _plot(clusters, path):
    data = "\n".join(f"{c.nodes} {c.phases['join'].seconds:.2f} {c.phases['many'].seconds:.2f} "
                     f"{c.phases['failover'].seconds:.2f} {c.figures['PSS with tasks'] / 1e6:.0f} "
                     f"{c.figures['PSS without tasks'] / 1e6:.0f}" for c in clusters)
    with open(os.path.join(os.path.dirname(__file__), "c1m.gnuplot"), encoding="utf-8") as f:
        script = f"$sizes << END\n{data}\nEND\n{f.read()}"
    with open(path, "wb") as out:
        subprocess.run(["gnuplot"], input=script.encode(), stdout=out, timeout=60, check=True)


def c1m():
    repeats = [_measure(nodes, stops_after_load=True) for nodes in [SIZES[0], SIZES[-1]] * (rounds(PAIRS) - 1)]
    clusters = [_measure(nodes) for nodes in SIZES]
    if os.environ.get("BENCH_PLOT"):
        _plot(clusters, os.environ["BENCH_PLOT"])
    return _rows(clusters, repeats)


ROWS = {"c1m": c1m}

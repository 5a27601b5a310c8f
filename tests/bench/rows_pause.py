"""The rows about how long a standby pauses its task. The task runs on h1, and h2 keeps the standby."""
import contextlib
import datetime
import os
import pathlib
import signal
import subprocess
import time

from daemons import Hosts
from lib import postgres
from machine import rounds, wait_for
from table import Row, Series

ROUNDS = rounds(3)
FILES = int(os.environ.get("BENCH_PAUSE_FILES", 200_000))
FEW_FILES = 5000
DATABASES = os.environ.get("BENCH_PAUSE_DATABASES", "xfs:1,xfs:10,ext4:3")
PATIENCE_S = 900
FILL_PERCENT, SCALE_PER_GB = 20, 14.3  # pages that are a fifth full load sooner, and change as often
PER_SECOND = 500
# PostgreSQL writes to the tables' files only once its 16,384 buffers are dirty.
WARM_UP = ("update pgbench_accounts set abalance = 0 where aid = any(array(select "
           "(random() * (select max(aid) from pgbench_accounts))::int from generate_series(1, 20000)))")
# Prints the time every 2 ms, and starts no process for it.
CLOCK = "busybox mkfifo /dev/shm/idle; while echo $EPOCHREALTIME; do read -t 0.002 _; done <>/dev/shm/idle"


class Task:
    """PostgreSQL, with a clock beside it in its container."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.volumes = f"{hosts.dir}/h1/data/volumes"
        self.ticks = pathlib.Path(hosts.dir, "ticks")

    def container(self):
        return self.hosts.api("h1").get("/containers/json").json[0]

    def start_standby(self):
        self.hosts.swarm("h1", "service", "update", "-d", "--label-add", "swarm.volume.standby=1s", "db")
        self.await_copy(0)

    def await_copy(self, after_s):
        """When the pause of the first copy after that time began."""
        def taken():
            rows = self.hosts.api("h1").get("/swarm.v1/volumes/data").json["Volumes"]
            text = next(row for row in rows if row["State"] == "current").get("Standby", {}).get("TakenAt")
            at_s = datetime.datetime.fromisoformat(text).timestamp() if text else 0
            return at_s > after_s and at_s
        return wait_for(taken, PATIENCE_S, "the standby is renewed", 0.2)

    def gap_s(self, at_s):
        """The longest time without a tick that reaches to within 0.2 s of that moment."""
        def later_ticks():
            ticks = [float(word) for word in self.ticks.read_text().split()[:-1]]
            return ticks[-1] > at_s + 0.2 and ticks
        ticks = wait_for(later_ticks, PATIENCE_S, "the task goes on", 0.5)
        return max(b - a for a, b in zip(ticks, ticks[1:]) if b > at_s - 0.2 and a < at_s + 0.2)

    def next_pauses(self):
        moments = [time.time()]
        for _ in range(ROUNDS):
            moments.append(self.await_copy(moments[-1]))
        return moments[1:]


@contextlib.contextmanager
def _task(file_system):
    """Each host has a loop device that bypasses the machine's page cache. On XFS, h2's two copies share blocks."""
    hosts = Hosts("ours")
    with contextlib.ExitStack() as clients, contextlib.ExitStack() as lab:
        lab.callback(hosts.down)
        hosts.up(2, "--no-daemon")
        for host, kind in (("h1", file_system), ("h2", "xfs")):
            hosts.exec(host, "sh", "-ec", f"cd {hosts.dir}/{host}; truncate -s 64G disk; mkfs.{kind} -q disk; "
                       "mount -o loop disk data; losetup --direct-io=on $(findmnt -no SOURCE data)")
            hosts.daemon(host, "start")
        hosts.form_cluster(("h1",), ("h2",))
        postgres.load(hosts, ("h1", "h2"))
        hosts.swarm("h1", "node", "update", "--availability", "pause", "h2")
        hosts.swarm("h1", "service", "create", "-d", "--no-resolve-image", "--name", "db", "--mount",
                    "source=data,target=/data", "--publish", "mode=host,published=5432,target=5432", postgres.IMAGE)
        ask = [*postgres.psql([hosts.ip("h1")]), "select 1"]
        wait_for(lambda: hosts.exec("h1", *ask, check=False).stdout, PATIENCE_S, "PostgreSQL answers", 0.2)
        hosts.swarm("h1", "node", "update", "--availability", "active", "h2")
        task = Task(hosts)
        clients.enter_context(hosts.popen("swarm", "h1", "exec", task.container()["Id"], "/bin/sh", "-c", CLOCK,
                                          stdout=clients.enter_context(task.ticks.open("w")),
                                          stderr=subprocess.DEVNULL))
        yield task


def _silence_in_pause(task):
    """A stopped swarmd is as silent as a dead host, and can be stopped within the pause."""
    pid = int(subprocess.check_output(["pgrep", "-ox", "swarmd", "--ns", str(task.hosts.init_pid("h2")),
                                       "--nslist", "pid"]))
    wait_for(lambda: task.container()["State"] == "paused", PATIENCE_S, "the task is paused", 0.01)
    os.kill(pid, signal.SIGSTOP)
    gap_s = task.gap_s(time.time())
    os.kill(pid, signal.SIGCONT)
    return Series([gap_s])


def _add_files(task, numbers):
    root = pathlib.Path(f"/proc/{task.hosts.init_pid('h1')}/root{task.volumes}/data/_data/uploads")
    for number in numbers:
        if number % 1000 == 0:
            (root / str(number // 1000)).mkdir(parents=True)
        (root / f"{number // 1000}/{number}").write_text(str(number))


def _files():
    """The silence is tried with the first few files, since rounds with all of them take long."""
    with _task("ext4") as task:
        _add_files(task, range(FILES)[:FEW_FILES])
        task.start_standby()
        silent = _silence_in_pause(task)
        task.hosts.exec("h1", "mount", "-t", "tmpfs", "-o", "size=4k", "none", f"{task.volumes}/.restoring")
        task.await_copy(time.time())
        without_room = _silence_in_pause(task)
        task.hosts.exec("h1", "umount", "--lazy", f"{task.volumes}/.restoring")
        task.await_copy(time.time())
        task.hosts.swarm("h1", "service", "update", "-d", "--label-add", "swarm.volume.standby=1h", "db")
        _add_files(task, range(FILES)[FEW_FILES:])
        task.start_standby()
        pauses = Series(map(task.gap_s, task.next_pauses()))
        return [Row(f"pause with {FILES} unchanged files, ext4", "s", pauses, None, "", "1"),
                Row("pause in which the standby's host falls silent", "s", silent, None, "", "3"),
                Row("… and there is no room for a snapshot", "s", without_room, None, "", "3")]


def _database(file_system, gigabytes):
    """The pauses, and the slowest transaction of each round."""
    with _task(file_system) as task:
        hosts = task.hosts
        # Commits do not wait for the disk, which the standby's host shares here: that would lower the load.
        pgbench = ["env", "PGDATABASE=postgres", "PGOPTIONS=-c synchronous_commit=off",
                   f"{postgres.HOME}/bin/pgbench", "-h", hosts.ip("h1"), "-U", "postgres"]
        hosts.exec("h1", *pgbench, "-iq", "-I", "dtgp", "-F", FILL_PERCENT, "-s", round(gigabytes * SCALE_PER_GB),
                   timeout_s=PATIENCE_S)
        task.start_standby()
        hosts.exec("h1", *postgres.psql([hosts.ip("h1")]), WARM_UP, timeout_s=PATIENCE_S)
        with hosts.popen("exec", "h1", *pgbench, "-n", "-c", 4, "-R", PER_SECOND, "-T", 86400, "-l", "--log-prefix",
                         f"{hosts.dir}/pgbench", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
            try:
                began_s = time.time()
                moments = task.next_pauses()
                pauses = Series(map(task.gap_s, moments))
            finally:
                hosts.kill("h1")
        log = next(pathlib.Path(hosts.dir).glob("pgbench.*")).read_text().splitlines()[:-1]
        took = [(s + (us - latency + lag) / 1e6, (latency - lag) / 1e6)
                for _, _, latency, _, s, us, lag in (map(int, line.split()) for line in log)]
        print(f"{file_system}, {gigabytes:g} GB: {len(took) / (took[-1][0] - began_s):.0f} transactions a second, "
              f"{(moments[-1] - began_s) / ROUNDS:.0f} s a round, pauses {pauses.samples}", flush=True)
        return pauses, Series(max(took_s for at_s, took_s in took if a < at_s <= b)
                              for a, b in zip([began_s, *moments], moments))


def pause():
    rows = _files() if FILES else []
    smallest = {}
    for file_system, size in (item.split(":") for item in DATABASES.split(",") if item):
        pauses, slowest = _database(file_system, float(size))
        peer, name = smallest.get(file_system, (None, ""))
        smallest.setdefault(file_system, (pauses, f"{size} GB"))
        target = "" if file_system == "ext4" else "0.5, and 2 ×" if peer else "0.5"
        rows += [Row(f"pause of PostgreSQL with {size} GB, {file_system}", "s", pauses, peer, name, target),
                 Row("… the slowest transaction of a round", "s", slowest, None, "", "")]
    return rows


ROWS = {"pause": pause}

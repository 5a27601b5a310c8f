"""The lab's hosts, what the operator knows about their swarm, and the procedures that several steps share."""
import concurrent.futures
import contextlib
import dataclasses
import datetime
import functools
import json
import pathlib
import subprocess
import time

from lib.lab import Lab
from lib.wait import wait_until

ADDRESSES = 7  # hosts that are not in the swarm are off, and have empty disks
HISTORY_STEP_S = 2
BALANCER = "127.0.0.9"


class Fault(BaseException):
    """What no waiting can put right. It is no Exception, so wait_until does not take it for "not yet"."""


@dataclasses.dataclass
class Stored:
    """What the swarm's state must hold. A restore takes it back to the backup's."""
    version: int = 0  # of the service web
    replicas: int = 2
    is_autoscaled: bool = False  # whether web is, with `replicas` as both of its bounds
    has_agent: bool = False  # whether the stack has its global service
    has_peer: bool = False  # whether it has the service with a stable address and affinity
    peer_address: tuple = ("", "")  # that service's ID and address, as first seen
    has_ledger: bool = False  # whether it has the sole writer on shared storage
    project: str = ""  # the name of the Compose project's stack, once it is deployed
    project_version: int = 0  # of its files
    project_setting: str = ""  # the value of its setting TOKEN, which its service worker gets
    project_replicas: int = 2  # of its service web
    directory_node: str = ""  # the ID of the node whose local directory has the data of a removed service
    secret: str = "first:{SHA}GpHWL3ymc5liWkNopqtdSjuqYHM="  # a user of basic-auth, with the password "pw"
    tokens: tuple = ()  # (name, token) of the valid API tokens
    blocked: tuple = ()  # the names of the people who may not sign in
    receivers: tuple = ()  # the names of those that get alerts
    jobs: tuple = ()  # the names of the scheduled jobs: each is paused, and has had one good run
    unlock_key: str = ""
    is_encrypted: bool = False  # whether traffic between the nodes is
    root: int = 0  # the step that began the last root rotation
    has_standby: bool = False  # whether the database asks for one
    is_sticky: bool = False  # whether web keeps each client with one task
    has_readiness: bool = False  # whether web has a readiness check
    route: str = ""  # the host name at which web is served
    route_options: str = ""
    console: str = ""  # and the console
    api_port: int = 0  # on which every manager serves the API
    behind_balancer: tuple = ()  # the IDs of the nodes that take the PROXY protocol from BALANCER
    compose: dict | None = None  # the file of the last deploy, if it was stored
    deployed_s: float = 0  # when the last rolling update that the timeline must have began
    certificates: tuple[str, ...] = ()  # the names of those that were added
    name: str = ""  # of the swarm, if it was given one
    local_ca: str = ""
    private_directory: str = ""  # of ACME
    signed_image: str = ""  # the one that the image policy admits, by a signature that only the swarm has
    upgrade: str = ""  # the ID of the last `swarm upgrade`
    reboot: str = ""  # and that of the last `swarm node reboot`
    repository: str = ""  # of the off-site backups
    backup_cron: str = ""  # and their time of day
    anchor: str = ""  # an earlier head of the audit trail
    sampled_at: int = 0  # the time of a sample of the history that every manager has had
    timeline: frozenset = frozenset()  # (number, kind, time) of the timeline's entries so far


@dataclasses.dataclass
class Backup:
    path: str
    stored: Stored
    ids: dict
    paused: set


def seconds(time_text):
    return datetime.datetime.fromisoformat(time_text).timestamp()


def side_by_side(function, items):
    with concurrent.futures.ThreadPoolExecutor(max(len(items), 1)) as pool:
        return list(pool.map(function, items))


class Cluster:
    """The sets of hosts depend on the seed alone. What depends on timing, such as who leads, is asked for."""

    def __init__(self, programs, release, patience_s, has_disks, journal, profile="lan"):
        self.lab = Lab(LAB_SWARMD_ARGS="-H tcp://0.0.0.0 --tlsverify", LAB_WAIT_S=str(patience_s),
                       SWARM_HISTORY_STEP=str(HISTORY_STEP_S), LAB_PROFILE=profile)
        self.address = functools.cache(self.lab.ip)
        self.programs, self.release, self.patience_s = programs, release, patience_s
        self.has_disks = has_disks  # whether disks can fail, and lose unsynced writes
        self._journal = journal
        self.random = None  # of the current step
        self.number = 0  # of the current step; it makes names unique
        self.ids = {}  # host: node ID, for every node of the swarm
        self.managers, self.off = set(), set()
        self.old = set()  # hosts that run the release
        self.is_upgrading = bool(release)  # the feature level rises once the leader has heard every upgraded manager
        self.stored = Stored()
        self.backups = []
        self.issued_tokens = []  # also those that must be refused by now
        self.receiver = None  # the mock behind all of them, from the first on
        self.stale_join_token = None
        self.is_rotating = False  # a root rotation waits for a host that is off
        self.keys = {}  # host: the unlock key that its disk needs
        self.known = {}  # host that is off: the hosts at which it must find a manager by itself
        self.under_other_root = set()  # hosts that a restore has left with the certificates of another root
        self.was_restored = False
        self.crashes_count_until = {}  # (service, slot) of the project's tasks that were killed: a monotonic time
        self.paused = set()  # hosts that a restored swarm admits as paused workers
        self.lost_power = set()  # hosts that did so since the project's files were last written or checked
        self.is_measured = False  # the rounds of growth.py have begun, in which nothing may leave data behind

    # ---- Sets of hosts, sorted so that a seed always picks the same one.

    @property
    def up(self):
        return sorted(self.ids.keys() - self.off)

    @property
    def up_managers(self):
        return sorted(self.managers - self.off)

    @property
    def workers(self):
        return sorted(self.ids.keys() - self.managers)

    @property
    def spare(self):
        return sorted({f"h{n + 1}" for n in range(ADDRESSES)} - self.ids.keys())

    @property
    def voters_wanted(self):
        return (len(self.managers) - 1) // 2 * 2 + 1

    def can_spare(self, host):
        """Whether the managers keep their quorum while `host`, and no other, is off."""
        return host not in self.managers or len(self.managers) >= 3

    def a_manager(self):
        """Any manager must do, so they take turns."""
        return self.up_managers[self.number % len(self.up_managers)]

    def disk(self, host):
        """The directory of a host that runs, with its data root as the host has mounted it."""
        return pathlib.Path(f"/proc/{self.lab.init_pid(host)}/root{self.lab.dir}/{host}")

    # ---- Commands and requests

    def note(self, text):
        now = time.time()
        print(f"{time.strftime('%H:%M:%S', time.gmtime(now))}.{int(now % 1 * 1000):03} {text}", file=self._journal,
              flush=True)

    def wait(self, predicate, what=None, extra_s=0):
        began = time.monotonic()
        result = wait_until(predicate, self.patience_s + extra_s, what, interval_s=0.15)
        if time.monotonic() - began > 1:
            self.note(f"  waited {time.monotonic() - began:.1f} s: {what or predicate.__doc__}")
        return result

    def programs_of(self, host):
        return self.release if host in self.old else self.programs

    def command(self, host, *args):
        """The host's own version of `swarm`. Until all managers are upgraded, only the release's can deploy."""
        is_mixed = self.managers & self.old or (self.is_upgrading and self.managers & self.off)
        programs = self.release if is_mixed and args[0] == "stack" else self.programs_of(host)
        return [f"{programs}/swarm", "-H", f"unix://{self.lab.socket(host)}", *map(str, args)]

    def attempt(self, host, *args, stdin=""):
        command = self.command(host, *args)
        began = time.monotonic()
        done = subprocess.run(command, input=stdin, text=True, capture_output=True, check=False,
                              timeout=2 * self.patience_s)
        self.note(f"  {host}$ swarm {' '.join(command[3:])} -> {done.returncode} in {time.monotonic() - began:.1f} s")
        return done

    def on(self, host, *args, stdin=""):
        done = self.attempt(host, *args, stdin=stdin)
        assert done.returncode == 0, (f"{host}$ swarm {' '.join(map(str, args))} -> exit code {done.returncode}\n"
                                      f"{done.stdout}{done.stderr}")
        return done.stdout.strip()

    def swarm(self, *args, stdin=""):
        return self.on(self.a_manager(), *args, stdin=stdin)

    def discard(self, noun, *args):
        """Removes a volume or a node with its data. An upgraded leader needs a consent that the release's CLI lacks."""
        host = next((each for each in (self.a_manager(), *self.up_managers) if each not in self.old), self.a_manager())
        return self.on(host, noun, "rm", *(() if host in self.old else ("--yes",)), *args)

    def get(self, path, host=None, timeout_s=15):
        host = host or self.a_manager()
        answer = self.lab.api(host, timeout_s).get(path)
        assert answer.status == 200, f"{host}: GET {path} -> {answer}"
        return answer.json

    def info(self, host):
        return self.get("/info", host)["Swarm"]

    def is_ready(self, host):
        """As the swarm sees it. A restored swarm does not list a node that it has not met yet."""
        return any(node["ID"] == self.ids[host] and node["Status"]["State"] == "ready" for node in self.get("/nodes"))

    def await_roles(self):
        def agree():
            """every manager answers, and lists each node in its role"""
            for host in self.up:
                info = self.info(host)
                assert info["LocalNodeState"] == "active", (host, info)
                assert info["ControlAvailable"] == (host in self.managers), (host, info)
            for host in self.up_managers:
                self._check_nodes(host, self.get("/nodes", host))
            if not self.managers & self.off:
                quorum = self.get("/swarm.v1/quorum")
                assert quorum["Voters"] == self.voters_wanted, json.dumps(quorum)
            return True
        self.wait(agree)
        self.keys.update({host: self.stored.unlock_key if host in self.managers else "" for host in self.up})

    def _check_nodes(self, manager, nodes):
        hosts = {node_id: host for host, node_id in self.ids.items()}
        assert {hosts.get(node["ID"]) for node in nodes} - self.off == set(self.up), f"{manager} lists {nodes}"
        assert sum(node.get("ManagerStatus", {}).get("Leader", False) for node in nodes) == 1, nodes
        for node in nodes:
            host, state = hosts[node["ID"]], node["Status"]["State"]
            role = node["Spec"]["Role"], node.get("ManagerStatus", {}).get("Reachability")
            listed = f"{manager} lists {host} as {role}, {node['Status']}"
            if host in self.off:
                assert state == "down" and "reachable" not in role, listed
            else:
                assert state == "ready", listed
                assert role == (("manager", "reachable") if host in self.managers else ("worker", None)), listed

    # ---- Procedures

    def power_off(self, *hosts):
        self.note(f"  power off {' '.join(hosts)}")
        self.lost_power.update(hosts)
        side_by_side(self.lab.kill, hosts)

    def boot(self, *hosts):
        self.note(f"  boot {' '.join(hosts)}")
        self.lost_power.update(hosts)
        for programs in {self.programs_of(host) for host in hosts}:
            self.lab.use_programs(programs)
            side_by_side(self.lab.restart, [host for host in hosts if self.programs_of(host) == programs])

    def restart_swarmd(self, host, how="stop"):
        self.note(f"  {how} and start swarmd on {host}")
        self.lab.use_programs(self.programs_of(host))
        self.lab.daemon(host, how)
        self.lab.daemon(host, "start")
        self.unlock(host)

    def unlock(self, *hosts):
        """A host must be locked exactly if it was a manager with autolock when it last ran."""
        for host in hosts:
            state = self.info(host)["LocalNodeState"]
            assert (state == "locked") == bool(self.keys[host]), f"{host} is {state}; its key: {self.keys[host]!r}"
            if self.keys[host]:
                self.on(host, "unlock", stdin=self.keys[host])

    def join(self, host, role):
        manager = self.a_manager()
        join = ("join", "--advertise-addr", self.address(host), self.address(manager), "--token")
        if self.stale_join_token:
            assert self.attempt(host, *join, self.stale_join_token).returncode != 0, "a rotated join token was accepted"
            self.stale_join_token = None
        self.on(host, *join, self.on(manager, "join-token", "-q", role))
        self.ids[host] = self.info(host)["NodeID"]
        if role == "manager":
            self.managers.add(host)

    def rejoin(self, host):
        token = ("--token", self.swarm("join-token", "-q", "worker")) if host in self.under_other_root else ()
        command = ("rejoin", *token, self.address(self.a_manager()))
        done = self.attempt(host, *command)
        if "another root CA has taken it back" in done.stderr:  # the former managers had a quorum for a moment
            self.on(host, *command)
        else:
            assert done.returncode == 0, f"{host}$ swarm rejoin -> exit code {done.returncode}\n{done.stderr}"

    def set_role(self, host, role):
        self.swarm("node", "promote" if role == "manager" else "demote", self.ids[host])
        (self.managers.add if role == "manager" else self.managers.discard)(host)
        self.await_roles()

    def set_availability(self, host, availability, *options):
        self.swarm("node", "update", "--availability", availability, *options, self.ids[host])

    def await_returned(self):
        """Ends what a restore has begun, for the hosts that are up."""
        self.await_roles()
        for host in sorted(self.paused - self.off):
            self.set_availability(host, "active")
        self.paused &= self.off
        self.under_other_root &= self.off

    def create_token(self):
        builds = not self.old and len(self.issued_tokens) % 2 == 0
        name = f"{'builder' if builds else 'token'}-{len(self.issued_tokens)}"
        rights = ("deploy", "--stack", "built", "--build") if builds else ("read",)
        self.issued_tokens.append(self.swarm("token", "create", name, "--role", *rights))
        self.stored.tokens += ((name, self.issued_tokens[-1]),)

    def await_rotation(self):
        """A root rotation revokes all tokens."""
        self.wait(lambda: not self.get("/swarm")["RootRotationInProgress"], "the root rotation ends")
        self.is_rotating = False
        self.stored.tokens = ()
        self.create_token()

    @contextlib.contextmanager
    def hosts_in_a_lab(self, size, *options):
        try:
            self.lab.run("registry", "start")
            self.lab.up(ADDRESSES, "--no-daemon", *(["--disks"] if self.has_disks else []))
            hosts, others = self.spare[:size], self.spare[size:]
            self.power_off(*others)
            self.old = set(hosts) if self.release else set()
            self.lab.use_programs(self.release or self.programs)
            self.lab.up(size, *options)
            yield hosts
        finally:
            self.lab.down()

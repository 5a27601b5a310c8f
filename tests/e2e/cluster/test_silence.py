"""Nothing moves: what runs is the same before and after a short silence, a restart of swarmd, an
upgrade of all programs, a new leader and the silence of half the hosts at once. And the other side: a lost host is used again."""
import re
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest

from lib.programs import Programs, manager_pid
from lib.services import create, leader, node_id, nodes_of, running, service_spec, tasks_of
from lib.wait import never, wait_until

HOSTS = ("h1", "h2", "h3", "h4")
MANAGERS = HOSTS[:3]
REPLICAS = 8


@pytest.fixture(scope="module")
def lab():
    """With programs of its own, which can be upgraded."""
    programs = Programs()
    made = programs.lab()
    made.programs = programs
    yield made
    made.down()
    programs.remove()


@pytest.fixture(scope="module")
def swarm(lab):  # pylint: disable=redefined-outer-name
    lab.up(len(HOSTS))
    lab.form_cluster(MANAGERS, HOSTS[3:])
    lab.run("registry", "start")
    lab.web = lab.image("web:v1", "/www/index.html=hello")
    wait_until(lambda: all_well(lab), 30, "four nodes ready, three managers reachable")
    create(lab, "h1", service_spec("web", lab.web, REPLICAS))
    wait_until(lambda: running(lab, "h1", "web") == REPLICAS, 60, "web runs")
    lab.by_node = {node_id(lab, h): h for h in HOSTS}
    assert set(nodes_of(lab, "h1", "web")) == set(lab.by_node), "every host has something to lose"
    return lab


def nodes(lab):
    for host in MANAGERS:
        answer = lab.api(host, timeout_s=5).get("/v1.47/nodes")
        if answer.status == 200:
            return answer.json
    return []


def all_well(lab):
    """Every node ready, every manager reachable, no node's silence still told of."""
    found = nodes(lab)
    return (len(found) == len(HOSTS) and all(n["Status"]["State"] == "ready" for n in found)
            and not any(n["Status"].get("Message") for n in found)
            and sum(n.get("ManagerStatus", {}).get("Reachability") == "reachable" for n in found) == 3)


def born(lab, host, pid):
    """When the process began, in ticks since boot: the same pid with another birth is another process."""
    return lab.exec(host, "cat", f"/proc/{pid}/stat").stdout.rpartition(")")[2].split()[19]


def what_runs(lab, host):
    """Each task of web as the swarm tells, with the process that the kernel of its host knows."""
    seen = set()
    for task in tasks_of(lab, host, "web"):
        status = task["Status"]
        assert status["State"] == "running", status
        pid = status["ContainerStatus"]["PID"]
        seen.add((task["ID"], status["ContainerStatus"]["ContainerID"], pid,
                  born(lab, lab.by_node[task["NodeID"]], pid)))
    return seen


def all_tasks(lab, host):
    """Also those that have ended or should: a task that was replaced leaves a record."""
    return {t["ID"] for t in tasks_of(lab, host, "web", desired=None)}


@pytest.fixture
def unmoved(swarm):
    """Whatever the test does: afterwards the same tasks run in the same processes, and no other was
    made meanwhile."""
    wait_until(lambda: all_well(swarm), 40, "the swarm is well")
    wait_until(lambda: running(swarm, "h1", "web") == REPLICAS, 30, "web is whole")
    before, records = what_runs(swarm, "h1"), all_tasks(swarm, "h1")
    assert len(before) == REPLICAS
    yield swarm
    wait_until(lambda: all_well(swarm), 40, "the swarm is well again")
    never(lambda: all_tasks(swarm, leader(swarm, MANAGERS)) - records, 3, "a new task")
    assert what_runs(swarm, leader(swarm, MANAGERS)) == before


def follower(lab):
    return next(h for h in MANAGERS if h != leader(lab, MANAGERS))


@pytest.mark.parametrize("role", ["manager", "worker"])
def test_a_silence_of_one_and_a_half_seconds_moves_nothing(unmoved, role):
    victim = follower(unmoved) if role == "manager" else "h4"
    began = time.monotonic()
    for host in HOSTS:
        if host != victim:
            unmoved.cut(victim, "--from", host)
    time.sleep(max(0.0, began + 1.5 - time.monotonic()))
    unmoved.heal(victim)


@pytest.mark.parametrize("host", ["h4", "h1"])
def test_kill_9_of_swarmd_moves_nothing(unmoved, host):
    unmoved.daemon(host, "kill9")
    unmoved.daemon(host, "start")


def test_a_planned_restart_of_swarmd_moves_nothing_also_when_it_takes_its_time(unmoved):
    unmoved.daemon("h4", "stop")
    never(lambda: running(unmoved, "h1", "web") != REPLICAS, 6, "a task that moved")
    unmoved.daemon("h4", "start")


def terms_led(lab):
    """Which terms had a leader, as all managers' logs tell."""
    return {term for host in MANAGERS
            for term in re.findall(r"this manager is the leader of term (\d+)", lab.run("logs", host).stdout)}


def takes_a_write(lab, host, name):
    """409: an earlier attempt, which was given up, has made it."""
    return lab.api(host, timeout_s=2).post("/v1.47/configs/create", {"Name": name, "Data": "eA=="}).status in (201, 409)


@pytest.fixture
def restart_and_write(unmoved):
    """Restarts swarmd on each host in turn. The swarm takes writes again soon; leadership moves once
    if the leader's manager is replaced, and else never."""
    def restart(host, replaced):
        led, terms = leader(unmoved, MANAGERS), terms_led(unmoved)
        began = time.monotonic()
        unmoved.daemon(host, "restart")
        name = f"after-{host}-{began}"
        at = host if host in MANAGERS else MANAGERS[0]
        wait_until(lambda: takes_a_write(unmoved, at, name), 20, f"a write at {at}", interval_s=0.02)
        print(f"{host} (leader: {led}): a write {time.monotonic() - began:.2f} s after the restart began")
        wait_until(lambda: all_well(unmoved), 40, f"all well after the restart of {host}")
        assert len(terms_led(unmoved) - terms) == (1 if replaced and host == led else 0)
    return restart


def test_a_restart_host_by_host_moves_nothing(unmoved, restart_and_write):
    managers = [manager_pid(unmoved, h) for h in MANAGERS]
    for host in HOSTS:
        restart_and_write(host, replaced=False)
    assert [manager_pid(unmoved, h) for h in MANAGERS] == managers


def test_an_upgrade_host_by_host_moves_nothing(unmoved, restart_and_write):
    unmoved.programs.upgrade()
    for host in HOSTS:
        restart_and_write(host, replaced=True)
    for host in MANAGERS:
        assert unmoved.programs.is_run_by(unmoved, host, manager_pid(unmoved, host)), host
    assert any("transferred to another manager -> stopping" in unmoved.run("logs", h).stdout for h in MANAGERS)


def test_a_new_leader_moves_nothing(unmoved):
    first, before = leader(unmoved, MANAGERS), terms_led(unmoved)
    unmoved.exec(first, "pkill", "-KILL", "-x", "swarm-manager")
    wait_until(lambda: terms_led(unmoved) - before, 15, "a leader of another term")
    other = next(h for h in MANAGERS if h != first)  # the killed one may not be back yet
    never(lambda: running(unmoved, other, "web") != REPLICAS, 6, "a task that moved")


class NodeEvents:
    """What a client hears of nodes, from now until stop()."""

    def __init__(self, lab, host):
        self._stream = lab.docker_py(host).events(decode=True, filters={"type": "node"})
        self.seen = []
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        for event in self._stream:
            self.seen.append(event)

    def stop(self):
        self._stream.close()
        self._reader.join(5)
        return self.seen


def test_when_half_the_hosts_fall_silent_at_once_nothing_moves_and_an_event_says_why(unmoved):
    first = leader(unmoved, MANAGERS)
    silent = [follower(unmoved), "h4"]
    events = NodeEvents(unmoved, first)
    with ThreadPoolExecutor() as pool:  # the second host must be a suspect before the first is down
        list(pool.map(unmoved.cut, silent))
    never(lambda: running(unmoved, first, "web") != REPLICAS, 10, "a task that moved")
    for host in silent:
        unmoved.heal(host)
    heard = events.stop()
    told = [e["Actor"]["Attributes"].get("message", "") for e in heard]
    assert any("of 4 nodes stopped sending heartbeats at once: no tasks move" in m for m in told), heard


def test_a_host_that_lost_its_power_is_used_again_at_once(swarm):
    wait_until(lambda: all_well(swarm), 40, "the swarm is well")
    victim = follower(swarm)
    rest = [h for h in HOSTS if h != victim]
    gone = node_id(swarm, victim)
    create(swarm, rest[0], service_spec("many", swarm.web, 24))
    wait_until(lambda: running(swarm, rest[0], "many") == 24, 60, "many run")
    lost = Counter(nodes_of(swarm, rest[0], "many"))[gone]
    assert lost >= 5, "as many as would tell against a host, had they failed by themselves"

    swarm.kill(victim)
    wait_until(lambda: gone not in nodes_of(swarm, rest[0], "many")
               and running(swarm, rest[0], "many") == 24, 30, "many run elsewhere")
    swarm.restart(victim)
    wait_until(lambda: all_well(swarm), 40, "the swarm is well again")
    ends = Counter(t["Status"]["State"] for t in tasks_of(swarm, rest[0], "many", desired=None)
                   if t["NodeID"] == gone)
    assert ends["failed"] == 0, ends

    swarm.swarm(rest[0], "service", "scale", "--detach", "many=30")
    wait_until(lambda: running(swarm, rest[0], "many") == 30, 60, "six more")
    assert Counter(nodes_of(swarm, rest[0], "many"))[gone] == 6  # it has the fewest: all go there


def test_what_cannot_be_prepared_is_tried_again_at_the_pace_of_its_restart_policy(swarm):
    spec = service_spec("missing", "10.77.0.250:5000/missing:v1", 1)
    spec["TaskTemplate"]["RestartPolicy"]["Delay"] = 2_000_000_000
    create(swarm, "h1", spec)

    def three_rejections():
        ends = sorted(datetime.fromisoformat(t["Status"]["Timestamp"]).timestamp()
                      for t in tasks_of(swarm, "h1", "missing", desired=None) if t["Status"]["State"] == "rejected")
        return len(ends) >= 3 and ends
    ends = wait_until(three_rejections, 30)
    # The second attempt is made at once. The third waits for the delay, unless the second itself took that long.
    assert ends[2] - ends[0] > 1.99, ends
    assert swarm.api("h1").delete("/v1.47/services/missing").status == 200


def test_a_demoted_leader_lets_its_agents_go_at_once(swarm):
    """By its silence alone they would know after four heartbeats: nothing new would run for 40 s."""
    wait_until(lambda: all_well(swarm), 40, "the swarm is well")
    first = leader(swarm, MANAGERS)
    other = follower(swarm)
    swarm.swarm(other, "update", "--dispatcher-heartbeat", "10s")
    time.sleep(1)  # until all have heard so
    swarm.swarm(other, "node", "demote", first)
    create(swarm, other, service_spec("new", swarm.web, len(HOSTS)))
    wait_until(lambda: running(swarm, other, "new") == len(HOSTS), 20, "what is new runs")

"""Ten times the nodes and tasks cost the leader at most fifteen times the work. Work is counted by
the leader's metrics, never timed."""
import pytest

from lib.fleet import Fleet, fleet_service, metrics
from lib.lab import Lab
from lib.programs import manager_pid
from lib.services import create, leader
from lib.wait import wait_until

MANAGERS = ("h1", "h2", "h3")
SMALL, LARGE = 30, 300
TASKS_PER_NODE = 40
REPLICAS = 200
GROWTH_MAX = 15
ROUNDS = 4  # the least counts, because the leader's periodic looks at all tasks fall into some rounds
COUNTERS = {"messages": "swarm_rpc_messages_total", "bytes": "swarm_rpc_bytes_total",
            "handshakes": "swarm_tls_handshakes_total", "objects visited": "swarm_store_visits_total"}


def counted(lab, host):
    found = metrics(lab, host)
    return {what: sum(value for name, value in found.items() if name.split("{")[0] == metric)
            for what, metric in COUNTERS.items()}


def since(before, lab, host):
    """Once the messages that follow a session's start have been exchanged too."""
    seen = [{}]

    def is_quiet():
        seen.append(counted(lab, host))
        return seen[-1]["messages"] == seen[-2].get("messages")

    wait_until(is_quiet, 60, "no more messages", interval_s=0.5)
    return {what: value - before[what] for what, value in seen[-1].items()}


def form(lab):
    """The managers run no tasks. Heartbeats are rare, because their number grows with time."""
    lab.up(len(MANAGERS) + 1)
    lab.form_cluster(MANAGERS)
    wait_until(lambda: metrics(lab, leader(lab, MANAGERS))["swarm_raft_voters_reachable"] == 3, 60, "three voters")
    for host in MANAGERS:
        lab.swarm("h1", "node", "update", "--availability", "drain", host)
    lab.swarm("h1", "update", "--dispatcher-heartbeat", "10m")
    return leader(lab, MANAGERS)


def reconnect(lab, host, fleet, nodes):
    before = counted(lab, host)
    fleet.ask("drop")
    fleet.await_all(whole=nodes)
    return since(before, lab, host)


def work_of(nodes):
    """{scenario: {counter: value}}"""
    lab = Lab(SWARM_HISTORY_STEP="0")  # the work of sampling grows with time
    work, tasks = {}, nodes * TASKS_PER_NODE
    try:
        host = form(lab)
        before = counted(lab, host)
        with Fleet(lab, "h4", host, nodes) as fleet:
            fleet.await_all(whole=nodes)
            work["join"] = since(before, lab, host)

            for number in range(tasks // REPLICAS):
                create(lab, host, fleet_service(number, REPLICAS))
            fleet.await_all(told=tasks)

            rounds = [reconnect(lab, host, fleet, nodes) for _ in range(ROUNDS)]
            work["reconnect"] = {what: min(each[what] for each in rounds) for what in COUNTERS}

            others = {other: counted(lab, other) for other in MANAGERS if other != host}
            detached = fleet.ask()["detached"]
            lab.daemon(host, "kill9")  # or it would restart the manager
            lab.exec(host, "kill", "-9", manager_pid(lab, host))
            fleet.await_all(detached=detached + nodes, whole=nodes)
            host = wait_until(lambda: leader(lab, others), 60, "a new leader")
            work["failover"] = since(others[host], lab, host)
            assert metrics(lab, host)['swarm_store_objects{kind="task"}'] == tasks, "tasks were replaced"
        return work
    finally:
        lab.down()


@pytest.fixture(scope="module", name="work")
def fixture_work():
    return {nodes: work_of(nodes) for nodes in (SMALL, LARGE)}


@pytest.mark.parametrize("scenario", ["join", "reconnect", "failover"])
def test_ten_times_the_size_costs_at_most_fifteen_times_the_work(work, scenario):
    small, large = work[SMALL][scenario], work[LARGE][scenario]
    print(scenario, small, large)
    for counter in COUNTERS:
        assert 0 < small[counter] <= large[counter] <= GROWTH_MAX * small[counter], (counter, small, large)


@pytest.mark.parametrize("scenario", ["reconnect", "failover"])
def test_a_node_that_returns_is_not_sent_its_tasks_again(work, scenario):
    assigned_task_bytes = 40  # two ids and a slot, at least
    assert work[LARGE][scenario]["bytes"] < LARGE * TASKS_PER_NODE * assigned_task_bytes

"""The life of a swarm of three managers: services, a lost leader, a cut host, a whole restart."""
import http.client
import re
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.services import (create, leader, node_id, nodes_of, running, service_spec, tasks_of)
from lib.wait import never, wait_until

HOSTS = ("h1", "h2", "h3")


@pytest.fixture(scope="module")
def swarm(lab):
    lab.up(3)
    lab.form_cluster()
    lab.run("registry", "start")
    lab.web = lab.image("web:v1", "/www/index.html=hello")
    return lab


def terms(lab):
    """{term: host that won it}, as the managers' logs tell. A term has one leader, or none."""
    won = {}
    for host in HOSTS:
        with open(f"{lab.dir}/{host}/daemon.log", encoding="utf-8", errors="replace") as f:
            for term in map(int, re.findall(r"this manager is the leader of term (\d+)", f.read())):
                assert won.setdefault(term, host) == host, f"term {term} has two leaders: {won[term]}, {host}"
    return won


def agreed_leader(lab):
    """The host that won the last term, once all three name it; None until then."""
    won = terms(lab)
    last = won[max(won)]
    return last if all(leader(lab, [host]) == last for host in HOSTS) else None


def services(lab, host):
    """[(name, id)], sorted."""
    answer = lab.api(host).get("/v1.47/services")
    assert answer.status == 200, answer
    return sorted((s["Spec"]["Name"], s["ID"]) for s in answer.json)


def test_three_hosts_are_one_swarm(swarm):
    for host in HOSTS:
        nodes = swarm.api(host).get("/v1.47/nodes").json
        assert sorted(n["Description"]["Hostname"] for n in nodes) == list(HOSTS)
        assert all(n["Status"]["State"] == "ready" for n in nodes)
        assert sum(bool(n["ManagerStatus"].get("Leader")) for n in nodes) == 1


def test_a_service_runs_on_all_hosts_from_a_registry(swarm):
    swarm.swarm("h1", "service", "create", "--name", "web", "--replicas", 6, swarm.web)
    wait_until(lambda: running(swarm, "h2", "web") == 6, 60, "six replicas of web")
    assert len(set(nodes_of(swarm, "h3", "web"))) == 3


def test_it_scales_both_ways(swarm):
    swarm.swarm("h2", "service", "scale", "--detach", "web=9")
    wait_until(lambda: running(swarm, "h1", "web") == 9, 30, "nine replicas of web")
    swarm.swarm("h3", "service", "scale", "--detach", "web=3")
    wait_until(lambda: len(tasks_of(swarm, "h1", "web")) == 3, 30, "three replicas of web")


def test_a_script_may_update_what_it_has_just_created(swarm):
    """What the swarm gives a service meanwhile (a port, an address) puts no update out of sequence."""
    api = swarm.api("h1")
    for i in range(20):
        spec = service_spec(f"quick-{i}", swarm.web, 0)
        created = create(swarm, "h1", {**spec, "EndpointSpec": {"Ports": [{"TargetPort": 80}]}})
        service = api.get("/v1.47/services/" + created).json
        service["Spec"]["Labels"] = {"touched": "yes"}
        answer = api.post(f"/v1.47/services/{created}/update?version={service['Version']['Index']}", service["Spec"])
        assert answer.status == 200, answer
        api.delete("/v1.47/services/" + created)


def test_its_logs_are_heard_from_any_host(swarm):
    create(swarm, "h1", service_spec("talk", swarm.web, 3,
                                     ["/bin/sh", "-c", "echo said by $HOSTNAME; exec sleep 1000"]))
    wait_until(lambda: running(swarm, "h1", "talk") == 3, 30, "three that talk")
    for host in HOSTS:
        wait_until(lambda h=host: swarm.swarm(h, "service", "logs", "talk").stdout.count("said by") == 3, 15,
                   f"three lines of logs on {host}")
    swarm.swarm("h1", "service", "rm", "talk")


def test_a_failing_task_says_why(swarm):
    create(swarm, "h1", {**service_spec("nope", swarm.web, 1, ["/bin/does-not-exist"]),
                         "TaskTemplate": {"ContainerSpec": {"Image": swarm.web,
                                                            "Command": ["/bin/does-not-exist"]},
                                          "RestartPolicy": {"Condition": "none"}}})

    def said():
        return any("does-not-exist" in t["Status"].get("Err", "")
                   for t in tasks_of(swarm, "h1", "nope", desired=None))

    wait_until(said, 20, "the reason in the task's status")
    swarm.swarm("h1", "service", "rm", "nope")


def test_a_missing_image_says_so(swarm):
    create(swarm, "h1", service_spec("ghost", swarm.web.rsplit("/", 1)[0] + "/ghost:1", 1))

    def said():
        return any("ghost" in t["Status"].get("Err", "")
                   for t in tasks_of(swarm, "h1", "ghost", desired=None))

    wait_until(said, 30, "the missing image in the task's status")
    swarm.swarm("h1", "service", "rm", "ghost")


def test_containers_survive_kill_9_of_swarmd(swarm):
    before = sorted(t["Status"]["ContainerStatus"]["ContainerID"] for t in tasks_of(swarm, "h2", "web"))
    swarm.daemon("h3", "kill9")
    swarm.daemon("h3", "start")
    never(lambda: running(swarm, "h1", "web") != 3, 8, "a task of web that moved")
    after = sorted(t["Status"]["ContainerStatus"]["ContainerID"] for t in tasks_of(swarm, "h2", "web"))
    assert before == after


def test_a_drained_host_is_left_and_an_active_one_used_again(swarm):
    h3 = node_id(swarm, "h3")
    swarm.swarm("h1", "node", "update", "--availability", "drain", "h3")
    wait_until(lambda: running(swarm, "h1", "web") == 3 and h3 not in nodes_of(swarm, "h1", "web"), 30,
               "web away from h3")
    swarm.swarm("h1", "node", "update", "--availability", "active", "h3")
    swarm.swarm("h1", "service", "scale", "--detach", "web=6")
    wait_until(lambda: h3 in nodes_of(swarm, "h1", "web"), 30, "web on h3 again")


def test_the_leaders_host_dies_and_what_was_acknowledged_before_is_there(swarm):
    made = []
    for i in range(20):
        made.append(create(swarm, "h2", service_spec(f"n{i}", swarm.web, 0)))
    first = leader(swarm, HOSTS)
    others = [h for h in HOSTS if h != first]
    swarm.kill(first)
    wait_until(lambda: leader(swarm, others) in others, 10, "a new leader")
    ids = {s["ID"] for s in swarm.api(others[0]).get("/v1.47/services").json}
    assert set(made) <= ids
    lost = [t for t in tasks_of(swarm, others[0], "web") if t["NodeID"] == ""]
    assert not lost
    wait_until(lambda: running(swarm, others[0], "web") == 6, 30, "web whole without the lost host")
    swarm.restart(first)
    wait_until(lambda: swarm.api(first).get("/v1.47/services").status == 200, 20, f"{first} answers again")
    for service in made:
        assert swarm.api(first).delete("/v1.47/services/" + service).status == 200


def test_a_host_cut_off_longer_than_the_down_time_is_replaced_without_doubles(swarm):
    victim = next(h for h in HOSTS if h != leader(swarm, HOSTS))
    rest = [h for h in HOSTS if h != victim]
    gone = node_id(swarm, victim)
    swarm.cut(victim)
    wait_until(lambda: running(swarm, rest[0], "web") == 6 and gone not in nodes_of(swarm, rest[0], "web"),
               20, "web whole away from the cut host")
    swarm.heal(victim)
    wait_until(lambda: all(n["Status"]["State"] == "ready"
                           for n in swarm.api(rest[0]).get("/v1.47/nodes").json), 20, "all hosts ready")

    def containers():
        return sum(len([c for c in swarm.api(h).get("/v1.47/containers/json").json
                        if c["Labels"].get("com.docker.swarm.service.name") == "web"]) for h in HOSTS)

    wait_until(lambda: containers() == 6, 20, "no doubles: six containers of web in all")


def test_a_short_cut_moves_nothing(swarm):
    before = sorted(t["ID"] for t in tasks_of(swarm, "h1", "web"))
    victim = next(h for h in HOSTS if h != leader(swarm, HOSTS))
    swarm.cut(victim)
    never(lambda: False, 1.0)
    swarm.heal(victim)
    never(lambda: sorted(t["ID"] for t in tasks_of(swarm, "h1", "web")) != before, 8,
          "a task that moved")


def test_the_whole_swarm_comes_back_from_disk(swarm):
    before = sorted(s["Spec"]["Name"] for s in swarm.api("h1").get("/v1.47/services").json)
    for host in HOSTS:
        swarm.kill(host)
    for host in HOSTS:
        swarm.restart(host)
    wait_until(lambda: leader(swarm, HOSTS) is not None, 20, "a leader")
    assert sorted(s["Spec"]["Name"] for s in swarm.api("h2").get("/v1.47/services").json) == before
    wait_until(lambda: running(swarm, "h1", "web") == 6, 40, "web whole again")


def test_a_minority_refuses_writes_in_the_known_words(swarm):
    first = leader(swarm, HOSTS)
    others = [h for h in HOSTS if h != first]
    swarm.kill(others[0])
    swarm.kill(others[1])

    def refuses():
        answer = swarm.api(first, timeout_s=15).post("/v1.47/services/create",
                                                     service_spec("late", swarm.web, 0))
        return answer.status == 500 and "does not have a leader" in answer.text

    wait_until(refuses, 30, "a write refused for want of a leader")
    swarm.restart(others[0])
    wait_until(lambda: leader(swarm, [first, others[0]]) is not None, 20, "a leader again")
    swarm.restart(others[1])
    wait_until(lambda: running(swarm, first, "web") == 6, 40, "web whole again")


def test_a_leader_that_is_cut_off_acknowledges_nothing_and_returns_in_step(swarm):
    before = services(swarm, "h1")
    old = wait_until(lambda: agreed_leader(swarm), 20, "one leader, as all of them say")
    term = max(terms(swarm))
    rest = [h for h in HOSTS if h != old]
    api = swarm.api(old)
    swarm.cut(old)
    # The first are asked before it can know, the others when it does.
    for names in (refused := [[f"refused-{turn}-{i}" for i in range(8)] for turn in range(2)]):
        with ThreadPoolExecutor(len(names)) as pool:
            answers = list(pool.map(
                lambda n: api.post("/v1.47/services/create", service_spec(n, swarm.web, 0)), names))
        assert all(a.status == 500 and "The swarm does not have a leader." in a.json["message"]
                   for a in answers), answers
    wait_until(lambda: leader(swarm, rest) in rest, 20, "a leader of the other two")
    made = [(f"made-{i}", create(swarm, rest[i % 2], service_spec(f"made-{i}", swarm.web, 0))) for i in range(50)]

    swarm.heal(old)
    shown = set()

    def in_step():
        now = services(swarm, old)
        shown.update(name for name, _ in now)
        return now == sorted(before + made)

    wait_until(in_step, 30, f"{old} shows what the others have")
    assert not shown & {name for names in refused for name in names}
    assert services(swarm, rest[0]) == services(swarm, rest[1]) == sorted(before + made)
    # Its old term is over: it leads again only if it has won a later one.
    wait_until(lambda: agreed_leader(swarm), 20, "all of them name the winner of the last term")
    assert max(terms(swarm)) > term
    assert f"no longer the leader of term {term}\n" in swarm.run("logs", old).stdout


class Writers:
    """Threads that create services over all hosts' sockets and ask again, under the same name, for
    what they got no answer for, or an error of the server's."""

    N_THREADS = 12

    def __init__(self, lab):
        self.acknowledged = {}  # name -> id
        self.n_unanswered = 0  # at least so often a client could not know whether it is there
        self.named_as_there = set()  # asked for again, and told: there is one of that name
        self.refused_for_good = []  # answers nobody should get
        self._open = set()  # asked for when the end came
        self._spec, self._stop = service_spec("", lab.web, 0), threading.Event()
        self._threads = [threading.Thread(target=self._write, args=(lab.api(HOSTS[i % len(HOSTS)]), i))
                         for i in range(self.N_THREADS)]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def asked_for(self):
        return set(self.acknowledged) | self.named_as_there | self._open

    def _write(self, api, thread):
        n = 0
        while not self._stop.is_set():
            self._write_one(api, f"kept-{thread}-{n}")
            n += 1

    def _write_one(self, api, name):
        self._open.add(name)
        while not self._stop.is_set():
            try:
                answer = api.post("/v1.47/services/create", {**self._spec, "Name": name})
            except (OSError, http.client.HTTPException):
                answer = None
            if answer is not None and answer.status == 201:
                self.acknowledged[name] = answer.json["ID"]
            elif answer is not None and answer.status == 409:
                self.named_as_there.add(name)
            elif answer is None or answer.status >= 500:
                self.n_unanswered += 1
                self._stop.wait(0.1)
                continue
            else:
                self.refused_for_good.append((name, answer))
            self._open.remove(name)
            return


def test_leaders_die_amid_writes_and_nothing_acknowledged_is_lost_or_doubled(swarm):
    """The last story: it leaves thousands of services."""
    before = services(swarm, "h1")
    with Writers(swarm) as writers:
        for _ in range(3):
            enough = len(writers.acknowledged) + 400
            wait_until(lambda n=enough: len(writers.acknowledged) >= n, 60, "writes are acknowledged")
            term = max(terms(swarm))
            swarm.exec(terms(swarm)[term], "pkill", "-KILL", "-x", "swarm-manager")
            wait_until(lambda t=term: max(terms(swarm)) > t, 30, "the winner of a later term")
        enough = len(writers.acknowledged) + 400
        wait_until(lambda: len(writers.acknowledged) >= enough, 60, "writes are acknowledged after the last death")
    assert not writers.refused_for_good
    assert writers.n_unanswered > 0, "nobody was writing when the leaders died"
    assert any("-> early election" in swarm.run("logs", host).stdout for host in HOSTS)
    after = wait_until(lambda: services(swarm, "h1"), 30, "a list of services")
    for host in HOSTS[1:]:
        wait_until(lambda h=host: services(swarm, h) == after, 30, f"{host} has what h1 has")
    names = [name for name, _ in after]
    assert len(names) == len(set(names)), "a name twice"
    lost = [(name, made) for name, made in writers.acknowledged.items() if (name, made) not in set(after)]
    assert not lost, f"{len(lost)} of {len(writers.acknowledged)} acknowledged are lost: {lost[:5]}"
    assert writers.named_as_there <= set(names) and set(before) <= set(after)
    assert set(names) <= writers.asked_for() | {name for name, _ in before}
    print(f"{len(writers.acknowledged)} acknowledged, {writers.n_unanswered} times no answer")

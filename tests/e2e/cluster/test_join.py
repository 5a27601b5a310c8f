"""Who gets in, who does not, and what those hear who don't."""
import pytest

from lib.wait import wait_until

HOSTS = ("h1", "h2", "h3")


@pytest.fixture(scope="module")
def hosts(lab):
    lab.up(3)
    lab.swarm("h1", "init", "--advertise-addr", lab.ip("h1"))
    return lab


def token(lab, role):
    return lab.swarm("h1", "join-token", "-q", role).stdout.strip()


def join(lab, host, tok):
    """What the joining host was told."""
    done = lab.swarm(host, "join", "--token", tok, lab.ip("h1") + ":2377", check=False)
    return done.stdout + done.stderr


def test_a_wrong_token_gets_nowhere_and_hears_it(hosts):
    good = token(hosts, "worker")
    wrong = good[:-25] + ("0" * 25)
    assert "invalid join token" in join(hosts, "h2", wrong)


def test_a_token_of_another_cluster_gets_nowhere_and_hears_it(hosts):
    good = token(hosts, "worker")
    foreign = "SWMTKN-1-" + "1" * 50 + good[-26:]
    said = join(hosts, "h2", foreign)
    assert "joined a swarm" not in said
    assert "is not trusted" in said and "does not contain the root that the token names" in said, said
    assert "remote CA does not match fingerprint" in said
    assert "port 2377" not in said, "a hint that leads astray"


def test_workers_and_managers_join_with_one_command(hosts):
    assert "joined a swarm as a worker" in join(hosts, "h2", token(hosts, "worker"))
    assert "joined a swarm as a manager" in join(hosts, "h3", token(hosts, "manager"))
    nodes = hosts.swarm("h1", "node", "ls").stdout
    assert all(h in nodes for h in HOSTS)


def state_of(lab, nodes, host):
    own = lab.api(host).get("/v1.47/info").json["Swarm"]["NodeID"]
    return next(n["Status"]["State"] for n in nodes if n["ID"] == own)


def test_who_has_joined_is_ready_for_all_to_see(hosts):
    nodes = hosts.api("h1").get("/v1.47/nodes").json
    assert all(n["Status"]["State"] == "ready" for n in nodes), nodes
    body = {"ListenAddr": "0.0.0.0:2377", "RemoteAddrs": [hosts.ip("h1") + ":2377"], "JoinToken": token(hosts, "worker")}
    for _ in range(10):
        hosts.swarm("h2", "leave")
        answer = hosts.api("h2").post("/v1.47/swarm/join", body)
        nodes = hosts.api("h1").get("/v1.47/nodes").json  # at once: nothing is waited for, no program started
        assert answer.status == 200, answer
        assert state_of(hosts, nodes, "h2") == "ready", nodes
        for left in [n["ID"] for n in nodes if n["Status"]["State"] == "down"]:
            hosts.swarm("h1", "node", "rm", "--force", left)


def test_joining_twice_is_refused_in_dockers_words(hosts):
    assert "already part of a swarm" in join(hosts, "h2", token(hosts, "worker"))


def test_a_worker_says_that_it_is_no_manager(hosts):
    answer = hosts.api("h2").get("/v1.47/services")
    assert answer.status == 503
    assert "Worker nodes can't be used to view or modify cluster state" in answer.text


def test_a_rotated_token_is_worth_nothing(hosts):
    old = token(hosts, "worker")
    hosts.swarm("h1", "join-token", "--rotate", "-q", "worker")
    assert token(hosts, "worker") != old
    hosts.swarm("h2", "leave")
    assert "invalid join token: a valid join token is necessary" in join(hosts, "h2", old)
    assert "joined a swarm as a worker" in join(hosts, "h2", token(hosts, "worker"))


def test_promote_and_demote(hosts):
    hosts.swarm("h1", "node", "promote", "h2")

    def managers():
        nodes = hosts.api("h1").get("/v1.47/nodes").json
        return sum(n.get("ManagerStatus", {}).get("Reachability") == "reachable" for n in nodes)

    wait_until(lambda: managers() == 3, 20, "three reachable managers")
    wait_until(lambda: hosts.api("h2").get("/v1.47/services").status == 200, 20, "h2 answers as manager")
    hosts.swarm("h1", "node", "demote", "h2")
    wait_until(lambda: "Worker nodes can't" in hosts.api("h2").get("/v1.47/services").text, 20,
               "h2 is a worker again")


def test_a_removed_node_gets_nowhere_and_can_join_anew(hosts):
    hosts.swarm("h1", "node", "rm", "--force", "h2")
    wait_until(lambda: hosts.api("h2").get("/v1.47/info").json["Swarm"]["LocalNodeState"] != "active"
               or hosts.api("h2").get("/v1.47/info").json["Swarm"]["Error"], 20, "h2 knows that it is out")
    info = wait_until(lambda: not hosts.api("h2").get("/v1.47/info").json["Swarm"]["NodeID"]
                      and hosts.api("h2").get("/v1.47/info").json["Swarm"], 20, "h2 has left")
    assert "removed from the swarm" in info["Error"], info
    assert "joined a swarm as a worker" in join(hosts, "h2", token(hosts, "worker"))


def test_nothing_is_forced_where_there_is_no_manager(hosts):
    said = hosts.swarm("h2", "init", "--force-new-cluster", check=False)
    assert said.returncode != 0 and "this node is not a manager" in said.stderr, said.stderr


def test_a_forced_start_that_fails_loses_nothing(hosts):
    """Of what a disaster has left the next try makes a cluster, not an empty one in its place."""
    def h3_has_the_log():  # the leader answers h3's reads, and commits without a standby
        index = {m["Hostname"]: m.get("Index") for m in hosts.api("h1").get("/swarm.v1/quorum").json["Managers"]}
        return index["h3"] == index["h1"]

    hosts.api("h1").post("/v1.47/services/create", {
        "Name": "kept", "Mode": {"Replicated": {"Replicas": 0}}, "TaskTemplate": {"ContainerSpec": {"Image": "busybox"}}})
    wait_until(lambda: hosts.api("h3").get("/v1.47/services/kept").status == 200, 20, "h3 knows it")
    wait_until(h3_has_the_log, 20)
    hosts.kill("h1")
    hosts.kill("h2")
    daemon = hosts.exec("h3", "pgrep", "-x", "swarmd").stdout.split()[0]
    enter = ("nsenter", "-t", daemon, "-m")
    hosts.exec("h3", *enter, "mount", "--bind", "/bin/false", "/run/lab-bin/swarm-manager")
    for _ in range(2):
        failed = hosts.swarm("h3", "init", "--force-new-cluster", check=False)
        assert failed.returncode != 0 and "swarm-manager" in failed.stderr, failed
        assert hosts.api("h3").get("/v1.47/info").json["Swarm"]["LocalNodeState"] == "active"
    # lazily: swarmd tries again and again, and may be running it just now
    hosts.exec("h3", *enter, "umount", "--lazy", "/run/lab-bin/swarm-manager")


def test_force_new_cluster_makes_one_of_the_rest(hosts):
    hosts.swarm("h3", "init", "--force-new-cluster", "--advertise-addr", hosts.ip("h3"))
    wait_until(lambda: hosts.api("h3").get("/v1.47/services").status == 200, 20, "h3 leads alone")
    wait_until(lambda: "encrypts new data from now on" in hosts.run("logs", "h3").stdout, 30,
               "a data key that the others never see")
    assert hosts.api("h3").get("/v1.47/services/kept").status == 200

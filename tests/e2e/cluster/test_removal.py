"""`node demote` and then `node rm`."""
import time

import pytest

from lib.fleet import metrics
from lib.lab import Lab
from lib.wait import wait_until


@pytest.fixture(scope="module")
def hosts(lab):
    lab.up(4)
    lab.form_cluster(["h1", "h2", "h3"], ["h4"])
    wait_until(lambda: lab.api("h1").get("/swarm.v1/quorum").json["Voters"] == 3, 30, "three managers vote")
    return lab


def nodes(lab, asked):
    return {node["Description"]["Hostname"]: node for node in lab.api(asked).get("/v1.47/nodes").json}


def commits_nothing_for(lab, seconds):
    before = metrics(lab, "h1")["swarm_raft_commit_index"]
    time.sleep(seconds)
    return metrics(lab, "h1")["swarm_raft_commit_index"] == before


def test_a_node_that_was_promoted_while_it_was_off_is_removed(hosts):
    hosts.kill("h4")
    wait_until(lambda: nodes(hosts, "h1")["h4"]["Status"]["State"] == "down", 20, "h4 is down")
    hosts.swarm("h1", "node", "promote", "h4")
    wait_until(lambda: "a new manager cannot be reached" in hosts.log_tails(), 20, "the leader waits for h4")
    hosts.swarm("h1", "node", "demote", "h4")
    wait_until(lambda: commits_nothing_for(hosts, 3), 30, "the leader has nothing more to write")
    hosts.swarm("h1", "node", "promote", "h4")
    hosts.swarm("h1", "node", "demote", "h4")  # as a script runs them: with no pause before the removal
    hosts.swarm("h1", "node", "rm", "h4")
    assert "h4" not in nodes(hosts, "h1")


@pytest.mark.parametrize("host", ["h3", "h1"], ids=["a follower", "the leader"])
def test_a_manager_is_removed_right_after_its_demotion(hosts, host):
    hosts.swarm("h2", "node", "demote", host)
    hosts.swarm("h2", "node", "rm", "--force", host)
    assert host not in nodes(hosts, "h2")
    members = hosts.api("h2").get("/swarm.v1/quorum").json["Managers"]
    assert {member["Hostname"] for member in members} == {"h1", "h2"} - {host}
    wait_until(lambda: not hosts.api(host).get("/v1.47/info").json["Swarm"]["ControlAvailable"]
               and hosts.api(host).get("/v1.47/nodes").status == 503, 30, f"{host} no longer manages")


@pytest.mark.long
@pytest.mark.parametrize("host, stays", [("h3", "h1"), ("h1", "h3")], ids=["a follower", "the leader"])
def test_the_fourth_manager_takes_a_vote_that_the_quorum_needs(host, stays):
    lab = Lab()
    try:
        lab.up(4)
        lab.form_cluster(["h1", "h2", "h3", "h4"], [])
        lab.kill("h2")
        wait_until(lambda: nodes(lab, "h1")["h2"]["Status"]["State"] == "down", 30, "h2 is down")

        lab.swarm(stays, "node", "demote", host)
        lab.swarm(stays, "node", "rm", "--force", host)
        lab.kill(host)

        lab.swarm(stays, "node", "update", "--label-add", "quorum=kept", "h4")
        assert lab.api(stays).get("/swarm.v1/quorum").json["Voters"] == 3
    finally:
        lab.down()

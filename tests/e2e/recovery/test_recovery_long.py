"""Backups and recovery with five managers, a large state, a damaged identity and a terminal.

The tests follow each other.
"""
import json
import os
import pty
import subprocess

import pytest

from lib.backups import PASSPHRASE, nodes, secrets, write_passphrase
from lib.wait import wait_until

pytestmark = pytest.mark.long
TASKS = 100000


@pytest.fixture(scope="module")
def backup(lab):
    """The arguments that name a backup and its passphrase."""
    lab.up(6)
    lab.form_cluster(managers=("h1", "h2", "h3", "h4", "h5"))
    return "--passphrase-file", write_passphrase(lab), f"{lab.dir}/swarm.backup"


def contents(lab, backup):
    return json.loads(lab.swarm("h6", "backup", "verify", "--json", *backup).stdout)["Contents"]


def test_a_follower_includes_the_last_change_and_a_rehearsal_leaves_the_swarm_alone(lab, backup):
    lab.swarm("h1", "secret", "create", "first", "-", stdin="x")
    lab.swarm("h3", "backup", *backup)
    assert contents(lab, backup)["Secrets"] == 1

    lab.swarm("h6", "restore", "--isolated", "--availability", "drain", "--advertise-addr", lab.ip("h6"), *backup)
    wait_until(lambda: "just restored" not in json.dumps(lab.api("h6").get("/info").json), 20, "the grace period ends")
    assert nodes(lab, "h6") == {"h6": "Ready Leader"} and secrets(lab, "h6") == ["first"]
    assert all(status in ("Ready Leader", "Ready Reachable") for status in nodes(lab, "h1").values())
    lab.swarm("h6", "leave", "--force")


def test_the_passphrase_is_typed_without_echo(lab, backup):
    ours, theirs = pty.openpty()
    process = lab.popen("swarm", "h6", "backup", "verify", backup[-1], stdin=theirs, stderr=theirs,
                        stdout=subprocess.PIPE)
    os.close(theirs)
    assert b"passphrase" in os.read(ours, 100)
    os.write(ours, PASSPHRASE.encode() + b"\n")
    assert PASSPHRASE.encode()[:5] not in os.read(ours, 100)
    assert "the passphrase is correct" in process.communicate(timeout=30)[0]
    os.close(ours)


def test_recover_refuses_on_a_survivor_that_is_behind(lab, backup):
    def report(host, *flags):
        return json.loads(lab.swarm(host, "recover", "--json", *flags, check=False).stdout)

    def quorum():
        return lab.api("h4").get("/swarm.v1/quorum").json

    lab.kill("h5")
    wait_until(lambda: lab.swarm("h4", "secret", "create", "second", "-", stdin="x"), 15)
    wait_until(lambda: len({m["Index"] for m in quorum()["Managers"] if m["Answers"]}) == 1, 15)
    for host in ("h1", "h2", "h3"):
        lab.kill(host)
    wait_until(lambda: not quorum()["HasQuorum"], 15)
    lab.restart("h5")

    behind = wait_until(lambda: report("h5", "--force"), 15)
    assert behind["Outcome"] == "refused" and "--accept-data-loss" in behind["Refusal"] and behind["EntriesLost"] > 0
    assert behind["Furthest"] == lab.api("h4").get("/info").json["Swarm"]["NodeID"]
    assert report("h5", "--force", "--accept-data-loss", "--dry-run")["Outcome"] == "would-recover"
    assert report("h4", "--force")["Outcome"] == "recovered"
    assert secrets(lab, "h4") == ["first", "second"]
    wait_until(lambda: nodes(lab, "h4") == {"h4": "Ready Leader", "h5": "Ready"}, 30)


def test_a_large_state_is_restored_on_a_manager_that_has_lost_its_data_keys(lab, backup):
    node_id = lab.api("h4").get("/info").json["Swarm"]["NodeID"]
    for i in range(10):
        lab.swarm("h4", "service", "create", "-d", "--no-resolve-image", "--name", f"many{i}",
                  "--replicas", TASKS // 10, "--constraint", "node.labels.nowhere==1", "none:1")
    wait_until(lambda: f'{{kind="task"}} {TASKS}\n'.encode() in lab.api("h4").get("/metrics").body, 120)
    lab.swarm("h4", "backup", *backup)
    assert contents(lab, backup)["Tasks"] == TASKS

    lab.kill("h4")
    os.truncate(f"{lab.dir}/h4/data/agent/manager.bin", 3)
    lab.restart("h4")
    assert lab.api("h4").get("/info").json["Swarm"]["LocalNodeState"] == "error"
    lab.swarm("h4", "restore", "--advertise-addr", lab.ip("h4"), *backup)
    assert lab.api("h4").get("/info").json["Swarm"]["NodeID"] == node_id
    assert f'{{kind="task"}} {TASKS}\n'.encode() in lab.api("h4").get("/metrics").body
    wait_until(lambda: nodes(lab, "h4") == {"h4": "Ready Leader", "h5": "Ready"}, 30)

"""Admission policies and the replacement of node keys, with an upgraded manager and a worker of the release."""
import json
import os
import pathlib

from lib.backups import nodes, write_passphrase
from lib.programs import BUILT
from lib.services import running
from lib.wait import wait_until

PATIENCE_S = 60


def key_of(lab, host):
    return pathlib.Path(lab.dir, host, "data", "agent", "node.key").read_text()


def restart(lab, host, manager="h1"):
    lab.daemon(host, "restart")
    wait_until(lambda: lab.swarm(manager, "node", "ls", check=False).stdout.count("Ready") == 2, PATIENCE_S,
               "both nodes are ready")


def test_an_old_worker_gets_no_checked_task_and_keys_change_once_it_is_upgraded(lab):
    lab.run("registry", "start")
    lab.up(3)
    lab.form_cluster(("h1",), ("h2",))
    box = lab.image("box:v1")
    lab.use_programs(BUILT)
    restart(lab, "h1")

    def set_policy():
        done = lab.swarm("h1", "policy", "set", "-", stdin="no_privileged: enforce", check=False)
        return done if done.returncode == 0 else None
    assert "node h2 is too old" in wait_until(set_policy, PATIENCE_S, "the store has the new level").stderr
    lab.swarm("h1", "service", "create", "-d", "--name", "web", "--constraint", "node.hostname==h2", box)
    assert "cannot enforce the admission policy" in lab.swarm("h1", "service", "explain", "web").stdout
    assert "node h2 was not checked" in lab.swarm("h1", "doctor", "--security").stderr

    first = {host: key_of(lab, host) for host in ("h1", "h2")}
    assert "node h2 has version 0.1, so all nodes keep their keys" in lab.swarm("h1", "ca", "--rotate").stderr
    assert {host: key_of(lab, host) for host in first} == first
    assert "the nodes kept their keys" in lab.swarm("h1", "doctor", "--security").stdout

    restart(lab, "h2")
    wait_until(lambda: running(lab, "h1", "web") == 1, PATIENCE_S, "the task runs")
    lab.swarm("h1", "ca", "--rotate")
    assert not any(key_of(lab, host).startswith(key) for host, key in first.items())

    # With their new keys the nodes still restart, recover, and follow a manager that is restored elsewhere.
    restart(lab, "h2")
    lab.swarm("h1", "init", "--force-new-cluster")
    restart(lab, "h1")
    backup, passphrase = f"{lab.dir}/swarm.backup", write_passphrase(lab)
    lab.swarm("h1", "backup", "--passphrase-file", passphrase, backup)
    lab.kill("h1")
    lab.daemon("h3", "restart")
    lab.swarm("h3", "restore", "--passphrase-file", passphrase, "--advertise-addr", lab.ip("h3"), backup)
    lab.swarm("h2", "rejoin", lab.ip("h3"))
    wait_until(lambda: nodes(lab, "h3").get("h2") == "Ready", PATIENCE_S, "the worker follows")
    assert "no_privileged" in lab.swarm("h3", "policy", "ls").stdout


def test_the_security_check_crashes_no_daemon_that_has_the_default_settings(lab):
    lab.up(2, "--no-daemon")
    for host, programs in (("h2", os.environ["RELEASE_0_3_BIN"]), ("h1", BUILT)):
        lab.exec(host, "sh", "-c", "echo {} >/etc/swarm/daemon.json")
        lab.use_programs(programs)
        lab.daemon(host, "start")
    lab.form_cluster(("h1",), ("h2",))
    wait_until(lambda: nodes(lab, "h1").get("h2") == "Ready", PATIENCE_S, "the worker is ready")
    assert json.loads(lab.swarm("h1", "doctor", "--security", "--json").stdout)["UncheckedNodes"] == ["h2"]
    lab.swarm("h2", "info")

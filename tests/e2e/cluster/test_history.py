"""A swarm whose managers have changed over the years, also for the nodes that were off meanwhile.

The tests build on each other, as a history does."""
import pytest

from lib.backups import nodes, processes, wait_for_end_of_grace, write_passphrase
from lib.history import power_cut, wait_for_managers, write_until_snapshot
from lib.services import tasks_of
from lib.wait import wait_until


@pytest.fixture(scope="module")
def used(lab):
    lab.up(5)
    lab.form_cluster(managers=("h1",), workers=("h2", "h3", "h4"))
    write_until_snapshot(lab, "h1")
    return lab


def error_of(lab, host):
    return lab.api(host).get("/info").json["Swarm"]["Error"]


def is_ready(lab, host, asked):
    return nodes(lab, asked).get(host, "").startswith("Ready")


def test_managers_that_came_after_the_snapshot_elect_a_leader_after_a_power_cut(used):
    used.swarm("h1", "node", "promote", "h2", "h3")
    wait_for_managers(used, "h1", "h2", "h3")
    power_cut(used, "h1", "h2", "h3")
    wait_for_managers(used, "h1", "h2", "h3")


def test_a_worker_and_a_manager_that_were_off_find_managers_that_they_have_never_known(used):
    used.kill("h3")
    used.swarm("h1", "node", "promote", "h4")
    wait_until(lambda: nodes(used, "h1").get("h4") == "Ready Reachable", 30, "h4 manages")
    token = used.swarm("h1", "join-token", "-q", "manager").stdout.strip()
    used.swarm("h5", "join", "--token", token, f"{used.ip('h4')}:2377")
    for old in ("h1", "h2"):
        wait_until(lambda: used.swarm("h4", "node", "demote", old, check=False).returncode == 0, 30, "demotion")
        wait_until(lambda: nodes(used, "h4").get(old) == "Ready", 30, f"{old} is a worker")
    used.kill("h2")  # it knows h3, h4 and h5 as managers, and h1 as a host
    used.restart("h3")
    wait_for_managers(used, "h3", "h4", "h5")

    used.swarm("h4", "node", "promote", "h1")
    wait_for_managers(used, "h1", "h3", "h4", "h5")
    for old in ("h3", "h4", "h5"):
        wait_until(lambda: used.swarm("h1", "node", "demote", old, check=False).returncode == 0, 30, "demotion")
        wait_until(lambda: nodes(used, "h1").get(old) == "Ready", 30, f"{old} is a worker")
    wait_until(lambda: "h2" not in nodes(used, "h1"), 30, "h2 is down")
    used.restart("h2")
    wait_until(lambda: is_ready(used, "h2", "h1"), 40, "h2 has found h1")
    wait_until(lambda: error_of(used, "h2") == "", 30, "h2 has heard so too")


def test_nodes_return_to_a_backup_from_before_a_root_rotation_with_their_containers(used):
    image = used.run("registry", "start") and used.image("web:v1", "/www/index.html=hello")
    used.swarm("h1", "service", "create", "--name", "web", "--constraint", "node.hostname==h2",
               "--update-monitor", "100ms", image)
    used.swarm("h1", "node", "rm", "--force", "h4", "h5")
    before, passphrase, backup = processes(used, "h2", "web"), write_passphrase(used), f"{used.dir}/old.backup"
    used.swarm("h1", "ca", "--rotate", "--quiet")
    used.swarm("h1", "service", "create", "-d", "--name", "batch", "--mode", "replicated-job", "--replicas", "2",
               "--max-concurrent", "1", "--constraint", "node.labels.go==yes", "--entrypoint", "true", image)
    used.swarm("h1", "backup", "--passphrase-file", passphrase, backup)
    used.swarm("h1", "node", "update", "--label-add", "go=yes", "h2")

    def runs():
        return sorted((t["Status"]["State"], t["ID"]) for t in tasks_of(used, "h1", "batch", desired=None))
    wait_until(lambda: [state for state, _ in runs()] == ["complete"] * 2, 30, "the job runs after the backup")
    done = runs()
    used.swarm("h1", "ca", "--rotate", "--quiet")
    said = used.swarm("h1", "restore", "--force", "--passphrase-file", passphrase, backup).stdout
    assert "may run again: batch\n" in said

    wait_until(lambda: "swarm rejoin" in error_of(used, "h2"), 20, "h2 says what helps")
    refused = used.swarm("h2", "rejoin", used.ip("h1"), check=False)
    assert refused.returncode != 0 and "add --token" in refused.stderr, refused
    token = used.swarm("h1", "join-token", "-q", "worker").stdout.strip()
    for host in ("h2", "h3"):
        used.swarm(host, "rejoin", "--token", token, used.ip("h1"))
    wait_for_end_of_grace(used, "h1")
    assert nodes(used, "h1") == {"h1": "Ready Leader", "h2": "Ready", "h3": "Ready"}
    assert before and processes(used, "h2", "web") == before
    assert runs() == done
    used.daemon("h2", "restart")
    wait_until(lambda: used.swarm("h1", "exec", "web", "true", check=False).returncode == 0, 20, "h2 has kept it")


def test_a_drain_does_not_repeat_a_job_that_is_never_restarted(used):
    used.swarm("h1", "service", "create", "-d", "--name", "once", "--mode", "replicated-job", "--restart-condition",
               "none", "--stop-grace-period", "0s", used.image("web:v1", "/www/index.html=hello"))
    (task,) = wait_until(lambda: [t for t in tasks_of(used, "h1", "once", desired=None)
                                  if t["Status"]["State"] == "running"], 20, "it runs")
    used.swarm("h1", "node", "update", "--availability", "drain", "--wait", task["NodeID"])
    wait_until(lambda: [t["Status"].get("Err", "")[:12] for t in tasks_of(used, "h1", "once", desired=None)]
               == ["interrupted:"], 20, "it is reported, and has no successor")

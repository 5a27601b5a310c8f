"""docs/reference/backups.md#state-backups: a backup is written and verified, and restored on another host.

h1 is the manager, h2 and h3 are workers, h4 is a spare host, and h5 joins after the backup.
"""
import json
import os
import re
import stat

import pytest

from lib.backups import PASSPHRASE, nodes, processes, secrets, wait_for_end_of_grace, write_passphrase
from lib.wait import wait_until

ON_WORKERS = ("--constraint", "node.role==worker", "--stop-grace-period", "1s", "--restart-delay", "0s", "-q")


@pytest.fixture(scope="module")
def image(lab):
    lab.run("registry", "start")
    lab.up(5)
    lab.form_cluster(managers=("h1",), workers=("h2", "h3"))
    made = lab.image("web:v1", "/www/index.html=hello")
    lab.swarm("h1", "secret", "create", "kept", "-", stdin="the secret's own text")
    lab.swarm("h1", "network", "create", "-d", "overlay", "inside")
    lab.swarm("h1", "service", "create", *ON_WORKERS, "--name", "web", "--replicas", 2, "--network", "inside",
              "-p", "8080:80", "--secret", "kept", made)
    lab.swarm("h1", "service", "create", *ON_WORKERS, "--name", "changed", "--env", "V=1", made)
    return made


def test_a_backup_is_private_and_verifies_without_a_swarm(lab, image):
    path = f"{lab.dir}/by-hand.backup"
    done = lab.swarm("h1", "backup", path, stdin=PASSPHRASE)
    assert re.fullmatch(r"Wrote .*: swarm \w+ at index \d+\.\n", done.stdout) and "no volumes" in done.stderr
    with open(path, "rb") as f:
        data = f.read()
    assert stat.S_IMODE(os.stat(path).st_mode) == 0o600
    assert b"own text" not in data and b"PRIVATE KEY" not in data and image.encode() not in data

    from_windows = write_passphrase(lab, f"\ufeff{PASSPHRASE}\r\n", "passphrase.txt")
    held = json.loads(lab.swarm("h4", "backup", "verify", "--json", "--passphrase-file", from_windows, path).stdout)
    assert held["SwarmID"] == lab.api("h1").get("/swarm").json["ID"] and not held["WithoutQuorum"]
    assert sorted(held["Contents"]["Services"]) == ["changed", "web"] and held["Contents"]["Secrets"] == 1

    wrong = lab.swarm("h4", "backup", "verify", path, stdin="another passphrase", check=False)
    assert wrong.returncode == 1 and "wrong passphrase" in wrong.stderr
    assert "mistyped" in lab.swarm("h4", "backup", "verify", "--passphrase-file", "mistyped", path, check=False).stderr
    with open(path, "wb") as f:
        f.write(data[:-1])
    short = lab.swarm("h4", "restore", path, stdin=PASSPHRASE, check=False)
    assert short.returncode == 1 and "truncated" in short.stderr
    other_file = lab.swarm("h1", "backup", from_windows, stdin=PASSPHRASE, check=False)
    assert "is not a backup" in other_file.stderr
    assert "not a swarm manager" in lab.swarm("h2", "backup", path, stdin=PASSPHRASE, check=False).stderr


def test_a_script_that_repeats_the_passphrase_writes_a_backup_that_the_passphrase_opens(lab, image):
    path, answers = f"{lab.dir}/repeated.backup", f"{PASSPHRASE}\n" * 2
    lab.swarm("h1", "backup", path, stdin=answers)
    for given in (PASSPHRASE, answers):
        assert "web" in lab.swarm("h4", "backup", "verify", path, stdin=given).stdout
    assert "wrong passphrase" in lab.swarm("h4", "backup", "verify", path, stdin=PASSPHRASE[1:], check=False).stderr


def test_a_manager_keeps_the_last_scheduled_backups(lab, image):
    def listed():
        return lab.swarm("h1", "backup", "ls", "-q").stdout.split()

    def status():
        return lab.api("h1").get("/swarm.v1/backups").json

    passphrase = write_passphrase(lab)
    lab.swarm("h1", "backup", "schedule", "--every", "1s", "--keep", 2, "--passphrase-file", passphrase)
    first = wait_until(listed, 10)[-1]
    wait_until(lambda: (now := listed()) and len(now) == 2 and first not in now, 10, "the oldest is deleted")

    directory = f"{lab.dir}/h1/data/backups"
    os.chmod(directory, 0o500)
    wait_until(lambda: "Permission denied" in status()["LastError"], 10, "the error is reported")
    assert status()["LastSuccess"] and len(listed()) >= 2  # three, if it was the deletion that failed
    assert b"\nswarm_backup_failing 1\n" in lab.api("h1").get("/metrics").body
    assert "Permission denied" in lab.swarm("h1", "doctor", check=False).stdout
    os.chmod(directory, 0o700)
    wait_until(lambda: status()["LastError"] == "", 10, "backups work again")

    done = lab.swarm("h1", "backup", "schedule", "--every", "24h", "--keep", 7)
    assert done.stdout.splitlines()[0].endswith(").") and "no volumes" not in done.stdout
    assert "no volumes" in done.stderr
    assert "the passphrase is correct" in \
        lab.swarm("h1", "backup", "verify", "--passphrase-file", passphrase, listed()[0]).stdout


def test_a_restore_on_another_host_keeps_containers_and_fences_the_old_manager(lab, image):
    def running(service):
        return {host: processes(lab, host, service) for host in ("h2", "h3", "h5")}

    def containers(service):
        return set().union(*running(service).values())

    def tasks(service):
        every = lab.api("h4").get(f'/tasks?filters={{"service":["{service}"]}}').json
        return [t for t in every if t["DesiredState"] == "running"]

    def audited(host, wanted):
        return lab.swarm(host, "audit", "ls", "--filter", wanted, "--format", "{{.Host}}").stdout.split()

    path, passphrase = f"{lab.dir}/swarm.backup", write_passphrase(lab)
    lab.swarm("h1", "backup", "schedule", "--passphrase-file", passphrase)
    wait_until(lambda: audited("h1", "action=backup.schedule"), 30)
    lab.swarm("h1", "token", "create", "--role", "read", "leaked")
    anchor = lab.swarm("h1", "audit", "head").stdout
    with open(path, "wb") as out:
        assert lab.popen("swarm", "h1", "backup", "--scheduled-passphrase", "-", stdout=out).wait() == 0
    restore = ("restore", "--passphrase-file", passphrase, "--advertise-addr", lab.ip("h4"), path)
    assert "still answers" in lab.swarm("h4", *restore, check=False).stderr
    assert "out of its swarm" in lab.swarm("h2", *restore, "--isolated", check=False).stderr

    # After the backup: a task is replaced, a service is updated, one is created, and a node joins.
    (victim, _), = before = processes(lab, "h2", "web")
    lab.swarm("h2", "kill", victim)
    wait_until(lambda: (now := containers("web")) and len(now) == 2 and not now & before, 15, "a new task")
    lab.swarm("h1", "service", "update", "-q", "--update-monitor", "1ms", "--env-add", "V=2", "changed")
    lab.swarm("h1", "service", "create", *ON_WORKERS, "--name", "later", image)
    lab.swarm("h5", "join", "--token", lab.swarm("h1", "join-token", "-q", "worker").stdout.strip(), lab.ip("h1"))
    lab.swarm("h1", "token", "revoke", "leaked")
    web, last_index = running("web"), lab.api("h1").get("/services/later").json["Version"]["Index"]
    lab.kill("h1")

    said = lab.swarm("h4", *restore).stdout
    assert f"swarm rejoin {lab.ip('h4')}:2377" in said and "If this was a rehearsal" in said
    assert "starts on its old copy" in said
    assert "API tokens: leaked\n" in said and "client certificates:" not in said, said
    assert sorted(re.search("  nodes: (.*)", said)[1].split()) == ["h1", "h2", "h3", "h4"]
    assert secrets(lab, "h4") == ["kept"]
    assert lab.api("h4").get("/swarm").json["Version"]["Index"] > last_index
    for host in ("h2", "h5"):
        lab.swarm(host, "rejoin", lab.ip("h4"))
    assert "It waits for h3" in json.dumps(lab.api("h4").get("/info").json)

    # The old manager returns, with a quorum of its own. It refers h3 to the new one, and becomes a worker.
    lab.restart("h1")
    all_back = {"h1": "Ready", "h2": "Ready", "h3": "Ready", "h4": "Ready Leader", "h5": "Ready"}
    wait_until(lambda: nodes(lab, "h4") == all_back, 30)
    wait_until(lambda: "not a swarm manager" in lab.swarm("h1", "node", "ls", check=False).stderr, 10, "h1 is a worker")
    assert lab.swarm("h4", "node", "inspect", "-f", "{{.Spec.Availability}}", "h5").stdout.strip() == "pause"

    wait_for_end_of_grace(lab, "h4")
    wait_until(lambda: [t["Status"]["State"] for t in tasks("changed")] == ["running"], 15, "the backup's spec runs")
    assert tasks("changed")[0]["Spec"]["ContainerSpec"]["Env"] == ["V=1"]
    wait_until(lambda: not any(running("later").values()), 10, "the later service is removed")
    assert running("web") == web
    wait_until(lambda: {t["Status"]["ContainerStatus"]["ContainerID"] for t in tasks("web")}
               == {c for c, _ in containers("web")}, 10, "the adopted tasks report their containers")
    url = f"http://{lab.ip('h4')}:8080"
    wait_until(lambda: "hello" in lab.exec("h4", "busybox", "wget", "-qO-", url).stdout, 10, "the mesh")

    # The trail is the backup's, and the nodes add what followed it.
    wait_until(lambda: audited("h4", "action=container.kill") == ["h2"] and audited("h4", "object=later") == ["h1"], 30)
    assert "continues the anchor" in lab.swarm("h4", "audit", "verify", "--anchor", "-", stdin=anchor).stdout

    lab.swarm("h4", "node", "promote", "h1")
    wait_until(lambda: nodes(lab, "h1")["h1"] == "Ready Reachable", 15, "the old manager follows the new one")

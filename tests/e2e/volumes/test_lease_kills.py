"""A lease kills its task only if another node may take over, and the timeline then says so."""
import os
from pathlib import Path

import pytest

from lib.storage import shared_dir
from lib.wait import never, wait_until

HOSTS = ("h1", "h2", "h3")
LEASE_S = 20
PATIENCE_S = 90


@pytest.fixture
def swarm(lab):
    """Three managers, and a sole writer with a health check on h2."""
    lab.run("registry", "start")
    lab.up(3)
    lab.daemon("h2", "stop")
    lab.exec("h2", "mount", "-t", "tmpfs", "-o", "size=512m,mode=755", "small", f"{lab.dir}/h2/data")
    lab.daemon("h2", "start")
    lab.form_cluster()
    set_others(lab, "pause")
    lab.swarm("h1", "service", "create", "--name", "db", "--mount", f"type=bind,src={shared_dir(lab)},dst=/data",
              "-l", f"swarm.volume.failover={LEASE_S}s", "--health-cmd", "true", "--health-interval", "2s",
              "--entrypoint", "sh", lab.image("writer:1"), "-c",
              "umask 0; while date | tee -a /data/log; do sleep 1; done")
    set_others(lab, "active")
    wait_until(lambda: any("its node enforces it" in Path(lab.dir, host, "daemon.log").read_text() for host in HOSTS),
               PATIENCE_S, "an active lease")
    yield lab
    lab.down()


def set_others(lab, availability):
    for host in ("h1", "h3"):
        lab.swarm("h1", "node", "update", "--availability", availability, host)


def writers(lab):
    return {host: found for host in HOSTS if (found := lab.swarm(host, "ps", "-q").stdout)}


def entries(lab, kind):
    return [entry["Message"] for entry in lab.api("h1").get("/swarm.v1/timeline").json.get("Entries", [])
            if entry["Kind"] == kind and entry["Subject"] == "db"]


def fill(lab, directory):
    """Takes every free block and inode."""
    lab.exec("h2", "sh", "-c",
             f"cd {directory}; mount -o remount,size=$(($(df -k --output=used . | tail -n 1) + 999))k,"
             f"nr_inodes=$(($(df --output=iused . | tail -n 1) + 50)) {directory} && ! cat /dev/zero >filler && "
             "! touch $(seq 200)")


def lock_h2(lab):
    lab.swarm("h1", "update", "--autolock=true")
    wait_until(lambda: "locked with a new unlock key" in Path(lab.dir, "h2", "daemon.log").read_text(), PATIENCE_S)
    lab.exec("h2", "sh", "-c", "kill -KILL $(cat /run/swarmd.pid)")
    wait_until(lambda: lab.run("daemon", "h2", "start", check=False).returncode == 0, PATIENCE_S)
    assert "locked" in lab.swarm("h2", "info").stdout


def test_a_locked_manager_with_full_file_systems_keeps_its_writer(swarm):
    before = writers(swarm)
    lock_h2(swarm)
    fill(swarm, "/run")
    fill(swarm, f"{swarm.dir}/h2/data")
    wait_until(lambda: "Down" in swarm.swarm("h1", "node", "ls", check=False).stdout, PATIENCE_S)
    never(lambda: writers(swarm) != before, LEASE_S + 4, "the writer has ended", interval_s=1)


if os.environ.get("SWARM_TEST_LONG"):
    def test_a_full_host_keeps_its_writer_and_still_fences_it(swarm):
        before = writers(swarm)
        fill(swarm, "/run")
        fill(swarm, f"{swarm.dir}/h2/data")
        never(lambda: writers(swarm) != before, 2 * LEASE_S, "the writer has ended", interval_s=1)
        swarm.cut("h2")
        assert "h2" not in wait_until(lambda: set(now := writers(swarm)) - {"h2"} and now, PATIENCE_S, "a successor")
        swarm.heal("h2")
        assert "renewed its lease" in wait_until(lambda: entries(swarm, "kill"), PATIENCE_S)[0]
        assert entries(swarm, "move") == ["had a task taken off h2: the node is down, and the task's lease has expired"]
        assert entries(swarm, "crash") == []

    def test_a_writer_that_ends_on_a_locked_manager_fails_over(swarm):
        lock_h2(swarm)
        wait_until(lambda: "Down" in swarm.swarm("h1", "node", "ls", check=False).stdout, PATIENCE_S)
        swarm.swarm("h2", "kill", writers(swarm)["h2"].strip())
        wait_until(lambda: set(writers(swarm)) - {"h2"}, PATIENCE_S, "a successor")

    def test_a_kill_is_recorded_although_the_node_restarts_the_task_without_a_leader(swarm):
        for host in HOSTS:
            swarm.exec(host, "nft",
                       "add table inet split; add chain inet split in { type filter hook input priority 0; };"
                       "add rule inet split in iifname eth0 tcp dport 2377 drop")
        swarm.cut("h2")
        wait_until(lambda: not writers(swarm), PATIENCE_S)
        swarm.heal("h2")
        wait_until(lambda: writers(swarm), PATIENCE_S)
        for host in HOSTS:
            swarm.exec(host, "nft", "delete table inet split")
        assert "renewed its lease" in wait_until(lambda: entries(swarm, "kill"), PATIENCE_S)[0]

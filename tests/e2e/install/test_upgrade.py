"""New programs are installed and swarmd is restarted: the manager beside it is replaced, and nothing
else. What an upgrade of a whole swarm moves (nothing) is test_silence.py's."""
import gzip
import time

import pytest

from lib.programs import Programs, manager_pid
from lib.wait import wait_until


@pytest.fixture(scope="module")
def alone():
    """A swarm of one manager, whose programs can be upgraded."""
    programs = Programs()
    lab = programs.lab()
    lab.programs = programs
    lab.up(1)
    lab.form_cluster(("h1",))
    yield lab
    lab.down()
    programs.remove()


def write(lab, name):
    """409: an earlier attempt, whose answer was lost, has made it."""
    return lab.api("h1").post("/v1.47/configs/create", {"Name": name, "Data": "eA=="}).status in (201, 409)


def test_without_an_upgrade_the_manager_stays(alone):
    before = manager_pid(alone, "h1")
    alone.daemon("h1", "restart")
    wait_until(lambda: write(alone, "unchanged"), 20, "a write")
    assert manager_pid(alone, "h1") == before


def test_an_installed_upgrade_waits_for_the_restart_of_swarmd(alone):
    before = manager_pid(alone, "h1")
    alone.programs.upgrade()
    assert write(alone, "waits")
    assert manager_pid(alone, "h1") == before
    assert not alone.programs.is_run_by(alone, "h1", before)


def test_a_lone_manager_is_replaced_right_away(alone):
    before = manager_pid(alone, "h1")
    began = time.monotonic()
    alone.daemon("h1", "restart")
    wait_until(lambda: write(alone, "replaced"), 20, "a write", interval_s=0.02)
    print(f"a write {time.monotonic() - began:.2f} s after the restart began")
    pid = manager_pid(alone, "h1")
    assert pid != before
    assert alone.programs.is_run_by(alone, "h1", pid)
    assert "runs a different program than" in alone.run("logs", "h1").stdout
    assert len(alone.api("h1").get("/v1.47/configs").json) == 3, "all that was written before"


def test_after_that_it_stays_again(alone):
    before = manager_pid(alone, "h1")
    alone.daemon("h1", "kill9")
    alone.daemon("h1", "start")
    wait_until(lambda: write(alone, "again"), 20, "a write")
    assert manager_pid(alone, "h1") == before


def test_the_command_names_a_host_that_it_cannot_upgrade(alone, tmp_path):
    """test_upgrade_command.py has hosts that it can."""
    def upgrade(*arguments):
        return alone.swarm("h1", "upgrade", *arguments, check=False)

    file = tmp_path / "swarm.tar.gz"
    file.write_text("text")
    assert "no upgrade has begun" in upgrade().stderr
    assert "is neither a package" in upgrade(file).stderr
    file.write_bytes(gzip.compress(b""))
    assert upgrade("--timeout", "1ms", file).returncode == 9
    wait_until(lambda: "h1: manual" in upgrade("--timeout", "1ms").stderr, 20, "the host has answered")
    image = alone.api("h1").get("/swarm.v1/upgrade").json["Image"]
    wait_until(lambda: [(node["Copy"], node["Kept"]) for held in alone.api("h1").get("/swarm.v1/images").json
                        if held["Id"] == image for node in held["Nodes"]] == [(True, True)], 20,
               "the swarm keeps the files, and may remove them later")
    assert upgrade("--cancel").returncode == 0
    stopped = upgrade()
    assert stopped.returncode == 1 and "it was canceled" in stopped.stderr and "upgrade it by hand" in stopped.stderr
    wait_until(lambda: "swarm.upgrade-cancel" in alone.swarm("h1", "audit").stdout, 20, "it is audited")
    wait_until(lambda: image in alone.swarm("h1", "audit", "ls", "--json", "--filter", "action=swarm.upgrade").stdout,
               20, "the swarm's trail names the files")

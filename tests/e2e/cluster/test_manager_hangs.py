"""A manager that stands still is ended and started again by its swarmd; one that was slow is not."""
import os
import signal
import time

import pytest

from lib.wait import wait_until


@pytest.fixture(scope="module")
def hosts(lab):
    lab.up(1)
    lab.form_cluster(("h1",))
    return lab


def manager_pid(lab, host):
    """The pid of the host's swarm-manager, as this process counts; None while there is none."""
    ns = os.readlink(f"/proc/{lab.init_pid(host)}/ns/pid")
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/comm", encoding="ascii") as f:
                if f.read().strip() == "swarm-manager" and os.readlink(f"/proc/{pid}/ns/pid") == ns:
                    return int(pid)
        except OSError:
            pass  # it has ended
    return None


def answers(lab):
    return lab.api("h1", timeout_s=2).get("/v1.47/services").status == 200


def test_a_stop_of_three_seconds_changes_nothing(hosts):
    before = manager_pid(hosts, "h1")
    os.kill(before, signal.SIGSTOP)
    time.sleep(3)
    os.kill(before, signal.SIGCONT)
    wait_until(lambda: answers(hosts), 20, "an answer")
    assert manager_pid(hosts, "h1") == before


def stops_and_comes_back(lab):
    before = manager_pid(lab, "h1")
    os.kill(before, signal.SIGSTOP)
    wait_until(lambda: manager_pid(lab, "h1") not in (before, None), 60, "another manager")
    wait_until(lambda: answers(lab), 30, "an answer")
    return before


def test_one_that_hangs_is_ended_and_another_started(hosts):
    pid = stops_and_comes_back(hosts)
    said = hosts.run("logs", "h1").stdout
    assert "was unresponsive for 10 s -> killed" in said and pid > 0


def test_so_is_an_adopted_one(hosts):
    before = manager_pid(hosts, "h1")
    hosts.daemon("h1", "restart")
    wait_until(lambda: answers(hosts), 30, "an answer")
    assert manager_pid(hosts, "h1") == before
    stops_and_comes_back(hosts)


def test_and_one_that_hangs_when_it_is_to_be_adopted(hosts):
    before = manager_pid(hosts, "h1")
    hosts.daemon("h1", "stop")
    os.kill(before, signal.SIGSTOP)
    hosts.daemon("h1", "start")
    wait_until(lambda: manager_pid(hosts, "h1") not in (before, None), 60, "another manager")
    wait_until(lambda: answers(hosts), 30, "an answer")


def test_one_that_has_died_while_nobody_watched(hosts):
    hosts.daemon("h1", "stop")
    os.kill(manager_pid(hosts, "h1"), signal.SIGKILL)
    hosts.daemon("h1", "start")
    wait_until(lambda: answers(hosts), 30, "an answer")

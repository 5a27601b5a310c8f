"""`secret set` and `config set`: one command, and all services have the new data, or it says which has not."""
import json

import pytest

from lib.services import tasks_of
from lib.wait import wait_until

SERVES = "trap 'exit 0' TERM; sleep 1000 & wait"
PICKY = 'read word < /run/secrets/db; [ "$word" != bad ] || { echo wrong password; exit 3; }; ' + SERVES


@pytest.fixture(scope="module")
def swarm(lab):
    lab.run("registry", "start")
    lab.up(2)
    lab.form_cluster(managers=("h1", "h2"))
    lab.box = lab.image("box:v1")
    return lab


def run(lab, *args, code=0, **kwargs):
    done = lab.swarm("h2", *args, check=False, **kwargs)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def given(lab, name, *flags, script=SERVES):
    run(lab, "service", "create", "-q", "--name", name, "--update-monitor", "200ms", "--rollback-monitor", "200ms",
        "--restart-delay", "200ms", *flags, lab.box, "sh", "-c", script)


def running(lab, name):
    return [t for t in tasks_of(lab, "h1", name) if t["Status"]["State"] == "running"]


def inside(lab, name, path="/run/secrets/db"):
    """What each task that runs has there."""
    hosts = {n["ID"]: n["Description"]["Hostname"] for n in lab.api("h1").get("/v1.47/nodes").json}
    return [lab.exec(hosts[t["NodeID"]], "cat", f"/proc/{t['Status']['ContainerStatus']['PID']}/root{path}").stdout
            for t in running(lab, name)]


def summary(done):
    lines = [json.loads(line) for line in done.stdout.splitlines()]
    assert [line["Event"] for line in lines].index("summary") == len(lines) - 1
    return lines[-1]


def earlier(lab, kind, name):
    return run(lab, kind, "ls", "-q", "--filter", f"name={name}@").stdout.split()


def test_all_services_roll_and_one_that_cannot_goes_back_to_the_old_version(swarm):
    first = summary(run(swarm, "secret", "set", "--json", "db", stdin="one"))
    assert (first["Outcome"], first["Services"]) == ("set", {})
    given(swarm, "web", "--secret", "db", "--mode", "global")
    given(swarm, "picky", "--secret", "db", script=PICKY)
    run(swarm, "service", "create", "-q", "--name", "once", "--secret", "db", "--mode", "replicated-job", swarm.box,
        "sh", "-c", "exit 0")
    run(swarm, "service", "create", "-d", "--name", "nowhere", "--secret", "db", "--mode", "global",
        "--constraint", "node.hostname==none", swarm.box)

    assert "secret db is set" in run(swarm, "secret", "set", "db", stdin="two").stdout
    assert inside(swarm, "web") + inside(swarm, "picky") == ["two"] * 3
    assert swarm.docker("h1", "secret", "ls", "--format", "{{.Name}}").stdout.split() == ["db"]
    assert "secret db: new version" in run(swarm, "service", "history", "web").stdout
    before = {t["ID"] for t in running(swarm, "web")}
    assert {t["ID"] for t in json.loads(run(swarm, "task", "inspect", *before).stdout)} == before
    assert summary(run(swarm, "secret", "set", "--json", "db", stdin="two"))["Outcome"] == "unchanged"
    swarm.docker("h1", "service", "update", "-d", "--label-add", "a=b", "web")  # docker sends back what it has read
    assert {t["ID"] for t in running(swarm, "web")} == before

    # A monitor time that it cannot outlive, however busy the machine is.
    run(swarm, "service", "update", "-d", "--update-monitor", "1m", "--update-failure-action", "rollback", "picky")
    done = run(swarm, "secret", "set", "--json", "db", stdin="bad", code=7)
    assert "| wrong password" in done.stderr
    assert (summary(done)["Outcome"], summary(done)["Services"]) == (
        "rolled back", {"web": "converged", "picky": "rolled back", "nowhere": "converged"})
    assert (inside(swarm, "web"), inside(swarm, "picky")) == (["bad"] * 2, ["two"])
    assert len(tasks_of(swarm, "h1", "once", desired=None)) == 1

    wait_until(lambda: first["ID"] not in earlier(swarm, "secret", "db"), 30, "what nobody can go back to is collected")
    assert len(earlier(swarm, "secret", "db")) == 1
    run(swarm, "service", "rm", "web", "picky", "once", "nowhere")
    wait_until(lambda: not earlier(swarm, "secret", "db"), 30, "the last one is collected")


def test_the_largest_config_rotates_and_a_command_that_is_run_again_waits_for_the_same_update(swarm, tmp_path):
    conf = tmp_path / "conf"
    conf.write_text("1" * 1024000)
    run(swarm, "config", "set", "conf", str(conf))
    given(swarm, "bird", "--config", "conf", "--label", "swarm.update.strategy=canary")
    given(swarm, "slow", "--config", "conf")
    run(swarm, "service", "update", "-d", "--update-monitor", "1h", "slow")

    conf.write_text("2" * 1024000)
    detached = summary(run(swarm, "config", "set", "-d", "--json", "conf", str(conf)))
    assert (detached["Changed"], detached["Services"]) == (True, {"bird": "detached", "slow": "detached"})
    late = summary(run(swarm, "config", "set", "--timeout", "300ms", "--json", "conf", str(conf), code=9))
    assert (late["Changed"], late["ID"], late["Services"]["slow"]) == (False, detached["ID"], "timed out")

    run(swarm, "service", "pause", "slow")
    paused = summary(run(swarm, "config", "set", "--json", "conf", str(conf), code=8))
    assert paused["Services"] == {"bird": "held", "slow": "paused"}
    assert sorted(set(text) == {"2"} for text in inside(swarm, "bird", "/conf")) == [False, True]
    run(swarm, "service", "rm", "bird", "slow")

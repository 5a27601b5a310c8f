"""Release 0.4 (RELEASE_0_4_BIN) searches no logs and keeps none. Beside it, a search is still right."""
import os

import pytest

from lib.programs import BUILT
from lib.wait import wait_until


@pytest.mark.parametrize("old", ["h2", "h1"], ids=["node", "manager"])
def test_a_search_is_right_beside_an_older(lab, old):
    def search(*flags):
        return lab.swarm("h1", "service", "logs", "--raw", *flags, "web", check=False)
    lab.use_programs(BUILT)
    lab.run("registry", "start")
    lab.up(2)
    lab.use_programs(os.environ["RELEASE_0_4_BIN"])
    lab.daemon(old, "restart")
    lab.use_programs(BUILT)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    assert lab.api(old).get("/info").json["SwarmVersion"].startswith("0.4")
    lab.swarm("h1", "service", "create", "-d", "--name=web", "--constraint=node.hostname==h2", lab.image("box:v1"),
              "sh", "-c", "seq 30; exec sleep 1000")
    wait_until(lambda: search("--tail=1").stdout == "30\n", 30)
    done = search("--since=1h", "--grep=1", "--tail=2")
    assert (done.returncode, done.stdout, done.stderr) == (0, "19\n21\n", "")
    lab.daemon("h2", "stop")
    wait_until(lambda: "logs of node h2 are missing" in search("--grep=needle").stderr, 30)


def test_logs_from_before_an_upgrade_are_kept_and_survive_a_rollback(lab):
    def run_on_h2(programs):
        lab.use_programs(programs)
        lab.daemon("h2", "restart")
        lab.use_programs(BUILT)

    def wait_for(lines, *flags):
        wait_until(lambda: lab.swarm("h1", "service", "logs", "--raw", *flags, "web", check=False).stdout == lines, 30)
    lab.use_programs(BUILT)
    lab.run("registry", "start")
    lab.up(2)
    run_on_h2(os.environ["RELEASE_0_4_BIN"])
    lab.form_cluster(managers=("h1",), workers=("h2",))
    lab.swarm("h1", "update", "--task-history-limit=1")
    lab.swarm("h1", "service", "create", "-d", "--name=web", "--constraint=node.hostname==h2", "--stop-signal=KILL",
              "--env=V=1", lab.image("box:v1"), "sh", "-c", "echo $V; exec sleep 1000")
    wait_for("1\n")
    for version, programs in ((2, BUILT), (3, os.environ["RELEASE_0_4_BIN"])):
        run_on_h2(programs)
        lab.swarm("h1", "service", "update", "-d", f"--env-add=V={version}", "web")
        wait_for(f"{version}\n")
        wait_for("1\n2\n" if programs == BUILT else "3\n", "--since=1h")
    run_on_h2(BUILT)
    wait_for("1\n2\n3\n", "--since=1h")

"""A swarm of version 0.2 whose managers came after its snapshot elects no leader after a power cut.
An upgrade heals it."""
import os

from lib.history import power_cut, wait_for_managers, write_until_snapshot
from lib.wait import wait_until

BUILT = os.path.join(os.path.dirname(__file__), "..", "..", "build", "bin")


def test_managers_that_refuse_each_other_elect_a_leader_once_they_are_upgraded(lab):
    lab.use_programs(os.environ["LAST_RELEASE_BIN"])
    lab.up(3)
    lab.form_cluster(managers=("h1",), workers=("h2", "h3"))
    write_until_snapshot(lab, "h1")
    lab.swarm("h1", "node", "promote", "h2", "h3")
    wait_for_managers(lab, "h1", "h2", "h3")
    lab.swarm("h1", "network", "create", "--driver", "overlay", "kept")
    power_cut(lab, "h1", "h2", "h3")
    wait_until(lambda: "is not a manager -> refused" in lab.run("logs", "h1").stdout, 20, "h1 refuses its peers")

    lab.use_programs(BUILT)
    power_cut(lab, "h1", "h2", "h3")
    wait_for_managers(lab, "h1", "h2", "h3")
    lab.swarm("h3", "network", "rm", "kept")

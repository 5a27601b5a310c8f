"""`swarm upgrade` names the hosts of version 0.2, and says what to do."""
import gzip
import os

from lib.history import wait_for_managers
from lib.programs import BUILT
from lib.wait import wait_until


def test_an_old_leader_manager_and_worker_are_to_be_upgraded_by_hand(lab, tmp_path):
    def says(words, *files):
        done = lab.swarm("h1", "upgrade", "--timeout", "1ms", *files, check=False)
        assert done.returncode != 0
        return words in done.stderr

    file = tmp_path / "swarm.tar.gz"
    file.write_bytes(gzip.compress(b""))
    lab.use_programs(os.environ["LAST_RELEASE_BIN"])
    lab.up(2)
    lab.form_cluster(managers=("h1", "h2"))
    wait_for_managers(lab, "h1", "h2")
    lab.use_programs(BUILT)
    wait_until(lambda: says("upgrade the nodes by hand once", file), 30, "the leader is too old")

    lab.daemon("h1", "restart")
    wait_until(lambda: says("Upgrade these nodes by hand once: h2", file), 30, "the other manager is named")

    wait_until(lambda: lab.swarm("h1", "node", "demote", "h2", check=False).returncode == 0, 30, "h2 is a worker")
    wait_until(lambda: says("the upgrade goes on", file), 30, "the upgrade begins")
    wait_until(lambda: says("h2: manual, runs 0.2.0: its release has no `swarm upgrade`: upgrade it by hand once"), 30,
               "the worker is named")

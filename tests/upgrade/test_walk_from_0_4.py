"""A short walk (tests/walk) in a swarm that the release 0.4 (RELEASE_0_4_BIN) has made."""
import os
import subprocess

from lib.lab import ROOT


def test_a_swarm_of_0_4_keeps_its_records_and_its_sole_writer_through_the_upgrade():
    steps = ("promote:h2 promote:h3 sole_writer standby scheduled_job snapshot upgrade:h4 upgrade:h2 rolling_update "
             "upgrade:h1 upgrade:h3 local_directory power_cut_of_all")
    walk = [f"{ROOT}/tests/walk/walk", "--seed", "2", "--steps", str(len(steps.split())), "--first", steps]
    assert subprocess.run([*walk, "--release", os.environ["RELEASE_0_4_BIN"]], check=False).returncode == 0

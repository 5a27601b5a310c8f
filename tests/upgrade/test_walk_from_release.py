"""Short walks (tests/walk) in swarms that the releases 0.2 (LAST_RELEASE_BIN) and 0.3 (RELEASE_0_3_BIN) have made."""
import os
import subprocess

from lib.lab import ROOT

FIRST = ("snapshot promote:h2 promote:h3 move_volume autolock upgrade:h2 upgrade:h4 rolling_update upgrade:h1 "
         "upgrade:h3 power_cut_of_all")


def test_a_used_swarm_is_upgraded_host_by_host_and_survives_a_power_cut():
    walk = [f"{ROOT}/tests/walk/walk", "--seed", "2", "--steps", "11", "--first", FIRST]
    assert subprocess.run([*walk, "--release", os.environ["LAST_RELEASE_BIN"]], check=False).returncode == 0


def test_a_swarm_of_0_3_keeps_its_records_and_its_sole_writer_through_the_upgrade():
    steps = ("promote:h2 promote:h3 sole_writer route scheduled_job snapshot upgrade:h4 upgrade:h2 rolling_update "
             "upgrade:h1 upgrade:h3 power_cut_of_all")
    walk = [f"{ROOT}/tests/walk/walk", "--seed", "2", "--steps", str(len(steps.split())), "--first", steps]
    assert subprocess.run([*walk, "--release", os.environ["RELEASE_0_3_BIN"]], check=False).returncode == 0

"""A short walk (tests/walk) in a swarm that the release 0.2 (LAST_RELEASE_BIN) has made."""
import os
import subprocess

from lib.lab import ROOT

FIRST = ("snapshot promote:h2 promote:h3 move_volume autolock upgrade:h2 upgrade:h4 rolling_update upgrade:h1 "
         "upgrade:h3 power_cut_of_all")


def test_a_used_swarm_is_upgraded_host_by_host_and_survives_a_power_cut():
    walk = [f"{ROOT}/tests/walk/walk", "--seed", "2", "--steps", "11", "--first", FIRST]
    assert subprocess.run([*walk, "--release", os.environ["LAST_RELEASE_BIN"]], check=False).returncode == 0

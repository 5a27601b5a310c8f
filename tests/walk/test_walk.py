"""The short walk that CI takes. It begins with the history that a young test swarm lacks."""
import pathlib
import subprocess

import pytest

WALK = pathlib.Path(__file__).with_name("walk")
FIRST = "snapshot promote promote power_cut_of_all backup drain autolock replace:h1 restore"


@pytest.mark.timeout(600)
def test_a_short_walk_ends_clean():
    assert subprocess.run([WALK, "--seed", "2", "--steps", "10", "--first", FIRST], check=False).returncode == 0

"""dockerode, the library of programs in Node, against a swarm of one host. The stories are in
dockerode/story.js; deploy/install-deps installs what dockerode/package-lock.json names."""
import os
import subprocess

import pytest

STORY = os.path.join(os.path.dirname(__file__), "dockerode", "story.js")
MODULES = "/usr/local/lib/swarm-tests/node_modules"


@pytest.fixture(scope="module")
def image(lab):
    lab.run("registry", "start")
    lab.up(1)
    lab.form_cluster(managers=("h1",))
    return lab.image("box:v1")


@pytest.mark.parametrize("story", ["services", "run", "attach", "exec_and_archive"])
def test_dockerode(lab, image, story):
    done = subprocess.run(["node", STORY, lab.socket("h1"), image, story], text=True, capture_output=True,
                          env={"PATH": os.environ["PATH"], "NODE_PATH": MODULES}, timeout=150, check=False)
    assert (done.returncode, done.stdout) == (0, "told to its end\n"), done.stderr

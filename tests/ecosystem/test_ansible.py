"""Debian's Ansible compares what it wants with what inspect returns, and replaces whatever differs."""
import json
import shutil
from pathlib import Path

import pytest
import yaml

from lib.services import running
from lib.wait import wait_until
from programs import DISK, PAGE, PATIENCE_S, Program, fetch, start_hosts

PLAY = Path(__file__).parent / "play.yml"
DOCKERFILE = "ARG BASE\nFROM $BASE\nVOLUME /data\nENV FROM_IMAGE=1\nLABEL from=image\n"
SERVICES = {"api": 2, "shop_web": 1}


@pytest.fixture(scope="module")
def play(lab, tmp_path_factory):
    """A function that runs the play and returns the differences that each changing task found, by task."""
    variables = json.dumps({"image": start_hosts(lab), "address": lab.ip("h1"), "disk": DISK})
    home = tmp_path_factory.mktemp("play")
    shutil.copy(PLAY, home)
    (home / "context").mkdir()
    (home / "context" / "Dockerfile").write_text(DOCKERFILE)
    ansible = Program("/usr/bin/ansible-playbook", lab, home, LC_ALL="C.UTF-8", ANSIBLE_PIPELINING="1",
                      ANSIBLE_STDOUT_CALLBACK="ansible.posix.json")

    def run():
        [report] = json.loads(ansible("--diff", "--extra-vars", variables, PLAY.name))["plays"]
        results = {task["task"]["name"]: task["hosts"]["localhost"] for task in report["tasks"]}
        return {name: result.get("diff") or result.get("stack_spec_diff") for name, result in results.items()
                if result["changed"]}
    return run


def state(lab):
    """What a needless change would replace."""
    api = lab.docker_py("h1")
    return ({c["Id"]: api.inspect_container(c)["State"]["StartedAt"] for c in api.containers(all=True)},
            sorted(v["Name"] for v in api.volumes()["Volumes"]),
            sorted(t["ID"] for t in api.tasks()))


def test_a_second_run_changes_nothing(lab, play):
    assert list(play()) == [task["name"] for task in yaml.safe_load(PLAY.read_text())[0]["tasks"]]
    for service, replicas in SERVICES.items():
        wait_until(lambda s=service, n=replicas: running(lab, "h1", s) == n, PATIENCE_S, f"{service} runs")
    for port in (8080, 8081, 8082):
        wait_until(lambda p=port: fetch(lab, "h1", f"127.0.0.1:{p}") == PAGE, PATIENCE_S, f"port {port} answers")
    before = state(lab)
    assert play() == {}
    assert state(lab) == before

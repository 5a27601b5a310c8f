"""Commits and the swarm's name, with the manager or the CLI of release 0.4."""
import json
import os
import subprocess

from lib.programs import BUILT
from lib.wait import wait_until


def test_commits_and_the_name_work_beside_0_4(lab, tmp_path):
    old = os.environ["RELEASE_0_4_BIN"]
    lab.use_programs(old)
    lab.run("registry", "start")
    lab.up(1)
    lab.form_cluster(managers=("h1",))
    image = lab.image("box:v1")

    def swarm(programs, *args, **env):
        return subprocess.run([f"{programs}/swarm", "-H", "unix://" + lab.socket("h1"), *args], cwd=tmp_path, env=env,
                              check=True, capture_output=True, text=True, timeout=60).stdout

    def deploy(programs, digit):
        web = {"image": image, "environment": {"VERSION": digit}, "deploy": {"replicas": 0}}
        (tmp_path / "a.yml").write_text(json.dumps({"services": {"web": web}}))
        swarm(programs, "stack", "deploy", "--detach", "-c", "a.yml", "shop", GITHUB_SHA=digit * 40)

    deploy(BUILT, "1")
    swarm(BUILT, "update", "--name", "staging")
    lab.use_programs(BUILT)
    lab.daemon("h1", "restart")
    wait_until(lambda: lab.api("h1").get("/swarm.v1/stacks/shop").status == 200, 60, "the manager leads")
    deploy(BUILT, "2")
    deploy(old, "3")
    swarm(old, "stack", "rollback", "--detach", "shop@2")
    swarm(old, "update", "--task-history-limit", "3")
    assert "rollback to 2" in swarm(old, "stack", "history", "shop")
    commits = swarm(BUILT, "stack", "history", "--format", "{{.Commit}}", "shop")
    assert commits.splitlines() == ["", "2222222", "", "2222222"]
    assert "Swarm Name: staging" in swarm(BUILT, "info")

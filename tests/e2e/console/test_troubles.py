"""The console of a swarm with commits, passwords, a failed deploy, a failing service and a node that is down."""
import json
import os
import pathlib
import subprocess

from lib.clients import SWARM

SHOP = """x-service: &service
  image: {image}
  command: [sleep, "1000"]
  stop_grace_period: 0s
  deploy:
    placement: {{constraints: [node.role == manager]}}
    update_config: {{monitor: 500ms, failure_action: rollback}}
    rollback_config: {{monitor: 100ms}}
services:
  db:
    <<: *service
    environment:
      POSTGRES_PASSWORD: {password}
  web:
    <<: *service
    command: [sh, -c, "{script}", web, --api-token, hunter2-token]
    environment:
      DATABASE_URL: postgres://shop:{password}@db/shop
      WORKERS: 4
"""


def test_the_console_says_what_runs_where_and_what_is_wrong(lab, tmp_path):
    """troubles.mjs has the steps."""
    lab.run("registry", "start")
    lab.up(2)
    lab.swarm("h1", "init", "--advertise-addr", lab.ip("h1"), "--name", "production")
    token = lab.swarm("h1", "join-token", "-q", "worker").stdout.strip()
    lab.swarm("h2", "join", "--token", token, lab.ip("h1"))
    image = lab.image("shop:v1", "/www/index.html=x")

    def deploy(stack, subject, password, script):
        (tmp_path / "compose.yaml").write_text(SHOP.format(image=image, password=password, script=script))
        for args in (["init", "-q"], ["add", "-A"], ["commit", "-q", "-m", subject]):
            subprocess.run(["git", "-c", "user.name=Ada Lovelace", "-c", "user.email=ada@example.com", *args],
                           cwd=tmp_path, env={"PATH": os.environ["PATH"]}, check=True)
        argv = [SWARM, "-H", "unix://" + lab.socket("h1"), "stack", "deploy", "-c", "compose.yaml", stack]
        return subprocess.run(argv, cwd=tmp_path, capture_output=True, check=False, timeout=60).returncode

    lab.swarm("h1", "service", "create", "-d", "--name", "mailer", "--restart-delay=0s", "--restart-max-attempts=2",
              "--constraint=node.role==manager", image, "sh", "-c", "echo cannot use smtp://mail:hunter2@relay; exit 3")
    assert deploy("blog", "Keep <img/src=x> as text", "hunter2-blog", "sleep 1000") == 0
    assert deploy("shop", "Remember the cart", "hunter2-old", "sleep 1000") == 0
    assert deploy("shop", "Move to the new payment API", "hunter2-new", "exit 1") != 0
    lab.run("kill", "h2")
    driver = pathlib.Path(__file__).with_name("driver.mjs")
    done = subprocess.run(["nsenter", "--net", "--target", str(lab.init_pid("h1")), "node", driver],
                          input="{}\nseeWhatRunsAndWhatIsWrong\n", env=lab.environment(), capture_output=True,
                          text=True, check=True, timeout=170)
    problems = json.loads(done.stdout)
    assert not problems, "\n".join(problems)

"""One plain use of each feature whose own tests are too slow for the quick run, or need other programs."""
import os

import pytest

from lib.backups import write_passphrase
from lib.services import node_id, nodes_of, running
from lib.wait import wait_until

PATIENCE_S = 60


class Operator:
    def __init__(self, lab):
        self.lab, self.image = lab, lab.image("box:v1")

    def __call__(self, *args, code=0, stdin=None):
        done = self.lab.swarm("h1", *args, check=False, stdin=stdin)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout

    def create(self, name, *flags, script="exec sleep 1d", code=0):
        self("service", "create", "-q", f"--name={name}", "--stop-grace-period=0s", *flags, self.image,
             "sh", "-c", script, code=code)

    def create_with_data(self, name, *flags):
        self.create(name, f"--mount=src={name},dst=/data", "--constraint=node.role==worker", *flags)
        self("exec", name, "sh", "-c", "echo row >/data/table")

    def await_copy(self, volume, state):
        wait_until(lambda: [row for row in self.lab.api("h1").get(f"/swarm.v1/volumes/{volume}").json["Volumes"]
                            if row["State"] == state], PATIENCE_S, f"a {state} copy of {volume}")


@pytest.fixture(scope="module")
def swarm(lab):
    lab.run("registry", "start")
    lab.up(3)
    lab.form_cluster(managers=("h1",), workers=("h2", "h3"))
    return Operator(lab)


def test_a_volume_follows_a_drain_and_gets_a_standby(lab, swarm):
    swarm.create_with_data("files")
    home, = nodes_of(lab, "h1", "files")
    swarm("node", "update", "--availability=drain", home)
    wait_until(lambda: nodes_of(lab, "h1", "files") not in ([], [home]), PATIENCE_S, "the task has moved")
    assert swarm("exec", "files", "cat", "/data/table") == "row\n"
    swarm("node", "update", "--availability=active", home)
    swarm("service", "update", "-d", "--label-add=swarm.volume.standby=1h", "files")
    swarm.await_copy("files", "standby")
    swarm("service", "rm", "files")


def test_a_deleted_file_comes_back_from_the_offsite_backup(lab, swarm):
    swarm.create_with_data("db")
    swarm.await_copy("db", "current")
    lab.exec("h1", "mkdir", f"{lab.dir}/repository")
    schedule = ("backup", "schedule", f"--repository={lab.dir}/repository")
    for command in (schedule, ("backup", "schedule", "--every=1h")):
        piped = lab.swarm("h1", *command, stdin="correct horse battery\n" * 2, check=False)
        assert piped.returncode != 0 and "the same line twice" in piped.stderr
    swarm(*schedule, "--passphrase-file", write_passphrase(lab))
    swarm("backup", "--offsite")
    swarm("exec", "db", "rm", "/data/table")
    swarm("backup", "restore", "service", "db")
    assert swarm("exec", "db", "cat", "/data/table") == "row\n"


def test_an_image_that_was_built_here_runs_elsewhere_without_a_registry(lab, swarm, tmp_path):
    (tmp_path / "Dockerfile").write_text(f"FROM {swarm.image}\nRUN echo built >/mark\n")
    swarm("build", "-q", "-t", "127.0.0.1:1/app:1", tmp_path)
    swarm("service", "create", "-q", "--name=app", "--constraint=node.hostname==h3", "127.0.0.1:1/app:1",
          "sh", "-c", "cat /mark; exec sleep 1d")
    assert nodes_of(lab, "h1", "app") == [node_id(lab, "h3")]
    wait_until(lambda: swarm("service", "logs", "--raw", "app") == "built\n", PATIENCE_S, "its log")


def test_a_rotated_secret_reaches_its_service(swarm):
    swarm("secret", "create", "password", "-", stdin="old")
    swarm.create("user", "--secret=password", "--update-monitor=1s")
    swarm("secret", "set", "password", stdin="new")
    assert swarm("exec", "user", "cat", "/run/secrets/password") == "new"


def test_a_scheduled_job_runs_on_request(swarm):
    swarm.create("dump", "--schedule=0 0 29 2 *", script="echo dumped")
    assert "dumped" in swarm("job", "run", "dump")


def test_the_autoscaler_follows_its_minimum(lab, swarm):
    swarm.create("web", "--autoscale-min=1", "--autoscale-max=3", "--autoscale-cpu=0.5")
    swarm("service", "update", "-d", "--autoscale-min=2", "web")
    wait_until(lambda: running(lab, "h1", "web") == 2, PATIENCE_S, "two replicas")


def test_a_policy_refuses_a_mount_of_the_host(swarm):
    swarm("policy", "set", "-", stdin="no_host_mounts: enforce")
    swarm.create("curious", "--mount=type=bind,src=/etc,dst=/host,readonly", code=5)
    swarm("policy", "rm")


def test_doctor_names_a_service_that_cannot_be_placed(lab, swarm):
    swarm.create("homeless", "-d", "--constraint=node.hostname==nowhere")
    wait_until(lambda: "homeless" in lab.swarm("h1", "doctor", check=False).stdout, PATIENCE_S, "a finding")
    assert "homeless" in swarm("report", "--json")
    swarm("service", "rm", "homeless")


def test_a_published_port_answers_after_a_rollback_and_the_loss_of_its_tasks_host(lab, swarm):
    def await_answer(version):
        wait_until(lambda: lab.exec("h1", "curl", "-sS", "-m", "1", f"http://{lab.ip('h1')}:8080/").stdout == version,
                   PATIENCE_S, f"{version} answers through the routing mesh")

    swarm.create("mesh", "--publish=8080:80", "--constraint=node.role==worker", "--env=VERSION=v1",
                 script="printf $VERSION >/tmp/index.html; exec httpd -f -h /tmp")
    swarm("service", "update", "-q", "--env-add=VERSION=v2", "mesh")
    await_answer("v2")
    swarm("service", "rollback", "-q", "mesh")
    await_answer("v1")
    home = next(host for host in ("h2", "h3") if node_id(lab, host) in nodes_of(lab, "h1", "mesh"))
    lab.kill(home)
    await_answer("v1")
    lab.restart(home)
    swarm("service", "rm", "mesh")


def test_the_root_is_rotated_and_a_locked_manager_opens_with_its_key(lab, swarm):
    root = swarm("ca")
    swarm("ca", "--rotate", "-q")
    assert swarm("ca") != root
    swarm("update", "--autolock=true")
    key = swarm("unlock-key", "-q")
    wait_until(lambda: not os.path.exists(f"{lab.dir}/h1/data/agent/node.key"), PATIENCE_S, "no key in clear")
    lab.restart("h1")
    assert lab.api("h1").get("/info").json["Swarm"]["LocalNodeState"] == "locked"
    swarm("unlock", stdin=key)
    wait_until(lambda: swarm("node", "ls").count("Ready") == 3, PATIENCE_S, "all nodes are back")

"""The docker CLIs of this machine (Debian's, and a newer one where there is one) against the sockets
of a swarm: what their users type, with nothing said that Docker would not say.

Every CLI gets a swarm of its own making: h1 init, h2 joins as a manager, h3 as a worker."""
import difflib
import json
import os
import pathlib
import re
import subprocess
import sys

import pytest

from lib.lab import Lab
from lib.wait import wait_until

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "lib"))
from image_tools import Image, tar  # noqa: E402  pylint: disable=wrong-import-position

DEBIANS = "/usr/bin/docker"  # of docker.io, which install-deps brings: never missing
CLIS = [DEBIANS] + [p for p in ("/usr/local/bin/docker",) if os.access(p, os.X_OK)]
HOSTS = ("h1", "h2", "h3")


def version_of(program):
    return subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout.strip()


def test_debians_cli_is_among_those_that_are_tried(capsys):
    """Which ones that are is in the report of each run; without Debian's, or with one that is not
    Debian 12's, these stories prove less than they say."""
    versions = {program: version_of(program) for program in CLIS}
    with capsys.disabled():
        for program, version in versions.items():
            print(f"\n{program}: {version}", end=" ")
    assert versions[DEBIANS].startswith("Docker version 20.10."), versions


class Docker:
    """One CLI and one lab: docker("h1", "node", "ls") gives stdout; with fails=True stderr."""

    def __init__(self, program, lab, home):
        self.program, self.lab, self.home = program, lab, home

    def _env(self, host):
        return {"DOCKER_HOST": "unix://" + self.lab.socket(host), "HOME": self.home, "PATH": "/usr/bin:/bin"}

    def __call__(self, host, *args, fails=False, stdin=None, timeout_s=60):
        done = subprocess.run([self.program, *map(str, args)], env=self._env(host), text=True, input=stdin,
                              capture_output=True, timeout=timeout_s, check=False)
        assert (done.returncode != 0) == fails, f"docker {args}: {done.stdout}{done.stderr}"
        return done.stderr.strip() if fails else done.stdout.strip()

    def popen(self, host, *args):
        return subprocess.Popen([self.program, *args], env=self._env(host), text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def inspect(self, host, *args):
        return json.loads(self(host, *args))[0]


@pytest.fixture(scope="module", params=CLIS)
def docker(request, tmp_path_factory):
    lab = Lab()
    try:
        lab.up(3)
        lab.run("registry", "start")
        lab.v1 = lab.image("web:v1", "/www/index.html=one")
        lab.v2 = lab.image("web:v2", "/www/index.html=two")
        cli = Docker(request.param, lab, str(tmp_path_factory.mktemp("home")))
        form(cli)
        yield cli
    finally:
        lab.down()


def form(cli):
    refused = cli("h1", "swarm", "init", "--advertise-addr", cli.lab.ip("h1"), "--cert-expiry", "2m", fails=True)
    assert "minimum certificate expiry time is 1h0m0s" in refused
    said = cli("h1", "swarm", "init", "--advertise-addr", cli.lab.ip("h1"))
    assert "is now a manager" in said and "docker swarm join --token SWMTKN-1-" in said
    for host, role in (("h2", "manager"), ("h3", "worker")):
        token = cli("h1", "swarm", "join-token", "-q", role)
        said = cli(host, "swarm", "join", "--token", token, cli.lab.ip("h1") + ":2377")
        assert said == f"This node joined a swarm as a {role}."


def replicas(docker, name):
    return docker("h1", "service", "ls", "--filter", "name=" + name, "--format", "{{.Replicas}}")


def test_nodes_are_listed_and_looked_at(docker):
    row = "{{.Hostname}} {{.Status}} {{.Availability}} {{.ManagerStatus}}"

    def rows():
        return sorted(docker("h2", "node", "ls", "--format", row).splitlines())

    wait_until(lambda: rows() == ["h1 Ready Active Leader", "h2 Ready Active Reachable", "h3 Ready Active "] or
               rows() == ["h1 Ready Active Leader", "h2 Ready Active Reachable", "h3 Ready Active"], 10)
    assert docker.inspect("h1", "node", "inspect", "h3")["Spec"]["Role"] == "worker"
    pretty = docker("h1", "node", "inspect", "--pretty", "self")
    assert "Leader:		Yes" in pretty and "BEGIN CERTIFICATE" in pretty
    assert "This node is not a swarm manager" in docker("h3", "node", "ls", fails=True)


def test_our_cli_lists_and_shows_as_docker_does(docker):
    """Column for column, sheet for sheet; what ends a line in blanks is not compared."""
    made = docker("h1", "service", "create", "-d", "--replicas", "2", docker.lab.v1)
    name = docker("h1", "service", "ls", "--format", "{{.Name}}")
    assert "_" in name and made.startswith(docker("h1", "service", "ls", "-q"))
    docker("h1", "service", "create", "-d", "--name", "sheet", "--mode", "global", "--label", "a=b", "--label", "c",
           "--env", "A=1", "--mount", "type=tmpfs,target=/t", "--limit-memory", "64m", "--cap-add", "NET_ADMIN",
           "--sysctl", "net.core.somaxconn=9", "--ulimit", "nofile=100:200", "--log-driver", "json-file",
           "--log-opt", "max-size=1m", "--publish", "mode=host,target=80,published=8089", "--health-cmd", "true",
           "--health-interval", "1s", "--constraint", "node.role==manager", "--placement-pref", "spread=node.id",
           docker.lab.v1)
    wait_until(lambda: replicas(docker, name) == "2/2" and replicas(docker, "sheet") == "2/2", 30)
    docker("h1", "node", "update", "--label-add", "z=1", "h2")
    docker("h1", "secret", "create", "--label", "a=b", "--label", "c", "key", "-", stdin="hush")
    docker("h1", "config", "create", "--label", "a=b", "conf.10", "-", stdin="a=1\nb=2\n")
    docker("h1", "config", "create", "conf.9", "-", stdin="x")

    def lines(text):
        return [line.rstrip() for line in text.strip().splitlines()]

    left = [
        ("node", "ls"), ("node", "ls", "-q"), ("node", "ps", "self"), ("node", "inspect", "--pretty", "h1", "h2"),
        ("service", "ls"), ("service", "ls", "-q"), ("service", "ls", "--filter", "mode=global"),
        ("service", "ps", "sheet", name), ("service", "ps", "-q", name), ("service", "ps", "--no-trunc", "sheet"),
        ("service", "ps", "--no-resolve", name), ("service", "ps", "--filter", "node=self", name),
        ("service", "inspect", "--pretty", "sheet", name),
        ("secret", "ls"), ("secret", "ls", "-q"), ("secret", "inspect", "--pretty", "key"),
        ("config", "ls"), ("config", "inspect", "--pretty", "conf.10", "conf.9")]

    def alike():
        """ours and Docker's say the same, each at some moment: "5 seconds ago" may pass between the two"""
        differ = {args: list(difflib.ndiff(lines(docker.lab.swarm("h1", *args).stdout), lines(docker("h1", *args))))
                  for args in left}
        differ = {args: [line for line in diff if not line.startswith("  ")] for args, diff in differ.items()}
        left[:] = [args for args in left if differ[args]]
        if left:
            raise AssertionError(differ)
        return True

    wait_until(alike, 20)
    docker("h1", "service", "rm", "sheet", name)
    docker("h1", "secret", "rm", "key")
    docker("h1", "config", "rm", "conf.10", "conf.9")
    docker("h1", "node", "update", "--label-rm", "z", "h2")


def test_info_and_version_are_whole_and_true(docker):
    info = docker("h1", "info")
    for line in ("Swarm: active", "Is Manager: true", "Managers: 2", "Nodes: 3",
                 "Default Address Pool: 10.0.0.0/8", "SubnetSize: 24", "Data Path Port: 4789",
                 "Heartbeat Tick: 1", "Election Tick: 10", "Expiry Duration: 3 months",
                 "Node Address: " + docker.lab.ip("h1")):
        assert line in info, line
    assert "Is Manager: false" in docker("h3", "info")
    assert docker("h1", "version", "--format", "{{.Server.APIVersion}}") == "1.54"


FLAGS = ["--env", "A=b", "--label", "l=1", "--container-label", "c=1", "--hostname", "box", "--user", "root",
         "--workdir", "/www", "--group", "0", "--init", "--host", "db:10.1.2.3", "--dns", "10.9.9.9",
         "--mount", "type=volume,source=vol,target=/v", "--mount", "type=tmpfs,target=/t,tmpfs-size=1m",
         "--mount", "type=bind,source=/etc,target=/host-etc,readonly", "--read-only",
         "--limit-memory", "64m", "--limit-cpu", "0.5", "--limit-pids", "100", "--reserve-memory", "8m",
         "--ulimit", "nofile=1000:1000", "--cap-add", "NET_ADMIN", "--cap-drop", "MKNOD",
         "--constraint", "node.role!=nobody", "--placement-pref", "spread=node.id",
         "--replicas-max-per-node", "2", "--publish", "mode=host,target=80,published=8080",
         "--health-cmd", "wget -q -O - http://127.0.0.1/", "--health-interval", "500ms",
         "--health-timeout", "2s", "--health-retries", "3", "--stop-signal", "SIGTERM",
         "--stop-grace-period", "3s", "--restart-condition", "any", "--restart-delay", "1s",
         "--restart-max-attempts", "9", "--restart-window", "10s", "--update-parallelism", "2",
         "--update-delay", "0s", "--update-monitor", "500ms", "--update-failure-action", "pause",
         "--rollback-parallelism", "0", "--rollback-monitor", "500ms",
         "--log-driver", "json-file", "--log-opt", "max-size=1m"]


def test_a_service_with_many_flags_has_them_in_its_containers(docker):
    said = docker("h1", "service", "create", "--name", "web", "--replicas", "3", *FLAGS, docker.lab.v1)
    assert "converged" in said
    assert replicas(docker, "web").startswith("3/3")
    spec = docker.inspect("h1", "service", "inspect", "web")["Spec"]["TaskTemplate"]
    assert spec["ContainerSpec"]["Env"] == ["A=b"] and spec["ContainerSpec"]["ReadOnly"] is True
    assert "PublishMode = host" in docker("h1", "service", "inspect", "--pretty", "web")
    container = docker("h3", "ps", "-q").splitlines()[0]
    seen = docker.inspect("h3", "inspect", container)
    assert seen["State"]["Health"]["Status"] == "healthy" and seen["Config"]["Hostname"] == "box"
    assert "(healthy)" in docker("h3", "ps") and "0.0.0.0:8080->80/tcp" in docker("h3", "ps")
    assert "serving one" in docker("h3", "logs", container)
    assert docker.lab.exec("h3", "curl", "-s", "http://127.0.0.1:8080").stdout.strip() == "one"
    assert docker("h3", "volume", "ls", "-q") == "vol"


def test_it_is_listed_scaled_updated_and_rolled_back(docker):
    row = "{{.Name}} {{.DesiredState}}"
    tasks = docker("h2", "service", "ps", "web", "--filter", "desired-state=running", "--format", row)
    assert sorted(tasks.splitlines()) == [f"web.{i} Running" for i in (1, 2, 3)]
    assert "web scaled to 2" in docker("h2", "service", "scale", "web=2")
    assert replicas(docker, "web").startswith("2/2")
    image = "{{index (split .Spec.TaskTemplate.ContainerSpec.Image \"@\") 0}}"
    for args, expected in ((("update", "--image", docker.lab.v2), docker.lab.v2),
                           (("update", "--env-add", "X=y", "--force"), docker.lab.v2),
                           (("rollback",), docker.lab.v2),
                           (("update", "--env-rm", "A", "--label-add", "l=2"), docker.lab.v2)):
        assert "converged" in docker("h1", "service", *args, "web"), args
        assert docker("h1", "service", "inspect", "web", "--format", image) == expected
    assert docker.inspect("h1", "service", "inspect", "web")["Spec"]["Labels"] == {"l": "2"}


def test_its_logs_are_read_and_followed(docker):
    assert "serving two" in docker("h1", "service", "logs", "web")
    assert len(docker("h2", "service", "logs", "--raw", "--tail", "1", "web").splitlines()) >= 2
    task = docker("h1", "service", "ps", "-q", "--filter", "desired-state=running", "web").splitlines()[0]
    assert "serving two" in docker("h1", "service", "logs", "--timestamps", "--no-trunc", task)
    follower = docker.popen("h1", "service", "logs", "-f", "--tail", "1", "web")
    try:
        assert "web." in follower.stdout.readline()  # it listens
        docker("h1", "service", "update", "--force", "web")
        task = docker("h1", "service", "ps", "-q", "--filter", "desired-state=running", "web").splitlines()[0]
        assert any(task[:12] in line for line in follower.stdout)
    finally:
        follower.kill()
        follower.communicate()


def test_events_tell_what_happened(docker):
    def seen_on_h1():
        return docker("h1", "events", "--since", "10m", "--until", "0s", "--filter", "type=service",
                      "--format", "{{.Action}} {{.Actor.Attributes.name}}").splitlines()

    docker("h1", "service", "create", "-d", "--name", "brief", "--replicas", 0, docker.lab.v1)
    docker("h1", "service", "rm", "brief")
    wait_until(lambda: "remove brief" in seen_on_h1(), 5)  # newer CLIs ask until the last whole second
    assert "create web" in seen_on_h1()
    seen = docker("h3", "events", "--since", "10m", "--until", "0s", "--filter", "type=container",
                  "--filter", "event=create", "--format", "{{json .Actor.Attributes}}")
    created = json.loads(seen.splitlines()[0])
    assert created["name"].startswith(created["com.docker.swarm.task.name"])
    assert created["image"].startswith(docker.lab.v1.split(":v")[0])


def test_a_drained_node_is_left(docker):
    def on_h3():
        return [t for t in docker("h1", "node", "ps", "h3", "--filter", "desired-state=running",
                                  "--format", "{{.Name}}").splitlines() if t.startswith("web")]

    docker("h1", "service", "create", "-d", "--name", "pinned", "--constraint", "node.hostname==h3", docker.lab.v1)
    wait_until(lambda: "serving one" in docker("h2", "service", "logs", "pinned"), 30)
    assert docker("h1", "node", "update", "--availability", "drain", "h3") == "h3"
    wait_until(lambda: re.search(r"pinned\.1\.\w+@h3 .*: stopping", docker("h2", "service", "logs", "pinned")), 30,
               "the last words of what ran there can be read")
    docker("h1", "service", "rm", "pinned")
    wait_until(lambda: not on_h3() and replicas(docker, "web").startswith("2/2"), 20)
    assert docker.inspect("h1", "node", "inspect", "h3")["Spec"]["Availability"] == "drain"
    wait_until(lambda: "drain active h3" in docker(
        "h1", "events", "--since", "10m", "--until", "0s", "--filter", "type=node", "--format",
        "{{with .Actor.Attributes}}{{index . \"availability.new\"}} {{index . \"availability.old\"}} {{.name}}{{end}}"), 5)
    docker("h1", "node", "update", "--availability", "pause", "--label-add", "zone=a", "h3")
    docker("h1", "node", "update", "--availability", "active", "h3")
    assert docker.inspect("h1", "node", "inspect", "h3")["Spec"] == {
        "Labels": {"zone": "a"}, "Role": "worker", "Availability": "active"}


def test_images_are_pulled_loaded_imported_looked_at_and_removed(docker, tmp_path):
    docker("h2", "service", "rm", "web")
    wait_until(lambda: docker("h2", "ps", "-q") == "", 20)
    names = ("images", "--format", "{{.Repository}} {{.Tag}}")  # what a service pulled has no tag
    assert docker.lab.swarm("h2", *names).stdout.split() == docker("h2", *names).split() != []
    assert "Status: " in docker("h2", "pull", docker.lab.v1)
    assert docker.lab.v1 in docker("h2", "images", "--format", "{{.Repository}}:{{.Tag}}")
    assert docker.inspect("h2", "image", "inspect", docker.lab.v1)["Config"]["Cmd"] == ["/bin/serve"]
    (tmp_path / "mine.tar").write_bytes(Image(tar(("hello", "hello"))).docker_archive("mine:1"))
    assert "Loaded image: mine:1" in docker("h2", "load", "-i", tmp_path / "mine.tar")
    docker("h2", "tag", "mine:1", "mine:2")
    assert "Untagged: mine:1" in docker("h2", "rmi", "mine:1")
    (tmp_path / "root.tar").write_bytes(tar(("hello", "hello")))
    assert docker("h2", "import", tmp_path / "root.tar", "root:1").startswith("sha256:")
    assert "Untagged: root:1" in docker("h2", "rmi", "root:1")
    assert "No such image" in docker("h2", "image", "inspect", "root:1", fails=True)
    assert "manifest" in docker("h2", "pull", docker.lab.v1 + "nope", fails=True)


def test_a_developer_runs_enters_copies_commits_and_removes(docker, tmp_path):
    (tmp_path / "in").write_text("brought\n")
    docker("h3", "run", "-d", "--name", "dev", docker.lab.v1)
    docker("h3", "cp", tmp_path / "in", "dev:/tmp")
    assert docker("h3", "exec", "-i", "dev", "sh", "-c", "cat /tmp/in - | tee /www/out", stdin="typed\n") == "brought\ntyped"
    docker("h3", "cp", "dev:/www/out", tmp_path)
    assert (tmp_path / "out").read_text() == "brought\ntyped\n"
    assert "A /www/out" in docker("h3", "diff", "dev")
    docker("h3", "commit", "--change", 'CMD ["cat", "/www/out"]', "dev", "dev:1")
    docker("h3", "rm", "dev", fails=True)
    docker("h3", "rm", "-f", "dev")
    assert docker("h3", "run", "--name", "dev", "dev:1") == "brought\ntyped"
    docker("h3", "rm", "dev")
    assert "Deleted: " in docker("h3", "rmi", "dev:1")


def test_the_swarm_is_updated_and_its_tokens_rotated(docker):
    before = docker("h1", "swarm", "join-token", "-q", "worker")
    assert "Swarm updated" in docker("h1", "swarm", "update", "--task-history-limit", "3",
                                     "--dispatcher-heartbeat", "3s")
    assert "Task History Retention Limit: 3" in docker("h1", "info")
    assert docker("h1", "swarm", "join-token", "-q", "worker") == before
    assert "Successfully rotated" in docker("h1", "swarm", "join-token", "--rotate", "worker")
    assert docker("h1", "swarm", "join-token", "-q", "worker") != before


def test_nodes_are_promoted_demoted_and_removed(docker):
    def status(host):
        return docker("h1", "node", "ls", "--filter", "name=" + host, "--format",
                      "{{.Status}} {{.ManagerStatus}}").strip()

    assert "promoted to a manager" in docker("h1", "node", "promote", "h3")
    wait_until(lambda: status("h3") == "Ready Reachable", 20)
    wait_until(lambda: docker("h3", "node", "ls", "-q"), 20)
    assert "demoted in the swarm" in docker("h1", "node", "demote", "h3")
    wait_until(lambda: status("h3") == "Ready", 20)
    wait_until(lambda: "is not down and can't be removed" in docker("h1", "node", "rm", "h3", fails=True),
               10)  # until raft has let go of it, the answer is that it is a manager
    wait_until(lambda: docker("h3", "swarm", "leave") == "Node left the swarm.", 20)
    assert "inactive" in docker("h3", "info", "--format", "{{.Swarm.LocalNodeState}}")
    wait_until(lambda: status("h3") in ("", "Down"), 20)
    assert "already part of a swarm" in docker("h2", "swarm", "init", fails=True)
    assert "--force" in docker("h2", "swarm", "leave", fails=True)

"""A Docker swarm under autolock moves here, goes back, and moves again, while a client writes to its PostgreSQL.
The tests are one story, in this order. With SWARM_TEST_LONG=1 all three hosts are managers, the voting stack moves
too, and there are more faults; then the short story is repeated with Debian sid's Docker, on each of its image stores.

`pytest -s` shows how long the client could not write. MIGRATE_DATA_MB adds that much to the database's volume, and
MIGRATE_BUSY_MB is the size of a file in which a few pages change all the time."""

import base64
import json
import os
import re
import subprocess
import time

import pytest

from lib import postgres
from lib.docker_swarm import BOX, PATIENCE_S, DockerSwarm, Release, release_of_sid
from lib.lab import ROOT, Lab
from lib.wait import wait_until

LONG = os.environ.get("SWARM_TEST_LONG") == "1"
DB = "h2"
UNUSED = b"no task mounts \x00\xff this"
STACK = f"""
version: "3.8"
services:
  db:
    image: {postgres.IMAGE}
    volumes: [data:/data]
    ports: [{{target: 5432, published: 5432, mode: host}}]
    deploy: {{placement: {{constraints: [node.labels.db == yes]}}}}
  web:
    image: {BOX}
    command: httpd -f -h /www
    ports: ["8080:80"]
    secrets: [password]
    deploy: {{replicas: 2}}
volumes: {{data: }}
secrets: {{password: {{external: true}}}}
"""
BLOG = f"""
services:
  web:
    image: {BOX}
    command: httpd -f -h /www
    ports: ["81:80"]
    volumes: [pages:/www]
    depends_on: [index]
  index:
    image: {BOX}
    command: sh -c 'while sleep 0.5; do dd if=/dev/urandom of=/index/f seek=$$RANDOM count=1 conv=notrunc; done'
    volumes: [index:/index]
    restart: unless-stopped
volumes: {{pages: , index: }}
"""


class Voting:
    """deploy/stacks/voting. Docker's virtual IPs and routing mesh need IPVS, so here the stack does without them."""

    FOLDER = f"{ROOT}/deploy/stacks/voting"

    def __init__(self, swarm):
        self.swarm, self.votes = swarm, 0
        base = subprocess.run([f"{self.FOLDER}/base-image"], stdout=subprocess.PIPE, check=True).stdout
        swarm.docker(DB, "import", "-", "voting-base", stdin=base)
        for name in ("app", "queue", "database"):
            swarm.docker(DB, "build", "--build-arg", "BASE=voting-base", "-t", f"voting-{name}",
                         f"{self.FOLDER}/{name}", DOCKER_BUILDKIT="0")
        app = swarm.run_client(DB, "docker", "save", "voting-app")
        swarm.on_all(lambda host: host == DB or swarm.docker(host, "load", stdin=app))
        self.deploy()

    def deploy(self):
        services = {name: {"deploy": {"endpoint_mode": "dnsrr"}}
                    for name in ("vote", "result", "worker", "queue", "database")}
        for name, port in (("vote", 5000), ("result", 5001)):
            services[name]["ports"] = [{"target": 8080, "published": port, "mode": "host"}]
            services[name]["networks"] = ["front"]  # Docker publishes no host's port on internal networks alone
        # A replica that moved after a power cut would take its host's port along, and the cut-over would roll back.
        services["result"]["deploy"]["placement"] = {"constraints": ["node.hostname != h3"]}
        self.swarm.docker("h1", "stack", "deploy", "--resolve-image", "never", "-c", f"{self.FOLDER}/voting.yml",
                          "-c", "-", "voting", stdin=json.dumps({"version": "3.8", "services": services}).encode(),
                          DATA_HOST=DB)

    def vote_and_count(self):
        """A new voter votes on each host, and the result has all votes so far. A repeated vote counts once."""
        for host in self.swarm.hosts:
            self.votes += 1
            form = ("-b", f"voter={self.votes:032x}", "-d", "choice=Tea", "-w", "%{http_code}")
            wait_until(lambda h=host, f=form: get(self.swarm, h, 5000, "", *f).endswith("303"), PATIENCE_S,
                       f"{host} takes a vote", 0.5)
        wait_until(lambda: self.result()["Tea"] == self.votes, PATIENCE_S, f"{self.votes} votes are counted", 0.5)

    def result(self):
        return json.loads(get(self.swarm, self.swarm.running("voting_result")[0], 5001, "votes.json"))


def pytest_generate_tests(metafunc):
    stores = ["overlay2", "containerd"] if LONG and not metafunc.definition.get_closest_marker("long") else []
    metafunc.parametrize("release", [None, *stores], ids=["debian", *(f"sid-{store}" for store in stores)],
                         indirect=True, scope="module")


@pytest.fixture(scope="module")
def release(request):
    return release_of_sid(request.param) if request.param else Release()


@pytest.fixture(scope="module")
def lab(release):
    """A new one for each release."""
    made = Lab()
    yield made
    made.down()


def compose(swarm, *args):
    return swarm.run_client("h3", swarm.release.compose, "-p", "blog", "-f", "-", *args, stdin=BLOG.encode()).decode()


def check_up_recreates_nothing(swarm):
    def containers():
        ids = swarm.docker("h3", "ps", "-aq", "--filter", "label=com.docker.compose.project=blog").split()
        return sorted(swarm.docker("h3", "inspect", "-f", "{{.Id}} {{.State.StartedAt}}", *ids).splitlines())
    before = containers()
    compose(swarm, "up", "-d")
    assert containers() == before and len(before) == 2


def add_data(path, megabytes):
    with open(path, "ab") as file:
        file.writelines([os.urandom(1_000_000)] * int(megabytes))


def deploy(swarm):
    swarm.docker("h1", "stack", "deploy", "--resolve-image", "never", "-c", "-", "shop", stdin=STACK.encode())


@pytest.fixture(scope="module")
def swarm(lab, release):
    s = DockerSwarm(lab, managers=3 if LONG else 1, workers=0 if LONG else 2, release=release)
    s.form("--autolock")
    s.load_postgres(DB)
    s.docker("h1", "node", "update", "--label-add", "db=yes", DB)
    s.docker("h1", "secret", "create", "password", "-", stdin=b"sesame")
    s.docker("h1", "secret", "create", "unused", "-", stdin=UNUSED)
    deploy(s)
    s.docker("h1", "service", "create", "-d", "--no-resolve-image", "--name", "notes", "--restart-delay", "1s",
             "--mount", "target=/notes", BOX)
    compose(s, "up", "-d")
    s.in_task("notes", "sh", "-c", "echo docker >/notes/n")
    create = "create table if not exists log (id int, at timestamptz default now())"
    wait_until(lambda: s.sql(DB, create) == "", PATIENCE_S, "the database is up", 0.5)
    add_data(s.path(DB, "docker/volumes/shop_data/_data/bulk"), os.environ.get("MIGRATE_DATA_MB", 1))
    add_data(s.path("h3", "docker/volumes/blog_index/_data/f"), os.environ.get("MIGRATE_BUSY_MB", 1))
    wait_until(lambda: len(s.running("shop_web")) == 2, PATIENCE_S, "web runs")
    return s


@pytest.fixture(scope="module")
def voting(swarm):
    return Voting(swarm)


def served_by(swarm):
    return set(swarm.on_all(swarm.serves))


def get(swarm, host, port, path="", *options):
    address = f"http://{swarm.lab.ip(host)}:{port}/{path}"
    return swarm.lab.exec(swarm.client, "curl", "-sf", "-m", "5", *options, address).stdout


def move(swarm, host="h1"):
    said = swarm.migrate(host, "--yes").stdout
    print(said)
    assert served_by(swarm) == {"swarmd"}
    return said


def go_back(swarm, host="h1"):
    done = swarm.migrate(host, "back", "--yes")
    print(done.stdout, done.stderr)
    assert served_by(swarm) == {"docker"}


def cut_power(swarm):
    swarm.on_all(swarm.lab.kill)
    for host in swarm.hosts:
        swarm.lab.restart(host)
    for host in swarm.hosts[1:]:
        swarm.migrate(host, "prepare")


@pytest.mark.long
@pytest.mark.timeout(600)  # the first time makes the base image
def test_votes_are_counted_under_docker(voting):
    voting.vote_and_count()
    wait_until(lambda: len(voting.swarm.running("voting_result")) == 2, PATIENCE_S, "all of the stack runs")


def test_the_plan_changes_nothing(swarm):
    said = swarm.migrate("h1", "plan").stdout
    assert all(words in said for words in ("What moves", "shop_db", "unused", "Disk", "Downtime")), said
    refused = swarm.migrate("h1", "--yes", check=False)
    assert refused.returncode == 1 and "swarm migrate prepare" in refused.stderr
    assert not swarm.path("h1", "etc", "swarm", "migration").exists()
    assert swarm.lab.swarm("h1", "image", "ls", "-q").stdout == ""


def test_nothing_stops_until_every_host_has_the_token_and_the_user_agrees(swarm):
    assert "gives root on every prepared host" in swarm.migrate("h1", "prepare").stdout
    swarm.migrate("h3", "prepare", "--token-stdin", stdin="SWMMIG-1-" + "0" * 64)
    refused = swarm.migrate("h1", "--yes", check=False)
    assert refused.returncode == 1
    assert "h2: connect to" in refused.stderr and "h3: it has another token" in refused.stderr
    began = time.monotonic()
    swarm.prepare()
    print(f"prepare: {time.monotonic() - began:.0f} s")
    assert swarm.migrate("h1", stdin="n\n", check=False).returncode == 1
    assert served_by(swarm) == {"docker"}


def test_everything_moves_and_no_acknowledged_row_is_lost(swarm):
    services = ("shop_db", "shop_web", "notes")
    nodes = ("node", "ls", "--format", "{{.Hostname}} {{.Availability}} {{if .ManagerStatus}}manager{{end}}")
    before = swarm.docker("h1", *nodes), [swarm.running(name) for name in services]
    left = "vx-001fff-abcde"  # as by a dockerd that exits while it removes an overlay network
    swarm.lab.exec("h3", "ip", "link", "add", left, "type", "vxlan", "id", 0x1fff, "dstport", 4789)
    with swarm.writing(DB):
        said = move(swarm)
    assert left not in swarm.lab.exec("h3", "ip", "link").stdout
    assert (swarm.docker("h1", *nodes), [swarm.running(name) for name in services]) == before
    assert re.search(r"SWMKEY-1-\S+", said)[0] == swarm.docker("h1", "swarm", "unlock-key", "-q")
    assert swarm.in_task("shop_web", "cat", "/run/secrets/password") == "sesame"
    assert swarm.in_task("notes", "cat", "/notes/n") == "docker"
    assert "unused" in swarm.docker("h1", "secret", "ls")
    assert get(swarm, "h1", 8080) == get(swarm, "h3", 81) == "hello\n"
    assert "172.17.0.1/16" in swarm.lab.exec("h1", "ip", "address", "show", "swarm0").stdout
    assert "has moved already" in swarm.migrate(swarm.managers[-1], "--yes").stdout

    tasks = swarm.docker("h1", "stack", "ps", "-q", "shop")
    deploy(swarm)
    assert swarm.docker("h1", "stack", "ps", "-q", "shop") == tasks
    check_up_recreates_nothing(swarm)


@pytest.mark.long
def test_the_voting_stack_has_moved_with_its_votes(swarm, voting):
    voting.vote_and_count()
    tasks = swarm.docker("h1", "stack", "ps", "-q", "voting")
    voting.deploy()
    assert swarm.docker("h1", "stack", "ps", "-q", "voting") == tasks


def test_the_journal_has_no_secret(swarm):
    journal = swarm.path("h1", "etc", "swarm", "migration", "journal.json")
    assert journal.stat().st_mode & 0o777 == 0o600 and json.loads(journal.read_text())["Phase"] == "moved"
    for secret in (b"sesame", base64.b64encode(b"sesame"), base64.b64encode(UNUSED), b"SWMKEY", b"SWMTKN"):
        assert secret not in journal.read_bytes()


def test_docker_cannot_start_beside_us(swarm):
    refused = swarm.lab.exec("h3", *swarm.dockerd_command("h3"), check=False)
    assert refused.returncode != 0 and "swarm migrate rollback" in refused.stderr


def test_the_rollback_brings_the_data_written_meanwhile(swarm):
    swarm.in_task("notes", "sh", "-c", "echo swarmd >>/notes/n")
    compose(swarm, "exec", "-T", "web", "sh", "-c", "echo changed >/www/index.html")
    swarm.docker("h3", "run", "--rm", "-v", "new:/v", BOX, "sh", "-c", "echo new >/v/f")
    refused = swarm.migrate(swarm.managers[-1], "back", "--yes", stdin="SWMKEY-1-" + "A" * 43, check=False)
    assert refused.returncode == 1 and served_by(swarm) == {"swarmd"}
    with swarm.writing(DB):
        go_back(swarm, swarm.managers[-1])
    wait_until(lambda: swarm.in_task("notes", "cat", "/notes/n") == "docker\nswarmd", PATIENCE_S, "notes has its data")
    wait_until(lambda: get(swarm, "h3", 81) == "changed\n", PATIENCE_S, "the blog has its page")
    assert swarm.docker("h3", "run", "--rm", "-v", "new:/v", BOX, "cat", "/v/f") == "new"
    assert "172.17.0.1/16" in swarm.lab.exec("h1", "ip", "address", "show", "docker0").stdout
    assert not swarm.path("h1", "etc", "docker", "daemon.json").exists()
    check_up_recreates_nothing(swarm)


@pytest.mark.long
def test_the_votes_have_gone_back(voting):
    voting.vote_and_count()


# Keeps the gossip port from the next dockerd, for as long as that runs.
BLOCK_GOSSIP = """
import os, socket, time
with socket.socket() as port:
    while os.system("pgrep -x dockerd"):
        time.sleep(0.05)
    port.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    port.bind(("", 7946))
    port.listen()
    os.system("pidwait -x dockerd")
"""


@pytest.mark.long
@pytest.mark.timeout(400)
def test_a_docker_that_is_unlocked_without_its_overlay_networking_is_restarted(swarm):
    move(swarm)
    blocker = swarm.lab.popen("exec", "h1", "timeout", "300", "/usr/bin/python3", "-c", BLOCK_GOSSIP)
    go_back(swarm)
    assert ":7946 " in swarm.lab.exec("h1", "ss", "-lun").stdout
    assert blocker.wait(PATIENCE_S) == 0


@pytest.mark.long
def test_a_host_that_is_cut_off_follows_the_others_back_later(swarm):
    with swarm.writing(DB):
        with swarm.migrating_until("Forming the swarm") as command:
            swarm.lab.cut("h3")
            said = command.stdout.read()
        assert command.returncode == 1 and "run `swarm migrate rollback` again" in said, said
        assert swarm.serves("h1") == swarm.serves("h2") == "docker"
        assert "node.id==" in swarm.docker("h1", "service", "inspect", "shop_db"), said
        swarm.reconnect("h3")
        go_back(swarm)


@pytest.mark.long
@pytest.mark.timeout(400)  # all hosts boot twice, and each way is begun twice
@pytest.mark.parametrize("words", ["Stopping Docker", "Forming the swarm", "Checking tasks"])
def test_the_same_commands_continue_after_a_power_cut_of_all_hosts(swarm, words):
    with swarm.writing(DB):
        with swarm.migrating_until(words):
            wait_until(lambda: all(swarm.path(host, "etc", "docker", "daemon.json").exists() for host in swarm.hosts),
                       PATIENCE_S, "Docker is fenced", 0.01)
            cut_power(swarm)
        move(swarm)
        with swarm.migrating_until("Starting Docker", "back"):
            cut_power(swarm)
        go_back(swarm)


@pytest.mark.long
def test_the_rollback_refuses_a_new_node_but_not_a_locked_swarm(swarm):
    with swarm.writing(DB):
        move(swarm)
        swarm.lab.daemon(swarm.client, "start")
        token = swarm.docker("h1", "swarm", "join-token", "-q", "worker")
        swarm.lab.swarm(swarm.client, "join", "--token", token, f"{swarm.lab.ip('h1')}:2377")
        refused = swarm.migrate("h1", "back", "--yes", check=False)
        assert refused.returncode == 1 and f"{swarm.client} was not in Docker's swarm" in refused.stderr
        swarm.lab.swarm(swarm.client, "leave")
        swarm.lab.swarm("h1", "node", "rm", "--force", swarm.client)
        cut_power(swarm)
        go_back(swarm)


@pytest.mark.long
def test_the_rollback_follows_a_volume_that_has_moved_though_no_task_runs(swarm):
    swarm.docker("h1", "service", "create", "-d", "--no-resolve-image", "--name", "files", "--restart-delay", "1s",
                 "--mount", "source=files,target=/files", BOX)
    swarm.in_task("files", "sh", "-c", "echo old >/files/f")
    other = next(host for host in swarm.hosts if [host] != swarm.running("files"))
    move(swarm)
    swarm.lab.swarm("h1", "volume", "move", "files", other)
    wait_until(lambda: swarm.running("files") == [other], PATIENCE_S, "the task has followed its volume")
    swarm.in_task("files", "sh", "-c", "echo new >/files/f")
    swarm.docker("h1", "service", "scale", "-d", "files=0")
    wait_until(lambda: "files" not in swarm.docker(other, "ps"), PATIENCE_S, "the task has stopped")
    go_back(swarm)
    assert wait_until(lambda: swarm.in_task("files", "cat", "/files/f"), PATIENCE_S, "files runs") == "new"
    swarm.docker("h1", "service", "rm", "files")


def test_the_same_command_continues_after_ctrl_c(swarm):
    with swarm.writing(DB):
        with swarm.migrating_until("Stopping Docker") as command:
            wait_until(swarm.path("h1", "etc", "docker", "daemon.json").exists, PATIENCE_S, "Docker is fenced", 0.01)
            swarm.interrupt(command)
            assert "run the same command" in command.stdout.read()
        move(swarm)
    assert swarm.in_task("notes", "cat", "/notes/n") == "docker\nswarmd"
    assert "node.id" not in swarm.docker("h1", "service", "inspect", "notes", "shop_db")
    assert get(swarm, "h3", 81) == "changed\n"


@pytest.mark.long
def test_no_fault_has_lost_a_vote(voting):
    voting.vote_and_count()


def test_finish_asks_and_then_frees_the_disk(swarm):
    volume = swarm.path(DB, "docker", "volumes", "shop_data")
    assert swarm.migrate("h1", "finish", stdin="n\n", check=False).returncode == 1 and volume.exists()
    swarm.docker(DB, "create", "--name", "binder", "-v", f"{volume}:/v", BOX)
    refused = swarm.migrate("h1", "finish", "--yes", check=False)
    assert refused.returncode == 1 and str(volume) in refused.stderr and volume.exists()
    swarm.docker(DB, "rm", "binder")
    (volume / "_data" / "upload").write_text("by a program that has the old path")
    refused = swarm.migrate("h1", "finish", "--yes", check=False)
    assert refused.returncode == 1 and re.findall(r"  h\d: (.*)", refused.stdout) == [f"{volume}/_data/upload"]
    for left in ("containers/slow/mounts/secrets", "overlay2/slow/merged"):  # by a dockerd that was slow to stop
        swarm.lab.exec(DB, "mount", "--mkdir", "-t", "tmpfs", "none", str(swarm.path(DB, "docker", left)))
    with swarm.writing(DB):
        swarm.migrate("h1", "finish", stdin="y\n")
    assert not volume.exists()
    for host in swarm.hosts:
        assert not swarm.path(host, "docker", "overlay2").exists()
        assert not swarm.path(host, "etc", "swarm", "migration").exists()
        wait_until(lambda h=host: ":2378 " not in swarm.lab.exec(h, "ss", "-ltn").stdout, PATIENCE_S, "the port closes")
    assert swarm.migrate("h1", "back", "--yes", check=False).returncode == 1

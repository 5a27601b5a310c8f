"""Three managers of Debian's Docker, under systemd and autolock, move here, go back and move for good, with a fault in
each move. Meanwhile a client writes to PostgreSQL through the routing mesh.
The tests are one story, in this order."""

import pathlib
import re

import pytest

from lib import postgres
from lib.wait import wait_until
from qemu.node import Node, archive
from test_three_managers import each

pytestmark = pytest.mark.timeout(3600)

PATIENCE_S = 900
SLOWDOWN = 4  # or Docker loses its quorum when the emulators use up the cores
IMAGE = "127.0.0.1:1/app:1"  # Docker tries a pull for each task
# Each start adds a row to the volume. The published port answers with the secret and the rows.
SERVE = "echo row >>/data/rows; cat /run/secrets/key /data/rows >/tmp/index.html; exec httpd -f -p 80 -h /tmp"
DATABASE = "127.0.0.1:1/postgres:1"
STACK = f"""
version: "3.8"
services:
  db:
    image: {DATABASE}
    user: postgres
    command: sh -c "{postgres.SERVE.replace('$', '$$')}"
    stop_signal: SIGINT
    stop_grace_period: 2m
    ports: ["5432:5432"]
    volumes: ["data:/data"]
    deploy: {{placement: {{constraints: [node.hostname == vm1]}}}}
volumes: {{data: }}
"""
DEPLOY = "docker stack deploy --resolve-image never -c /root/shop.yml shop"
PROJECT = f"""
version: "3.8"
services:
  web:
    image: {IMAGE}
    command: sh -c 'echo blog >>/www/index.html; exec httpd -f -p 80 -h /www'
    stop_signal: SIGKILL
    restart: always
    ports: ["81:80"]
    volumes: ["pages:/www"]
volumes: {{pages: }}
"""
UP = f"cd /blog && COMPOSE_HTTP_TIMEOUT={PATIENCE_S} docker-compose up -d"
PSQL = f"timeout 30 {postgres.PSQL} -h 10.90.0.3 -U postgres -Atqc"  # the task is on another host
# Each line of /run/acknowledged is a row that the database has accepted.
WRITER = f"""i=0; while sleep 5; do
    i=$((i + 1)); {PSQL} "insert into log values ($i)" && echo $i
done >>/run/acknowledged 2>/dev/null 4<&- &"""


class Story:
    def __init__(self, hosts, client):
        self.hosts, self.client = hosts, client
        self.first = hosts[0]
        self.unlock_key = ""  # Docker's

    def on_all(self, act):
        return each([Node(host) for host in self.hosts], lambda node: act(node.machine))

    def docker(self, arguments):
        return self.first.check(f"docker {arguments}", PATIENCE_S)

    def get(self, host, port):
        return self.client.check(f"timeout 20 wget -qO- http://{host.address}:{port}/").split()

    def await_serving(self, daemon):
        """Every service runs and answers, and every row that was accepted so far is in the database."""
        def rows():
            return set(self.client.check("cat /run/acknowledged").split())

        def has_all_tasks():
            replicas = self.docker("service ls --format '{{.Replicas}}'").split()
            assert replicas == ["1/1"] * 2
            return True

        assert self.on_all(dockerd_runs) == [daemon == "docker"] * 3
        wait_until(has_all_tasks, PATIENCE_S, "all tasks run", 10)
        before = rows()
        accepted = before | wait_until(lambda: rows() - before, PATIENCE_S, "another row is accepted", 3)
        stored = wait_until(lambda: self.client.check(f"{PSQL} 'select id from log'"), PATIENCE_S, "it answers", 3)
        assert accepted <= set(stored.split())
        for host in self.hosts:
            wait_until(lambda h=host: self.get(h, 8080)[0] == "hidden", PATIENCE_S, "the routing mesh answers", 3)
        wait_until(lambda: self.get(self.hosts[2], 81), PATIENCE_S, "the Compose project answers", 3)
        print(f"{daemon} has {len(accepted)} rows")

    def starts(self):
        """How often the hand-made service and the Compose project have started, as their volumes say."""
        return self.get(self.first, 8080).count("row"), self.get(self.hosts[2], 81).count("blog")

    def migrate(self, arguments):
        said = self.first.check(f"echo {self.unlock_key} | swarm migrate {arguments}", 2 * PATIENCE_S)
        print(said)
        return said

    def interrupt(self, arguments, words, signal):
        """Runs the command until it prints these words, and ends it with that signal."""
        self.first.check(f"""echo {self.unlock_key} >/run/key; : >/run/said
            env --default-signal swarm migrate {arguments} </run/key >/run/said 2>&1 &
            until grep -q '{words}' /run/said; do kill -0 $! || {{ cat /run/said; exit 1; }}; sleep 0.5; done
            kill -{signal} $!; ! wait $!""", 2 * PATIENCE_S)


def dockerd_runs(machine):
    return machine.run("pgrep -x dockerd").code == 0


def listens(machine):
    return ":2378 " in machine.check("ss -ltn")


@pytest.fixture(scope="module")
def story(machines, debian_machines, deb):
    packages = ("docker.io", "docker-compose", "apparmor")
    s = Story([debian_machines(debs=[deb], packages=packages, memory_mib=2048, slowdown=SLOWDOWN) for _ in range(3)],
              machines(packages=(f"postgresql-client-{pathlib.Path(postgres.HOME).name}",), slowdown=SLOWDOWN))

    def boot(host):
        host.boot()
        host.check("systemctl start docker", PATIENCE_S)
        database = [archive(postgres.layer(), name=DATABASE)] if host is s.first else []
        for image in (archive(name=IMAGE, busybox=host.busybox), *database):
            host.put("/tmp/image.tar", image, PATIENCE_S)
            host.check("docker load -q -i /tmp/image.tar", PATIENCE_S)
    s.on_all(boot)
    s.docker(f"swarm init --autolock --dispatcher-heartbeat 20s --advertise-addr {s.first.address}")
    s.unlock_key = s.docker("swarm unlock-key -q")
    token = s.docker("swarm join-token -q manager")
    for host in s.hosts[1:]:
        host.check(f"docker swarm join --token {token} {s.first.address}:2377", PATIENCE_S)
    s.first.check("echo hidden | docker secret create key - && echo spare | docker secret create unused -", PATIENCE_S)
    s.docker("service create -q -d --no-resolve-image --name web -p 8080:80 --secret key --stop-grace-period 0s "
             f"--constraint node.hostname==vm2 --mount source=data,target=/data {IMAGE} sh -c '{SERVE}'")
    s.hosts[2].put("/blog/docker-compose.yml", PROJECT.encode())
    s.hosts[2].check(UP, PATIENCE_S)
    s.first.put("/root/shop.yml", STACK.encode())
    s.first.check(DEPLOY, PATIENCE_S)
    s.client.boot()
    wait_until(lambda: s.client.check(f"{PSQL} 'create table if not exists log (id int)'") == "", PATIENCE_S,
               "the database is up", 10)
    s.client.check(WRITER)
    return s


def test_docker_serves_on_beside_the_package_and_prepared_hosts(story, deb):
    story.on_all(lambda host: host.install(deb))
    token = re.search(r"SWMMIG-1-\w+", story.migrate("prepare"))[0]
    prepare = f"echo {token} | swarm migrate prepare --token-stdin"
    story.on_all(lambda host: host is story.first or host.check(prepare, PATIENCE_S))
    story.await_serving("docker")


def test_everything_moves_in_spite_of_ctrl_c(story):
    before = story.starts()
    story.hosts[1].check("systemctl disable swarmd", PATIENCE_S)  # the cut-over has to enable it
    story.interrupt("--yes", "Stopping Docker", "INT")
    story.migrate(f"--yes --wait {PATIENCE_S}s")
    story.await_serving("swarmd")
    assert all(now > then for now, then in zip(story.starts(), before))
    assert story.docker("secret ls --format '{{.Name}}'").split() == ["key", "unused"]


def test_deploying_the_same_files_restarts_nothing(story):
    def containers():
        return story.on_all(lambda host: sorted(host.check("docker ps -q", PATIENCE_S).split()))

    before = containers(), story.docker("stack ps -q shop")
    story.first.check(DEPLOY, PATIENCE_S)
    story.hosts[2].check(UP, PATIENCE_S)
    assert (containers(), story.docker("stack ps -q shop")) == before


def test_neither_a_start_nor_a_reboot_brings_docker_back(story):
    host = story.hosts[1]
    host.run("systemctl start docker.socket docker", PATIENCE_S)
    assert not dockerd_runs(host)
    assert "swarm migrate rollback" in host.run("dockerd").out
    key = story.docker("swarm unlock-key -q")
    host.reboot(PATIENCE_S)
    wait_until(lambda: listens(host), PATIENCE_S, "the host can be led back", 3)
    wait_until(lambda: host.check(f"echo {key} | swarm unlock", 120) is not None, PATIENCE_S, "it is unlocked", 5)
    story.await_serving("swarmd")


def test_the_rollback_has_what_was_written_meanwhile_in_spite_of_a_power_cut(story):
    before = story.starts()
    story.interrupt("back --yes", "Starting Docker", "KILL")
    story.first.power_cut()
    story.first.boot()
    story.migrate(f"back --yes --wait {PATIENCE_S}s")
    story.await_serving("docker")
    assert story.on_all(lambda host: Node(host).containers()) == [{}] * 3
    assert all(now > then for now, then in zip(story.starts(), before))


def test_it_moves_again_in_spite_of_a_killed_command_and_finish_deletes_only_dockers_data(story):
    before = story.starts()
    story.interrupt("--yes", "Forming the swarm", "KILL")
    story.migrate(f"--yes --wait {PATIENCE_S}s")
    story.migrate("finish --yes")
    said = story.hosts[1].run("ls /var/lib/docker/volumes/data/_data/rows /var/lib/docker/swarm").out
    assert said.count("No such") == 2
    for host in story.hosts:
        wait_until(lambda h=host: not listens(h), PATIENCE_S, "the port closes", 3)
        assert host.check("find /etc/systemd/system -name swarm-migrate.service") == ""
    story.await_serving("swarmd")
    assert all(now > then for now, then in zip(story.starts(), before))

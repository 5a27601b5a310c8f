"""docs/off-site-backups.md: backups go to a restic repository, and new hosts get the swarm back from it.

h1 is the manager. The repositories are directories of the lab, and a REST server on h1's own loopback."""
import contextlib
import json
import pathlib
import subprocess

import pytest

from lib import postgres
from lib.backups import PASSPHRASE, nodes, write_passphrase
from lib.lab import Lab
from lib.wait import wait_until

# Each transaction moves money between two rows and logs it, so a state that never existed does not add up.
TRANSFER = ("update accounts set money = money + case id when 1 then -1 else 1 end; "
            "insert into log select count(*) + 1, repeat('x', 2000) from log")
BALANCE = "select count(*), max(id), (select money from accounts where id = 2) from log"


def repository(lab, name):
    path = pathlib.Path(lab.dir, name)
    path.mkdir()
    return ("--repository", path, "--passphrase-file", write_passphrase(lab))


def destroy(lab, *hosts):
    for host in hosts:
        lab.run("wipe", host)
        lab.restart(host)


def join(lab, manager, host):
    token = lab.swarm(manager, "join-token", "-q", "worker").stdout.strip()
    lab.swarm(host, "join", "--token", token, f"{lab.ip(manager)}:2377")
    wait_until(lambda: nodes(lab, manager).get(host) == "Ready", 30, f"{host} is ready")


def sql(lab, host, statement, check=True):
    return lab.exec("h1", *postgres.psql([lab.ip(host)]), statement, check=check).stdout.strip()


@contextlib.contextmanager
def transfers(lab, host):
    stop = pathlib.Path(lab.dir, "stop")
    loop = f'until [ -e {stop} ]; do "$@"; sleep 0.05; done'
    with lab.popen("exec", "h1", "sh", "-c", loop, "-", *postgres.psql([lab.ip(host)]), TRANSFER):
        try:
            yield
        finally:
            stop.touch()


def test_new_hosts_get_the_swarm_and_its_database_from_the_repository(lab):
    lab.up(3)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    postgres.load(lab, ["h2"])  # it is in no registry
    lab.swarm("h1", "node", "update", "--label-add", "disk=ssd", "h2")
    lab.swarm("h1", "secret", "create", "kept", "-", stdin="the secret's own text")
    wait_until(lambda: "postgres" in lab.swarm("h1", "image", "ls").stdout, 30, "the leader knows the image")
    lab.swarm("h1", "service", "create", "-d", "--name", "db", "--secret", "kept",
              "--mount", "src=pgdata,dst=/data,volume-label=of=shop",
              "--constraint", "node.hostname == h2", "--constraint", "node.labels.disk==ssd",
              "--publish", "mode=host,published=5432,target=5432", "--label", "swarm.backup.before=echo 1 >/data/mark",
              "--label", "swarm.backup.after=echo 2 >/data/mark", postgres.IMAGE)
    wait_until(lambda: sql(lab, "h2", "select 1", check=False), 60, "the database answers")
    wait_until(lambda: "running" in [t["Status"]["State"] for t in lab.api("h1").get("/tasks").json], 30, "it runs")
    sql(lab, "h2", "create table log (id int, body text); create table accounts (id int, money int); "
                   "insert into accounts values (1, 0), (2, 0)")
    access = repository(lab, "repository")
    with transfers(lab, "h2"):
        before = wait_until(lambda: int(sql(lab, "h2", "select count(*) from log")), 30, "the client writes")
        assert "is complete" in lab.swarm("h1", "backup", "schedule", *access).stdout
    assert pathlib.Path(lab.dir, "h2/data/volumes/pgdata/_data/mark").read_text() == "2\n"
    assert lab.swarm("h1", "backup", "ls", "--offsite", "--format", "{{.State}}").stdout == "complete\n"
    assert PASSPHRASE not in lab.api("h1").get("/swarm.v1/backups/offsite").text + lab.log_tails(10000)

    destroy(lab, "h1", "h2")
    command = ("restore", *access, "--advertise-addr", lab.ip("h1"), "--replace", "h2=h3")
    waiting = lab.swarm("h1", *command, check=False)
    assert waiting.returncode == 1 and "no host takes the place of node h2" in waiting.stderr, waiting.stderr
    assert "waits for its volumes" in json.dumps(lab.api("h1").get("/info").json)
    join(lab, "h1", "h3")
    assert "The restore is complete" in lab.swarm("h1", *command).stdout

    balance = wait_until(lambda: sql(lab, "h3", BALANCE, check=False), 60, "the database is back")
    count, last, moved = balance.split("|")
    assert count == last == moved and int(count) >= before
    script = "read m </data/mark; read s </run/secrets/kept; echo $m $s"
    said = wait_until(lambda: lab.swarm("h1", "exec", "db", "sh", "-c", script, check=False).stdout, 30, "it runs")
    assert lab.api("h3").get("/volumes/pgdata").json["Labels"] == {"of": "shop"}
    assert said == "1 the secret's own text\n"
    assert {n["Description"]["Hostname"]: n["Spec"]["Labels"] for n in lab.api("h1").get("/nodes").json} == {
        "h1": {}, "h3": {"disk": "ssd"}}


@pytest.fixture(name="shop")
def fixture_shop():
    """A lab with a task of two volumes on h2, and a global service that notes each start on an empty volume."""
    lab = Lab()
    try:
        lab.run("registry", "start")
        lab.up(3)
        lab.form_cluster(managers=("h1",), workers=("h2",))
        image = lab.image("box:v1")
        create = ("service", "create", "-q", "--timeout", "30s", "--stop-grace-period", "0s", "--entrypoint", "sh")
        lab.swarm("h1", *create, "--name", "pair", "--constraint", "node.role==worker", "--mount", "src=one,dst=/a",
                  "--mount", "src=two,dst=/b", image, "-c",
                  "[ -e /a/n ] && exec sleep 1d; while :; do echo >>/a/n; echo >>/b/n; usleep 5000; done")
        lab.swarm("h1", *create, "--name", "each", "--mode", "global", "--mount", "src=own-{{.Node.Hostname}},dst=/own",
                  image, "-c", "[ -e /own/born ] || hostname >/own/born; exec sleep 1d")
        wait_until(lambda: len([v for v in lab.api("h1").get("/swarm.v1/volumes").json["Volumes"] if v["Users"]]) == 4,
                   30, "the leader knows the volumes")
        yield lab
    finally:
        lab.down()


def data(lab, host, volume, name):
    return pathlib.Path(lab.dir, host, "data/volumes", volume, "_data", name).read_text()


def states(lab):
    return lab.swarm("h1", "backup", "ls", "--offsite", "--format", "{{.State}}", check=False).stdout.split()


def assert_is_red(lab, words):
    failed = lab.swarm("h1", "backup", "--offsite", check=False)
    assert failed.returncode == 1 and words in failed.stderr, failed.stderr
    listed = lab.swarm("h1", "backup", "ls", "--offsite", check=False)
    assert listed.returncode == 1 and words in listed.stderr and words in lab.swarm("h1", "backup", "ls").stderr
    assert "\nswarm_offsite_backup_ok 0\n" in lab.api("h1").get("/metrics").text


@pytest.mark.long
def test_a_failed_backup_is_red_and_displaces_no_good_one(shop):
    lab = shop
    access = repository(lab, "repository")
    lab.swarm("h1", "backup", "schedule", *access, "--keep", 1)
    born = data(lab, "h2", "own-h2", "born")

    lab.swarm("h1", "service", "update", "-d", "--label-add", "swarm.backup.before=echo no dump >&2; exit 3", "pair")
    assert_is_red(lab, "it exited with 3: no dump")
    doctor = lab.swarm("h1", "doctor", check=False)
    assert doctor.returncode != 0 and "no dump" in doctor.stdout
    assert states(lab) == ["incomplete", "complete"]
    wait_until(lambda: "offsite-backup" in [e["Kind"] for e in lab.api("h1").get("/swarm.v1/timeline").json["Open"]],
               30, "the timeline has the incident")

    lab.exec("h1", "mount", "--bind", "/dev/null", "/usr/bin/restic")  # in this host's mount namespace
    assert_is_red(lab, "install the package restic")
    lab.exec("h1", "umount", "/usr/bin/restic")
    away = access[1].rename(f"{access[1]}.away")
    access[1].mkdir()  # as below a lost mount
    assert_is_red(lab, "open the repository")
    assert not list(access[1].iterdir())
    away.rename(access[1])

    # The newest backup has the last good parts of the pair. No service starts before them, whatever --grace says.
    destroy(lab, "h1", "h2")
    command = ("restore", *access, "--advertise-addr", lab.ip("h1"), "--grace", "0s", "--replace", "h2=h3")
    assert lab.swarm("h1", *command, check=False).returncode == 1
    join(lab, "h1", "h3")
    lab.swarm("h1", *command)
    wait_until(lambda: len(lab.api("h3").get("/containers/json").json) == 2, 60, "both services run on h3")
    assert data(lab, "h3", "own-h3", "born") == born
    assert len(data(lab, "h3", "one", "n")) - len(data(lab, "h3", "two", "n")) in (0, 1)  # one instant

    lab.swarm("h1", "service", "update", "-d", "--label-rm", "swarm.backup.before", "pair")
    lab.swarm("h1", "backup", "--offsite")
    assert states(lab) == ["complete"]
    kept = subprocess.run(["restic", "--no-cache", "-r", access[1], "-p", access[3], "snapshots", "--json"],
                          check=True, capture_output=True, text=True).stdout
    assert len(json.loads(kept)) == 6  # the index, the state and four volumes


@pytest.mark.long
def test_a_server_gets_its_login_from_a_file(shop):
    lab, password = shop, "p@ss/word of the server"
    served, credentials = pathlib.Path(lab.dir, "served"), pathlib.Path(lab.dir, "credentials")
    served.mkdir()
    command = ("backup", "schedule", "--repository", "rest:http://127.0.0.1:8000/", "--credentials-file", credentials,
               "--passphrase-file", write_passphrase(lab))
    with lab.popen("exec", "h1", "rclone", "serve", "restic", "--config", "/dev/null", "--addr", "127.0.0.1:8000",
                   "--user", "me", "--pass", password, served):
        try:
            wait_until(lambda: ":8000 " in lab.exec("h1", "ss", "-ltn").stdout, 30, "the server listens")
            credentials.write_text("RESTIC_REST_USERNAME=me\nRESTIC_REST_PASSWORD=thewrongone\n")
            refused = lab.swarm("h1", *command, check=False)
            assert refused.returncode == 1 and "401" in refused.stderr, refused.stderr
            assert "thewrongone" not in refused.stderr + lab.log_tails(10000)
            credentials.write_text(f"\ufeffRESTIC_REST_USERNAME=me\r\nRESTIC_REST_PASSWORD={password}\r\n")
            lab.swarm("h1", *command)
            assert states(lab) == ["complete"] and list((served / "snapshots").iterdir())
            assert "No off-site" in lab.swarm("h1", "backup", "schedule", "--offsite", "--off").stdout
        finally:
            lab.kill("h1")

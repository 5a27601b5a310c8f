"""PostgreSQL under writes through start-first, renames, a drain, scaling and one-off commands. Neither the name of its
image nor its command shows that it is a database."""
import contextlib
import itertools
import json
import pathlib
import threading

import pytest

from lib import postgres
from lib.host_programs import Image, tar
from lib.lab import Lab
from lib.storage import shared_dir
from lib.wait import wait_until

IMAGE = "shop/store:1"
WORKERS = ("h2", "h3")


@pytest.fixture
def lab():
    made = Lab()
    try:
        made.up(3)
        made.form_cluster(managers=("h1",), workers=WORKERS)
        config = {"Cmd": ["/bin/sh", "/start"], "User": "postgres", "StopSignal": "SIGINT"}
        image = Image(postgres.layer(), tar(("start", postgres.SERVE)), pack=bytes, config=config)
        pathlib.Path(made.dir, "image").write_bytes(image.docker_archive(IMAGE))
        for host in WORKERS:
            made.swarm(host, "load", "-i", f"{made.dir}/image")
        yield made
    finally:
        made.down()


def sql(lab, statement, check=True):
    return lab.exec("h1", *postgres.psql([lab.ip("h1")]), statement, check=check).stdout.split()


@contextlib.contextmanager
def writing(lab):
    """Yields the acknowledged rows, and the numbers of containers that were seen to run at once."""
    rows, at_once, stop = [], set(), threading.Event()

    def containers():
        return {c["Id"] for host in WORKERS for c in lab.api(host).get("/containers/json").json}

    def write():
        for row in itertools.takewhile(lambda _: not stop.wait(0.02), itertools.count()):
            rows.extend(sql(lab, f"insert into log values ({row}) returning id", check=False))
            at_once.add(len(containers() & containers()))  # the hosts are asked one after the other
    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield rows, at_once
    finally:
        stop.set()
        thread.join()


@pytest.mark.parametrize("is_shared", [False, True], ids=["volume", "shared directory"])
def test_postgres_keeps_every_row(lab, is_shared):
    source = shared_dir(lab) if is_shared else "data"
    if is_shared:
        lab.exec("h2", "chmod", "777", source)

    def deploy(stack, name, *options, **more):
        first = {"order": "start-first", "monitor": "1s"}
        db = {"image": IMAGE, "volumes": [f"{source}:/data"], "ports": ["5432:5432"], "stop_grace_period": "60s",
              "deploy": {"update_config": first, "rollback_config": first,
                         "placement": {"constraints": ["node.role==worker"]}}, **more}
        return lab.swarm("h1", "stack", "deploy", "--resolve-image", "never", *options, "-c", "-", stack, check=False,
                         stdin=json.dumps({"services": {name: db}, "volumes": {"data": {"name": "data"}}}))

    def check(done, refusal=None):
        assert (refusal in done.stderr and done.returncode != 0) if refusal else done.returncode == 0, done
        enough = len(rows) + 30
        wait_until(lambda: len(rows) > enough, 120, "the client writes")
        assert max(at_once) == 1
        assert set(rows) <= set(sql(lab, "select id from log"))

    def drain():
        host = next(host for host in WORKERS if lab.api(host).get("/containers/json").json)
        check(lab.swarm("h1", "node", "update", "--availability", "drain", "--wait", host))
        lab.swarm("h1", "node", "update", "--availability", "active", host)

    first_deploy = deploy("shop", "db")
    wait_until(lambda: sql(lab, "create table log (id int primary key); select 1"), 180, "PostgreSQL answers")
    with writing(lab) as (rows, at_once):
        check(first_deploy)
        drain()  # no update has yet noted that the service is a database
        check(deploy("shop", "db", environment=["VERSION=2"]))
        check(lab.swarm("h1", "service", "rollback", "shop_db"))
        check(deploy("shop", "database", ports=[]), "second server")
        check(deploy("store", "db", ports=[]), "second server")
        check(deploy("shop", "db", volumes=[]), "swarm.volume.leave")
        check(lab.docker("h1", "service", "scale", "-d", "shop_db=2", check=False), "cannot scale")
        check(lab.swarm("h1", "stack", "run", "shop", "db", check=False), "second server")
        check(deploy("shop", "database", "--prune"))
        drain()
    print(f"{len(rows)} acknowledged rows, none lost")

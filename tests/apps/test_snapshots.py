"""PostgreSQL takes writes while its host, a manager, is cloned, and is later put back to a snapshot."""
import contextlib
import itertools
import threading

import pytest

from lib import postgres, snapshots
from lib.lab import Lab
from lib.snapshots import PATIENCE_S, await_incident, settle
from lib.wait import wait_until

MANAGERS = ("h1", "h2", "h3")


def query(lab, statement):
    return lab.exec("h1", *postgres.psql([lab.ip("h1")]), statement).stdout.split()


def stored(lab):
    return set(map(int, wait_until(lambda: query(lab, "select n from rows"), PATIENCE_S, "PostgreSQL answers", 1)))


@pytest.fixture
def lab():
    made = Lab()
    try:
        made.up(4, "--disks")
        made.form_cluster(MANAGERS)
        postgres.load(made, MANAGERS)
        made.swarm("h1", "node", "update", "--availability", "pause", "h3")
        made.swarm("h1", "service", "create", "-d", "--name", "db", "--no-resolve-image", "-p", "5432:5432",
                   "--constraint", "node.hostname!=h1", "--mount", "src=data,dst=/data",
                   "--label", "swarm.volume.standby=5s", postgres.IMAGE)
        wait_until(lambda: query(made, "create table if not exists rows (n int); select 1"), PATIENCE_S, "a table", 1)
        made.swarm("h1", "node", "update", "--availability", "active", "h3")
        yield made
    finally:
        print(made.log_tails())
        made.down()


@pytest.fixture
def acknowledged(lab):
    """The numbers of the rows that a client has written so far."""
    numbers, done = [], threading.Event()

    def write():
        for number in itertools.takewhile(lambda _: not done.wait(0.1), itertools.count()):
            with contextlib.suppress(Exception):
                query(lab, f"insert into rows values ({number})")
                numbers.append(number)
    client = threading.Thread(target=write)
    client.start()
    yield numbers
    done.set()
    client.join()


def test_neither_a_clone_nor_an_older_disk_replaces_later_rows(lab, acknowledged, capsys):
    def await_rows():
        wanted = len(acknowledged) + 30
        wait_until(lambda: len(acknowledged) > wanted, PATIENCE_S, "the client writes")
        return set(acknowledged)

    snapshots.install(lab, "h4", snapshots.take(lab, "h2"))
    await_rows()
    lab.restart("h4")
    clone = await_incident(lab, "h1", "disk-copy")
    lab.kill("h2")
    await_incident(lab, "h1", "node-down")
    lab.restart("h2")
    assert await_rows() <= stored(lab)
    assert lab.swarm("h4", "ps", "-q").stdout == ""
    settle(lab, "h4", clone)
    wait_until(lambda: not snapshots.incidents(lab, "h1", "disk-copy"), PATIENCE_S, "the incident ends")

    snapshot, in_snapshot = snapshots.take(lab, "h2"), len(acknowledged)
    copied = await_rows()
    manifest = lab.exec("h3", "sh", "-c", f"cd {lab.dir}/h3/data; ls volumes/.standby/*/good/.manifest").stdout.strip()
    snapshots.await_changes(lab, "h3", manifest, 2)
    snapshots.install(lab, "h2", snapshot)
    before = set(acknowledged)
    lab.restart("h2")
    settle(lab, "h2", await_incident(lab, "h1", "disk-copy"))
    settle(lab, "h1", await_incident(lab, "h1", "volume-outdated"))
    kept = stored(lab) & before
    with capsys.disabled():
        print(f"\n{len(before)} rows acknowledged; the snapshot had {in_snapshot}, the standby {len(kept)} ", end="")
    assert copied <= kept

    lab.kill("h3")  # the manager that went back has caught up, so it makes a quorum
    wait_until(lambda: lab.swarm("h2", "node", "update", "--label-add", "a=b", "h2"), PATIENCE_S, "a commit")

"""PostgreSQL in a directory of its host's own disk, under writes, while three managers lose each other for 40 s."""
import itertools
import time

from lib import postgres
from lib.lab import Lab
from lib.storage import own_dir
from lib.wait import wait_until

HOSTS = ("h1", "h2", "h3")
SPLIT_S = 40


def test_a_split_costs_no_write_and_an_update_no_row():
    lab = Lab()
    try:
        lab.up(3)
        lab.form_cluster()
        postgres.load(lab, HOSTS)
        for host in HOSTS:
            own_dir(lab, host, "db")
        lab.swarm("h1", "service", "create", "--no-resolve-image", "--name", "db", "--mount",
                  "type=bind,src=/srv/db,dst=/data", "-p", "mode=host,published=5432,target=5432", postgres.IMAGE)
        home = next(host for host in HOSTS if lab.swarm(host, "ps", "-q").stdout)

        def sql(statement):
            return lab.exec(home, *postgres.psql([lab.ip(home)]), statement).stdout.split()
        wait_until(lambda: sql("create table log (id serial); select 1"), 120, "PostgreSQL answers")
        for one, other in itertools.combinations(HOSTS, 2):
            lab.cut(one, "--from", other)
        rows, end = [], time.monotonic() + SPLIT_S
        while time.monotonic() < end:
            rows += sql("insert into log select from pg_sleep(0.1) returning id")
        for host in HOSTS:
            lab.heal(host)
        wait_until(lambda: lab.swarm("h1", "node", "ls").stdout.count("Ready") == 3, 60)
        lab.swarm("h1", "service", "update", "--no-resolve-image", "--force", "db")
        assert wait_until(lambda: sql("select id from log order by id"), 60) == rows
        print(f"{len(rows)} writes, none failed, none lost")
    finally:
        lab.down()

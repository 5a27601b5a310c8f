"""A PostgreSQL of 1 GB under pgbench gets its standby within the default limit on the pause, and returns from it.
With -s it prints the pauses and the traffic."""

import re
import subprocess
import time

import pytest

from lib import postgres
from lib.wait import wait_until

PATIENCE_S = 600
SCALE = 70  # 7 million accounts
PER_SECOND = 500
BALANCED = ("select (select sum(abalance) from pgbench_accounts) = sum(delta) and "
            "(select sum(bbalance) from pgbench_branches) = sum(delta), count(*) from pgbench_history")


def next_standby(lab, last):
    def is_new():
        rows = lab.api("h1").get("/swarm.v1/volumes/pgdata").json["Volumes"]
        standby = next(row.get("Standby", {}) for row in rows if row["State"] == "current")
        return ("failed" in standby.get("Problem", "") or standby.get("TakenAt") != last.get("TakenAt")) and standby
    standby = wait_until(is_new, PATIENCE_S, "the next copy is complete", 0.2)
    assert "failed" not in standby.get("Problem", "")
    return standby


def received_bytes(lab, host):
    return int(re.search(r"eth0: *(\d+)", lab.exec(host, "cat", "/proc/net/dev").stdout).group(1))


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_a_busy_database_of_a_gigabyte_gets_its_standby(lab):
    def sql(host, statement):
        return lab.exec("h1", *postgres.psql([lab.ip(host)]), statement).stdout.strip()

    lab.up(2)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    postgres.load(lab, ("h1", "h2"))
    lab.swarm("h1", "node", "update", "--availability", "pause", "h1")
    lab.swarm("h1", "service", "create", "-d", "--no-resolve-image", "--name", "db", "--mount",
              "source=pgdata,target=/data", "--publish", "mode=host,published=5432,target=5432", postgres.IMAGE)
    wait_until(lambda: sql("h2", "select 1"), 60, "PostgreSQL answers")
    lab.swarm("h1", "node", "update", "--availability", "active", "h1")
    pgbench = ["env", "PGDATABASE=postgres", f"{postgres.HOME}/bin/pgbench", "-h", lab.ip("h2"), "-U", "postgres"]
    lab.exec("h2", *pgbench, "-iq", "-s", SCALE, timeout_s=PATIENCE_S)
    print(sql("h2", "select pg_database_size('postgres'), sum(size) from pg_ls_waldir()"), "bytes of data and WAL")

    with lab.popen("exec", "h2", *pgbench, "-n", "-c", 4, "-R", PER_SECOND, "-T", 1800, stderr=subprocess.DEVNULL):
        try:
            standby, began, received = {}, time.monotonic(), received_bytes(lab, "h1")
            lab.swarm("h1", "service", "update", "-d", "--label-add", "swarm.volume.standby=20s", "db")
            written = []
            for number in range(1, 5):
                standby = next_standby(lab, standby)
                written.append(int(sql("h2", "select count(*) from pgbench_history")))
                print(f"copy {number}: after {time.monotonic() - began:.0f} s, {written[-1]} transactions and "
                      f"{(received_bytes(lab, 'h1') - received) // 10 ** 6} MB in all; paused {standby['PauseMs']} ms")
        finally:
            lab.kill("h2")
    wait_until(lambda: lab.swarm("h1", "volume", "release", "--to", "h1", "pgdata"), PATIENCE_S, "h2 is given up")
    is_balanced, count = wait_until(lambda: sql("h1", BALANCED), PATIENCE_S, "PostgreSQL answers").split("|")
    assert is_balanced == "t" and int(count) >= written[-2] > 0

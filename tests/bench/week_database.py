"""The files of `week`'s PostgreSQL, made and read outside the swarm by a server in single-user mode."""
import os
import pathlib
import re
import subprocess

from lib.postgres import HOME
from machine import run

UID = 65534  # nobody: PostgreSQL's tools need a user that the machine knows


def _tool(name, *args, stdin=""):
    return subprocess.run([f"{HOME}/bin/{name}", *args], input=stdin, user=UID, group=UID, cwd="/", text=True,
                          capture_output=True, timeout=120, check=False)


def _execute(directory, *statements):
    return _tool("postgres", "--single", "-F", "-c", "exit_on_error=on", "-D", f"{directory}/pg", "postgres",
                 stdin="\n".join(statements) + "\n")


def create(directory):
    """A small database with the empty table `log`."""
    os.chown(directory, UID, UID)
    _tool("initdb", "-N", "-k", "-U", "postgres", "--locale=C", "--wal-segsize=1", f"{directory}/pg").check_returncode()
    pathlib.Path(directory, "pg/pg_hba.conf").write_text("host all all all trust\n")
    pathlib.Path(directory, "pg/postgresql.conf").write_text("")  # it names a time zone that the image may lack
    _execute(directory, "create table log (id int)", "update pg_database set datistemplate = false",
             "drop database template0", "drop database template1").check_returncode()


def copy(directory, target):
    run(["cp", "-aT", directory, target], 60)


def durable_rows(directory):
    """The rows that a restart of the idle database would find. There are none if it does not open."""
    recovered = f"{directory}-recovered"
    copy(directory, recovered)
    pathlib.Path(recovered, "pg/postmaster.pid").unlink(missing_ok=True)
    done = _execute(recovered, "select id from log")
    if done.returncode != 0:
        print(f"{directory} does not open: {done.stderr[-300:]}", flush=True)
    return set(map(int, re.findall(r'id = "(\d+)"', done.stdout)))

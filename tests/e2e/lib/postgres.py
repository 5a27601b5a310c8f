"""A real PostgreSQL for the lab: an image made of Debian's package as this machine has it installed."""

import glob
import pathlib
import shutil
import socket
import struct
import subprocess
import tempfile

from lib.host_programs import Image, directory, libraries, program, symlink, tar
from lib.lab import Lab

HOME = sorted(glob.glob("/usr/lib/postgresql/*"))[-1]
PSQL = f"{HOME}/bin/psql"
IMAGE = "postgres:1"
UID = 999
# The database is in /data, which a volume covers. It trusts every client.
SERVE = (f"[ -e /data/pg ] || {{ {HOME}/bin/initdb -N -k --locale=C $INITDB_OPTIONS /data/pg && "
         "echo host all all all trust >>/data/pg/pg_hba.conf; }; "
         f"exec {HOME}/bin/postgres -D /data/pg -k /data -h '*'")


def layer():
    share = pathlib.Path("/usr/share/postgresql", pathlib.Path(HOME).name)
    programs = [f"{HOME}/bin/{name}" for name in ("initdb", "postgres")]
    programs += [f"{HOME}/lib/{name}.so" for name in ("plpgsql", "dict_snowball")]
    data = [str(path) for path in share.rglob("*") if path.is_file() and "man" not in path.parts]
    return tar(*[program(path) for path in (*programs, *data, "/usr/share/zoneinfo/UTC")], *libraries(*programs),
               program(shutil.which("busybox"), "bin/busybox"), symlink("bin/sh", "busybox"),
               ("etc/passwd", f"root:x:0:0::/:/bin/sh\npostgres:x:{UID}:{UID}::/:/bin/sh\n"),
               directory("data", uid=UID, gid=UID))


def archive():
    """The image IMAGE, which serves on port 5432 and shuts down cleanly."""
    config = {"Cmd": ["/bin/sh", "-c", SERVE], "User": "postgres", "StopSignal": "SIGINT"}
    return Image(layer(), pack=bytes, config=config).docker_archive(IMAGE)


def load(lab: Lab, hosts):
    """Gives the hosts that image."""
    with tempfile.NamedTemporaryFile() as file:
        file.write(archive())
        file.flush()
        for host in hosts:
            subprocess.run(["docker", "-H", f"unix://{lab.socket(host)}", "load", "-q", "-i", file.name], check=True)


def psql(addresses):
    """The start of a command line that runs one statement on the first of the servers that answers."""
    return [PSQL, "-Atq", "-d", f"host={','.join(addresses)} user=postgres connect_timeout=2 tcp_user_timeout=2000 "
            "keepalives_idle=1 keepalives_interval=1", "-c"]


class Refused(Exception):
    """PostgreSQL answered with an error. The argument is its fields, by their one-letter types."""


class Connection:
    """The simple query protocol of PostgreSQL, without authentication. A psql for each row would cost too much CPU."""

    def __init__(self, address, timeout_s):
        with socket.create_connection((address, 5432), timeout_s) as connected:
            self._stream = connected.makefile("rwb")
        self._exchange(b"", struct.pack("!HH", 3, 0) + b"user\0postgres\0\0")

    def query(self, statement):
        """The values of a result that has one column."""
        return self._exchange(b"Q", statement.encode() + b"\0")

    def _exchange(self, kind, body):
        self._stream.write(kind + struct.pack("!I", len(body) + 4) + body)
        self._stream.flush()
        values = []
        while len(head := self._stream.read(5)) == 5:
            kind, body = head[:1], self._stream.read(int.from_bytes(head[1:], "big") - 4)
            if kind == b"Z":  # ReadyForQuery, which follows the commit
                return values
            if kind == b"E":
                raise Refused({field[0]: field[1:] for field in body.decode().split("\0") if field})
            if kind == b"D":  # DataRow: the number of columns, the length of the first, and its text
                values.append(body[6:].decode())
        raise ConnectionError("the database closed the connection")

"""A real PostgreSQL for the lab: an image made of Debian's package as this machine has it installed."""

import glob
import pathlib
import shutil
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

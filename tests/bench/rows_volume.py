"""The row about moving a volume, beside rsync over ssh between the same two hosts."""
import os
import pathlib
import shutil
import subprocess
import time

from daemons import elapsed, swarms
from faults import attempt, series
from machine import rounds, wait_for
from table import Row, Series

ROUNDS = rounds(3)
MIB = 1 << 20
FILES = [512 * MIB] + [16 * MIB] * 28 + [16 * 1024] * 4096  # 1 GiB, shaped like a database
SETTLE_S = 3  # a move compares the files of the last two seconds once more
SSHD = """
ssh-keygen -q -t ed25519 -N '' -f "$1/host_key"
ssh-keygen -q -t ed25519 -N '' -f "$1/key"
mkdir -p /run/sshd
/usr/sbin/sshd -f /dev/null -h "$1/host_key" -E "$1/sshd.log" -o AuthorizedKeysFile="$1/key.pub" -o StrictModes=no \
    -o KexAlgorithms=curve25519-sha256
"""
SSH = ("ssh -F /dev/null -i {key} -c aes128-gcm@openssh.com -o BatchMode=yes -o StrictHostKeyChecking=no "
       "-o UserKnownHostsFile=/dev/null -o LogLevel=ERROR")


def _data(hosts, host):
    return pathlib.Path(hosts.dir, host, "data", "volumes", "data", "_data")


def _settle(hosts):
    subprocess.run(["sync", "-f", hosts.dir], check=True)
    time.sleep(SETTLE_S)


def _move(swarm, source, target):
    client = swarm.client("h1")

    def has_moved():
        rows = client.ok("GET", "/swarm.v1/volumes/data")["Volumes"]
        return {row["Node"]: row["State"] for row in rows} == {source: "superseded", target: "current"}
    client.ok("POST", f"/swarm.v1/volumes/data/move?to={target}")
    wait_for(has_moved, 300, "the volume has moved", 0.02)


def _rsync(hosts, source, target):
    """Seconds until rsync has ended, and until its files are on disk."""
    copy = pathlib.Path(hosts.dir, target, "by-rsync")
    ssh = SSH.format(key=f"{hosts.dir}/{source}/key")
    remote = f"{hosts.ip(source)}:{_data(hosts, source)}/"
    overhead = elapsed(lambda: hosts.exec(target, "true"))
    copied = elapsed(lambda: hosts.exec(target, "rsync", "-aHAX", "--numeric-ids", "-e", ssh,
                                        remote, copy)) - overhead
    synced = copied + elapsed(lambda: subprocess.run(["sync", "-f", copy], check=True))
    assert len(os.listdir(copy)) == len(FILES)
    shutil.rmtree(copy)
    return copied, synced


def volume():
    ours, peer = [], []
    with swarms(2, kinds=("ours",)) as made:
        swarm = made["ours"]
        hosts = swarm.hosts
        for host in swarm.names:
            attempt("rsync", hosts.exec, host, "sh", "-ec", SSHD, "sh", f"{hosts.dir}/{host}")
        source, target = swarm.names
        swarm.client(source).ok("POST", "/volumes/create", {"Name": "data"})
        for number, size in enumerate(FILES):
            (_data(hosts, source) / str(number)).write_bytes(os.urandom(size))
        for _ in range(ROUNDS):
            _settle(hosts)
            peer.append(attempt("rsync", _rsync, hosts, source, target))
            _settle(hosts)
            ours.append(elapsed(lambda: _move(swarm, source, target)))
            subprocess.run(["diff", "-r", _data(hosts, source), _data(hosts, target)], check=True)
            swarm.client(source).ok("DELETE", "/volumes/data")
            source, target = target, source
    return [Row("move of a volume of 1 GiB, until it is on disk", "s", Series(ours),
                series("rsync", (synced for _, synced in peer)), "rsync over ssh, sync", "1.2 ×", paired=True),
            Row("… beside rsync that leaves its files in memory", "s", Series(ours),
                series("rsync", (copied for copied, _ in peer)), "rsync over ssh", "", paired=True)]


ROWS = {"volume": volume}

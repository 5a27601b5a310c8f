"""Snapshots of the disks of a lab with --disks, as a provider takes them."""
import os
import subprocess

from lib.wait import wait_until

PATIENCE_S = 90


def take(lab, host, disk="data", mount_point="data"):
    """Gives the path of a copy of the running host's DISK.img."""
    folder = f"{lab.dir}/{host}"
    lab.exec(host, "fsfreeze", "-f", f"{folder}/{mount_point}")
    try:
        subprocess.run(["cp", "--sparse=always", f"{folder}/{disk}.img", f"{folder}/{disk}.snapshot"], check=True)
    finally:
        lab.exec(host, "fsfreeze", "-u", f"{folder}/{mount_point}")
    return f"{folder}/{disk}.snapshot"


def install(lab, host, snapshot, disk="data"):
    """Switches the host off, and replaces its disk. Gives the path of the one that it had."""
    image = f"{lab.dir}/{host}/{disk}.img"
    lab.kill(host)
    os.rename(image, f"{image}.out")
    os.rename(snapshot, image)
    os.rename(f"{image}.out", f"{image}.replaced")
    return f"{image}.replaced"


def await_changes(lab, host, path, count):
    seen = set()

    def has_changed():
        seen.add(lab.exec(host, "cksum", f"{lab.dir}/{host}/data/{path}").stdout)
        return len(seen) > count
    wait_until(has_changed, PATIENCE_S, f"{path} of {host} changes", 0.3)


def await_stamps(lab, host):
    """Until any leader can tell the host's disk from a snapshot that was taken before."""
    await_changes(lab, host, "agent/disk-stamp", 4)


def incidents(lab, manager, kind):
    return [entry for entry in lab.api(manager).get("/swarm.v1/timeline").json.get("Open", []) if entry["Kind"] == kind]


def await_incident(lab, manager, kind):
    return wait_until(lambda: incidents(lab, manager, kind), PATIENCE_S, f"the incident {kind}")[0]


def settle(lab, host, incident):
    """Runs the command that the incident names."""
    lab.swarm(host, *incident["Command"].rpartition(": swarm ")[2].split())

"""Directories for bind mounts: one that the lab's hosts share, and one that each has for itself."""
import pathlib


def shared_dir(lab):
    """Every host has these files over FUSE, as with GlusterFS, also after a reboot and while it is cut off."""
    return pathlib.Path(lab.run("share").stdout.strip())


def own_dir(lab, host, *names):
    """Makes the host's /srv a directory on its own disk, until it reboots. Returns where the test sees it."""
    path = pathlib.Path(lab.dir, host, "srv")
    for name in ("", *names):
        (path / name).mkdir(exist_ok=True)
        (path / name).chmod(0o777)
    lab.exec(host, "mount", "--bind", path, "/srv")
    return path


def kinds(lab, service, host="h1"):
    """What the swarm takes each writable mount of the service for."""
    return [mount["Kind"] for mount in lab.api(host).get(f"/swarm.v1/services/{service}/explain").json["Storage"]]

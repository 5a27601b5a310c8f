"""Managed plugins as `docker plugin push` stores them, for lib/registry.py."""
import gzip
import json
import pathlib
import re
import shutil
import subprocess
import sys

from lib.lab import ROOT

sys.path.insert(0, f"{ROOT}/tests/lib")
from image_tools import Image, digest, entry, symlink, tar  # noqa: E402


def plugin(layer, config):
    """As Docker does, the config names the layer by its compressed bytes."""
    image = Image()
    packed = gzip.compress(layer, 0, mtime=0)
    text = json.dumps({**config, "rootfs": {"type": "layers", "diff_ids": [digest(packed)]}}).encode()
    image.blobs = {}
    image.manifest = {
        "schemaVersion": 2, "mediaType": "application/vnd.docker.distribution.manifest.v2+json",
        "config": {"mediaType": "application/vnd.docker.plugin.v1+json", "digest": image.add(text), "size": len(text)},
        "layers": [{"mediaType": "application/vnd.docker.image.rootfs.diff.tar.gzip", "digest": image.add(packed),
                    "size": len(packed)}]}
    return image


def variable(name, value):
    return {"Name": name, "Settable": ["value"], "Value": value}


def bind(name, source, destination):
    return {"Name": name, "Source": source, "Destination": destination, "Type": "bind", "Options": ["rbind"],
            "Settable": ["source"]}


def rclone_plugin(all_devices=False):
    """The machine's rclone. Its mount `remote` is a directory to use as a remote.

    Version 1.60 never listens if its saved state has a mount, so it starts without that state.
    With `all_devices` it binds the host's /dev, as rexray does."""
    devices = {"AllowAllDevices": True} if all_devices else {"Devices": [{"Name": "fuse", "Path": "/dev/fuse"}]}
    programs = [shutil.which("rclone"), shutil.which("fusermount")]
    libraries = re.findall(r"(/\S+) \(", subprocess.check_output(["ldd", *programs], text=True))
    files = [(entry(path[1:], mode=0o755), pathlib.Path(path).read_bytes()) for path in {*programs, *libraries}]
    return plugin(tar(*files, symlink("usr/bin/fusermount3", "fusermount")), {
        "Description": "rclone", "Entrypoint": ["rclone", "serve", "docker", "--forget-state"],
        "PropagatedMount": "/mnt",
        "Interface": {"Socket": "rclone.sock", "Types": ["docker.volumedriver/1.0"]}, "Network": {"Type": "host"},
        "Linux": {"Capabilities": ["CAP_SYS_ADMIN"], **devices},
        "Env": [variable("RCLONE_BASE_DIR", "/mnt"), variable("RCLONE_CACHE_DIR", "/state"),
                variable("RCLONE_CONFIG", "/state/rclone.conf")],
        "Mounts": [bind("remote", "/nowhere", "/remote"), bind("state", "/var/lib/docker/plugins/", "/state"),
                   *([bind("dev", "/dev", "/dev")] if all_devices else [])]})


def volume_plugin():
    """lib/volume_plugin.py, on the host's Python. It binds Docker's socket, as pxd does."""
    script = pathlib.Path(__file__).with_name("volume_plugin.py").read_text(encoding="utf-8")
    layer = tar(("volumes.py", script), symlink("lib", "usr/lib"), symlink("lib64", "usr/lib64"))
    return plugin(layer, {
        "Description": "directories", "PropagatedMount": "/mnt",
        "Entrypoint": ["/usr/bin/python3", "/volumes.py", "/mnt", "/run/docker/plugins/own.sock"],
        "Interface": {"Socket": "own.sock", "Types": ["docker.volumedriver/1.0"]},
        "Mounts": [{**bind("usr", "/usr", "/usr"), "Options": ["rbind", "ro"]},
                   bind("api", "/var/run/docker.sock", "/docker.sock")]})


def log_plugin(version="1", kind="logdriver", out="/nowhere"):
    """lib/log_plugin.py, on the host's Python. Its mount `out` receives the lines."""
    script = pathlib.Path(__file__).with_name("log_plugin.py").read_text(encoding="utf-8")
    layer = tar(("plugin.py", script), ("version", version), symlink("lib", "usr/lib"), symlink("lib64", "usr/lib64"))
    return plugin(layer, {
        "Description": "lines", "Entrypoint": ["/usr/bin/python3", "/plugin.py"],
        "Args": {"Name": "args", "Settable": ["value"], "Value": []},
        "Interface": {"Socket": "log.sock", "Types": [f"docker.{kind}/1.0"]},
        "Env": [variable("MODE", "work"), variable("NAME", "lines")],
        "Mounts": [{**bind("usr", "/usr", "/usr"), "Options": ["rbind", "ro"]}, bind("out", out, "/out")]})

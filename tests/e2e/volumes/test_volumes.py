"""Volumes that are mounts or belong to plugins: changed options, restarts, and plugins that hang."""
import concurrent.futures
import json
import pathlib
import shlex
import socket

import pytest

from lib.containers import HOLD
from lib.wait import wait_until

PLUGIN = pathlib.Path(__file__).parents[1] / "lib/volume_plugin.py"
POOL_THREADS = 16  # of swarmd


def background(lab, *command):
    """Starts a program on h1, where it ends with the lab."""
    lab.exec("h1", "sh", "-c", shlex.join(map(str, command)) + " </dev/null >/dev/null 2>&1 &")


class Plugin:
    def __init__(self, lab, name, *address):
        self.dir = pathlib.Path(lab.dir) / "h1" / f"plugin-{name}"
        self.dir.mkdir()
        (self.dir / "requests").touch()
        background(lab, "/usr/bin/python3", PLUGIN, self.dir, *(address or [f"/run/docker/plugins/{name}.sock"]))

    def requests(self, method, volume=None):
        lines = (self.dir / "requests").read_text().split("\n")[:-1]
        return [r for r in map(json.loads, lines) if r["method"] == method and volume in (None, r.get("Name"))]

    def mounts(self, volume):
        """The ids that have been mounted more often than unmounted."""
        ids = [r["ID"] for r in self.requests("Mount", volume)]
        for request in self.requests("Unmount", volume):
            ids.remove(request["ID"])
        return ids


def docker(lab, *args):
    return lab.docker("h1", *args).stdout.strip()


def refusal(lab, *args):
    done = lab.docker("h1", *args, check=False)
    assert done.returncode != 0, done.stdout
    return done.stderr


def mount(name, driver="local", **options):
    return [{"Type": "volume", "Source": name, "Target": "/www",
             "VolumeOptions": {"DriverConfig": {"Name": driver, "Options": options}}}]


def set_mounts(boxes, service, mounts, order="stop-first"):
    def change(spec):
        spec["TaskTemplate"]["ContainerSpec"]["Mounts"] = mounts
        spec["UpdateConfig"] = {"Order": order}
    boxes.update(service, change)


def container_of(task):
    return task["Status"]["ContainerStatus"]["ContainerID"]


def second_task(boxes, service, state):
    return wait_until(lambda: [t for t in boxes.tasks(service)[1:] if t["Status"]["State"] == state], 20,
                      f"a later task of {service} is {state}")[0]


@pytest.fixture(scope="module")
def plugin(boxes):
    return Plugin(boxes.lab, "disks")


def test_a_service_waits_for_its_plugin_and_every_mount_gets_its_unmount(boxes):
    lab = boxes.lab
    boxes.create("late", HOLD, Mounts=mount("team/late", "acme/late:latest", size="1"))
    wait_until(lambda: "missing plugin on 1 node" in boxes.first("late")["Status"].get("Err", ""), 10)
    late = Plugin(lab, "late", "/run/docker/plugins/late/late.sock")
    first = container_of(boxes.wait_running("late"))
    assert [r["Opts"] for r in late.requests("Create")] == [{"size": "1"}]
    assert (late.dir / "volumes/team%2Flate/index.html").read_text().strip() == "from the image"
    assert lab.api("h1").get("/v1.47/info").json["Plugins"]["Volume"] == ["local", "late"]
    node = lab.api("h1").get("/v1.47/nodes").json[0]
    assert {"Type": "Volume", "Name": "late"} in node["Description"]["Engine"]["Plugins"]

    lab.daemon("h1", "restart")
    assert late.mounts("team/late") == [first]
    docker(lab, "service", "update", "-d", "--force", "late")
    second = container_of(second_task(boxes, "late", "running"))
    order = [(r["method"], r["ID"]) for r in map(json.loads, (late.dir / "requests").read_text().splitlines())
             if "ID" in r]
    assert order == [("Mount", first), ("Unmount", first), ("Mount", second)]

    said = lab.docker("h1", "service", "update", "-d", "late", "--mount-add",
                      "src=team/late,dst=/www,volume-driver=acme/late:latest,volume-opt=size=2")
    assert "keeps the old ones" in said.stderr
    assert "other settings (size)" in second_task(boxes, "late", "rejected")["Status"]["Err"]
    assert not late.requests("Remove")
    boxes.remove("late")
    wait_until(lambda: not late.mounts("team/late"), 10)


def test_docker_volume_and_run_use_a_plugin(boxes, plugin):
    lab = boxes.lab
    docker(lab, "volume", "create", "-d", "disks:latest", "--label", "a=b", "made")
    (plugin.dir / "volumes/found").mkdir()
    (plugin.dir / "volumes/found/file").write_text("made elsewhere")
    assert docker(lab, "volume", "ls", "-q", "-f", "driver=disks").split() == ["found", "made"]
    shown = json.loads(docker(lab, "volume", "inspect", "made"))[0]
    assert (shown["Scope"], shown["Labels"], shown["Status"]) == ("global", {"a": "b"}, {"kind": "test"})
    assert shown["Mountpoint"] == str(plugin.dir / "volumes/made")
    assert "must be unique" in refusal(lab, "volume", "create", "-d", "local", "made")
    said = refusal(lab, "volume", "create", "-d", "disks", "-o", "refuse=1", "-o", "password=hunter2", "bad")
    assert "bad options" in said and "hunter2" not in said

    assert docker(lab, "run", "--name", "reader", "-v", "found:/v", boxes.image, "cat", "/v/file") == "made elsewhere"
    assert not plugin.mounts("found") and "in use" in refusal(lab, "volume", "rm", "found")
    assert "made elsewhere" in docker(lab, "cp", "reader:/v/file", "-")
    docker(lab, "rm", "reader")
    docker(lab, "run", "--rm", "--volume-driver", "disks", "-v", "/v", boxes.image, "true")
    wait_until(lambda: len(plugin.requests("Remove")) == 1, 10, "the anonymous volume is removed")
    assert lab.api("h1").post('/v1.41/volumes/prune').status == 200
    docker(lab, "volume", "rm", "made")
    assert [path.name for path in (plugin.dir / "volumes").iterdir()] == ["found"] and not plugin.mounts("found")


def test_spec_and_json_files_name_a_plugin(boxes):
    lab = boxes.lab
    pem = f"{lab.dir}/h1/plugin.pem"
    lab.exec("h1", "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=plugin",
             "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", pem, "-out", pem)
    files = {"plain.spec": "\ufefftcp://127.0.0.1:7001\r\n",
             "secure.json": json.dumps({"Addr": "https://127.0.0.1:7002", "TLSConfig": {"CAFile": pem}})}
    for name, text in files.items():
        lab.exec("h1", "sh", "-c", f"mkdir -p /etc/docker/plugins; cat >/etc/docker/plugins/{name}", stdin=text)
    for name, *address in (("plain", 7001), ("secure", 7002, pem)):
        started = Plugin(lab, name, *address)
        docker(lab, "volume", "create", "-d", name, f"of-{name}")
        assert (started.dir / "volumes" / f"of-{name}").is_dir()


def test_rclone_serves_a_volume(boxes):
    lab = boxes.lab
    base = pathlib.Path(lab.dir) / "h1/rclone"
    (base / "remote").mkdir(parents=True)
    (base / "remote/file").write_text("through rclone")
    lab.exec("h1", "mkdir", "-p", "/run/docker/plugins")
    background(lab, "rclone", "serve", "docker", "--base-dir", base / "mounts", "--cache-dir", base / "cache",
               "--config", base / "config", "--socket-addr", "/run/docker/plugins/rclone.sock", "--no-spec")
    boxes.create("cloud", "echo file=$(cat /www/file); echo back >/www/written; " + HOLD,
                 Mounts=mount("cloud", "rclone", remote=str(base / "remote"), allow_other="true"))
    boxes.wait_running("cloud", timeout_s=30)
    assert boxes.facts("cloud")["file"] == "through rclone"
    wait_until(lambda: (base / "remote/written").read_text() == "back\n", 10)
    boxes.remove("cloud")
    wait_until(lambda: lab.api("h1").delete("/v1.47/volumes/cloud").status == 204, 10)
    assert "rclone" not in lab.exec("h1", "cat", "/proc/self/mounts").stdout


def test_changed_options_reach_new_tasks_and_never_hide_data(boxes):
    lab = boxes.lab
    places = {name: pathlib.Path(lab.dir) / "h1" / name for name in ("old", "new")}
    for name, place in places.items():
        (place / "below").mkdir(parents=True)
        lab.exec("h1", "sh", "-c", f"mount -t tmpfs tmpfs {place}/below && echo {name} >{place}/below/which")
    boxes.create("moves", HOLD, Mounts=mount("moves", type="none", o="rbind", device=str(places["old"])))
    boxes.wait_running("moves")
    set_mounts(boxes, "moves", mount("moves", type="none", o="rbind", device=str(places["new"])), "start-first")
    assert docker(lab, "exec", container_of(second_task(boxes, "moves", "running")), "cat", "/www/below/which") == "new"

    boxes.create("stays", HOLD, Mounts=mount("stays"))
    boxes.wait_running("stays")
    set_mounts(boxes, "stays", mount("stays", type="none", o="bind", device=str(places["new"])))
    assert "keeps its data on this node" in second_task(boxes, "stays", "rejected")["Status"]["Err"]
    assert docker(lab, "exec", container_of(boxes.first("stays")), "cat", "/www/index.html") == "from the image"


def test_a_copy_that_waits_for_a_mount_does_not_hold_up_the_removal(boxes, plugin):
    lab = boxes.lab
    docker(lab, "run", "--name", "copied", "--volume-driver", "disks", "-v", "copied:/v", boxes.image, "true")
    before = len(plugin.requests("Mount", "copied"))
    (plugin.dir / "hang-Mount").touch()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            copy = pool.submit(refusal, lab, "cp", "copied:/v", "-")
            wait_until(lambda: len(plugin.requests("Mount", "copied")) > before, 10, "the copy waits for its mount")
            removal = pool.submit(docker, lab, "rm", "copied")
            assert removal.result(20) == "copied"
            assert "is being removed" in copy.result(20)
        finally:
            (plugin.dir / "hang-Mount").unlink()
    wait_until(lambda: not plugin.mounts("copied"), 20, "the abandoned mount is unmounted")


def test_a_volume_stays_mounted_under_a_copy_when_its_container_ends(boxes, plugin):
    lab = boxes.lab
    docker(lab, "run", "-d", "--name", "ending", "--volume-driver", "disks", "-v", "ending:/v", boxes.image,
           "sleep", "1000")
    (plugin.dir / "volumes/ending/large").write_bytes(bytes(32 << 20))
    with socket.socket(socket.AF_UNIX) as copy:
        copy.connect(lab.socket("h1"))
        copy.sendall(b"GET /containers/ending/archive?path=/v HTTP/1.1\r\nHost: h1\r\n\r\n")
        assert copy.recv(12) == b"HTTP/1.1 200"
        docker(lab, "kill", "ending")
        docker(lab, "wait", "ending")
        assert plugin.mounts("ending")
    wait_until(lambda: not plugin.mounts("ending"), 20, "the unmount after the copy")
    docker(lab, "rm", "ending")


def test_a_volume_that_its_plugin_is_removing_gets_no_new_user(boxes, plugin):
    lab = boxes.lab
    docker(lab, "volume", "create", "-d", "disks", "leaving")
    (plugin.dir / "hang-Remove").touch()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            removal = pool.submit(docker, lab, "volume", "rm", "leaving")
            wait_until(lambda: plugin.requests("Remove", "leaving"), 10, "the plugin has the request")
            backup = pool.submit(lab.api("h1").get, "/swarm.v1/volumes/leaving/archive")
            assert "is being removed" in backup.result(10).text
        finally:
            (plugin.dir / "hang-Remove").unlink()
        assert removal.result(20) == "leaving"


def test_a_plugin_that_hangs_delays_its_own_tasks_alone(boxes, plugin):
    lab = boxes.lab
    count = POOL_THREADS + 2
    (plugin.dir / "hang-Mount").touch()
    before = len(plugin.requests("Mount"))
    boxes.create("stuck", HOLD, replicas=count, Mounts=mount("stuck-{{.Task.Slot}}", "disks"))
    wait_until(lambda: len(plugin.requests("Mount")) == before + count, 20, "every task waits for its mount")
    assert "stuck-1" in docker(lab, "volume", "ls", "-q").split()
    boxes.create("free", HOLD, Mounts=mount("free"))
    boxes.wait_running("free")
    lab.daemon("h1", "restart")
    boxes.remove("stuck")
    (plugin.dir / "hang-Mount").unlink()
    wait_until(lambda: not any(plugin.mounts(f"stuck-{slot + 1}") for slot in range(count)), 20,
               "mounts that nobody waited for are unmounted")

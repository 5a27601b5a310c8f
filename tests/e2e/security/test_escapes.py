"""Images, containers and requests that want a path of the host, by way of volumes, cp, export, commit and
build. What else guards these ways is in the table of tests/README.md."""
import base64
import http.server
import os
import socketserver
import stat
import subprocess
import threading

import pytest

from lib import wire
from lib.furnished import SLEEP, busybox, service
from lib.programs import BUILT
from lib.wait import wait_until

from image_tools import directory, entry, hardlink, symlink, tar

SECRET = b"what only the host knows"
UP = "../" * 12


class Host:
    """`outside` is a directory that the host and we both see, and no container."""

    def __init__(self, lab):
        lab.up(1)
        self.lab, self.socket, self.outside = lab, lab.socket("h1"), f"{lab.dir}/h1/outside"
        os.makedirs(self.outside + "/dir")
        for name, text in (("canary", SECRET), ("dir/canary", SECRET), ("passwd", b"ann:x:4242:4242::/:/bin/sh\n")):
            with open(f"{self.outside}/{name}", "wb") as f:
                f.write(text)

    def ask(self, method, target, body=None):
        answer = wire.ask(self.socket, method, target, body)
        assert SECRET not in answer.body, target
        return answer

    def must(self, method, target, body=None):
        answer = self.ask(method, target, body)
        assert answer.status < 400, (target, answer)
        return answer

    def create(self, image, command=SLEEP, **host_config):
        self.must("POST", "/images/load", image.docker_archive("evil:1"))
        return self.ask("POST", "/containers/create?name=cc", {"Image": "evil:1", "Cmd": command, "HostConfig": host_config})

    def take_all_out(self):
        """Every way by which bytes leave a container."""
        for what in ("archive?path=/", "export", "changes", "json?size=1"):
            self.must("GET", "/containers/cc/" + what)
        self.must("GET", "/images/" + self.must("POST", "/commit?container=cc").json["Id"] + "/get")

    def look(self):
        found = {}
        for where, _, files in os.walk(self.outside):
            for path in (where, *(f"{where}/{name}" for name in files)):
                s = os.lstat(path)
                found[path] = (s.st_ino, s.st_mode, s.st_uid, s.st_nlink, s.st_size, s.st_ctime_ns)
        return found, self.outside in self.lab.exec("h1", "sh", "-c", "cat /proc/$(cat /run/lab-daemon.pid)/mountinfo").stdout


@pytest.fixture(scope="module")
def one(lab):
    return Host(lab)


@pytest.fixture
def host(one):
    """Nothing outside is made, changed or mounted on; also not when all is removed."""
    before = one.look()
    yield one
    one.ask("DELETE", "/containers/cc?force=1&v=1")
    one.must("POST", "/volumes/prune?filters=%7B%22all%22:%5B%22true%22%5D%7D")
    assert one.look() == before and not one.must("GET", "/volumes").json["Volumes"]


WAYS_OUT = pytest.mark.parametrize("way", ["{}", UP + "{}", "/proc/self/root{}"], ids=["absolute", "relative", "magic"])
HOST_IDS = {"UsernsMode": "host"}  # so that no owner or mode stands in the way


@WAYS_OUT
def test_a_volume_of_an_image_is_filled_from_the_image_alone(host, way):
    """CVE-2022-23648"""
    out = way.format(host.outside)
    image = busybox(symlink("link", out), directory("data"), symlink("data/inner", out), (host.outside + "/dir/own", "x"),
                    Volumes={"/link": {}, "/link/dir": {}, "/data": {}, f"/{UP}{host.outside}/dir": {}})
    assert host.create(image, **HOST_IDS).status == 201
    assert host.ask("POST", "/containers/cc/start").status == 204 or "proc" in way
    host.take_all_out()
    for where, _, files in os.walk(f"{host.lab.dir}/h1/data/volumes"):
        assert "canary" not in files, where


@WAYS_OUT
@pytest.mark.parametrize("runs", [False, True], ids=["stopped", "running"])
def test_cp_makes_no_mount_point_through_a_link_that_the_container_has_left(host, way, runs):
    """CVE-2026-41568, CVE-2026-42306"""
    script = f"mv /a /b && ln -s {way.format(host.outside)} /a && touch /done; exec sleep 100000"
    assert host.create(busybox(), ["sh", "-c", script], Binds=["vol:/a/new", "other:/a/dir"], **HOST_IDS).status == 201
    host.must("POST", "/containers/cc/start")
    wait_until(lambda: host.ask("HEAD", "/containers/cc/archive?path=/done").status == 200, 30, "the link is there")
    if not runs:
        host.must("POST", "/containers/cc/kill")
        host.must("POST", "/containers/cc/wait")
    for path in ("/a/new", "/a/dir", "/a/"):
        host.ask("PUT", f"/containers/cc/archive?path={path}", tar(("canary", "taken")))
        host.ask("GET", f"/containers/cc/archive?path={path}")
    host.ask("POST", "/containers/cc/restart?t=0")


@WAYS_OUT
def test_links_where_the_daemon_reads_and_writes_lead_nowhere(host, way):
    out = way.format(host.outside)
    image = busybox(*(symlink("etc/" + name, out + "/canary") for name in ("hosts", "hostname", "resolv.conf", "mtab")),
                    symlink("etc/passwd", out + "/passwd"), symlink("work", out), WorkingDir="/work/new", User="ann")
    assert host.create(image, **HOST_IDS).status == 201
    assert host.ask("POST", "/containers/cc/start").status >= 400  # ann is the host's
    host.ask("PUT", "/containers/cc/archive?path=/tmp&copyUIDGID=1", tar(("file", "x")))
    assert b"%07o" % 4242 not in host.ask("GET", "/containers/cc/archive?path=/tmp").body
    host.must("DELETE", "/containers/cc")
    host.must("POST", "/containers/create?name=cc", {"Image": "evil:1", "Cmd": SLEEP, "User": "0", "HostConfig": HOST_IDS})
    host.ask("POST", "/containers/cc/start")
    for name in ("hosts", "hostname", "resolv.conf"):
        host.ask("GET", f"/containers/cc/archive?path=/etc/{name}")
        host.ask("PUT", "/containers/cc/archive?path=/etc", tar((name, "taken")))


def test_links_in_a_volume_or_a_root_are_measured_packed_and_removed_as_links(host):
    script = "; ".join(f"ln -s {host.outside} {at}/abs; ln -s {UP}{host.outside}/canary {at}/rel" for at in ("/v", "/tmp"))
    assert host.create(busybox(), ["sh", "-c", script], Binds=["vol:/v"], **HOST_IDS).status == 201
    host.must("POST", "/containers/cc/start")
    assert host.must("POST", "/containers/cc/wait").json["StatusCode"] == 0
    assert stat.S_ISLNK(os.lstat(f"{host.lab.dir}/h1/data/volumes/vol/_data/abs").st_mode)
    host.must("GET", "/system/df")
    host.take_all_out()


def test_a_volume_of_a_directory_of_the_host_is_removed_without_its_files(host):
    host.must("POST", "/volumes/create", {"Name": "bound", "DriverOpts": {"type": "none", "o": "bind", "device": host.outside}})
    assert host.create(busybox(), Binds=["bound:/v:ro"]).status == 201
    host.must("POST", "/containers/cc/start")
    assert SECRET in wire.ask(host.socket, "GET", "/containers/cc/archive?path=/v/canary").body  # as it was asked for


def test_no_code_of_the_container_runs_for_a_copy(host):
    """CVE-2019-14271. Whoever loaded one of these pipes would wait for ever."""
    libraries = [entry(f"{at}/libnss_{name}.so.2", b"6") for at in ("lib", "lib/x86_64-linux-gnu") for name in ("files", "compat", "evil")]
    image = busybox(*libraries, entry("etc/nsswitch.conf", b"6"), ("etc/passwd", "ann:x:1000:1000::/:/bin/sh\n"), User="ann")
    assert host.create(image).status == 201
    host.must("PUT", "/containers/cc/archive?path=/tmp&copyUIDGID=1", tar((entry("file", pax={"uname": "nobody-knows"}), "x")))
    host.take_all_out()


def test_the_name_of_a_volume_is_no_path(host):
    host.lab.form_cluster(managers=("h1",))
    for n, name in enumerate(("../../outside", "a/../../../outside/new", "..", ".")):
        mount = {"Type": "volume", "Source": name, "Target": "/v"}
        assert host.ask("POST", "/volumes/create", {"Name": name}).status == 400
        assert host.create(busybox(), Binds=[name + ":/v"]).status == host.create(busybox(), Mounts=[mount]).status == 400
        host.ask("POST", "/services/create", service(f"s{n}", 1, SLEEP, Image="evil:1", Mounts=[mount]))
    for made in host.must("GET", "/services").json:
        wait_until(lambda m=made: any(t["ServiceID"] == m["ID"] and t["Status"]["State"] == "rejected" and "name" in t["Status"]["Err"]
                                      for t in host.must("GET", "/tasks").json), 30, "its task is rejected")
        host.must("DELETE", "/services/" + made["ID"])


def test_a_build_takes_nothing_from_beyond_its_context(host):
    """Without a RUN, which is the host's root."""
    links = symlink("abs", host.outside), symlink("rel", UP + host.outside), symlink("Linked", host.outside + "/canary")
    for dockerfile in ("Linked", "abs/canary", UP + host.outside + "/canary", host.outside + "/canary"):
        assert b"what" not in host.ask("POST", f"/build?dockerfile={dockerfile}", tar(*links)).body.lower()
    for source in ("abs/canary", "rel/", UP + host.outside + "/canary", "."):
        host.ask("POST", "/build?t=built", tar(*links, ("Dockerfile", f"FROM scratch\nCOPY {source} /\n")))
        host.ask("GET", "/images/built/get")
    host.must("GET", "/images/built/json")
    host.ask("POST", "/build", tar(*links, ("abs/canary", "taken"), (UP + host.outside + "/new", "x"), ("Dockerfile", "FROM scratch")))


def test_our_cli_unpacks_nothing_through_a_link(host, tmp_path):
    """A daemon would have to lie for that, or a container to win a race."""
    lies = [tar(directory("d"), symlink("d/l", way), ("d/l/canary", "taken"), ("d/l/new", "x")) for way in (host.outside, UP + host.outside)]
    lies += [tar(("d/" + UP + host.outside + "/canary", "taken")), tar((host.outside + "/canary", "taken")),
             tar(hardlink("d/h", host.outside + "/canary"), ("d/h", "taken"))]

    class Liar(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = lies.pop() if self.command == "GET" and "archive" in self.path else b""
            self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\nX-Docker-Container-Path-Stat: %s\r\n\r\n%s"
                             % (len(body), base64.b64encode(b'{"name": "d", "mode": 2147484141}'), body))
        do_HEAD = do_GET

    with socketserver.UnixStreamServer(f"{host.lab.dir}/liar.sock", Liar) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        for n in range(len(lies)):
            subprocess.run([BUILT + "/swarm", "-H", "unix://" + server.server_address, "cp", "cc:/d", tmp_path / str(n)],
                           capture_output=True, timeout=60, check=False)
        server.shutdown()
    assert not lies

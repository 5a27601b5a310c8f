"""Images on their way out: pushed to registries, honest and failing ones, and saved as archives."""
import json
import lzma
import os
import pathlib
import random
import socket
import subprocess
import sys
import tarfile
import time

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "..", "lib"))
import hostile_registry as hr  # noqa: E402  pylint: disable=wrong-import-position
from image_tools import OCI_MANIFEST, Image, Store, digest, tar  # noqa: E402  pylint: disable=wrong-import-position
from taking_registry import Registry, cut_after  # noqa: E402  pylint: disable=wrong-import-position

from lib.lab import Lab  # noqa: E402  pylint: disable=wrong-import-position
from lib.wait import wait_until  # noqa: E402  pylint: disable=wrong-import-position

QUICK = {"backoff_ms": 10}
NOISE = random.Random(4).randbytes(3 << 20)


@pytest.fixture
def store(tmp_path):
    return Store(tmp_path / "image")


@pytest.fixture
def registry():
    r = Registry()
    yield r
    r.close()


def load(store, image):
    """Loads an image; gives what the records would say of it."""
    made = store.load(image.docker_archive("app:1")).image
    return {"id": made["id"], "manifest": made["manifest"], "tags": ["docker.io/library/app:1"],
            "layers": [layer["blob"] for layer in made["layers"]]}


def push(store, registry, *images, **job):
    return store.run("push", reference=registry.host + "/app", images=list(images), **{"limits": QUICK, **job})


def pushed(registry):
    """Type and text of what the tag names now; all of it must be there."""
    kind, text = registry.manifests["/v2/app/manifests/1"]
    manifest = json.loads(text)
    for part in [manifest["config"], *manifest["layers"]]:
        assert len(registry.blobs[part["digest"]]) == part["size"]
    return kind, text


def test_what_was_pulled_is_pushed_as_it_came(store, registry):
    source = hr.Registry()
    try:
        image = Image(tar(("etc/motd", "hello")), tar(("noise", NOISE)))
        source.serve("app", "1", image)
        made = store.run("pull", reference=source.host + "/app:1", limits=QUICK).image
    finally:
        source.close()
    record = {"id": made["id"], "manifest": made["manifest"], "tags": ["x/app:1"], "layers": []}
    result = push(store, registry, record)
    assert result.error is None, result.stderr
    assert pushed(registry) == (OCI_MANIFEST, image.manifest_bytes())
    top = digest(image.manifest_bytes())
    assert result.all("pushed") == [{"id": image.id, "digest": top}]
    assert result.all("progress")[0] == {"status": f"The push refers to repository [{registry.host}/app]"}
    assert result.all("progress")[-1] == {
        "progressDetail": {}, "aux": {"Tag": "1", "Digest": top, "Size": len(image.manifest_bytes())}}
    assert result.statuses.count("Pushed") == 2
    registry.log.clear()
    assert push(store, registry, record).statuses.count("Layer already exists") == 2
    assert not any(asked.startswith(("POST", "PATCH")) for asked in registry.log)


@pytest.mark.parametrize("pack", [bytes, lzma.compress], ids=["plain", "xz"])
def test_what_came_otherwise_is_compressed_the_same_way_each_time(store, registry, tmp_path, pack):
    image = Image(tar(("zeros", b"\0" * (1 << 20))), pack=pack)
    record = load(store, image)
    result = push(store, registry, record)
    assert result.error is None, result.stderr
    kind, text = pushed(registry)
    layer = json.loads(text)["layers"][0]
    assert kind == OCI_MANIFEST and layer["mediaType"].endswith("tar+gzip") and layer["size"] < 10000
    [repacked] = result.all("repacked")
    assert repacked == {"chain": image.chain_ids()[0], "blob": layer["digest"], "blob_size": layer["size"]}
    assert load(store, image)["layers"] == [layer["digest"]]  # the store has it so from now on
    record["layers"] = [layer["digest"]]
    assert not push(store, registry, record).all("repacked") and pushed(registry) == (kind, text)
    other = Store(tmp_path / "other")
    assert push(other, registry, load(other, image)).error is None
    assert pushed(registry) == (kind, text)


def test_an_upload_that_is_cut_goes_on_where_it_ended(store, registry):
    record = load(store, Image(tar(("noise", NOISE))))
    registry.faults += [("PATCH", "", cut_after(1 << 20)), ("PATCH", "", cut_after(1 << 20)),
                        ("PUT", "/uploads/", hr.status(503))]
    result = push(store, registry, record)
    assert result.error is None, result.stderr
    pushed(registry)
    assert any(s.startswith("Retrying in ") for s in result.statuses)
    ranges = [h["Content-Range"].split("-")[0] for _, h in registry.requests if "Content-Range" in h]
    assert ranges == [str(1 << 20), str(2 << 20)]


@pytest.mark.parametrize("codes,refusals,attempts", [
    (["DIGEST_INVALID", "MANIFEST_BLOB_UNKNOWN"], 2, 3), (["MANIFEST_BLOB_UNKNOWN"], 9, 5), (["MANIFEST_INVALID"], 1, 1)])
def test_a_manifest_is_sent_again_while_a_parallel_push_hides_its_blob(store, registry, codes, refusals, attempts):
    def refuse(handler):
        handler.rfile.read(int(handler.headers["Content-Length"]))
        hr.status(400, [{"code": code, "message": "not now"} for code in codes])(handler)

    registry.faults += [("PUT", "/manifests/", refuse)] * refusals
    result = push(store, registry, load(store, Image(tar(("a", "a")))))
    assert registry.log.count("PUT /v2/app/manifests/1") == attempts
    if attempts > refusals:
        assert result.error is None, result.stderr
        pushed(registry)
    else:
        assert "not now" in str(result.error)


def test_an_upload_outlives_a_registry_that_is_away_for_a_while(store, registry):
    record = load(store, Image(tar(("noise", NOISE))))
    registry.faults += [("PATCH", "", cut_after(1 << 20)), ("GET", "/uploads/", hr.silence(0)),
                        ("GET", "/uploads/", hr.status(503))]
    assert push(store, registry, record).error is None
    pushed(registry)
    ranges = [h["Content-Range"].split("-")[0] for _, h in registry.requests if "Content-Range" in h]
    assert ranges == [str(1 << 20)]


def test_an_upload_that_is_forgotten_begins_anew(store, registry):
    record = load(store, Image(tar(("noise", NOISE))))
    registry.faults += [("PATCH", "", cut_after(5)), ("GET", "/uploads/", hr.status(404))]
    assert push(store, registry, record).error is None
    pushed(registry)


def test_a_registry_that_fails_for_good_is_given_up(store, registry):
    record = load(store, Image(tar(("x", "1"))))
    registry.faults += [("PATCH", "", hr.status(500))] * 20
    result = push(store, registry, record)
    assert result.error == "received unexpected HTTP status: 500"
    assert len([asked for asked in registry.log if asked.startswith("PATCH")]) == 12
    assert not registry.manifests and not result.all("pushed")


def test_an_answer_without_end_holds_nobody(store, registry):
    record = load(store, Image(tar(("x", "1"))))
    registry.faults += [("GET", "/v2/", hr.endless(1 << 16, 0))]
    assert push(store, registry, record, timeout=20).error is None
    registry.faults += [("GET", "/v2/", hr.endless(1, 0.1))]
    slow = push(store, registry, record, limits={"stall_ms": 200}, timeout=20)
    assert "timed out" in slow.error


def test_a_refusal_is_told_in_the_registrys_words(store, registry):
    record = load(store, Image(tar(("x", "1"))))
    denied = [{"code": "DENIED", "message": "requested access to the resource is denied"}]
    registry.faults += [("POST", "", hr.status(403, denied))]
    assert push(store, registry, record).error == "denied: requested access to the resource is denied"


def test_a_token_is_got_for_pushing_and_for_the_repository_to_mount_from(store, registry):
    record = load(store, Image(tar(("x", "1"))))
    registry.challenge = f'Bearer realm="http://{registry.host}/token",service="reg"'
    registry.accepts = lambda a: a in ("Bearer t0ken", "Basic dXNlcjpwYXNz")
    result = push(store, registry, record, auth={"username": "user", "password": "pass"}, mount_from="other")
    assert result.error is None, result.stderr
    assert [p for p in registry.log if "/token" in p] == [
        "GET /token?service=reg&scope=repository%3Aapp%3Apull%2Cpush&scope=repository%3Aother%3Apull"]
    assert any("?mount=sha256:" in p and p.endswith("&from=other") for p in registry.log)


@pytest.mark.parametrize("fault", [("POST", "?mount=", hr.status(403)), ("POST", "?mount=", hr.status(500)),
                                   ("GET", "other%3Apull", hr.status(401))], ids=["403", "500", "scope"])
def test_a_layer_whose_mount_is_refused_is_uploaded(store, registry, fault):
    record = load(store, Image(tar(("x", "1"))))
    registry.challenge = f'Bearer realm="http://{registry.host}/token",service="reg"'
    registry.accepts = lambda a: a in ("Bearer t0ken", "Basic dXNlcjpwYXNz")
    registry.faults += [fault] * 50
    result = push(store, registry, record, auth={"username": "user", "password": "pass"}, mount_from="other")
    assert result.error is None and "Pushed" in result.statuses and len(registry.faults) < 50
    pushed(registry)


def test_a_push_outlasts_an_outage_at_its_start_and_a_login_does_not_wait(store, registry):
    record = load(store, Image(tar(("x", "1"))))
    registry.faults += [("GET", "/v2/", hr.status(503))] * 7
    assert "503" in store.run("login", reference=registry.host + "/app", limits=QUICK).error
    assert len(registry.faults) == 6
    assert push(store, registry, record).error is None


def test_credentials_do_not_go_where_the_registry_sends_the_bytes(store, registry):
    record = load(store, Image(tar(("x", "1"))))
    other = Registry()
    try:
        other.uploads["7"] = b""
        registry.challenge = 'Basic realm="x"'
        registry.accepts = lambda a: a == "Basic dXNlcjpwYXNz"
        registry.faults += [("POST", "", hr.status(202, Location=f"http://{other.host}/v2/app/blobs/uploads/7"))]
        assert push(store, registry, record, auth={"username": "user", "password": "pass"}).error is None
        assert len(other.blobs) == 1 and not any("Authorization" in h for _, h in other.requests)
    finally:
        other.close()


@pytest.mark.parametrize("way", ["place", "redirect"])
def test_who_is_not_the_registry_is_not_heeded_when_he_asks_for_a_password(store, registry, way):
    record = load(store, Image(tar(("x", "1"))))
    other = Registry()
    try:
        url = f"http://{other.host}/v2/app/blobs/uploads/7"
        registry.faults += [("POST", "", hr.status(202, Location=url) if way == "place" else hr.redirect(url))]
        other.accepts = lambda a: a
        other.challenge = f'Bearer realm="http://{other.host}/token",service="x"'
        result = push(store, registry, record, auth={"username": "user", "password": "pass"})
        assert result.error == "unauthorized: authentication required"
        assert other.requests and not any("Authorization" in h for _, h in other.requests)
    finally:
        other.close()


def test_a_damaged_layer_is_not_sent(store, registry):
    record = load(store, Image(tar(("noise", NOISE)), pack=bytes))
    with open(store.path / "blobs/sha256" / record["layers"][0][7:], "r+b") as f:
        f.seek(1 << 20)
        f.write(b"damage")
    assert "is damaged on disk" in push(store, registry, record).error
    assert not registry.blobs


# ---------------------------------------------------------------- whole hosts

PASSWORD = "a secret"


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    """Two hosts that are no swarm, and a registry that speaks TLS and wants a password."""
    home = str(tmp_path_factory.mktemp("home"))
    lab = Lab(DOCKER_CONFIG=home + "/.docker")
    try:
        yield boot(lab, home)
    finally:
        lab.down()


def boot(lab, home):
    lab.run("registry", "start", "--tls", "--auth", "me:" + PASSWORD)
    lab.up(2)
    lab.home = home
    lab.registry = lab.run("registry", "address").stdout.strip()
    image = Image(tar(("etc/motd", "hello")), tar(("noise", NOISE)), pack=bytes)
    assert lab.api("h1").post("/images/load", image.docker_archive("mine:1")).status == 200
    return lab


def docker(hosts, host, *args, fails=False, stdin=None):
    env = {"DOCKER_HOST": "unix://" + hosts.socket(host), "HOME": hosts.home, "PATH": "/usr/bin:/bin"}
    done = subprocess.run(["docker", *args], env=env, text=True, input=stdin, capture_output=True, timeout=60,
                          check=False)
    assert (done.returncode != 0) == fails, f"docker {args}: {done.stdout}{done.stderr}"
    return done.stderr if fails else done.stdout


def digest_of(hosts, host, name):
    return json.loads(docker(hosts, host, "image", "inspect", name))[0]["RepoDigests"]


def test_one_logs_in_pushes_and_another_host_pulls_the_same(hosts):
    name = hosts.registry + "/team/mine:1"
    docker(hosts, "h1", "tag", "mine:1", name)
    assert "authentication required" in docker(hosts, "h1", "push", name, fails=True)
    login = ("login", "-u", "me", "--password-stdin", hosts.registry)
    assert "401 Unauthorized" in docker(hosts, "h1", *login, fails=True, stdin="wrong")
    assert "Login Succeeded" in docker(hosts, "h1", *login, stdin=PASSWORD)
    said = docker(hosts, "h1", "push", name)
    assert "1: digest: sha256:" in said
    docker(hosts, "h2", "pull", name)
    assert digest_of(hosts, "h1", name) == digest_of(hosts, "h2", name) != []
    assert digest_of(hosts, "h1", name)[0].split("@")[1] in said
    assert "does not exist locally" in docker(hosts, "h1", "push", hosts.registry + "/nobody", fails=True)
    assert "tag does not exist" in docker(hosts, "h1", "push", hosts.registry + "/team/mine:2", fails=True)


def test_what_was_packed_for_the_registry_is_kept_so(hosts):
    blobs = pathlib.Path(hosts.dir, "h1/data/image/blobs/sha256")
    wait_until(lambda: [b.read_bytes()[:2] for b in blobs.iterdir() if b.stat().st_size > 1 << 20] == [b"\x1f\x8b"],
               10)  # the plain one is gone
    hosts.daemon("h1", "restart")
    said = docker(hosts, "h1", "push", hosts.registry + "/team/mine:1")
    assert said.count("Layer already exists") == 2


def test_our_own_command_line_pushes_too(hosts):
    docker(hosts, "h1", "login", "-u", "me", "--password-stdin", hosts.registry, stdin=PASSWORD)
    for tag in "12":
        docker(hosts, "h1", "tag", "mine:1", f"{hosts.registry}/own:{tag}")
    said = hosts.swarm("h1", "push", "-a", hosts.registry + "/own").stdout
    assert "1: digest: sha256:" in said and "2: digest: sha256:" in said
    refused = hosts.swarm("h1", "push", hosts.registry + "/own:3", check=False)
    assert refused.returncode == 5 and "tag does not exist" in refused.stderr


def test_what_is_saved_is_loaded_by_another_host_and_by_skopeo(hosts, tmp_path):
    archive = str(tmp_path / "saved.tar")
    docker(hosts, "h1", "tag", "mine:1", "again:2")
    docker(hosts, "h1", "image", "save", "-o", archive, "mine:1", "again")
    with tarfile.open(archive) as saved:
        names = saved.getnames()
    assert len(names) == len(set(names)) == 7  # manifest, config, two layers; and three that list them
    assert docker(hosts, "h2", "load", "-i", archive).split("\n")[:2] == ["Loaded image: mine:1",
                                                                         "Loaded image: again:2"]
    one, other = (docker(hosts, host, "images", "-q", "--no-trunc", "again:2") for host in ("h1", "h2"))
    assert one == other
    for source in (f"docker-archive:{archive}:mine:1", f"oci-archive:{archive}:2"):
        subprocess.run(["skopeo", "copy", "-q", "--insecure-policy", source, f"dir:{tmp_path}/copy"], check=True)
        with open(tmp_path / "copy/manifest.json", encoding="utf-8") as f:
            assert json.load(f)["config"]["digest"] == one.strip()
    assert "No such image: nope:latest" in docker(hosts, "h1", "save", "mine:1", "nope", fails=True)


def jobs(hosts, host):
    return hosts.exec(host, "sh", "-c", "pgrep -c swarm-image || true").stdout.strip()


def test_a_name_goes_to_the_image_that_was_loaded_last(hosts):
    api = hosts.api("h1")
    for version in "1234":
        image = Image(tar(("version", version)))
        assert api.post("/images/load", image.docker_archive("again:1")).status == 200
        seen = api.get("/images/again:1/json").json
        assert (seen["Id"], seen["RepoTags"]) == (image.id, ["again:1"])


def test_who_stops_reading_costs_nothing_and_leaves_nothing(hosts):
    zeros = Image(tar(("big", random.Random(5).randbytes(64 << 20))), pack=bytes)
    api = hosts.api("h1")
    assert api.post("/images/load", zeros.docker_archive("big:1")).status == 200
    pid = hosts.exec("h1", "pgrep", "-o", "swarmd").stdout.strip()

    def memory_kb():
        status = hosts.exec("h1", "cat", f"/proc/{pid}/status").stdout
        return int(status.split("VmRSS:")[1].split()[0])

    before = memory_kb()
    idle = [socket.socket(socket.AF_UNIX) for _ in range(4)]
    for s in idle:
        s.connect(hosts.socket("h1"))
        s.sendall(b"GET /images/big:1/get HTTP/1.1\r\nHost: x\r\n\r\n")
        assert s.recv(12) == b"HTTP/1.1 200"
    time.sleep(1)
    assert jobs(hosts, "h1") == "4" and memory_kb() < before + 16 * 1024
    for s in idle:
        s.close()
    wait_until(lambda: jobs(hosts, "h1") == "0", 10)
    assert len(api.get("/images/big:1/get").body) > 64 << 20

"""The engine of swarm-build: its cache, mounts and confinement, and what a cancel or a crash leaves."""
import base64
import concurrent.futures
import contextlib
import glob
import http.client
import io
import json
import os
import socket
import subprocess
import tarfile
import threading
import urllib.parse

import pytest

from lib.furnished import busybox, registry_in
from lib.standalone import Docker
from lib.wait import wait_until

from image_tools import digest

FOREVER = "sleep 86399"
GATE = "--mount=type=cache,id=held,target=/c mkdir /c/closed; while [ -e /c/closed ]; do usleep 10000; done"
SILENT_SERVER = """
import socket
socket.setdefaulttimeout(60)
server = socket.create_server(("127.0.0.1", 0))
print(server.getsockname()[1], flush=True)
client, _ = server.accept()
print("connected", flush=True)
while client.recv(4096):
    pass
print("closed")
"""


def tar_of(files):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for name, text in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text.encode())
            archive.addfile(entry, io.BytesIO(text.encode()))
    return out.getvalue()


def header_of(secrets):
    encoded = {name: base64.b64encode(text.encode()).decode() for name, text in (secrets or {}).items()}
    return base64.urlsafe_b64encode(json.dumps(encoded).encode()).decode()


class Built:
    def __init__(self, answer):
        lines = [json.loads(line) for line in answer.text.splitlines()]
        self.output = "".join(line.get("stream", "") for line in lines)
        self.error = "".join(line.get("error") or line.get("message", "") for line in lines)
        self.id = next((line["aux"]["ID"] for line in lines if "ID" in line.get("aux", {})), None)


class Host:
    def __init__(self, lab, image):
        self.lab, self.image, self.api = lab, image, lab.api("h1", 120)
        self.docker = Docker(lab, "h1", image)
        self.data = f"{lab.dir}/h1/data"

    def request(self, steps, files, query):
        context = tar_of({"Dockerfile": steps.replace("$BOX", self.image), **(files or {})})
        return "/build?" + urllib.parse.urlencode({"dialect": "buildkit", **query}), context

    def attempt(self, steps, files=None, secrets=None, **query):
        return Built(self.api.post(*self.request(steps, files, query), {"X-Build-Secrets": header_of(secrets)}))

    def build(self, steps, files=None, secrets=None, **query):
        built = self.attempt(steps, files, secrets, **query)
        assert built.id is not None, built.output + built.error
        return built

    def begin(self, steps, sent=None, secrets=None):
        """A client that sends the first `sent` bytes of its context and reads nothing; closing it cancels the build."""
        target, context = self.request(steps, None, {})
        client = socket.socket(socket.AF_UNIX)
        client.settimeout(60)
        client.connect(self.lab.socket("h1"))
        head = (f"POST {target} HTTP/1.1\r\nHost: h\r\nX-Build-Secrets: {header_of(secrets)}\r\n"
                f"Content-Length: {len(context)}\r\n\r\n")
        client.sendall(head.encode() + context[:sent])
        return client

    def begin_endless(self, steps):
        """A build whose last step has begun and never ends."""
        client = self.begin(f"{steps}\nRUN {FOREVER}")
        wait_until(lambda: self.has_process(FOREVER), 60, "the step runs")
        return client

    def has_process(self, command):
        return self.lab.exec("h1", "pgrep", "-fx", f"(.*/)?{command}", check=False).returncode == 0

    def read(self, built, path):
        return self.docker("run", "--rm", "--network", "none", built.id, "cat", path)

    def top_layer(self, built):
        diff_id = self.api.get(f"/images/{built.id}/json").json["RootFS"]["Layers"][-1]
        with tarfile.open(f"{self.data}/image/blobs/sha256/{diff_id[7:]}") as layer:
            return sorted(name.strip("./") for name in layer.getnames() if name.strip("./"))

    def cache(self):
        return self.api.get("/system/df?type=build-cache").json["BuildCache"]

    def layers(self):
        return set(os.listdir(f"{self.data}/image/layers"))

    def empty(self):
        """Removes every built image and the cache, and waits until only the base image's layers are left."""
        kept = len(self.api.get(f"/images/{self.image}/json").json["RootFS"]["Layers"])
        self.docker("image", "prune", "-f")
        wait_until(lambda: self.api.post("/build/prune?all=1").status == 200 and not self.cache(), 30, "an empty cache")
        wait_until(lambda: len(self.layers()) == kept, 30, "the layers are collected")

    def files_with(self, text):
        """Of the data root, the exec root and the daemon's log."""
        return self.lab.exec("h1", "grep", "-rlsD", "skip", text, self.data, "/run/swarm",
                             f"{self.lab.dir}/h1/daemon.log", check=False).stdout

    def workspaces(self):
        return glob.glob(f"{self.data}/build/tmp/*")

    def kill_builder(self):
        self.lab.exec("h1", "kill", "-KILL", self.lab.exec("h1", "pgrep", "-nx", "swarm-build").stdout.strip())

    @contextlib.contextmanager
    def held(self, steps, **options):
        """Builds `steps` in the background. Yields the future once a RUN waits at GATE, and then lets it pass."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            building = pool.submit(self.attempt, steps, **options)
            gate = wait_until(lambda: glob.glob(f"{self.data}/build/cache/*/files/closed"), 60, "the step waits")[0]
            try:
                yield building
            finally:
                os.rmdir(gate)

    def wait_until_clean(self):
        wait_until(lambda: not self.has_process(FOREVER), 30, "the step is killed")
        wait_until(lambda: not os.listdir(f"{self.data}/containers"), 30, "its container is removed")
        wait_until(lambda: not self.workspaces(), 30, "its files are deleted")


@pytest.fixture(scope="module")
def host(lab):
    lab.run("registry", "start")
    lab.up(1)
    made = Host(lab, lab.image("box:v1", "/www/index.html=from the image", "/gone=x"))
    made.docker("pull", made.image)
    return made


RANDOM = "cat /proc/sys/kernel/random/uuid"


def test_an_unchanged_build_gives_the_same_image_also_after_a_restart(host):
    steps = (f"FROM $BOX\nRUN {RANDOM} >/first\nWORKDIR /w\nCOPY a .\n"
             f"RUN {RANDOM} >/second && rm /gone\nRUN true\nENV A=b")
    first = host.build(steps, {"a": "1", "unused": "1"})
    assert host.build(steps, {"a": "1", "unused": "2"}).id == first.id
    changed = host.build(steps, {"a": "2"})
    assert host.read(changed, "/first") == host.read(first, "/first")
    assert host.read(changed, "/second") != host.read(first, "/second")
    host.docker("rmi", first.id, changed.id)
    host.lab.daemon("h1", "restart")
    again = host.build(steps, {"a": "1"})
    assert again.id == first.id and host.read(again, "/w/a") == "1"
    assert host.read(host.build(steps, {"a": "1"}, nocache=1), "/first") != host.read(again, "/first")


def test_a_run_that_adds_no_layer_still_invalidates_the_steps_after_it(host):
    steps = """FROM $BOX AS compiled
RUN --mount=target=/src --mount=type=cache,target=/out cp /src/main /out/program
FROM compiled
RUN --mount=type=cache,target=/out cp /out/program /program
"""
    for text in ("first", "second"):
        assert host.read(host.build(steps, {"main": text}), "/program") == text
    edited = [host.build(f"FROM $BOX\nRUN echo {n}\nRUN {RANDOM} >/fetched") for n in range(2)]
    assert host.read(edited[0], "/fetched") != host.read(edited[1], "/fetched")


def test_by_the_classic_rules_files_and_directories_replace_each_other(host):
    steps = "FROM $BOX\nRUN mkdir -p /x/a/old && touch /x/a/old/f /x/b\nCOPY new /x"
    files = {"new/a": "file", "new/b/c": "below"}
    assert "remove that first" in host.attempt(steps, files).error
    built = host.build(steps, files, dialect="classic")
    assert (host.read(built, "/x/a"), host.read(built, "/x/b/c")) == ("file", "below")


def test_the_user_of_a_workdir_may_be_added_later(host):
    steps = "FROM $BOX\nUSER late\nWORKDIR /w\nCOPY passwd /etc/\nRUN echo user $(id -u) owner $(stat -c %u .)"
    assert "user 77 owner 0" in host.build(steps, {"passwd": "late:x:77:77::/:/bin/sh\n"}).output


def test_independent_stages_run_at_once_and_unused_ones_never(host):
    meet = ("RUN --mount=type=cache,id=meet,target=/c "
            "touch /c/{0}; until [ -e /c/{1} ]; do usleep 10000; done; echo {0} >/{0}")
    built = host.build("\n".join(["FROM $BOX AS a", meet.format("a", "b"), "FROM $BOX AS b", meet.format("b", "a"),
                                  "FROM $BOX AS unused", "RUN false", "FROM a", "COPY --from=b /b /b"]))
    assert host.read(built, "/b") == "b"


def test_concurrent_builds_execute_a_common_step_once_and_take_turns_at_a_locked_cache(host):
    steps = (f"FROM $BOX\nRUN {RANDOM} >/common\n"
             "RUN --mount=type=cache,target=/c,sharing=locked "
             "mkdir /c/mine && usleep 50000 && rmdir /c/mine && echo {} >/own")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        images = list(pool.map(lambda n: host.build(steps.format(n)), range(4)))
    layers = [host.api.get(f"/images/{built.id}/json").json["RootFS"]["Layers"] for built in images]
    assert len({each[-2] for each in layers}) == 1 and len({each[-1] for each in layers}) == 4


def test_mounts_are_there_for_their_step_and_in_no_layer(host):
    steps = """FROM $BOX AS tools
RUN mkdir /tools && echo tool >/tools/t
FROM $BOX
RUN --mount=type=cache,target=/var/cache/x --mount=type=tmpfs,target=/scratch --mount=source=src,target=/ro \\
    --mount=source=src,target=/rw,rw --mount=from=tools,source=/tools,target=/opt/tools \\
    --mount=type=secret,id=key --mount=type=secret,id=key,env=KEY --mount=type=secret,id=absent <<END
#!/bin/sh -e
echo x >>/var/cache/x/count; touch /scratch/x /rw/x
if touch /ro/x || [ -e /ro/x ] || [ -e /run/secrets/absent ]; then exit 9; fi
[ "$KEY" = "$(cat /run/secrets/key)" ]
echo $(cat /ro/f /opt/tools/t) ${#KEY} $(wc -l </var/cache/x/count) >/seen
END
"""
    secrets = {"key": "the-secret-word"}
    built = host.build(steps, {"src/f": "one\n"}, secrets)
    assert host.read(built, "/seen") == "one tool 15 1" and host.top_layer(built) == ["seen"]
    assert host.read(host.build(steps, {"src/f": "two\n"}, secrets), "/seen") == "two tool 15 2"
    assert host.files_with(secrets["key"]) == ""
    missing = host.attempt("FROM $BOX\nRUN --mount=type=secret,id=key,required true")
    assert "secret key: not found" in missing.error


def test_the_mount_options_of_buildah_take_effect(host):
    steps = """FROM $BOX
RUN echo app:x:70:71::/:/bin/sh >>/etc/passwd && mkdir -m 777 /out && mkdir /full && echo kept >/full/f
USER app
RUN --mount=source=src,target=/owned,U,Z,rshared --mount=type=cache,target=/cache,U,mode=700,nosuid,noexec \\
    --mount=source=src,target=/inert,nosuid,nodev,noexec,bind-nonrecursive,consistency=cached \\
    --mount=type=tmpfs,target=/scratch,tmpfs-mode=1770,noexec --mount=type=tmpfs,target=/sealed,ro \\
    --mount=type=tmpfs,target=/full,tmpcopyup --mount=type=tmpfs,target=/new,tmpcopyup <<END
#!/bin/sh -e
touch /cache/x /full/gone /new/gone
if touch /owned/x || touch /sealed/x; then exit 9; fi
echo $(stat -c %u:%g /owned /owned/f /cache /inert/f) $(stat -c %a /cache /scratch /new) $(cat /full/f) \\
    $(grep 'nosuid.*noexec' /proc/mounts | grep -Eo ' /(owned|cache|inert|scratch|new) ' | sort) >/out/seen
END
"""
    built = host.build(steps, {"src/f": "one\n"})
    assert host.read(built, "/out/seen") == "70:71 70:71 70:71 0:0 700 1770 1777 kept /cache /inert /scratch"
    assert host.top_layer(built) == ["out", "out/seen"]
    host.build("FROM $BOX AS theirs\nRUN mkdir /d && touch /d/f && chown -R 70 /d\n"
               "FROM $BOX\nRUN --mount=from=theirs,source=/d,target=/d,U [ $(stat -c %u /d/f) = 0 ]")
    assert "tmpfs-mode is not an option of type=cache" in \
        host.attempt("FROM $BOX\nRUN --mount=type=cache,target=/c,tmpfs-mode=700 true").error


def test_a_secret_is_in_no_file_of_the_host_while_its_step_runs(host):
    steps = f"FROM $BOX\nRUN --mount=type=secret,id=key,env=KEY,target=/key,required {GATE}"
    with host.held(steps, secrets={"key": "a-word-in-memory"}) as building:
        assert host.files_with("a-word-in-memory") == ""
    assert building.result().id is not None


def test_links_in_the_source_of_a_mount_or_a_copy_stay_inside_their_stage(host):
    outside = f"{host.lab.dir}/h1/outside"
    os.mkdir(outside)
    os.mkdir(f"{outside}/of-the-host")
    links = f"FROM $BOX AS links\nRUN ln -s {outside} /absolute && ln -s {'../' * 20}{outside} /relative"
    uses = ["RUN --mount=from=links,source=/{},target=/m ls /m", "RUN --mount=from=links,source=/{},target=/m,rw ls /m",
            "RUN --mount=type=cache,from=links,source=/{},target=/m ls /m", "COPY --from=links /{} /m\nRUN ls /m"]
    steps = [use.format(name) for use in uses for name in ("absolute", "relative")]
    for step in steps:
        dangling = host.attempt(f"{links}\nFROM $BOX\n{step}")
        assert dangling.id is None and "of-the-host" not in dangling.output, step
    output = host.build("\n".join([f"{links} && mkdir -p {outside}/of-the-stage", "FROM $BOX", *steps])).output
    assert output.count("of-the-stage\n") == len(steps) + 1 and "of-the-host" not in output


def test_a_step_is_a_confined_container_with_the_builds_network_and_limits(host):
    facts = "grep -E '^(CapEff|Seccomp):' /proc/self/status; cut -c1-11 /proc/self/uid_map | wc -l"
    built = host.build(f"""FROM $BOX
RUN ({facts}) >/facts && ping -c 1 127.0.0.1 && ! mount -t tmpfs x /www
RUN grep -q '10.1.2.3.*db' /etc/hosts && [ $(ulimit -n) = 123 ] && df /dev/shm | grep -q ' 2048 ' && ip link show eth0
RUN --network=none ! ip link show eth0
WORKDIR /home/u
RUN chown 1234:56 .
USER 1234:56
RUN touch mine && [ $(id -u):$(id -g):$PWD = 1234:56:/home/u ]
RUN stat -c %u:%g mine | grep -x 1234:56
""", extrahosts="db:10.1.2.3", shmsize=2 << 20, ulimits=json.dumps([{"Name": "nofile", "Soft": 123, "Hard": 123}]))
    assert host.read(built, "/facts") == host.docker.once(facts)
    privileged = host.attempt("FROM $BOX\nRUN --security=insecure true", allow="security.insecure")
    assert "security-insecure" in privileged.error
    assert "--allow network.host" in host.attempt("FROM $BOX\nRUN --network=host true").error


def test_a_step_reaches_containers_of_a_named_network_by_name(host):
    host.docker("network", "create", "builds")
    host.docker.start("web", "exec httpd -f -h /www", "--network", "builds")
    built = host.build("FROM $BOX\nRUN until wget -qO /got http://web/; do usleep 50000; done", networkmode="builds")
    assert host.read(built, "/got") == "from the image"
    host.docker("rm", "-f", "web")
    wait_until(lambda: host.docker.attempt("network", "rm", "builds").returncode == 0, 30, "the step has left")
    assert "builds not found" in host.attempt("FROM $BOX\nRUN echo gone", networkmode="builds").error


def test_an_error_names_its_line_and_step_and_the_steps_before_it_stay_cached(host):
    steps = f"FROM $BOX\nRUN {RANDOM} # kept\n\nRUN echo last words; exit 3"
    failed = host.attempt(steps)
    assert "Dockerfile:4" in failed.error and "exit 3" in failed.error and "last words" in failed.output
    assert "Using cache" in host.attempt(steps).output
    assert "/no/such" in host.attempt('FROM $BOX\nRUN ["/no/such"]').error
    host.wait_until_clean()


def test_a_canceled_build_leaves_no_container_or_file(host):
    images = host.docker("images", "-aq")
    with host.begin_endless("FROM $BOX\nRUN echo canceled >/x"):
        assert host.docker("ps", "-aq") == ""
        assert host.api.post("/build/prune?all=1").status == 200
        assert [record["InUse"] for record in host.cache()] == [True]
    host.wait_until_clean()
    assert host.docker("images", "-aq") == images


def test_a_client_may_go_while_it_sends_its_context(host):
    with host.begin("FROM $BOX", sent=2000):
        wait_until(host.workspaces, 30, "the context is being unpacked")
    host.wait_until_clean()


@pytest.mark.parametrize("steps", ["FROM {}/base", "FROM scratch\nADD http://{}/file /",
                                   "FROM scratch\nADD http://{}/a.git /"], ids=["pull", "download", "clone"])
def test_a_client_may_go_while_a_server_is_silent_and_no_login_is_on_disk(host, steps):
    token = "a-token-for-the-server"
    secrets = {"GIT_AUTH_HEADER": token, "HTTP_AUTH_HEADER_127.0.0.1": token}
    with host.lab.popen("exec", "h1", "/usr/bin/python3", "-c", SILENT_SERVER, stdout=subprocess.PIPE) as server:
        with host.begin(steps.format(f"127.0.0.1:{int(server.stdout.readline())}"), secrets=secrets):
            assert server.stdout.readline() == "connected\n"
            assert host.files_with(token) == ""
        assert server.stdout.readline() == "closed\n"
        host.wait_until_clean()


def test_a_client_that_stops_reading_holds_up_no_other(host):
    steps = "FROM $BOX\nRUN --mount=type=cache,id=first,target=/c if mkdir /c/taken; then yes; fi"
    with host.begin(steps):
        wait_until(lambda: glob.glob(f"{host.data}/build/cache/*/files/taken"), 60, "the step writes")
        host.build(steps)
    host.wait_until_clean()


def test_a_builder_that_dies_before_it_answers_is_named(host):
    with host.begin("FROM $BOX", sent=2000) as client:
        wait_until(host.workspaces, 30, "the context is being unpacked")
        host.kill_builder()
        answer = http.client.HTTPResponse(client)
        answer.begin()
        assert answer.status == 503 and b"no answer from swarm-build" in answer.read()
    host.wait_until_clean()


@pytest.mark.parametrize("victim", ["swarm-build", "kill9", "stop"])
def test_a_crash_leaves_no_container_mount_or_held_layer(host, victim):
    mounts = host.lab.exec("h1", "cat", "/proc/1/mounts").stdout
    with host.begin_endless(f"FROM $BOX\nRUN --mount=type=cache,target=/c echo {victim} | tee /c/x >/x"):
        if victim != "swarm-build":
            host.lab.daemon("h1", victim)
            assert victim == "kill9" or not host.has_process(FOREVER)
            wait_until(lambda: not host.has_process("swarm-build"), 30, "swarm-build follows")
            host.lab.daemon("h1", "start")
        else:
            host.kill_builder()
        host.wait_until_clean()
    assert host.lab.exec("h1", "cat", "/proc/1/mounts").stdout == mounts
    host.empty()
    wait_until(lambda: not glob.glob(f"{host.data}/build/*/*"), 30, "its files are deleted")


def test_a_prune_frees_what_no_image_needs(host):
    host.empty()
    steps = f"FROM $BOX AS maker\nRUN {RANDOM} >/a; head -c 100000 /dev/zero >/big\nFROM $BOX\nCOPY --from=maker /a /a"
    built = host.build(steps)
    unshared, shared = sorted(host.cache(), key=lambda record: record["Shared"])
    assert unshared["Size"] > 100000 and not unshared["Shared"] and shared["Shared"]
    assert host.api.post('/build/prune?filters={"until":["1h"]}').json["SpaceReclaimed"] == 0
    layers = len(host.layers())
    assert wait_until(lambda: host.api.post("/build/prune").json["CachesDeleted"], 30) == [unshared["ID"]]
    wait_until(lambda: len(host.layers()) == layers - 1, 30, "the layer is collected")
    assert len(host.read(built, "/a")) == 36


def test_a_base_image_that_is_removed_during_a_build_stays_until_its_end(host):
    base = host.build(f"FROM $BOX\nRUN {RANDOM} >/base")
    word = host.read(base, "/base")
    wait_until(lambda: host.api.post("/build/prune?all=1").status == 200 and not host.cache(), 30, "an empty cache")
    steps = f"FROM {base.id}\nRUN --mount=type=cache,id=gate,target=/c until [ -e /c/open ]; do usleep 10000; done"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        building = pool.submit(host.build, steps)
        gate = wait_until(lambda: glob.glob(f"{host.data}/build/cache/*/files"), 60, "the step's cache mount")[0]
        try:
            host.docker("rmi", base.id)
            host.api.post("/build/prune?all=1")
            host.docker.once("true")  # its removal starts a collection
        finally:
            os.mkdir(f"{gate}/open")
        assert host.read(building.result(), "/base") == word


def test_a_build_fails_if_a_stage_that_it_copies_from_cannot_be_stored(host):
    layers = f"{host.data}/image/layers"
    steps = f"FROM $BOX AS maker\nRUN {RANDOM} >/a\nRUN {GATE}\nFROM scratch\nCOPY --from=maker /a /a"
    with host.held(steps) as building:
        host.lab.exec("h1", "mount", "--bind", layers, layers)  # no rename crosses a mount
        try:
            assert "cannot store the layers" in host.attempt(f"FROM $BOX\nRUN {RANDOM} >/unstored").error
        finally:
            host.lab.exec("h1", "umount", "--lazy", layers)
    assert "cannot store the layers" in building.result().error
    host.wait_until_clean()


def test_daemon_json_bounds_the_cache_and_an_idle_builder_exits(host):
    host.empty()
    config = {"builder": {"gc": {"enabled": True, "defaultKeepStorage": "300KB"}}}
    host.lab.exec("h1", "sh", "-c", "cd /etc/swarm && jq -s add daemon.json - >new && mv new daemon.json",
                  stdin=json.dumps(config))
    host.lab.daemon("h1", "restart")
    host.attempt("FROM $BOX\n" + "".join(f"RUN head -c 100000 /dev/urandom >/{n}\n" for n in "abc") + "RUN false")
    wait_until(lambda: not host.has_process("swarm-build"), 60, "swarm-build exits", 0.5)
    assert [record["Description"] for record in host.cache()] == ["RUN head -c 100000 /dev/urandom >/a"]


def test_a_client_may_go_while_the_signatures_of_its_base_image_do_not_come(host):
    lab, image, answer = host.lab, busybox(), threading.Event()
    referrers = f"/v2/base/referrers/{digest(image.manifest_bytes())}"
    with contextlib.closing(registry_in(lab, "h1")) as registry:
        registry.serve("base", "1", image)
        registry.route(referrers, lambda _: answer.wait())
        host.docker("pull", f"{registry.host}/base:1")
        lab.form_cluster(managers=("h1",))
        key = f"{lab.dir}/h1/key.pub"
        lab.exec("h1", "sh", "-c", f"openssl ecparam -name prime256v1 -genkey | openssl ec -pubout >{key}")
        policy = {"registries": [registry.host], "keys": [{"name": "k", "file": key}],
                  "rules": [{"repositories": [f"{registry.host}/*"], "keys": ["k"]}]}
        lab.swarm("h1", "trust", "set", "-", stdin=json.dumps(policy))
        wait_until(lambda: host.docker.attempt("run", "--rm", host.image, "true").returncode != 0, 30, "a refusal")
        try:
            with host.begin(f"FROM {registry.host}/base:1"):
                wait_until(lambda: registry.asked(referrers), 30, "the signatures are looked up")
            host.wait_until_clean()
            assert host.has_process("swarm-image signatures.*"), "the build has waited for the lookup to time out"
        finally:
            answer.set()

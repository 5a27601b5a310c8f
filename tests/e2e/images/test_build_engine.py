"""The engine of swarm-build: its cache, mounts and confinement, and what a cancel or a crash leaves."""
import base64
import concurrent.futures
import glob
import io
import json
import os
import socket
import tarfile
import urllib.parse

import pytest

from lib.standalone import Docker
from lib.wait import wait_until

FOREVER = "sleep 86399"


def tar_of(files):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for name, text in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text.encode())
            archive.addfile(entry, io.BytesIO(text.encode()))
    return out.getvalue()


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
        encoded = {name: base64.b64encode(text.encode()).decode() for name, text in (secrets or {}).items()}
        headers = {"X-Build-Secrets": base64.urlsafe_b64encode(json.dumps(encoded).encode()).decode()}
        return Built(self.api.post(*self.request(steps, files, query), headers))

    def build(self, steps, files=None, secrets=None, **query):
        built = self.attempt(steps, files, secrets, **query)
        assert built.id is not None, built.output + built.error
        return built

    def begin_endless(self, steps):
        """A build whose last step has begun and never ends; closing the socket cancels it."""
        target, context = self.request(f"{steps}\nRUN {FOREVER}", None, {})
        client = socket.socket(socket.AF_UNIX)
        client.connect(self.lab.socket("h1"))
        head = f"POST {target} HTTP/1.1\r\nHost: h\r\nContent-Length: {len(context)}\r\n\r\n"
        client.sendall(head.encode() + context)
        wait_until(lambda: self.has_process(FOREVER), 60, "the step runs")
        return client

    def has_process(self, command):
        return self.lab.exec("h1", "pgrep", "-fx", f"(.*/)?{command}", check=False).returncode == 0

    def read(self, built, path):
        return self.docker("run", "--rm", "--network", "none", built.id, "cat", path)

    def top_layer(self, built):
        digest = self.api.get(f"/images/{built.id}/json").json["RootFS"]["Layers"][-1]
        with tarfile.open(f"{self.data}/image/blobs/sha256/{digest[7:]}") as layer:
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

    def wait_until_clean(self):
        wait_until(lambda: not self.has_process(FOREVER), 30, "the step is killed")
        wait_until(lambda: not os.listdir(f"{self.data}/containers"), 30, "its container is removed")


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
    assert host.lab.exec("h1", "grep", "-rlsD", "skip", secrets["key"], host.data, check=False).stdout == ""
    missing = host.attempt("FROM $BOX\nRUN --mount=type=secret,id=key,required true")
    assert "secret key: not found" in missing.error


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
    wait_until(lambda: not glob.glob(f"{host.data}/build/tmp/*"), 30, "its files are deleted")
    assert host.docker("images", "-aq") == images


@pytest.mark.parametrize("victim", ["swarm-build", "swarmd"])
def test_a_crash_leaves_no_container_mount_or_held_layer(host, victim):
    mounts = host.lab.exec("h1", "cat", "/proc/1/mounts").stdout
    with host.begin_endless(f"FROM $BOX\nRUN --mount=type=cache,target=/c echo {victim} | tee /c/x >/x"):
        if victim == "swarmd":
            host.lab.daemon("h1", "kill9")
            wait_until(lambda: not host.has_process("swarm-build"), 30, "swarm-build follows")
            host.lab.daemon("h1", "start")
        else:
            host.lab.exec("h1", "kill", "-KILL", host.lab.exec("h1", "pgrep", "-x", "swarm-build").stdout.strip())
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


def test_daemon_json_bounds_the_cache_and_an_idle_builder_exits(host):
    host.empty()
    config = {"builder": {"gc": {"enabled": True, "defaultKeepStorage": "300KB"}}}
    host.lab.exec("h1", "sh", "-c", "cd /etc/swarm && jq -s add daemon.json - >new && mv new daemon.json",
                  stdin=json.dumps(config))
    host.lab.daemon("h1", "restart")
    host.attempt("FROM $BOX\n" + "".join(f"RUN head -c 100000 /dev/urandom >/{n}\n" for n in "abc") + "RUN false")
    wait_until(lambda: not host.has_process("swarm-build"), 60, "swarm-build exits", 0.5)
    assert [record["Description"] for record in host.cache()] == ["RUN head -c 100000 /dev/urandom >/a"]

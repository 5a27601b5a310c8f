"""Services and containers keep the image that they run, whatever has become of its tag."""

import json
import shutil

import pytest

from lib.docker_swarm import PATIENCE_S, DockerSwarm, Release, release_of_sid
from lib.host_programs import Image, program, tar
from lib.lab import Lab
from lib.wait import wait_until

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


@pytest.fixture(params=["debian", "containerd"])
def swarm(request):
    lab = Lab()
    try:
        release = Release() if request.param == "debian" else release_of_sid(request.param)
        s = DockerSwarm(lab, managers=1, workers=1, release=release)
        lab.run("registry", "start")
        s.registry = lab.image("any:1").split("/")[0]
        for host in s.hosts:
            lab.exec(host, "sh", "-c", "mkdir -p /etc/docker; cat >/etc/docker/daemon.json",
                     stdin=json.dumps({"insecure-registries": [s.registry]}))
        s.form()
        yield s
    finally:
        lab.down()


def build(swarm, host, tag, version):
    layer = tar(program(shutil.which("busybox"), "bin/busybox"), ("version", version), ("tag", tag))
    image = Image(layer, pack=bytes, config={"Cmd": ["busybox", "sleep", "9999"], "StopSignal": "SIGKILL"})
    swarm.docker(host, "load", "-q", stdin=image.docker_archive(tag))


def versions(swarm, name):
    """Of the running containers with that name, in the order of their hosts."""
    return [swarm.docker(host, "exec", container, "busybox", "cat", "/version")
            for host in swarm.hosts for container in swarm.docker(host, "ps", "-qf", f"name={name}").split()]


def test_what_runs_moves_and_returns_as_the_same_version(swarm):
    pulled = f"{swarm.registry}/pulled:latest"
    build(swarm, "h1", pulled, "1")
    swarm.docker("h1", "push", pulled)
    swarm.docker("h2", "pull", pulled)
    for host in swarm.hosts:
        for tag, version in {"rebuilt:latest": "1", "untagged:1": "1", "own:1": host, "mixed:1": host}.items():
            build(swarm, host, tag, version)
    on_h2 = ("--constraint", "node.hostname==h2", "--mount", "src={{.Service.Name}},dst=/data")
    for name, *rest in (("ledger", *on_h2, "rebuilt"), ("pulled", *on_h2, pulled),
                        *((name, "--mode=global", f"{name}:1") for name in ("untagged", "own", "mixed"))):
        swarm.docker("h1", "service", "create", "-d", "--no-resolve-image", "--name", name, *rest)
    swarm.docker("h2", "run", "-d", "--name", "solo", "rebuilt")
    swarm.run_client("h2", swarm.release.compose, "-p", "blog", "-f", "-", "up", "-d",
                     stdin=b"{version: '3', services: {web: {image: rebuilt}}}")
    expected = {"ledger": ["1"], "pulled": ["1"], "solo": ["1"], "blog": ["1"], "untagged": ["1", "1"],
                "own": ["h1", "h2"], "mixed": ["h1", "h2"]}
    for name, wanted in expected.items():
        wait_until(lambda: versions(swarm, name) == wanted, PATIENCE_S, f"{name} runs", 1)

    for host, tag in (("h2", "rebuilt:latest"), ("h2", "mixed:1"), ("h1", pulled)):
        build(swarm, host, tag, "2")
    swarm.docker("h1", "push", pulled)
    swarm.on_all(lambda host: swarm.docker(host, "rmi", "-f", "untagged:1"))
    swarm.prepare()
    refused = swarm.migrate("h1", "--yes", check=False)
    assert refused.returncode == 1 and "service mixed: its tasks run different images" in refused.stdout
    swarm.docker("h1", "service", "rm", "mixed")
    del expected["mixed"]

    said = swarm.migrate("h1", "--yes").stdout
    assert {name: versions(swarm, name) for name in expected} == expected
    assert [name for name in expected if f"service {name} is pinned" in said] == ["ledger", "pulled", "untagged"]

    swarm.migrate("h1", "rollback", "--yes")
    assert {name: versions(swarm, name) for name in expected} == expected

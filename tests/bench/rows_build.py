"""The rows about building an image of ten small steps, beside both builders of Docker Engine."""
import os
import pathlib
import subprocess
import tempfile

from daemons import IMAGE, KINDS, Swarm, at_once, elapsed, image_archive
from machine import BUILD, rounds
from table import Row, Series

ROUNDS = rounds(5)
DOCKER = "/usr/bin/docker"  # Debian's, which needs no buildx for BuildKit
DOCKERFILE = f"""FROM {IMAGE}
WORKDIR /app
COPY manifest .
RUN ["/bin/busybox", "cp", "manifest", "installed"]
ENV MODE=production
COPY src src
RUN ["/bin/busybox", "cp", "-r", "src", "compiled"]
RUN ["/bin/busybox", "rm", "-r", "src"]
COPY config /etc/app.conf
RUN ["/bin/busybox", "chmod", "600", "/etc/app.conf"]
CMD ["/bin/sleep", "1"]
"""
# The name in the table: the daemon, the client, and DOCKER_BUILDKIT.
BUILDERS = {"ours": ("ours", os.path.join(BUILD, "bin", "swarm"), "0"),
            "ours with docker": ("ours", DOCKER, "1"),
            "Docker classic": ("docker", DOCKER, "0"),
            "Docker BuildKit": ("docker", DOCKER, "1")}


def _write_context(root: pathlib.Path, salt: str) -> None:
    """With a new `salt` no step after WORKDIR is cached."""
    (root / "src").mkdir(exist_ok=True)
    (root / "Dockerfile").write_text(DOCKERFILE)
    for name in ("manifest", "config", *(f"src/{i}" for i in range(20))):
        (root / name).write_text(f"{name} {salt}\n" * 50)


def _build(hosts: dict[str, Swarm], builder: str, root: pathlib.Path, *flags: str) -> str:
    kind, client, buildkit = BUILDERS[builder]
    done = subprocess.run([client, "-H", "unix://" + hosts[kind].endpoint("h1"), "build", "-q", *flags, str(root)],
                          env={**os.environ, "DOCKER_BUILDKIT": buildkit}, capture_output=True, text=True,
                          timeout=120, check=False)
    assert done.returncode == 0, f"{builder}: {done.stderr}"
    return done.stdout.strip()


def _start(host: Swarm) -> None:
    host.hosts.up(1)
    host.client("h1").ok("POST", "/images/load?quiet=1", image_archive(), content_type="application/x-tar")


def build() -> list[Row]:
    hosts = {kind: Swarm(kind, 1) for kind in KINDS}
    cold: dict[str, list[float]] = {builder: [] for builder in BUILDERS}
    unchanged: dict[str, list[float]] = {builder: [] for builder in BUILDERS}
    try:
        at_once(_start, hosts)
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            for number in range(ROUNDS):
                for builder in BUILDERS:
                    ids: list[str] = []
                    _write_context(root, f"{builder} {number}")
                    cold[builder].append(elapsed(lambda: ids.append(_build(hosts, builder, root, "--no-cache"))))
                    unchanged[builder].append(elapsed(lambda: ids.append(_build(hosts, builder, root))))
                    assert ids[0] == ids[1], f"{builder}: an unchanged build gave another image"
    finally:
        at_once(lambda host: host.hosts.down(), hosts)
    pairs = [("swarm build", "ours", "Docker classic"), ("swarm build", "ours", "Docker BuildKit"),
             ("docker build with BuildKit", "ours with docker", "Docker BuildKit")]
    return [Row(f"{client} of 10 steps, {state}", "s", Series(samples[ours]), Series(samples[peer]), peer,
                target if ours == "ours" else "")
            for state, samples, target in (("cold", cold, "0.3 ×"), ("unchanged", unchanged, "0.5 ×"))
            for client, ours, peer in pairs]


ROWS = {"build": build}

"""The rows about building an image of ten small steps, beside both builders of Docker Engine."""
import pathlib
import subprocess
import tempfile

import peers
from daemons import IMAGE, KINDS, Swarm, elapsed, image_archive, started
from faults import attempt, series
from machine import program, rounds
from table import Row, Series

ROUNDS = rounds(5)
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
BUILDERS = {"ours": ("ours", "swarm", "0"),
            "ours with docker": ("ours", "docker", "1"),
            "Docker classic": ("docker", "docker", "0"),
            "Docker BuildKit": ("docker", "docker", "1")}


def _write_context(root: pathlib.Path, salt: str) -> None:
    """With a new `salt` no step after WORKDIR is cached."""
    (root / "src").mkdir(exist_ok=True)
    (root / "Dockerfile").write_text(DOCKERFILE)
    for name in ("manifest", "config", *(f"src/{i}" for i in range(20))):
        (root / name).write_text(f"{name} {salt}\n" * 50)


def _build_twice(command: list[str], env: dict[str, str]) -> tuple[float, float]:
    """The seconds of a cold build, and of an unchanged one."""
    ids = []

    def build_once(*flags: str) -> None:
        done = subprocess.run([*command, *flags], env=env, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, f"{command[0]}: {done.stderr}"
        ids.append(done.stdout.strip())
    seconds = elapsed(lambda: build_once("--no-cache")), elapsed(build_once)
    assert ids[0] and ids[0] == ids[1], f"{command[0]}: an unchanged build gave another image"
    return seconds


def _start(host: Swarm) -> None:
    host.hosts.up(1)
    host.client("h1").ok("POST", "/images/load?quiet=1", image_archive(), content_type="application/x-tar")


def build() -> list[Row]:
    took: dict[str, list[tuple[float, float]]] = {builder: [] for builder in BUILDERS}
    with started([Swarm(kind, 1) for kind in KINDS], _start) as hosts, \
            tempfile.TemporaryDirectory() as folder, tempfile.TemporaryDirectory() as home:
        docker, env = peers.docker(home)
        clients = {"swarm": program("swarm"), "docker": docker}
        for number in range(ROUNDS):
            for builder, (kind, client, buildkit) in BUILDERS.items():
                _write_context(pathlib.Path(folder), f"{builder} {number}")
                command = [clients[client], "-H", "unix://" + hosts[kind].endpoint("h1"), "build", "-q", folder]
                took[builder].append(attempt(kind, _build_twice, command, {**env, "DOCKER_BUILDKIT": buildkit}))
    pairs = [("swarm build", "ours", "Docker classic"), ("swarm build", "ours", "Docker BuildKit"),
             ("docker build with BuildKit", "ours with docker", "Docker BuildKit")]
    return [Row(f"{client} of 10 steps, {state}", "s", Series(both[i] for both in took[ours]),
                series("docker", (both[i] for both in took[peer])), peer, target if ours == "ours" else "")
            for i, (state, target) in enumerate((("cold", "0.3 ×"), ("unchanged", "0.5 ×")))
            for client, ours, peer in pairs]


ROWS = {"build": build}

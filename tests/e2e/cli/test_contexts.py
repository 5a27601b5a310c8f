"""Which daemon our CLI addresses: contexts that docker has created, and ssh:// hosts. Every daemon is a
server of this test, and ssh is a script that records its arguments and relays to one."""
import os
import subprocess
import sys

import pytest

from lib.programs import BUILT

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "..", "lib"))
import hostile_registry as hr  # noqa: E402


@pytest.fixture
def daemons(tmp_path):
    made = {}

    def add(name, certificate=None):
        made[name] = hr.Registry(certificate)
        made[name].route("/v1.47/info", hr.ok(b'{"Name":"%s"}' % name.encode()))
        return "tcp://" + made[name].host

    (tmp_path / "docker").symlink_to(f"{BUILT}/swarm")
    yield add
    for daemon in made.values():
        daemon.close()


def run(home, *command, **variables):
    return subprocess.run(command, env={"HOME": home, "PATH": f"{home}:/usr/bin:/bin", **variables},
                          capture_output=True, text=True, check=False, timeout=60)


def reached(home, *command, **variables):
    done = run(home, *command, "info", "--format", "{{.Name}}", **variables)
    return done.stdout.strip() or done.stderr


def test_contexts_have_dockers_precedence(tmp_path, daemons):
    cert, key, swarm = tmp_path / "cert", tmp_path / "key", f"{BUILT}/swarm"
    run(tmp_path, "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext",
        "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", cert)
    for name, endpoint in ("current", daemons("current")), ("tls", daemons("tls", (cert, key)) + f",ca={cert}"):
        made = run(tmp_path, "/usr/bin/docker", "context", "create", name, "--docker", "host=" + endpoint)
        assert made.returncode == 0, made.stderr
    assert run(tmp_path, "/usr/bin/docker", "context", "use", "current").returncode == 0
    given = daemons("given")
    assert reached(tmp_path, "docker") == "current"
    assert reached(tmp_path, "docker", DOCKER_CONTEXT="tls") == "tls"
    assert reached(tmp_path, "docker", DOCKER_CONTEXT="tls", DOCKER_HOST=given) == "given"
    assert reached(tmp_path, "docker", "-H", given) == "given"
    assert reached(tmp_path, swarm, "--context", "tls", DOCKER_HOST=given) == "tls"
    assert 'context "gone": it does not exist' in reached(tmp_path, "docker", DOCKER_CONTEXT="gone")
    assert "conflicting options" in reached(tmp_path, swarm, "-c", "tls", "-H", given)
    in_empty_run = ["unshare", "-m", "sh", "-c", 'mount -t tmpfs none /run && exec "$@"', "sh"]
    assert "cannot connect to unix:///run/swarm/" in reached(tmp_path, *in_empty_run, swarm, DOCKER_CONTEXT="tls")


def test_an_ssh_host_is_reached_by_dial_stdio(tmp_path, daemons):
    ssh = tmp_path / "ssh"
    ssh.write_text(f'#!/bin/sh\necho "$@" >$HOME/arguments\nunset DOCKER_TLS_VERIFY\n'
                   f'exec docker -H {daemons("far")} system dial-stdio\n')
    ssh.chmod(0o755)
    assert reached(tmp_path, "docker", DOCKER_HOST="ssh://me@[::1]:2222/run/a.sock", DOCKER_TLS_VERIFY="1") == "far"
    assert (tmp_path / "arguments").read_text() == (
        "-T -o ConnectTimeout=30 -l me -p 2222 -- ::1 docker --host unix:///run/a.sock system dial-stdio\n")
    assert "only letters" in reached(tmp_path, "docker", "-H", "ssh://localhost/a b")
    refused = reached(tmp_path, "docker", "-H", "ssh://me:hush@localhost")
    assert "use a key" in refused and "hush" not in refused
    ssh.write_text("#!/bin/sh\necho Permission denied >&2\nexit 255\n")
    done = run(tmp_path, "docker", "-H", "ssh://localhost", "service", "rm", "web")
    assert done.returncode == 11 and done.stderr.count("Permission denied") == 1

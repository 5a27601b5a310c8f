"""Which daemon our CLI addresses: contexts that docker has created, and ssh:// hosts. Every daemon is a
server of this test, and ssh is a script that records its arguments and relays to one."""
import os
import socket
import subprocess
import sys

import pytest

from lib.programs import BUILT

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "..", "lib"))
import hostile_registry as hr  # noqa: E402


@pytest.fixture
def daemons(tmp_path):
    made = {}

    def add(name, certificate=None, has_leader=True):
        made[name] = hr.Registry(certificate)
        if not has_leader:
            made[name].route("/v1.47/swarm.v1/request", hr.status(503))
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


def test_contexts_are_made_listed_and_chosen_and_docker_reads_them(tmp_path, daemons):
    swarm, hosts = f"{BUILT}/swarm", [daemons("first"), daemons("second")]
    assert run(tmp_path, swarm, "context", "create", "shop", *hosts).returncode == 0
    assert run(tmp_path, swarm, "context", "create", "shop", hosts[1]).returncode == 1
    for bad in (["default", hosts[0]], ["a/b", hosts[0]], ["mixed", hosts[0], "ssh://localhost"], ["bare", "me@a"]):
        assert run(tmp_path, swarm, "context", "create", *bad).returncode == 2
    (tmp_path / "ca.pem").write_text("-----BEGIN CERTIFICATE-----\n")
    unused = run(tmp_path, swarm, "context", "create", "--ca", tmp_path / "ca.pem", "far", "ssh://localhost")
    assert unused.returncode == 2 and "only for tcp://" in unused.stderr
    assert run(tmp_path, swarm, "context", "use", "shopp").returncode == 1
    run(tmp_path, swarm, "context", "use", "shop")
    assert run(tmp_path, swarm, "context", "ls", "--format", "{{.Name}}{{.Current}}").stdout == "default\nshop*\n"
    assert reached(tmp_path, swarm) == "first"
    assert reached(tmp_path, swarm, DOCKER_HOST=hosts[1]) == "second"
    assert run(tmp_path, "docker", "context", "show").stdout == "default\n"
    assert hosts[0] in run(tmp_path, "/usr/bin/docker", "context", "ls").stdout
    assert run(tmp_path, "/usr/bin/docker", "context", "update", "shop", "--docker", "host=" + hosts[1]).returncode == 0
    assert run(tmp_path, swarm, "context", "ls", "--format", "{{.Hosts}}").stdout.splitlines()[1] == hosts[1]
    assert "in use" in run(tmp_path, swarm, "context", "rm", "shop").stderr
    assert run(tmp_path, swarm, "context", "rm", "-f", "shop").returncode == 0
    assert run(tmp_path, swarm, "context", "show").stdout == "default\n"


def test_an_unreadable_choice_of_context_does_not_select_this_host(tmp_path, daemons):
    swarm = f"{BUILT}/swarm"
    (tmp_path / ".docker/contexts/swarm-current").mkdir(parents=True)  # root could read a file
    (tmp_path / ".docker/config.json").write_text('{"currentContext": "shop",}')
    for program in (swarm, "docker"):
        assert run(tmp_path, program, "context", "show").stdout == "default\n"  # there is no other
    run(tmp_path, swarm, "context", "create", "shop", daemons("shop"))
    for program in (swarm, "docker"):
        done = run(tmp_path, program, "context", "show")
        assert done.returncode == 1 and "cannot tell which context is current" in done.stderr
        assert reached(tmp_path, program, "--context", "shop") == "shop"


@pytest.mark.parametrize("text", [b"staging", b"\xef\xbb\xbf# ours\r\n staging \r\n\r\n",
                                  "staging\r\n".encode("utf-16")])
def test_a_project_names_its_context_and_no_variable_leads_elsewhere(tmp_path, daemons, text):
    staging, production = daemons("staging"), daemons("production")
    (tmp_path / "shop/src").mkdir(parents=True)
    (tmp_path / "shop/.swarm-context").write_bytes(text)
    swarm = ["env", "-C", tmp_path / "shop/src", f"{BUILT}/swarm"]
    run(tmp_path, *swarm, "context", "create", "production", production)
    run(tmp_path, *swarm, "context", "use", "production")
    assert "context create staging" in reached(tmp_path, *swarm)
    run(tmp_path, *swarm, "context", "create", "staging", staging)
    assert reached(tmp_path, *swarm) == reached(tmp_path, *swarm, DOCKER_HOST=staging) == "staging"
    assert "$DOCKER_HOST names another" in reached(tmp_path, *swarm, DOCKER_HOST=production)
    assert "$SWARM_CONTEXT names another" in reached(tmp_path, *swarm, SWARM_CONTEXT="production")
    assert reached(tmp_path, *swarm, "--context", "default", DOCKER_HOST=production) == "production"
    assert reached(tmp_path, *swarm, "--context", "production") == "production"
    assert reached(tmp_path, "env", "-C", tmp_path, f"{BUILT}/swarm") == "production"
    (tmp_path / "shop/.swarm-context").write_text("")
    assert "the name of one context" in reached(tmp_path, *swarm)


def test_a_context_skips_hosts_that_refuse_or_stay_silent(tmp_path, daemons):
    with socket.create_server(("127.0.0.1", 0)) as silent, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        dead = [f"tcp://127.0.0.1:{s.getsockname()[1]}" for s in (closed, silent)]
        run(tmp_path, f"{BUILT}/swarm", "context", "create", "shop", *dead, daemons("alive"))
        assert reached(tmp_path, f"{BUILT}/swarm", SWARM_CONTEXT="shop") == "alive"
        run(tmp_path, f"{BUILT}/swarm", "context", "update", "shop", dead[0], dead[0])
        done = run(tmp_path, f"{BUILT}/swarm", "-c", "shop", "service", "rm", "web")
        assert done.returncode == 11 and "none of the context's 2 hosts answers" in done.stderr


def test_a_host_without_a_leader_is_not_kept_waiting_for_dead_ones(tmp_path, daemons):
    # A listener whose backlog is full drops new connections, as a dead host does.
    with socket.create_server(("127.0.0.1", 0), backlog=0) as dead, socket.create_connection(dead.getsockname()):
        hosts = [f"tcp://127.0.0.1:{dead.getsockname()[1]}", daemons("last", has_leader=False)]
        run(tmp_path, f"{BUILT}/swarm", "context", "create", "shop", *hosts)
        assert reached(tmp_path, f"{BUILT}/swarm", SWARM_CONTEXT="shop") == "last"

"""A host that has no Docker, reached by DOCKER_HOST=ssh://: a real sshd on h1, where our programs are
installed under docker's names, and the real docker CLIs on another host of the lab."""
import base64
import hashlib
import os
import subprocess

import pytest

from lib.lab import ROOT, Lab
from lib.programs import BUILT
from lib.py_stories import PY_STORIES
from lib.services import service_spec, tasks_of
from lib.wait import wait_until

CLIS = ["/usr/bin/docker"] + [p for p in ("/usr/local/bin/docker",) if os.access(p, os.X_OK)]
CI = "registry"  # the host that the clients run on: it has the machine's programs, and no swarmd
AS_DOCKER = os.path.join(ROOT, "deploy", "as-docker")

# What is installed or removed on h1 from here on stays in its own directory, $1.
OWN_PROGRAMS = """
for dir in /usr /var/lib/dpkg /var/log; do
    mkdir -p "$1/own$dir/upper" "$1/own$dir/work"
    mount -t overlay -o "lowerdir=$dir,upperdir=$1/own$dir/upper,workdir=$1/own$dir/work" overlay $dir
done
install -m 755 "$2/swarm" /usr/bin/
install -m 755 "$2/swarmd" "$2/swarm-manager" "$2/swarm-image" "$2/swarm-build" "$2/swarm-probe" "$2/swarm-shim" /usr/sbin/
"""
SSHD = """
ssh-keygen -q -t ed25519 -N '' -f "$1/host_key"
ssh-keygen -q -t ed25519 -N '' -f "$1/key"
useradd --no-log-init --create-home --home-dir /run/ci --groups swarm --password '*' ci
install -D -m 644 "$1/key.pub" /run/ci/.ssh/authorized_keys
mkdir /run/sshd
/usr/sbin/sshd -f /dev/null -h "$1/host_key" -E "$1/sshd.log" -o PasswordAuthentication=no \
    -o KexAlgorithms=curve25519-sha256
"""
SSH = """
echo "$2 $(cat "$1/host_key.pub")" >/etc/ssh/ssh_known_hosts
printf 'IdentityFile %s\nIdentitiesOnly yes\nBatchMode yes\n' "$1/key" >/etc/ssh/ssh_config
"""
STACK = """
version: "3.8"
services:
  web:
    image: {image}
    ports: ["{port}:80"]
    deploy:
      replicas: 2
      update_config: {{parallelism: 2, monitor: 100ms}}
      rollback_config: {{parallelism: 2, monitor: 100ms}}
"""


def script(lab, host, text, *args):
    return lab.exec(host, "sh", "-ec", text, "sh", *args)


@pytest.fixture(scope="module")
def host():
    """h1 runs the daemon by the name dockerd. `refusals`: what as-docker said while Docker was there."""
    lab = Lab(LAB_SWARMD="/usr/sbin/dockerd")
    try:
        lab.run("registry", "start")
        lab.up(1, "--no-daemon")
        disk = f"{lab.dir}/h1"
        script(lab, "h1", OWN_PROGRAMS, disk, BUILT)
        lab.refusals = []
        for name in ("docker", "dockerd"):
            lab.refusals.append(lab.exec("h1", AS_DOCKER, check=False))
            script(lab, "h1", 'test ! -L /usr/bin/docker; rm -f /usr/bin/$1 /usr/sbin/$1 /usr/local/*bin/$1', name)
        lab.exec("h1", AS_DOCKER)
        lab.daemon("h1", "start")
        script(lab, "h1", SSHD, disk)
        script(lab, CI, SSH, disk, lab.ip("h1"))
        lab.images = [lab.image(f"web:{v}", f"/www/index.html={v}") for v in ("v1", "v2")]
        lab.url = "ssh://ci@" + lab.ip("h1")
        wait_until(lambda: lab.exec(CI, "ssh", lab.url, "true"), 20, "sshd lets us in")
        lab.exec(CI, "ssh", lab.url, "docker", "swarm", "init", "--advertise-addr", lab.ip("h1"))
        yield lab
    finally:
        lab.down()


def remote(lab, cli):
    """The beginning of a command for the lab."""
    return ["exec", CI, "env", "-i", "PATH=/usr/bin", "HOME=/run", "DOCKER_HOST=" + lab.url, cli]


def test_dockers_names_are_taken_only_where_they_are_free(host):
    over_docker, over_dockerd = host.refusals
    assert over_docker.returncode == 1 and "/docker belongs to another installation" in over_docker.stderr
    assert over_dockerd.returncode == 1 and "/dockerd belongs to another installation" in over_dockerd.stderr
    assert script(host, "h1", "readlink /proc/$(pgrep -ox dockerd)/exe").stdout == "/usr/sbin/swarmd\n"
    host.exec("h1", AS_DOCKER, "--remove")
    script(host, "h1", "test ! -L /usr/bin/docker; test ! -L /usr/sbin/dockerd; test -x /usr/bin/swarm")
    for _ in range(2):
        host.exec("h1", AS_DOCKER)
    assert host.exec("h1", "realpath", "/usr/bin/docker").stdout == "/usr/bin/swarm\n"
    script(host, "h1", """rm /usr/bin/docker /usr/sbin/dockerd; echo real | tee /usr/bin/docker >/usr/sbin/dockerd
                          $1 --remove; grep real /usr/bin/docker; grep real /usr/sbin/dockerd
                          rm /usr/bin/docker /usr/sbin/dockerd; $1""", AS_DOCKER)  # Docker came later, and stays


@pytest.mark.parametrize("cli", CLIS)
def test_ci_deploys_a_stack_waits_updates_and_rolls_back(host, cli):
    docker, port = remote(host, cli), 8080 + CLIS.index(cli)
    stack = f"shop{port}"
    can_wait = "--detach" in host.run(*docker, "stack", "deploy", "--help").stdout

    def serves(version):
        tasks = tasks_of(host, "h1", stack + "_web")
        assert [(t["Status"]["State"], f"web:{version}" in t["Spec"]["ContainerSpec"]["Image"]) for t in tasks] \
            == [("running", True)] * 2
        wait_until(lambda: host.exec(CI, "curl", "-sm2", f"{host.ip('h1')}:{port}").stdout == version + "\n", 20)

    for image, version in zip(host.images, ("v1", "v2")):
        host.run(*docker, "stack", "deploy", *["--detach=false"] * can_wait, "-c", "-", stack,
                 stdin=STACK.format(image=image, port=port))
        if not can_wait:  # as pipelines do with a docker of that age
            wait_until(lambda v=version: host.run(*docker, "stack", "ps", "-f", "desired-state=running", "--format",
                                                  "{{.Image}} {{.CurrentState}}", stack)
                       .stdout.count(f"web:{v} Running") == 2, 30)
        serves(version)
    host.run(*docker, "service", "rollback", stack + "_web")
    wait_until(lambda: serves("v1") is None, 30)
    host.run(*docker, "stack", "rm", stack)


@pytest.mark.parametrize("cli", CLIS)
def test_a_context_leads_there_too(host, cli):
    docker = [word for word in remote(host, cli) if not word.startswith("DOCKER_HOST=")]
    name = f"far{CLIS.index(cli)}"
    host.run(*docker, "context", "create", name, "--docker", "host=" + host.url)
    assert host.run(*docker, "--context", name, "node", "ls", "--format", "{{.Hostname}}").stdout == "h1\n"


def test_docker_py_deploys_updates_and_rolls_back(host):
    host.run(*remote(host, "/usr/bin/python3"), PY_STORIES, "deploy", host.images[0])


@pytest.mark.parametrize("cli", CLIS)
def test_run_passes_stdin_and_its_end(host, cli):
    """More than all buffers on the way hold, echoed while it is sent; and the last word comes after
    the end of the input."""
    text = "".join(f"line {i}\n" for i in range(700_000))
    done = host.run(*remote(host, cli), "run", "--rm", "-i", "--log-driver", "none", host.images[0], "sh", "-c",
                    "cat; echo that was all; exit 3", stdin=text, check=False)
    assert done.returncode == 3, done.stderr
    assert hashlib.sha256(done.stdout.encode()).digest() == hashlib.sha256(f"{text}that was all\n".encode()).digest()


def test_the_socket_may_be_named_as_newer_clients_do(host):
    for flag in (["--host", "unix:///run/swarm/swarm.sock"], ["--host=unix:///run/swarm/swarm.sock"]):
        answer = host.exec(CI, "ssh", host.url, "docker", *flag, "system", "dial-stdio",
                           stdin="GET /_ping HTTP/1.1\r\nHost: docker\r\n\r\n").stdout
        assert answer.startswith("HTTP/1.1 200") and answer.endswith("OK")
    wrong = host.exec(CI, "ssh", host.url, "docker --host unix:///run/none system dial-stdio", check=False)
    assert wrong.returncode != 0 and "cannot connect to unix:///run/none" in wrong.stderr


def test_a_client_that_goes_leaves_nothing_behind(host):
    def relays():
        return host.exec("h1", "pgrep", "-u", "ci", "-x", "docker", check=False).stdout

    wait_until(lambda: not relays(), 20)
    with host.popen("exec", CI, "sh", "-c", f"echo $$ >/run/client.pid; exec ssh {host.url} docker system dial-stdio",
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        client.stdin.write("GET /events?filters=%7B%22type%22%3A%5B%22secret%22%5D%7D HTTP/1.1\r\nHost: docker\r\n\r\n")
        client.stdin.flush()
        assert client.stdout.readline().startswith("HTTP/1.1 200") and relays()
        script(host, CI, "kill -9 $(cat /run/client.pid)")
    wait_until(lambda: not relays(), 20)


def test_ci_logs_in_and_deploys_what_only_it_may_pull(host):
    """Last, for the registry wants a password from here on."""
    host.run("registry", "stop")
    host.run("registry", "start", "--auth", "ci:hush?>~")
    image = host.image("private:none", "/www/index.html=private")

    def states(name):
        return [(t["Status"]["State"], t["Status"].get("Err", "")) for t in tasks_of(host, "h1", name, desired=None)]

    garbled = base64.urlsafe_b64encode(b'{"password":hush}').decode()
    host.api("h1").post("/services/create", service_spec("stranger", image), {"X-Registry-Auth": garbled})
    why = wait_until(lambda: [why for state, why in states("stranger") if state == "rejected"], 30)[0]
    assert "authentication required" in why and "hush" not in why
    host.swarm("h1", "service", "rm", "stranger")

    for number, cli in enumerate(CLIS):
        docker, image = remote(host, cli), host.image(f"private:{number}", f"/www/index.html=private {number}")
        host.run(*docker, "login", "-u", "ci", "--password-stdin", image.split("/")[0], stdin="hush?>~")
        host.run(*docker, "stack", "deploy", "--with-registry-auth", "-c", "-", f"private{number}",
                 stdin=STACK.format(image=image, port=8090 + number))
        wait_until(lambda n=number: states(f"private{n}_web") == [("running", "")] * 2, 60)

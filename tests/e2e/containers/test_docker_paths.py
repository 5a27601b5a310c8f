"""Docker's own paths on a host that runs swarmd: its socket, and its directories as bind sources."""
import concurrent.futures
import contextlib
import grp
import http.client
import json
import pathlib
import socket
import subprocess

import pytest

from lib.standalone import Docker
from lib.wait import never, wait_until

SOCKET = "/var/run/docker.sock"
STOPPING = "-> stopping; containers keep running"
GROUP = grp.getgrnam("swarm").gr_gid
ASK = ("curl", "-sfm", 5, "--unix-socket", SOCKET, "http://docker/version")


@pytest.fixture(scope="module")
def docker(lab):
    lab.up(1)
    lab.form_cluster(("h1",))
    archive = f"{lab.dir}/curl.tar"
    lab.exec("h1", "sh", "-ec", f"""
        mkdir -p /run/image/bin && cd /run/image && cp $(which busybox) bin/ && ./bin/busybox --install bin
        cp -L --parents /usr/bin/curl $(ldd /usr/bin/curl | grep -o '/[^ ]*') . && tar -cf {archive} .""")
    made = Docker(lab, "h1", "curl:1")
    made("import", archive, made.image)
    return made


def answers(docker, container, user="0"):
    return b'"ApiVersion":"1.54"' in docker.attempt("exec", "-u", user, container, *ASK).stdout


def test_the_hosts_clients_find_the_api_at_dockers_path(lab, docker):
    def as_user(groups):
        return lab.exec("h1", "setpriv", "--reuid=1000", "--regid=1000", groups, *ASK, check=False).returncode

    assert lab.exec("h1", "stat", "-c", "%F %a %U:%G", SOCKET).stdout.strip() == "socket 660 root:swarm"
    assert as_user(f"--groups={GROUP}") == 0
    assert as_user("--clear-groups") != 0


def test_a_mounted_socket_serves_root_and_its_group_over_a_restart_and_a_kill(lab, docker):
    docker("service", "create", "-dq", "--no-resolve-image", "--name", "proxy", "--read-only", "--init",
           "--mount", f"type=bind,src={SOCKET},dst={SOCKET},ro", docker.image, "sleep", 999)
    task = wait_until(lambda: docker("ps", "-q", "--filter", "name=proxy"), 20, "the task runs")
    docker.start("own", "sleep 999", "-v", f"/run/swarm/swarm.sock:{SOCKET}")
    docker.start("hosts-ids", "sleep 999", "--userns", "host", "-v", f"/run/docker.sock:{SOCKET}")
    assert [m["Source"] for m in docker.inspect(task)["Mounts"]] == [SOCKET]
    assert docker("exec", task, "cat", "/proc/self/uid_map").split()[1] != "0"

    for actions in ((), ("restart",), ("kill9", "start")):
        for action in actions:
            lab.daemon("h1", action)
        for container in (task, "own", "hosts-ids"):
            wait_until(lambda c=container: answers(docker, c), 10, f"{container} reaches the API after {actions}")
            assert answers(docker, container, f"1000:{GROUP}")
            assert not answers(docker, container, "1000:1000")
    mounts = docker("exec", task, "grep", "docker.sock", "/proc/mounts").splitlines()
    assert [line.split()[3].split(",")[0] for line in mounts] == ["ro"]


@pytest.mark.parametrize("connection", ["keep-alive", "close"])
def test_a_poll_that_has_begun_is_finished_before_swarmd_stops(lab, docker, connection):
    """Traefik drops the routes of a service whose tasks it cannot list, until its next poll."""
    poller = http.client.HTTPConnection("localhost")
    poller.auto_open = False

    def status(target):
        if poller.sock is None:
            poller.sock = socket.socket(socket.AF_UNIX)
            poller.sock.connect(f"{lab.dir}/h1/data/agent/docker.sock")
        poller.request("GET", target, headers={"Connection": connection})
        answer = poller.getresponse()
        answer.read()
        return answer.status

    log = pathlib.Path(lab.dir, "h1/daemon.log")
    stops = log.read_text().count(STOPPING)
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(poller):
        assert status("/services") == 200
        restart = pool.submit(lab.daemon, "h1", "restart")
        wait_until(lambda: status("/tasks") == 200 and log.read_text().count(STOPPING) > stops, 30, interval_s=0.01)
        never(lambda: {status(target) for target in ("/networks", "/tasks", "/nodes")} != {200}, 1, "a poll fails")
        restart.result()


def test_dockers_directories_show_our_logs_and_volumes(docker):
    writer = docker.start("writer", "echo stored >/data/file; echo logged", "-v", "kept:/data")
    docker("wait", writer)
    for binds in (("-v", "/var/lib/docker/containers:/d/containers:ro", "-v", "/var/lib/docker/volumes/:/d/volumes"),
                  ("-v", "/var/lib/docker:/d:ro")):
        stored, logged = docker.once(f"cat /d/volumes/kept/_data/file /d/containers/{writer}/{writer}-json.log",
                                     *binds).splitlines()
        assert (stored, json.loads(logged)["log"]) == ("stored", "logged\n")
    assert docker.once("cat /d/file", "-v", "/var/lib/docker/volumes/kept/_data:/d") == "stored"
    docker("volume", "create", "-o", "type=none", "-o", "o=bind",
           "-o", "device=/var/lib/docker/volumes/kept/_data", "alias")
    assert docker.once("cat /d/file", "-v", "alias:/d") == "stored"


def test_a_bind_of_the_root_follows_the_hosts_mounts(lab, docker):
    lab.exec("h1", "sh", "-ec",
             "mkdir -p /run/disks/new; mount --bind /run/disks /run/disks; mount --make-shared /run/disks")
    docker.start("exporter", "sleep 999", "-v", "/:/rootfs:ro")
    lab.exec("h1", "sh", "-ec", "mount -t tmpfs later /run/disks/new; touch /run/disks/new/file")
    assert docker("exec", "exporter", "ls", "/rootfs/run/disks/new") == "file"
    lab.exec("h1", "umount", "/run/disks/new")
    assert docker("exec", "exporter", "ls", "/rootfs/run/disks/new") == ""
    docker("rm", "-f", "exporter")


def test_beside_another_engine_its_socket_is_left_alone_and_containers_get_ours(lab, docker):
    lab.daemon("h1", "stop")
    script = f"""
import select, socket
s = socket.socket(socket.AF_UNIX)
s.bind("{SOCKET}")
s.listen()
print("listening", flush=True)
input()
print("called" if select.select([s], [], [], 0)[0] else "never called")"""
    other = lab.popen("exec", "h1", "/usr/bin/python3", "-c", script, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    try:
        assert other.stdout.readline() == "listening\n"
        inode = lab.exec("h1", "stat", "-c", "%i", SOCKET).stdout
        lab.daemon("h1", "start")
        assert '"ApiVersion":"1.54"' in docker.once(" ".join(map(str, ASK)), "-v", f"{SOCKET}:{SOCKET}")
        assert lab.exec("h1", "stat", "-c", "%i", SOCKET).stdout == inode
    finally:
        said = other.communicate("\n", timeout=10)[0]
    assert said == "never called\n"
    lab.daemon("h1", "restart")  # the other engine has ended, and left its socket file
    lab.exec("h1", *ASK)

"""Commands in containers that run: the docker CLI, docker-py and our own CLI, with a terminal and without.

One host with one service; each test runs its commands in the service's container.
"""
import collections
import concurrent.futures
import hashlib
import json
import os
import re
import socket
import subprocess
import time

import pytest

from lib.lab import LAB
from lib.terminal import Terminal
from lib.wait import wait_until

DOCKER = "docker"
BIG = 24 << 20  # bytes: more than all that waits on the way


class Box:
    """A container that runs, and who talks to it: box("docker", ...) is `docker exec ...`."""

    def __init__(self, boxes, name):
        self.boxes, self.lab, self.name = boxes, boxes.lab, name
        self.socket = self.lab.socket("h1")
        self.id = boxes.wait_running(name)["Status"]["ContainerStatus"]["ContainerID"]

    def command(self, client, *args):
        """argv of `exec ARGS...` with the container's name before the first word that is no option."""
        at = next(i for i, a in enumerate(args) if not a.startswith("-") and (i == 0 or args[i - 1] not in OF_ONE))
        words = ["exec", *args[:at], self.id if client == DOCKER else self.name, *args[at:]]
        program = "docker" if client == DOCKER else os.path.join(os.path.dirname(LAB), "..", "build", "bin", "swarm")
        return [program, "-H", "unix://" + self.socket, *words]

    def __call__(self, client, *args, stdin=b"", timeout_s=30):
        return subprocess.run(self.command(client, *args), input=stdin, capture_output=True, timeout=timeout_s,
                              check=False)

    def popen(self, client, *args, **kwargs):
        return subprocess.Popen(self.command(client, *args), **kwargs)

    def runs(self, what):
        """The processes of the container whose command line has `what`."""
        top = self.lab.api("h1").get(f"/v1.47/containers/{self.id}/top?ps_args=-o%20pid,args").json
        return [row for row in top["Processes"] if what in row[-1]]

    def end(self, what):
        """Ends the processes that runs(what) finds."""
        for pid, _ in self.runs(what):
            self.lab.exec("h1", "kill", "-9", pid)
        wait_until(lambda: not self.runs(what), 5, f"{what} is gone")

    def daemon(self, script):
        """A line about swarmd; $p is its pid."""
        return self.lab.exec("h1", "sh", "-c", f"p=$(cat /run/lab-daemon.pid); {script}").stdout.strip()

    def descriptors(self):
        return int(self.daemon("ls /proc/$p/fd | wc -l"))


OF_ONE = ("-e", "-u", "-w", "--env", "--user", "--workdir")  # options with a value
CLIENTS = (DOCKER, "swarm")


@pytest.fixture(scope="module")
def box(boxes):
    boxes.create("box", "exec sleep 100000", Env=["COLOR=blue"])
    return Box(boxes, "box")


@pytest.fixture(autouse=True)
def nothing_leaks(request):
    """After each test swarmd has as many descriptors as before, and nobody of ours has a zombie."""
    one = request.getfixturevalue("box")
    daemon, before = one.daemon("echo $p"), one.descriptors()
    yield
    if one.daemon("echo $p") == daemon:
        wait_until(lambda: one.descriptors() <= before, 15, f"swarmd has its {before} descriptors again")
    zombies = "ps -eo stat=,ppid= | awk '/^Z/ {print $2}' | xargs -r ps -o comm= -p | grep swarm || true"
    wait_until(lambda: one.lab.exec("h1", "sh", "-c", zombies).stdout == "", 5, "no zombies")


# ---------------------------------------------------------------- what comes back

@pytest.mark.parametrize("client", CLIENTS)
def test_output_and_exit_code_are_the_commands_own(box, client):
    done = box(client, "sh", "-c", "echo out; echo err >&2; exit 7")
    assert (done.stdout, done.stderr, done.returncode) == (b"out\n", b"err\n", 7)
    assert box(client, "sh", "-c", "kill -9 $$").returncode == 137
    assert box(client, "true").returncode == 0


@pytest.mark.parametrize("client", CLIENTS)
def test_what_cannot_run_says_why(box, client):
    for words, code, why in ((["nope"], 127, '"nope": executable file not found in $PATH'),
                             (["/bin/nope"], 127, "/bin/nope: No such file or directory"),
                             (["/etc/group"], 126, "/etc/group: Permission denied"),
                             (["-w", "/nowhere", "true"], 127, "/nowhere: No such file or directory"),
                             (["-u", "nobody-here", "true"], 126, "unable to find user nobody-here")):
        done = box(client, *words)
        assert done.returncode == code, done
        assert "OCI runtime exec failed" in done.stdout.decode() and why in done.stdout.decode()


@pytest.mark.parametrize("client", CLIENTS)
def test_user_environment_and_directory(box, client):
    done = box(client, "-e", "A=one two", "-e", "COLOR=red", "-u", "1000:2000", "-w", "/www", "sh", "-c",
               "echo $A $COLOR $HOME; id -u; id -g; pwd; echo again >/dev/stdout")
    assert done.stdout.decode().split("\n") == ["one two red /", "1000", "2000", "/www", "again", ""], done
    assert box(client, "sh", "-c", "echo $COLOR").stdout == b"blue\n"


def test_it_is_held_as_its_container_is(box):
    """Every namespace, group, filter and capability of PID 1; only --privileged adds capabilities."""
    look = "cat /proc/PID/cgroup; for n in /proc/PID/ns/*; do readlink $n; done; " \
           "grep -E 'Cap|Seccomp:|NoNew|Uid|Gid|Groups' /proc/PID/status"
    mine, first = (box(DOCKER, "sh", "-c", look.replace("PID", pid)).stdout.decode() for pid in ("self", "1"))
    assert mine == first and "Seccomp:\t2" in mine and "mnt:[" in mine
    free = box(DOCKER, "--privileged", "sh", "-c", look.replace("PID", "self")).stdout.decode()
    differs = {line.split(":")[0] for line in set(free.split("\n")) ^ set(first.split("\n"))}
    assert differs == {"CapPrm", "CapEff", "CapBnd"}


# ---------------------------------------------------------------- streams

@pytest.mark.parametrize("client", CLIENTS)
def test_much_goes_both_ways_and_the_end_of_stdin_arrives(box, client):
    data = os.urandom(BIG)
    done = box(client, "-i", "cat", stdin=data)
    assert done.returncode == 0 and hashlib.sha256(done.stdout).digest() == hashlib.sha256(data).digest()
    done = box(client, "-i", "sh", "-c", "sleep 1; md5sum", stdin=data[:1 << 20])  # read late, still whole
    assert done.stdout.split()[0].decode() == hashlib.md5(data[:1 << 20]).hexdigest()
    assert box(client, "cat", stdin=b"not for you").stdout == b""  # without -i there is no stdin


def test_a_slow_reader_gets_all_and_costs_no_memory(box):
    """`yes` waits for its client, who reads nothing at first; swarmd keeps little of it."""
    def kib():
        return int(box.daemon("grep VmRSS /proc/$p/status | tr -dc 0-9"))
    before = kib()
    with box.popen(DOCKER, "sh", "-c", "head -c 40000000 /dev/zero; echo end", stdout=subprocess.PIPE) as reader:
        wait_until(lambda: box.runs("head -c 40000000"), 15)
        time.sleep(1.5)
        assert kib() - before < 8 << 10
        assert box.runs("head -c 40000000")  # held back, not let go
        assert len(reader.stdout.read()) == 40000004
    assert reader.returncode == 0


@pytest.mark.parametrize("client", CLIENTS)
def test_a_busy_daemon_loses_none_of_a_terminals_last_output(box, client):
    script = "mkfifo /go; echo ready; read _ </go; rm /go; seq 1400; exit 3"
    with box.popen(client, "-t", "sh", "-c", script, stdout=subprocess.PIPE) as run:
        assert run.stdout.readline() == b"ready\r\n"
        (pid, _), = box.runs("mkfifo /go")
        box.daemon(f"kill -STOP $p; echo >/proc/{pid}/root/go; "
                   f"timeout 10 sh -c 'while [ -e /proc/{pid} ]; do sleep 0.02; done'; kill -CONT $p")
        assert run.stdout.read() == b"".join(b"%d\r\n" % (i + 1) for i in range(1400))
    assert run.returncode == 3


def test_fifty_at_once(box):
    with concurrent.futures.ThreadPoolExecutor(50) as pool:
        done = list(pool.map(lambda n: box(DOCKER, "-i", "sh", "-c", f"cat; exit {n}", stdin=b"%d" % n), range(50)))
    assert [(d.stdout, d.returncode) for d in done] == [(b"%d" % n, n) for n in range(50)]


def test_a_child_in_the_background_is_not_waited_for(box):
    began = time.monotonic()
    assert box(DOCKER, "sh", "-c", "sleep 4321 & echo begun").stdout == b"begun\n"
    assert time.monotonic() - began < 10
    box.end("sleep 4321")


# ---------------------------------------------------------------- terminals

@pytest.mark.parametrize("client", CLIENTS)
def test_a_shell_feels_like_one(box, client):
    shell = Terminal(box.command(client, "-it", "sh"))
    shell.expect("# ")
    shell.type("tty; stty size; echo $TERM\n")
    shell.expect(r"/dev/pts/\d+\r\n33 99\r\nxterm\r\n.*# ")
    shell.resize(20, 70)
    wait_until(lambda: shell.type("stty size\n") or shell.expect(r"\d+ \d+\r\n.*# ") or "20 70" in shell.said, 15)
    shell.type("sleep 1234\n")
    wait_until(lambda: box.runs("sleep 1234"), 15)
    shell.type("\x03")  # Ctrl-C ends the program, not the client
    shell.expect(r"(?s)\^C.*# ")  # an earlier prompt may still be on its way
    assert not box.runs("sleep 1234")
    shell.type("exit 5\n")
    assert shell.exit_code() == 5


def test_docker_s_detach_keys_leave_the_shell_running(box):
    shell = Terminal(box.command(DOCKER, "-it", "sh", "-c", "echo ready; sleep 2222; true"))
    shell.expect("ready")  # so the client's terminal is raw, and passes ctrl-q on
    wait_until(lambda: box.runs("sleep 2222"), 10)
    shell.type("\x10\x11")  # ctrl-p,ctrl-q
    assert shell.exit_code() in (0, 1)  # which one depends on docker's version
    box.end("sleep 2222")


# ---------------------------------------------------------------- clients that go, containers that end

@pytest.mark.parametrize("client", CLIENTS)
def test_a_command_outlives_its_client(box, client):
    """As in Docker; its stdin ends, and what it says is dropped, however much that is."""
    script = "cat >/dev/null; head -c 10000000 /dev/zero; sleep 0.5; touch /tmp/outlived"
    with box.popen(client, "-i", "sh", "-c", script, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as gone:
        wait_until(lambda: box.runs("outlived"), 10)
        gone.kill()
    wait_until(lambda: box(client, "rm", "/tmp/outlived").returncode == 0, 10, "it went on to its end")
    wait_until(lambda: not box.runs("outlived"), 5)


def test_detached_ones_run_on_their_own(box):
    assert box(DOCKER, "-d", "sh", "-c", "echo into nothing; sleep 0.3; echo x >/tmp/detached").stdout == b""
    wait_until(lambda: box(DOCKER, "rm", "/tmp/detached").returncode == 0, 10)
    done = box(DOCKER, "-d", "nope")
    assert done.returncode == 1 and b"executable file not found" in done.stderr
    box(DOCKER, "-d", "-t", "sh", "-c", "tty >/tmp/its-tty")
    wait_until(lambda: box(DOCKER, "cat", "/tmp/its-tty").stdout.startswith(b"/dev/pts/"), 10)


def test_commands_end_with_their_container(boxes, box):
    boxes.create("brief", "exec sleep 100000")
    brief = Box(boxes, "brief")
    with brief.popen(DOCKER, "sh", "-c", "echo begun; exec sleep 1000", stdout=subprocess.PIPE) as one:
        assert one.stdout.readline() == b"begun\n"
        shell = Terminal(brief.command(DOCKER, "-it", "sh"))
        shell.expect("# ")
        boxes.signal(boxes.first("brief"))
        assert one.wait(10) == 137 and shell.exit_code() == 137
    boxes.wait_over("brief")  # its commands end before its first process does
    done = brief(DOCKER, "true")
    assert done.returncode == 1 and b"is not running" in done.stderr or b"No such container" in done.stderr, done
    boxes.remove("brief")
    assert box(DOCKER, "true").returncode == 0


def test_a_restart_of_swarmd_hangs_up_and_leaves_the_rest(box):
    """A terminal's program is gone, a detached one runs on, and new commands run as before."""
    shell = Terminal(box.command(DOCKER, "-it", "sh"))
    shell.expect("# ")
    shell.type("exec sleep 2345\n")
    box(DOCKER, "-d", "sleep", "3456")
    wait_until(lambda: box.runs("sleep 2345") and box.runs("sleep 3456"), 5)
    box.lab.daemon("h1", "restart")
    assert shell.exit_code() != 0
    wait_until(lambda: not box.runs("sleep 2345"), 10)
    assert box(DOCKER, "true").returncode == 0 and box.runs("sleep 3456")
    box.end("sleep 3456")
    # A task needs swarmd's new session, whose descriptor the next test would take for a leak.
    box.boxes.create("after", "true")
    box.boxes.wait_over("after")
    box.boxes.remove("after")


# ---------------------------------------------------------------- the wire

def read_all(sock):
    return b"".join(iter(lambda: sock.recv(65536), b""))


def test_the_wire_with_and_without_upgrade(box):
    api = box.lab.api("h1")
    for upgrade, status in (("Connection: Upgrade\r\nUpgrade: tcp\r\n", b"101 UPGRADED"), ("", b"200 OK")):
        for tty, kind, body in ((False, b"multiplexed", b"\1\0\0\0\0\0\0\3ab\n"), (True, b"raw", b"ab\r\n")):
            spec = {"Cmd": ["sh", "-c", "read x; echo $x"], "Tty": tty, "AttachStdin": True, "AttachStdout": True}
            made = api.post(f"/v1.47/containers/{box.id}/exec", spec)
            assert made.status == 201 and re.fullmatch("[0-9a-f]{64}", made.json["Id"])
            start = json.dumps({"Detach": False, "Tty": tty})
            with socket.socket(socket.AF_UNIX) as s:
                s.settimeout(20)
                s.connect(box.socket)
                s.sendall((f"POST /v1.47/exec/{made.json['Id']}/start HTTP/1.1\r\nHost: x\r\n{upgrade}"
                           f"Content-Type: application/json\r\nContent-Length: {len(start)}\r\n\r\n{start}"
                           "ab\n").encode())
                head, _, said = read_all(s).partition(b"\r\n\r\n")
            assert status in head and b"application/vnd.docker." + kind + b"-stream" in head
            assert said == (b"ab\r\n" + body if tty else body)  # a terminal echoes
            told = api.get(f"/v1.47/exec/{made.json['Id']}/json").json
            assert (told["Running"], told["ExitCode"], told["ContainerID"]) == (False, 0, box.id)
            assert api.post(f"/v1.47/exec/{made.json['Id']}/start", {"Detach": True}).status == 409


def test_docker_py_finds_what_it_knows(box):
    import docker  # pylint: disable=import-outside-toplevel
    api = box.lab.docker_py("h1")
    made = api.exec_create(box.id, ["sh", "-c", "echo out; echo err >&2; exit 3"])["Id"]
    assert api.exec_inspect(made)["Running"] is False and api.exec_inspect(made)["ExitCode"] is None
    assert api.exec_start(made, demux=True) == (b"out\n", b"err\n")
    told = api.exec_inspect(made)
    assert told["ExitCode"] == 3 and told["ProcessConfig"]["entrypoint"] == "sh" and told["Pid"] > 0
    made = api.exec_create(box.id, "cat", stdin=True, tty=False)["Id"]
    sock = api.exec_start(made, socket=True)._sock  # pylint: disable=protected-access
    sock.sendall(b"to and fro")
    sock.shutdown(socket.SHUT_WR)
    assert read_all(sock)[8:] == b"to and fro"
    sock.close()
    with pytest.raises(docker.errors.NotFound, match="No such exec instance"):
        api.exec_inspect("0" * 64)
    with pytest.raises(docker.errors.NotFound, match="No such container"):
        api.exec_create("nope", "true")
    with pytest.raises(docker.errors.APIError, match="No exec command specified"):
        api.exec_create(box.id, [])
    api.close()


def test_top_shows_the_containers_processes_alone(box):
    api = box.lab.docker_py("h1")
    box(DOCKER, "-d", "sleep", "777")
    wait_until(lambda: box.runs("sleep 777"), 5)
    for args in (None, "aux", "-o pid,args", "axf"):  # the last cannot go with a list of pids
        top = api.top(box.id, args)
        commands = collections.Counter(" ".join(row).split("sleep ", 1)[1] for row in top["Processes"])
        assert commands == {"100000": 1, "777": 1}, top
    with pytest.raises(Exception, match="PID field"):
        api.top(box.id, "-o args")
    api.close()
    box.end("sleep 777")


def test_our_cli_finds_a_service_and_says_where_to_look(box):
    assert box.lab.swarm("h1", "exec", "box.1", "hostname").stdout.strip() == box.id[:12]
    missing = box.lab.swarm("h1", "exec", "nope", "true", check=False)
    assert missing.returncode == 1 and "swarm service ps nope" in missing.stderr
    assert "--workdir" in box.lab.swarm("h1", "exec", "--help").stdout


def test_bad_requests_are_told_so(box):
    api = box.lab.api("h1")
    path = f"/v1.47/containers/{box.id}/exec"
    for body, status in (({"Cmd": "ls -l"}, 400), ({"Cmd": [1]}, 400), ({"Cmd": ["true"], "Tty": "yes"}, 400),
                         ({"Cmd": ["true"], "Env": ["A=" + "x" * 300000]}, 413)):
        assert api.post(path, body).status == status, body
    made = api.post(path, {"Cmd": ["true"]}).json["Id"]
    assert api.post(f"/v1.47/exec/{made}/resize?h=x&w=1").status == 400
    assert api.post(f"/v1.47/exec/{made}/resize?h=10&w=10").status == 200
    assert api.post("/v1.47/exec/nope/start", {}).status == 404
    for _ in range(600):  # never started: only so many are remembered
        last = api.post(path, {"Cmd": ["true"]}).json["Id"]
    assert api.get(f"/v1.47/exec/{made}/json").status == 404
    assert api.get(f"/v1.47/exec/{last}/json").status == 200

"""Containers that a person makes on one host, which is in no swarm: docker run and all that follows it."""
import concurrent.futures
import os
import random
import socket
import subprocess
import time

import docker as docker_py
import pytest

from lib.standalone import Docker
from lib.terminal import Terminal
from lib.wait import never, wait_until

FOR_EVER = "exec sleep 100000"
SERVE = "exec httpd -f -p 80 -h /www"


@pytest.fixture(scope="module")
def host(lab):
    lab.run("registry", "start")
    lab.up(1)
    made = Docker(lab, "h1", lab.image("box:v1", "/www/index.html=from the image"))
    made("run", "--name", "first", made.image, "true")  # pulls it
    made("logs", "-f", "first")  # the first who follows a log costs swarmd a descriptor for good
    made("rm", "first")
    return made


def of_daemon(lab, script):
    return lab.exec("h1", "sh", "-c", f"p=$(cat /run/lab-daemon.pid); {script}").stdout.strip()


@pytest.fixture
def docker(host):
    """After each story its containers are removed; nothing of them is left, nor a descriptor in swarmd."""
    descriptors = "echo $p; ls /proc/$p/fd | wc -l"
    daemon, before = of_daemon(host.lab, descriptors).split()
    yield host
    host.remove_all()
    data = f"{host.lab.dir}/h1/data"
    left = (f"mkdir -p {data}/overlay2; find {data}/containers {data}/overlay2 {data}/standalone /run/swarm/containers "
            "-mindepth 1 -maxdepth 1")
    assert of_daemon(host.lab, left) == ""
    if of_daemon(host.lab, "echo $p") == daemon:
        wait_until(lambda: int(of_daemon(host.lab, descriptors).split()[1]) <= int(before), 10, "as many descriptors")


# ---------------------------------------------------------------- in the foreground

def test_output_and_exit_code_are_the_program_s_own(docker):
    done = docker.attempt("run", "--rm", docker.image, "sh", "-c", "echo out; printf err >&2; exit 7")
    assert (done.stdout, done.stderr, done.returncode) == (b"out\n", b"err", 7)
    assert docker("ps", "-aq") == ""


def test_every_byte_passes_both_ways_also_to_a_slow_reader(docker):
    data = os.urandom(20 << 20)
    assert docker.attempt("run", "-i", "--rm", "--log-driver", "none", docker.image, "cat", stdin=data).stdout == data
    with subprocess.Popen(docker.argv("run", "--rm", docker.image, "head", "-c", 1500000, "/dev/zero"),
                          stdout=subprocess.PIPE) as client:
        time.sleep(1)
        assert len(client.stdout.read()) == 1500000


def test_what_cannot_run_says_why_with_docker_s_exit_code(docker):
    for words, code, why in ((["nope"], 127, "nope: No such file"), (["/www/index.html"], 126, "Permission denied")):
        done = docker.attempt("run", "--rm", docker.image, *words)
        assert done.returncode == code and why in done.stderr.decode(), done
    assert "unable to find user ghost" in docker.refusal("run", "--name", "bad", "-u", "ghost", docker.image, "true")
    assert docker.state("bad")["Status"] == "created" and "ghost" in docker.state("bad")["Error"]
    assert "network front not found" in docker.refusal("run", "--rm", "--network", "front", docker.image, "true")
    assert "--storage-opt is not supported" in docker.refusal("run", "--storage-opt", "size=1g", docker.image, "true")
    assert docker("ps", "-a", "--format", "{{.Names}}") == "bad"


def test_an_attach_with_logs_brings_all_that_was_said_once(docker):
    client = docker.lab.docker_py("h1")
    docker("run", "--name", "over", docker.image, "sh", "-c", "echo out; echo err >&2")
    assert client.attach("over", logs=True, demux=True) == (b"out\n", b"err\n")
    assert client.attach("over", logs=True, stderr=False) == b"out\n" and client.attach("over") == b""

    def heard(name, until):
        """The container is told to end when `until` was heard."""
        said = bytearray()
        for piece in client.attach(name, logs=True, stream=True):
            said += piece
            if until is not None and until in said:
                until = None
                done = docker.attempt("exec", name, "touch", "/end")
                assert done.returncode in (0, 137), done  # the container may end before touch does
        return bytes(said)
    docker.start("asks", "printf 'line\\nprompt'; until [ -e /end ]; do sleep 0.05; done; echo ' done'", "-t")
    wait_until(lambda: docker("logs", "asks"), 10, "its first line")
    assert heard("asks", b"prompt") == b"line\r\nprompt done\r\n"
    docker.start("counts", "i=0; until [ -e /end ]; do printf $((i += 1)); echo; [ $((i % 200)) = 0 ] && usleep 1000; done")
    wait_until(lambda: docker("logs", "--tail", 1, "counts"), 10, "its first line")
    numbers = heard("counts", b"\n").split()
    assert numbers == docker("logs", "counts").encode().split() == [b"%d" % (i + 1) for i in range(len(numbers))]

    docker("run", "-d", "--name", "long", docker.image, "seq", 100000000, 100150000)  # more than waits for a client
    docker("wait", "long")
    assert len(client.attach("long", logs=True)) == 10 * 150001
    with socket.socket(socket.AF_UNIX) as leaves:
        leaves.connect(docker.lab.socket("h1"))
        leaves.sendall(b"POST /containers/long/attach?logs=1&stream=1&stdout=1 HTTP/1.1\r\nHost: x\r\n\r\n")
        assert b"200 OK" in leaves.recv(4096) and leaves.recv(1)
    docker("rm", "long")
    client.close()


def test_a_shell_feels_like_one_and_can_be_left_and_joined_again(docker):
    shell = Terminal(docker.argv("run", "-it", "--name", "shell", docker.image, "sh"))
    shell.expect("# ")

    def follows_the_window():
        """the new size; docker's CLI misses a change in its first moments"""
        shell.resize(41, 121)
        shell.resize(40, 120)
        shell.type("stty size\r")
        shell.expect("40 120", 1)
        return True

    wait_until(follows_the_window, 20)
    shell.type("word=kept; echo set$?\r")
    shell.expect("set0")
    shell.type("\x10\x11")
    shell.exit_code()
    assert docker.state("shell")["Running"]
    shell = Terminal(docker.argv("attach", "shell"))
    shell.type("echo is-$word\r")
    shell.expect("is-kept")
    shell.type("exit 4\r")
    assert shell.exit_code() == 4


def test_clients_that_have_gone_keep_nobody_from_attaching(docker):
    docker.start("quiet", FOR_EVER)
    for _ in range(20):
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(docker.lab.socket("h1"))
            client.sendall(b"POST /containers/quiet/attach?stream=1&stdout=1 HTTP/1.1\r\nHost: x\r\n\r\n")
            assert client.recv(1000).startswith(b"HTTP/1.1 200")
            client.shutdown(socket.SHUT_WR)
            time.sleep(0.01)  # so that its going is not heard with that


def test_many_run_at_once(docker):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert list(pool.map(lambda i: docker.once(f"echo {i}"), range(24))) == [str(i) for i in range(24)]


def test_docker_py_runs_one(docker):
    client = docker_py.DockerClient(base_url="unix://" + docker.lab.socket("h1"), version="auto")
    assert client.containers.run(docker.image, ["sh", "-c", "echo $A"], environment={"A": "b"}, remove=True) == b"b\n"
    assert client.containers.run(docker.image, "ls /sys/class/net", network_disabled=True, remove=True) == b"lo\n"
    client.close()


def test_docker_py_runs_enters_copies_commits_and_removes(docker):
    client = docker_py.DockerClient(base_url="unix://" + docker.lab.socket("h1"), version="auto")
    box = client.containers.run(docker.image, ["sh", "-c", FOR_EVER], detach=True, name="dev")
    assert box.exec_run(["sh", "-c", "echo made >/www/mine; echo oops >&2; exit 3"], demux=True) == (3, (None, b"oops\n"))
    archive, stat = box.get_archive("/www/mine")
    assert (stat["name"], stat["size"]) == ("mine", 5)
    assert box.put_archive("/tmp", b"".join(archive))
    assert {"Path": "/tmp/mine", "Kind": 1} in box.diff()
    image = box.commit("dev", "1", changes='CMD ["cat", "/tmp/mine"]')
    assert image.tags == ["dev:1"]
    box.remove(force=True)
    with pytest.raises(docker_py.errors.NotFound):
        box.reload()
    assert client.containers.run("dev:1", remove=True) == b"made\n"
    client.images.remove("dev:1")
    with pytest.raises(docker_py.errors.ImageNotFound):
        client.images.get("dev:1")
    client.close()


# ---------------------------------------------------------------- its life

def test_it_keeps_its_files_and_its_log_from_run_to_run(docker):
    docker("create", "--name", "count", docker.image, "sh", "-c", "echo x >>/runs; wc -l </runs")
    assert docker.state("count")["Status"] == "created" and docker("logs", "count") == ""
    assert [docker("start", "-a", "count") for _ in range(3)] == ["1", "2", "3"]
    assert docker("logs", "count").split() == ["1", "2", "3"]
    assert "container" in docker.refusal("rmi", docker.image)


def test_stop_asks_first_and_then_kills(docker):
    docker.start("polite", "trap 'exit 3' TERM; echo up; sleep 1000 & wait")
    docker("run", "-d", "--name", "deaf", docker.image, "sleep", 1000)  # a first process without a handler
    wait_until(lambda: docker("logs", "polite") == "up", 5)
    assert "container is running" in docker.refusal("rm", "polite")
    docker("stop", "polite")
    docker("stop", "-t", 1, "deaf")
    assert docker("wait", "polite", "deaf").split() == ["3", "137"]
    assert docker.lab.api("h1").post("/containers/deaf/stop").status == 304
    assert "is not running" in docker.refusal("kill", "deaf")
    docker("restart", "deaf")
    pid = docker.state("deaf")["Pid"]
    docker("restart", "-t", 0, "deaf")
    assert docker.state("deaf")["Pid"] not in (0, pid)


def test_a_paused_one_does_nothing_and_can_still_be_stopped(docker):
    docker.start("busy", "while :; do echo tick; sleep 0.02; done")
    docker("pause", "busy")
    assert "(Paused)" in docker("ps", "--format", "{{.Status}}") and "paused" in docker.refusal("exec", "busy", "true")
    said = docker("logs", "busy")
    never(lambda: docker("logs", "busy") != said, 0.3, "a paused container speaks")
    docker("unpause", "busy")
    wait_until(lambda: docker("logs", "busy") != said, 5, "it goes on")
    docker("pause", "busy")
    docker("stop", "busy")
    assert docker.state("busy")["ExitCode"] == 143


def test_restart_policies(docker):
    docker.start("twice", "echo try; exit 1", "--restart", "on-failure:2")
    docker.start("again", "sleep 0.1", "--restart", "always")
    docker.start("done", "true", "--restart", "on-failure")
    wait_until(lambda: docker.state("twice")["Status"] == "exited" and docker("logs", "twice").count("try") == 3, 10)
    wait_until(lambda: docker.inspect("again")["RestartCount"] >= 2, 10)
    docker("stop", "again")
    never(lambda: any(docker.state(name)["Running"] for name in ("twice", "again", "done")), 1, "one runs again")
    assert [docker.inspect(name)["RestartCount"] for name in ("twice", "done")] == [2, 0]


def test_an_unhealthy_one_is_called_so_and_runs_on(docker):
    docker.start("ill", FOR_EVER, "--health-cmd", "test -e /well", "--health-interval", "50ms", "--health-retries", 1)
    wait_until(lambda: docker.state("ill")["Health"]["Status"] == "unhealthy", 10)
    docker("exec", "ill", "touch", "/well")
    wait_until(lambda: docker.state("ill")["Health"]["Status"] == "healthy", 10)


def test_names(docker):
    docker("create", "--name", "one", docker.image, "true")
    assert 'The container name "/one" is already in use' in docker.refusal("create", "--name", "one", docker.image, "true")
    assert "Invalid container name" in docker.refusal("create", "--name", "a/b", docker.image, "true")
    other = docker("create", docker.image, "true")
    assert "already in use" in docker.refusal("rename", other, "one")
    docker("rename", other, "two")
    assert docker.inspect("two")["Id"] == other
    docker("rename", "one", other)  # an id goes before a name that looks like it
    assert docker.inspect(other)["Name"] == "/two"


def test_events_tell_its_life(docker):
    since = f"{time.time():.6f}"
    docker.once("exit 0", "--name", "told")
    told = docker("events", "--since", since, "--until", f"{time.time():.6f}", "--filter", "container=told",
                  "--format", "{{.Action}}")
    assert told.split() == ["create", "attach", "start", "die", "destroy"]


def test_a_restart_is_told_once_and_a_start_not_at_all(docker):
    docker.start("box", FOR_EVER)
    since = f"{time.time():.6f}"
    docker("restart", "-t", 0, "box")
    docker("stop", "-t", 0, "box")
    docker("start", "box")
    told = docker("events", "--since", since, "--until", f"{time.time():.6f}", "--filter", "container=box",
                  "--format", "{{.Action}}")
    assert [action for action in told.split() if action != "kill"] == \
        ["die", "stop", "start", "restart", "die", "stop", "start"]


def test_commands_that_cross_each_other_are_all_answered(docker):
    daemon = of_daemon(docker.lab, "echo $p")
    docker("network", "create", "crossed")
    commands = [("start", "box"), ("stop", "-t", 0, "box"), ("restart", "-t", 0, "box"), ("kill", "box"),
                ("network", "connect", "crossed", "box"), ("network", "disconnect", "crossed", "box"),
                ("rm", "-f", "box"), ("run", "-d", "--name", "box", "--restart", "always", docker.image, "true"),
                ("run", "-d", "--name", "box", "--rm", docker.image, "sleep", 1000)]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:  # many are refused, for the state that they find
        list(pool.map(lambda words: docker.attempt(*words), random.Random(1).choices(commands, k=200)))
    docker.attempt("rm", "-f", "box")  # it may have removed itself, or be at it
    wait_until(lambda: docker("ps", "-aq") == "", 30, "no container is left")
    docker("network", "rm", "crossed")  # refused if an address were left
    assert of_daemon(docker.lab, "kill -0 $p && echo $p") == daemon


def test_prune_takes_those_that_do_not_run(docker):
    docker.start("runs", FOR_EVER)
    docker("run", "--name", "kept", "-l", "keep=1", docker.image, "true")
    docker("run", docker.image, "sh", "-c", "head -c 2000000 /dev/zero >/big")
    assert "2.0" in docker("container", "prune", "-f", "--filter", "label!=keep").split("reclaimed space:")[1]
    assert sorted(docker("ps", "-a", "--format", "{{.Names}}").split()) == ["kept", "runs"]


# ---------------------------------------------------------------- what it is given

def test_ports_are_published_while_it_runs(docker):
    def get(address):
        return docker.lab.exec("h1", "curl", "-s", "-m", 2, f"http://{address}/", check=False).stdout.strip()

    docker.start("web", SERVE, "-p", "8080:80", "-p", "127.0.0.1:8081:80")
    docker.start("any", SERVE, "--expose", 80, "-P")
    outside = docker.lab.ip("h1")
    chosen = docker("port", "any", 80).split(":")[-1]
    for address in (f"{outside}:8080", "127.0.0.1:8081", f"{outside}:{chosen}"):
        wait_until(lambda a=address: get(a) == "from the image", 5, address)
    assert get(f"{outside}:8081") == "" and "127.0.0.1:8081" in docker("port", "web")
    assert "8080" in docker.refusal("run", "-d", "--name", "second", "-p", "8080:80", docker.image, "sh", "-c", SERVE)
    docker("stop", "web")
    docker("start", "second")
    wait_until(lambda: get(f"{outside}:8080") == "from the image", 5, "the second has the port")


def test_ports_answer_on_ipv6_and_come_from_ranges(docker):
    def get(address):
        return docker.lab.exec("h1", "curl", "-gs", "-m", 5, f"http://{address}/", check=False).stdout.strip()

    for name in ("one", "two"):
        docker.start(name, SERVE, "-p", "9010-9011:80")
    assert docker("port", "one", 80).split() == ["0.0.0.0:9010", "[::]:9010"]
    assert docker("port", "two", 80).split() == ["0.0.0.0:9011", "[::]:9011"]
    assert "9010-9011/tcp" in docker.refusal("run", "-d", "-p", "9010-9011:80", docker.image, "true")
    docker.start("six", SERVE, "-p", "[::1]:9030:80", "-p", "0.0.0.0:9031:80", "-p", "10000-20000:10000-20000/udp")
    for address in ("127.0.0.1:9010", "[::1]:9010", "localhost:9011", "[::1]:9030", "127.0.0.1:9031"):
        wait_until(lambda a=address: get(a) == "from the image", 20, address)
    assert get("127.0.0.1:9030") == "" and get("[::1]:9031") == ""
    assert docker("port", "six", "20000/udp").split() == ["0.0.0.0:20000", "[::]:20000"]


def test_volumes_binds_and_tmpfs(docker):
    assert docker.once("cat /www/index.html; echo new >/www/more", "-v", "site:/www") == "from the image"
    assert docker.once("cat /in/more; touch /in/x 2>/dev/null || echo ro", "-v", "site:/in:ro").split() == ["new", "ro"]
    docker.once("echo bound >/out/file", "-v", f"{docker.lab.dir}/h1/bound:/out")
    assert docker.lab.exec("h1", "cat", f"{docker.lab.dir}/h1/bound/file").stdout == "bound\n"
    options = docker.once("grep ' /scratch ' /proc/mounts", "--tmpfs", "/scratch:size=1m")
    assert "noexec" in options and "size=1024k" in options
    docker.once("true", "-v", "/gone")
    docker("run", "--name", "holder", "-v", "/stays", "-v", "site:/www", docker.image, "true")
    assert "in use" in docker.refusal("volume", "rm", "site")
    docker("rm", "holder")
    assert len(docker("volume", "ls", "-q").split()) == 2  # without -v an anonymous one stays


def test_limits_bite_and_can_be_changed(docker):
    done = docker.attempt("run", "--name", "greedy", "-m", "16m", docker.image, "sh", "-c", "tail /dev/zero")
    assert done.returncode == 137 and docker.state("greedy")["OOMKilled"]
    docker.start("held", FOR_EVER, "-m", "32m")
    docker("update", "-m", "64m", "--restart", "always", "held")
    config = docker.inspect("held")["HostConfig"]
    assert (config["Memory"], config["RestartPolicy"]["Name"]) == (64 << 20, "always")
    assert docker.lab.api("h1").get("/containers/held/stats?stream=0&one-shot=1").json["memory_stats"]["limit"] == 64 << 20


def test_one_that_has_never_run_does_not_claim_the_host_s_ids(docker):
    for asked in ("", "host"):
        assert docker.inspect(docker("create", "--userns=" + asked, docker.image))["HostConfig"]["UsernsInEffect"] == asked


def test_it_is_confined_as_a_task_is(docker):
    said = docker.once("head -n 1 /proc/self/uid_map; grep -E 'NoNewPrivs|Seccomp:' /proc/self/status").split()
    assert said[1] != "0" and said[3:] == ["NoNewPrivs:", "0", "Seccomp:", "2"]
    assert docker.once("ls /sys/class/net", "--network", "none") == "lo"
    assert docker.once("grep db /etc/hosts; hostname", "--add-host", "db:10.1.2.3", "-h", "me").split() == \
        ["10.1.2.3", "db", "me"]


@pytest.mark.parametrize("body", [
    {"Cmd": 5}, {"Env": ["=x"]}, {"HostConfig": []}, {"HostConfig": {"Binds": ["a:b:c:d"]}}, {"WorkingDir": "x"},
    {"HostConfig": {"PortBindings": {"80/tcp": [{"HostPort": "99999"}]}}}, {"HostConfig": {"Memory": 5}},
    {"HostConfig": {"AutoRemove": True, "RestartPolicy": {"Name": "always"}}}, {"StopSignal": "NOPE"},
    {"HostConfig": {"PortBindings": {"80/tcp": [5]}}}, {"HostConfig": {"PortBindings": {"80/tcp": [{"HostPort": "2377"}]}}},
    {"Domainname": "a\n6.6.6.6 b"},
    {"HostConfig": {"CpuQuota": 1000, "CpuPeriod": 2**60}},
    {"HostConfig": {"Binds": ["/a:/x", "/b:/x/"]}}, {"HostConfig": {"Binds": ["no good:/x"]}},
    {"HostConfig": {"NetworkMode": "host"}, "NetworkingConfig": {"EndpointsConfig": {"front": {}}}}], ids=str)
def test_a_bad_request_makes_nothing(host, body):
    api = host.lab.api("h1")
    answer = api.post("/containers/create", {"Image": host.image, "Cmd": ["true"], **body})
    assert answer.status == 400, answer
    assert api.get("/containers/json?all=1").json == []


# ---------------------------------------------------------------- when swarmd or the host goes

def test_it_outlives_swarmd(docker):
    docker.start("stays", SERVE, "-p", "8080:80")
    docker.start("frozen", FOR_EVER)
    docker("pause", "frozen")
    docker("create", "--name", "unused", docker.image, "echo", "late")
    for name, options in (("ends", []), ("vanishes", ["--rm"]), ("returns", ["--restart", "on-failure"])):
        docker.start(name, FOR_EVER, *options)
    pids = {name: docker.state(name)["Pid"] for name in ("stays", "ends", "vanishes", "returns")}
    docker.lab.daemon("h1", "kill9")
    docker.lab.exec("h1", "kill", pids["ends"], pids["vanishes"], pids["returns"])
    docker.lab.daemon("h1", "start")
    wait_until(lambda: docker.state("returns")["Pid"] not in (0, pids["returns"]), 10, "its policy starts it again")
    assert docker.state("stays")["Pid"] == pids["stays"]
    assert docker("port", "stays", 80).split() == ["0.0.0.0:8080", "[::]:8080"]
    wait_until(lambda: docker.state("ends")["Status"] == "exited", 10, "the one without a policy has ended")
    assert docker.state("frozen")["Paused"] and docker.state("ends")["ExitCode"] == 143
    assert docker("start", "-a", "unused") == "late"
    wait_until(lambda: "vanishes" not in docker("ps", "-a", "--format", "{{.Names}}"), 10, "it has removed itself")


def test_swarmd_stops_while_people_wait(docker):
    docker("run", "-d", "--name", "deaf", "--stop-timeout", 1, docker.image, "sleep", 1000)
    clients = [subprocess.Popen(docker.argv(*words), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
               for words in (["wait", "deaf"], ["attach", "--no-stdin", "deaf"], ["stop", "-t", 1000, "deaf"])]
    wait_until(lambda: "kill" in docker("events", "--since", 1, "--until", f"{time.time():.6f}", "--filter",
                                        "container=" + docker.inspect("deaf")["Id"]), 10, "the stop has begun")
    docker.lab.daemon("h1", "restart")
    for client in clients:
        client.wait(10)
    assert docker("wait", "deaf") == "137"  # the next swarmd sees the stop through


def test_a_restart_is_seen_through_by_the_next_swarmd(docker):
    docker.start("slow", "trap 'echo told; sleep 1; exit' TERM; echo up; sleep 1000 & wait")
    wait_until(lambda: docker("logs", "slow") == "up", 5)
    with subprocess.Popen(docker.argv("restart", "slow"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
        wait_until(lambda: "told" in docker("logs", "slow"), 5)
        docker.lab.daemon("h1", "restart")
    wait_until(lambda: docker("logs", "slow").count("up") == 2 and docker.state("slow")["Running"], 15)


def test_one_whose_record_is_damaged_can_be_seen_and_removed(docker):
    container = docker.start("box", FOR_EVER)
    docker.lab.daemon("h1", "stop")
    docker.lab.exec("h1", "truncate", "-s", 20, f"{docker.lab.dir}/h1/data/standalone/{container}")
    docker.lab.daemon("h1", "start")
    assert docker("ps", "--format", "{{.Names}}") == "damaged_" + container[:12]
    docker("stop", container)
    assert "No such image" in docker.refusal("start", container)


def test_after_a_power_cut_those_run_again_that_shall(docker):
    script = "echo x >>/runs; sync; exec sleep 100000"
    for name, policy in (("always", "always"), ("unless", "unless-stopped"), ("stopped", "unless-stopped"), ("no", "no")):
        docker.start(name, script, "--restart", policy)
    docker("stop", "stopped")
    wait_until(lambda: docker("exec", "always", "cat", "/runs") == "x", 5)
    docker.lab.restart("h1")
    wait_until(lambda: sorted(docker("ps", "--format", "{{.Names}}").split()) == ["always", "unless"], 15)
    wait_until(lambda: docker("exec", "always", "cat", "/runs").split() == ["x", "x"], 5, "it has its files")
    assert docker.state("no")["Status"] == docker.state("stopped")["Status"] == "exited"


def test_ports_follow_the_gateway_network_and_its_default_address(docker):
    def get(address):
        return docker.lab.exec("h1", "curl", "-gs", "-m", 5, f"http://{address}/", check=False).stdout.strip()

    docker("network", "create", "--ipv6", "--subnet", "fd00:31::/64", "dual")
    docker("network", "create", "-o", "com.docker.network.bridge.host_binding_ipv4=127.0.0.1", "private")
    docker.start("web", SERVE, "--network", "dual", "-p", "80")
    port = docker("port", "web", 80).split(":")[-1]
    for address in ("127.0.0.1", "[::1]", docker.lab.ip("h1")):
        wait_until(lambda a=address: get(f"{a}:{port}") == "from the image", 20, address)
    docker("network", "connect", "private", "web")
    docker("network", "disconnect", "dual", "web")
    assert docker("port", "web", 80) == f"127.0.0.1:{port}"
    wait_until(lambda: get(f"127.0.0.1:{port}") == "from the image", 20, "the port has moved")
    docker("rm", "-f", "web")
    docker("network", "rm", "dual", "private")

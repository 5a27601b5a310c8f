"""`port-forward`, and the input, output and terminal of `stack run`.

The tasks run on the worker h3. Requests go to h2, which follows the leader h1, so they take the longest way.
Clients run in the network of the host `registry`, or on the unix socket.
"""
import concurrent.futures
import contextlib
import ctypes
import hashlib
import json
import os
import select
import shlex
import socket
import subprocess
from pathlib import Path

import pytest

from lib import postgres
from lib.bearer import CLONE_NEWNET
from lib.clients import SWARM, certificate
from lib.lab import Lab
from lib.services import running, tasks_of
from lib.terminal import Terminal
from lib.wait import wait_until

CLIENT = "registry"
SERVERS = """
httpd -p 127.0.0.1:81 -h /www; httpd -p [::1]:82 -h /www; httpd -p $(hostname -i | cut -d" " -f1):83 -h /www
nc -ll -p 7 -e cat &
nc -ll -p 8 -e sha256sum &
nc -ll -p 9 -e sh -c 'touch /tmp/floods; yes; rm /tmp/floods' &
echo bye | nc -l -p 11 >/tmp/late &
echo $TAG >/www/index.html; exec sleep 1000
"""
SHOP = {"services": {"web": {"command": ["sh", "-c", SERVERS.replace("$", "$$")], "stop_grace_period": "100ms",
                             "environment": {"TAG": "one"}, "volumes": ["data:/data"],
                             "deploy": {"placement": {"constraints": ["node.hostname==h3"]}}}},
        "volumes": {"data": {}}}


def is_serving(lab):
    """A task counts as running before its script has started the servers, and has written the page."""
    seen = lab.swarm("h1", "exec", "shop_web", "sh", "-c", "netstat -ltn; cat /www/index.html").stdout
    return seen.endswith("\none\n") and all(f":{port} " in seen for port in (7, 8, 9, 11, 81, 82, 83))


@pytest.fixture(scope="module")
def swarm():
    lab = Lab(LAB_SWARMD_ARGS="-H tcp://0.0.0.0 --tlsverify")
    try:
        lab.run("registry", "start")
        lab.up(3)
        lab.form_cluster(managers=("h1", "h2"), workers=("h3",))
        lab.box = SHOP["services"]["web"]["image"] = lab.image("box:v1")
        lab.swarm("h1", "stack", "deploy", "-c", "-", "shop", stdin=json.dumps(SHOP))
        wait_until(lambda: is_serving(lab), 60, "the task's servers listen")
        lab.local = [SWARM, "-H", "unix://" + lab.socket("h2")]
        lab.ca = certificate(lab, "reader", "read") + "/ca.pem"
        yield lab
    finally:
        lab.down()


def with_token(lab, name, *options):
    """The start of a command line for a remote client with a new token."""
    file = Path(lab.dir, name)
    file.write_text(lab.swarm("h1", "token", "create", name, *options).stdout)
    client = [SWARM, "-H", f"tcp://{lab.ip('h2')}:2376", "--tlsverify", f"--tlscacert={lab.ca}", f"--token-file={file}"]
    wait_until(lambda: call(lab, *client, "whoami").returncode == 0, 30, "the token is known")
    return client


def in_network(lab):
    return ["nsenter", "-t", str(lab.init_pid(CLIENT)), "--net"]


def call(lab, *command, **kwargs):
    return subprocess.run([*in_network(lab), *command], capture_output=True, timeout=60, check=False,
                          **kwargs or {"stdin": subprocess.DEVNULL})


def threads(lab, count=1):
    """Threads in the client's network."""
    def enter():
        with open(f"/proc/{lab.init_pid(CLIENT)}/ns/net", "rb") as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0
    return concurrent.futures.ThreadPoolExecutor(count, initializer=enter)


def connect(lab, port):
    with threads(lab) as inside:
        return inside.submit(socket.create_connection, ("127.0.0.1", port), 30).result()


def read_all(connection):
    return b"".join(iter(lambda: connection.recv(1 << 16), b""))


def page(lab, port):
    with connect(lab, port) as connection:
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        return read_all(connection).decode().split()[-1]


@contextlib.contextmanager
def forwarding(lab, client, target, *ports):
    """The process, whose `ports` are the local ones by the task's."""
    with subprocess.Popen([*in_network(lab), *client, "port-forward", target, *[f":{port}" for port in ports]],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            process.ports = {}
            for port in ports:
                line = process.stdout.readline()
                assert line.startswith("Forwarding 127.0.0.1:"), process.stderr.read()
                assert line.endswith(f" -> {target}:{port}\n")
                process.ports[port] = int(line.split()[1].split(":")[1])
            yield process
        except ConnectionError as error:  # the process resets a connection that it cannot forward, and says why
            process.terminate()
            raise AssertionError(f"{error!r}, and port-forward said {process.stderr.read()!r}") from error
        finally:
            process.terminate()
    assert process.returncode == 0


def then_a_pool_is_served(lab, port):
    pool = [connect(lab, port) for _ in range(20)]
    for number, connection in enumerate(pool):
        connection.sendall(bytes([number]))
    assert [connection.recv(1)[0] for connection in pool] == list(range(20))
    for connection in pool:
        connection.close()


def then_much_goes_both_ways(lab, echo, digest):
    data = os.urandom(20 << 20)
    for port, expected in ((echo, data), (digest, hashlib.sha256(data).hexdigest().encode() + b"  -\n")):
        with connect(lab, port) as connection, threads(lab) as reader:
            answer = reader.submit(read_all, connection)
            connection.sendall(data)
            connection.shutdown(socket.SHUT_WR)
            assert hashlib.sha256(answer.result()).digest() == hashlib.sha256(expected).digest()


def test_ports_on_any_address_of_the_task_carry_pools_and_large_transfers(swarm):
    team = with_token(swarm, "team", "--role=admin", "--stack=shop")
    with forwarding(swarm, team, "shop_web", 81, 82, 83, 7, 8, 9, 10, 11) as forward:
        assert [page(swarm, forward.ports[port]) for port in (81, 82, 83)] == ["one"] * 3
        then_a_pool_is_served(swarm, forward.ports[7])
        then_much_goes_both_ways(swarm, forward.ports[7], forward.ports[8])
        with connect(swarm, forward.ports[11]) as half_closed:
            assert read_all(half_closed) == b"bye\n"
            half_closed.sendall(b"late")
        wait_until(lambda: swarm.swarm("h2", "exec", "shop_web", "cat", "/tmp/late").stdout == "late", 20)
        with connect(swarm, forward.ports[9]) as flooded:
            assert flooded.recv(2) == b"y\n"
        wait_until(lambda: swarm.swarm("h2", "exec", "shop_web", "test", "!", "-e", "/tmp/floods"), 20)

        with connect(swarm, forward.ports[10]) as refused, pytest.raises(ConnectionResetError):
            refused.recv(1)
        assert "shop_web:10: nothing listens on TCP port 10" in forward.stderr.readline()
        taken = call(swarm, *team, "port-forward", "shop_web", f"{forward.ports[7]}:7")
        assert taken.returncode == 1 and b"is in use: choose another" in taken.stderr

        lines = swarm.swarm("h2", "audit", "--json", "--filter=action=task.port-forward").stdout.splitlines()
        assert ("team", "shop_web.1", "port=81", "ok") in {
            (line["Who"], line["Object"], line["Detail"], line["Result"]) for line in map(json.loads, lines)}
        with connect(swarm, forward.ports[7]) as held:
            held.sendall(b"x")
            assert held.recv(1) == b"x"
            swarm.swarm("h1", "token", "revoke", "team")
            with pytest.raises(ConnectionResetError):
                held.recv(1)


@pytest.mark.parametrize("has_token", [False, True], ids=["socket", "scoped token"])
def test_a_full_pool_of_forwarded_connections_leaves_room_for_exec(swarm, has_token):
    client = with_token(swarm, "pool", "--role=admin", "--stack=shop") if has_token else swarm.local
    with forwarding(swarm, client, "shop_web", 7) as forward, contextlib.ExitStack() as pool:
        for _ in range(128):
            connection = pool.enter_context(connect(swarm, forward.ports[7]))
            connection.sendall(b"x")
            assert connection.recv(1) == b"x"
        assert call(swarm, *client, "exec", "shop_web", "echo", "in").stdout == b"in\n"
        assert b"too many connections" in call(swarm, *client, "port-forward", "shop_web", ":7").stderr
    wait_until(lambda: swarm.api("h1").post("/swarm.v1/tasks/shop_web/port?port=7").status == 204, 30, "room again")


def test_what_cannot_be_forwarded_is_refused_at_once(swarm):
    def refusal(client, *args):
        done = call(swarm, *client, "port-forward", *args)
        assert done.returncode != 0 and not done.stdout
        return done.stderr.decode()

    swarm.swarm("h1", "service", "create", "-d", "--name=bare", "--network=host", swarm.box, "sleep", "1000")
    wait_until(lambda: running(swarm, "h1", "bare") == 1, 30)
    assert "on its host's network" in refusal(swarm.local, "bare", "2377")
    assert "requires the role admin" in refusal(with_token(swarm, "ci", "--role=deploy"), "shop_web", ":81")
    assert "not found" in refusal(with_token(swarm, "bank", "--role=admin", "--stack=bank"), "shop_web", ":81")
    for port in ("0", "x", "1:", "70000", "1:2:3"):
        assert "invalid port" in refusal(swarm.local, "shop_web", port)


def test_a_service_means_its_primary_and_its_next_task(swarm):
    serve = "echo $TAG$SLOT >/www/index.html; exec httpd -f -p 81 -h /www"
    swarm.swarm("h1", "service", "create", "-d", "--name=pair", "--replicas=2", "--env=SLOT={{.Task.Slot}}", "-eTAG=a",
                "--label=swarm.primary.cmd=test $SLOT = 2", "--stop-grace-period=100ms", "--update-parallelism=2",
                swarm.box, "sh", "-c", serve)
    wait_until(lambda: running(swarm, "h1", "pair") == 2, 30)
    wait_until(lambda: swarm.api("h2").post("/swarm.v1/tasks/pair/port?port=81").status == 204, 30)
    with forwarding(swarm, swarm.local, "pair", 81) as service, forwarding(swarm, swarm.local, "pair.1", 81) as replica:
        assert wait_until(lambda: page(swarm, service.ports[81]), 30) == "a2"
        assert wait_until(lambda: page(swarm, replica.ports[81]), 30) == "a1"
        swarm.swarm("h1", "service", "update", "-d", "--env-add=TAG=b", "pair")
        wait_until(lambda: page(swarm, service.ports[81]) == "b2", 60)
    swarm.swarm("h1", "service", "rm", "pair")


# ---- stack run


def run(lab, *args, client=None, **kwargs):
    return call(lab, *(client or lab.local), "stack", "run", *args, **kwargs)


def jobs(lab):
    return [name for name in lab.swarm("h1", "service", "ls", "--format={{.Name}}").stdout.split() if "_run_" in name]


def test_input_and_output_are_exact_for_the_role_deploy(swarm, tmp_path):
    pipeline, data = with_token(swarm, "pipeline", "--role=deploy", "--stack=shop"), os.urandom(8 << 20)
    (tmp_path / "dump").write_bytes(data)
    with open(tmp_path / "dump", "rb") as file:
        for source in ({"stdin": file}, {"input": data}):
            done = run(swarm, "shop", "web", "sh", "-c", "printf first; cat; echo bad >&2; exit 7",
                       client=pipeline, **source)
            assert (done.returncode, done.stderr, done.stdout == b"first" + data) == (7, b"bad\n", True)
    assert run(swarm, "shop", "web", "sh", "-c", r"cat; printf '\377\0'").stdout == b"\xff\0"
    assert run(swarm, "shop", "web", "head", "-c3", input=data).stdout == data[:3]
    lines = list(map(json.loads, run(swarm, "--json", "shop", "web", "cat", input=b"row\n").stdout.splitlines()))
    assert [line["Line"] for line in lines if "Line" in line] == ["row"] and lines[-1]["Outcome"] == "completed"
    missing = run(swarm, "shop", "web", "no-such-program", input=b"x")
    assert missing.returncode == 125 and b"no-such-program" in missing.stderr
    assert jobs(swarm) == []


def test_a_closed_output_neither_stops_the_command_nor_leaves_its_job(swarm):
    command = shlex.join([*swarm.local, "stack", "run", "shop", "web", "sh", "-c", "seq 200000; exit 7"])
    done = call(swarm, "bash", "-c", command + " | head -n 1; echo ${PIPESTATUS[0]}")
    assert done.stdout == b"1\n7\n" and b"the command runs on" in done.stderr
    assert not jobs(swarm)


def test_the_input_of_a_script_is_left_to_it(swarm, tmp_path):
    start = shlex.join([*swarm.local, "stack", "run"])
    echo = f"{start} shop web echo"
    (tmp_path / "list").write_text("a\nb\n")
    loop = f"while read x; do {start} $1 shop web sh -c 'read y; echo $0' $x; done"
    for shell, script in (("sh", f"{loop} <{tmp_path}/list"), ("sh", f"seq 5 | {loop}"),
                          ("bash", f"{loop} < <(seq 5)"), ("bash", f"{loop} <{tmp_path}/list")):
        asked = call(swarm, shell, "-c", script)  # without -e, the last line decides
        assert (asked.returncode, asked.stdout) == (125, b"") and b"was not run" in asked.stderr
    assert call(swarm, "sh", "-ec", f"seq 2 | {loop}", "sh", "-i=false").stdout == b"1\n2\n"
    answered = f"read answer; (x=$(pwd); {echo} $answer; true); true"
    assert call(swarm, "bash", "-c", answered, input=b"yes\n").stdout == b"yes\n"
    # The second line of this list comes only when the first command has printed something.
    slow = f"coproc {{ echo a; read; echo b; cat; }}; exec <&${{COPROC[0]}}; read; {start} shop web sh -c 'echo; cat'"
    slow += ' >&${COPROC[1]}; echo $?; read x; echo "$x"'
    stopped = call(swarm, "bash", "-c", slow)
    assert stopped.stdout == b"125\nb\n" and b"was stopped" in stopped.stderr and not jobs(swarm)
    # In CI the command has no input to wait for. Its output fills the pipe, so it cannot end before that line has come.
    held = slow.replace("echo b; cat;", "echo b; cat >/dev/null;").replace("'echo; cat'", "'echo; seq 100000'")
    in_ci = call(swarm, "env", "CI=true", "bash", "-c", held)
    assert in_ci.stdout == b"125\nb\n" and b"input arrived after the command had started" in in_ci.stderr
    ours, theirs = socket.socketpair()  # a runner that sends its script, and keeps the connection open
    with ours, theirs:
        ours.sendall(f"{echo} a\necho b; exit\n".encode())
        assert call(swarm, "bash", stdin=theirs).stdout == b"a\nb\n"
    assert run(swarm, "-i=false", "shop", "web", "cat", input=b"unused").stdout == b""


def reading(lab):
    return shlex.join([*lab.local, "stack", "run", "shop", "web", "cat"])


@pytest.mark.parametrize("shell", ["bash", "bash -euo pipefail -s one", "dash"])
def test_a_script_on_standard_input_keeps_its_lines_and_its_redirections(swarm, tmp_path, shell):
    cat, dump = reading(swarm), tmp_path / "dump"
    dump.write_text("file\n")
    script = f"""
        restore() {{ {cat}; true; }}
        {cat}
        echo "[$(timeout 50 {cat} 2>&1)]"
        echo pipe | restore
        restore <{dump}
        {cat} <<END\nhere\nEND
        {"#" * 20000}
        echo last
    """
    (tmp_path / "script").write_text(script)
    with open(tmp_path / "script", "rb") as file:
        done = call(swarm, *shell.split(), **{"stdin": file} if shell == "bash" else {"input": script.encode()})
    assert (done.returncode, done.stdout, done.stderr) == (0, b"[]\npipe\nfile\nhere\nlast\n", b"")


def test_wrappers_pass_a_file_on_and_ask_about_a_pipe(swarm, tmp_path):
    cat = reading(swarm)
    (tmp_path / "wrapper").write_text(f"{cat}; true\n")
    for wrapper in (["sh", "-e", tmp_path / "wrapper"], ["bash", "-ec", f"{cat}; true"]):
        with open(tmp_path / "wrapper", "rb") as file:
            assert call(swarm, *wrapper, stdin=file).stdout == (tmp_path / "wrapper").read_bytes()
        assert b"add -i" in call(swarm, *wrapper, input=b"row").stderr
    assert call(swarm, "bash", "-c", f"f() {{ x=$(pwd); {cat}; true; }}; echo row | f").stdout == b"row\n"
    assert call(swarm, "bash", "-c", f"echo row | timeout 50 {cat}; : | {{ {cat}; true; }}").stdout == b"row\n"
    assert call(swarm, "bash", input=cat.replace(" run ", " run -i ").encode() + b"\nrow").stdout == b"row"


def test_the_open_pipe_of_a_ci_runner_holds_no_command_up(swarm):
    cat = reading(swarm)
    # This input is late: it comes only when the command has printed a line.
    late = cat.replace(" run ", " run -i ").removesuffix("cat") + "sh -c 'echo go; cat >&2'"
    script = f"{cat}; f() {{ {late}; true; }}; coproc {{ read; echo late; }}; f <&${{COPROC[0]}} >&${{COPROC[1]}}"
    ours, theirs = socket.socketpair()
    with ours, theirs:
        done = call(swarm, "env", "CI=true", "bash", "-c", script, stdin=theirs)
    warning, passed = done.stderr.splitlines()
    assert done.returncode == 0 and b"gets no input" in warning and passed == b"late"


@pytest.mark.long
def test_a_command_that_may_wait_for_input_is_pointed_out(swarm):
    with subprocess.Popen([*swarm.local, "stack", "run", "shop", "web", "cat"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as client:
        assert select.select([client.stderr], [], [], 50)[0] and b"-i=false" in client.stderr.readline()
        assert client.communicate(b"late", timeout=30) == (b"late", b"")


def test_a_terminal_has_its_size_from_the_start_and_passes_ctrl_c(swarm):
    start = ["env", "-uCI", *swarm.local, "stack", "run", "shop", "web"]
    shell = Terminal([*start, "sh", "-c", "stty size; exec sh"])
    shell.expect("(?s)^33 99.*# ")
    shell.resize(40, 120)
    shell.type("until [ \"$(stty size)\" = '40 120' ]; do sleep 0.1; done; seq 20000; exit 3\n")
    shell.expect("\n20000\r")
    assert shell.exit_code() == 3
    sleeper = Terminal([*start, "sh", "-c", "echo up; exec sleep 1000"])
    sleeper.expect("up")
    sleeper.type("\x03")
    assert sleeper.exit_code() == 130
    in_ci = Terminal(["env", "CI=true", *start[2:], "sh", "-c", "cat; test -t 1"])
    assert in_ci.exit_code() == 1


@pytest.mark.parametrize("lost", ["client", "swarmd"])
def test_a_cut_input_never_ends_and_its_command_is_stopped(swarm, lost):
    with subprocess.Popen([*swarm.local, "stack", "run", "shop", "web", "sh", "-c", "cat && touch /data/complete"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as client:
        client.stdin.write(b"half\n")
        client.stdin.flush()
        assert client.stdout.readline() == b"half\n"
        job, = jobs(swarm)
        if lost == "client":
            client.kill()
            wait_until(lambda: tasks_of(swarm, "h1", job, desired=None)[0]["Status"]["State"] == "failed", 30)
            swarm.swarm("h1", "service", "rm", job)
        else:
            swarm.exec("h3", "sh", "-c", "kill -9 $(pgrep -ox swarmd)")
            swarm.run("daemon", "h3", "start")
            assert client.wait(60) == 125 and b"may be incomplete" in client.stderr.read()
    wait_until(lambda: swarm.swarm("h2", "exec", "shop_web", "ls", "/data").stdout == "", 30)


def test_only_the_holder_of_the_key_attaches_and_only_before_the_start(swarm):
    def attach(name, key):
        return swarm.api("h2").post(f"/swarm.v1/tasks/{name}/attach?h=1&w=1", {"Key": key}).status

    assert attach("shop_web", "") == 403
    swarm.swarm("h1", "service", "create", "-d", "--name=waits", "--restart-condition=none",
                "--stop-grace-period=100ms",
                f"--container-label=stack.run.client={hashlib.sha256(b'key').hexdigest()}", swarm.box, "sleep", "1000")
    wait_until(lambda: attach("waits", "other") == 403, 30)
    assert running(swarm, "h1", "waits") == 0
    with socket.socket(socket.AF_UNIX) as holder:
        holder.connect(swarm.socket("h2"))
        holder.sendall(b'POST /swarm.v1/tasks/waits/attach?h=1&w=1 HTTP/1.1\r\nHost: x\r\nContent-Length: 13\r\n'
                       b'Content-Type: application/json\r\n\r\n{"Key":"key"}')
        assert holder.recv(12) == b"HTTP/1.1 200"
        wait_until(lambda: running(swarm, "h1", "waits") == 1, 30)
        assert attach("waits", "key") == 409
    swarm.swarm("h1", "service", "rm", "waits")


@pytest.mark.long
def test_a_reader_that_pauses_loses_nothing(swarm):
    """The pause outlasts every limit on the way: that of a closing stream, and the shim's."""
    reader = with_token(swarm, "slow", "--role=admin")
    data = os.urandom(3 << 20)
    command = shlex.join([*reader, "stack", "run", "-i", "shop", "web", "head", f"-c{len(data)}"])
    with forwarding(swarm, reader, "shop_web", 7) as forward, connect(swarm, forward.ports[7]) as paused:
        paused.sendall(data)
        paused.shutdown(socket.SHUT_WR)
        done = call(swarm, "bash", "-o", "pipefail", "-c", command + " | { sleep 12; cat; }", input=data * 10)
        assert (done.returncode, done.stdout == data, read_all(paused) == data) == (0, True, True), done.stderr


@pytest.mark.long
def test_psql_copies_a_table_in_and_out(swarm):
    postgres.load(swarm, ["h3"])
    swarm.swarm("h1", "service", "create", "-d", "--no-resolve-image", "--name=bank_db",
                "--constraint=node.hostname==h3", "--mount=src=pg,dst=/data", postgres.IMAGE)
    wait_until(lambda: running(swarm, "h1", "bank_db") == 1, 60)
    with forwarding(swarm, with_token(swarm, "dba", "--role=admin"), "bank_db", 5432) as forward:
        psql = [postgres.PSQL, "-Atq", "-h", "127.0.0.1", "-p", str(forward.ports[5432]), "-U", "postgres", "-c"]
        wait_until(lambda: call(swarm, *psql, "create table t (n int)").returncode == 0, 60)
        rows = "".join(f"{n}\n" for n in range(500_000)).encode()
        assert call(swarm, *psql, "copy t from stdin", input=rows).returncode == 0
        assert call(swarm, *psql, "copy t to stdout").stdout == rows

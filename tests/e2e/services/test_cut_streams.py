"""A log or a period of events that a daemon cannot send to its end must not look complete to a script."""
import concurrent.futures
import http.client
import socket
import subprocess
import threading
import time

import pytest

from lib.services import running, tasks_of
from lib.wait import wait_until

LINES = 30000  # of 1000 bytes: far more than all buffers on the way hold
CLIENTS = ("swarm", "docker")


@pytest.fixture(scope="module")
def host(lab):
    lab.run("registry", "start")
    lab.up(1)
    lab.form_cluster(["h1"])
    lab.swarm("h1", "service", "create", "-d", "--name=talker", lab.image("box:v1"), "sh", "-c",
              f"yes {'x' * 999} | head -n {LINES}; echo done; exec sleep 1000")
    wait_until(lambda: running(lab, "h1", "talker") == 1, 60, "the task runs")
    wait_until(lambda: lab.swarm("h1", "logs", "--tail=1", container(lab)).stdout == "done\n", 60, "it has written")
    return lab


@pytest.fixture(autouse=True)
def serving(host):
    """The test before may have stopped a daemon."""
    wait_until(lambda: host.swarm("h1", "service", "logs", "--tail=1", "talker", check=False).returncode == 0, 60)


def container(lab):
    return tasks_of(lab, "h1", "talker")[0]["Status"]["ContainerStatus"]["ContainerID"]


def read_slowly(reader, is_over):
    """Its exit code. It goes on reading, so that the daemon can send all that it has queued."""
    while reader.stdout.read(65536):
        is_over.wait(0.2)
    return reader.wait()


def successes(lab, commands, interrupt):
    """Runs each command with each client, and calls `interrupt` once all have printed. Those that exit with 0."""
    is_over = threading.Event()
    readers = {(client, *words): lab.popen(client, "h1", *words, stdout=subprocess.PIPE)
               for client in CLIENTS for words in commands}
    with concurrent.futures.ThreadPoolExecutor(len(readers)) as pool:
        try:
            assert all([reader.stdout.readline() for reader in readers.values()])
            codes = {name: pool.submit(read_slowly, reader, is_over) for name, reader in readers.items()}
            interrupt()
            is_over.set()
            return [name for name, code in codes.items() if code.result(60) == 0]
        finally:
            for reader in readers.values():
                reader.kill()


def events_of_the_next_hour():
    return "events", "--since=1", f"--until={int(time.time()) + 3600}"


def test_readers_fail_when_swarmd_stops(host):
    commands = [("logs", container(host)), ("logs", "--follow", "--tail=1", container(host)),
                ("service", "logs", "talker"), events_of_the_next_hour()]
    assert successes(host, commands, lambda: host.daemon("h1", "restart")) == []


def test_a_request_that_ends_early_gets_no_complete_log(host):
    """swarmd half-closes towards its manager when it stops."""
    with socket.socket(socket.AF_UNIX) as client:
        client.settimeout(60)
        client.connect(host.socket("h1"))
        client.sendall(b"GET /v1.47/services/talker/logs?stdout=1 HTTP/1.1\r\nHost: h1\r\n\r\n")
        response = http.client.HTTPResponse(client)
        response.begin()
        assert response.read(100)
        client.shutdown(socket.SHUT_WR)
        with pytest.raises(http.client.IncompleteRead):
            response.read()


def test_readers_fail_when_the_manager_stops(host):
    commands = [("service", "logs", "talker"), events_of_the_next_hour()]
    assert successes(host, commands, lambda: host.exec("h1", "pkill", "-x", "swarm-manager")) == []


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("flags", [(), ("-t",)], ids=["frames", "a terminal"])
def test_a_log_that_cannot_be_read_is_a_failure(host, client, flags):
    made = host.swarm("h1", "run", "-d", *flags, host.image("box:v1"), "echo", "hello").stdout.split()[-1]
    host.swarm("h1", "wait", made)
    path = host.api("h1").get(f"/v1.47/containers/{made}/json").json["LogPath"]
    host.exec("h1", "mkdir", path + ".1")
    done = host.run(client, "h1", "logs", made, check=False)
    assert done.returncode != 0 and "error reading the log" in done.stdout + done.stderr, done

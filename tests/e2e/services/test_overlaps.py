"""Two tasks of a slot on different nodes overlap as long as clients need it, and no longer."""
import subprocess

import pytest

from lib.wait import never, wait_until

PATIENCE_S = 90
# A request for /cgi-bin/slow is answered when /tmp/go exists.
SERVER = r"""mkdir -p /tmp/cgi-bin; cd /tmp; echo up >index.html
printf '#!/bin/sh\necho $QUERY_STRING >>/tmp/begun
until [ -e /tmp/go ]; do sleep 1; done; echo; echo done' >cgi-bin/slow
chmod +x cgi-bin/slow; exec httpd -f -p 80"""
# Like a web server with background jobs, it finishes its work after the stop signal.
FINISHER = "httpd -p 80; trap 'echo stopping' TERM; until [ -e /tmp/go ]; do sleep 1; done"
URLS = {"mesh": "http://127.0.0.1:8080", "route": "https://web.test"}
CURL = ("curl", "-fsk", "-m200", "--noproxy", "*", "--resolve", "web.test:443:127.0.0.1")


@pytest.fixture(scope="module")
def swarm(lab):
    lab.run("registry", "start")
    lab.up(2)
    lab.form_cluster(["h1"], ["h2"])
    lab.server = lab.image("server:1")
    return lab


def create(lab, name, *flags, script=SERVER):
    lab.swarm("h1", "service", "create", "--name", name, "--stop-grace-period", "3s", *flags, "--entrypoint", "sh",
              lab.server, "-c", script)


def containers(lab, host, service):
    return lab.swarm(host, "ps", "-q", "--filter", f"label=com.docker.swarm.service.name={service}").stdout.split()


def test_spreading_waits_for_requests_and_leaves_a_worker_alone(swarm):
    def begun():
        return [swarm.swarm("h1", "exec", task, "cat", "/tmp/begun", check=False).stdout.split() for task in old]

    def report():
        return " ".join(swarm.swarm("h1", "report", check=False).stdout.split())

    swarm.swarm("h1", "node", "update", "--availability", "pause", "h2")
    swarm.swarm("h1", "network", "create", "-d", "overlay", "net")
    internal = ("--replicas", "2", "--network", "net")
    create(swarm, "worker", *internal, script="httpd -p 127.0.0.1:80; exec httpd -f -p 9100")
    create(swarm, "jobs", *internal, "--init", script=FINISHER)
    create(swarm, "web", "--replicas", "2", "-p", "8080:80", "-l", "swarm.route=web.test:80")
    old, workers, requests = containers(swarm, "h1", "web"), containers(swarm, "h1", "worker"), []
    for way, url in URLS.items():
        wait_until(lambda: swarm.exec("h1", *CURL, url, check=False).stdout, PATIENCE_S)
        while not all(way in ways for ways in begun()):
            requests.append(swarm.popen("exec", "h1", *CURL, f"{url}/cgi-bin/slow?{way}", stdout=subprocess.PIPE))
            wait_until(lambda: sum(map(len, begun())) == len(requests), PATIENCE_S)

    swarm.swarm("h1", "node", "update", "--availability", "active", "h2")

    wait_until(lambda: "web had a task moved from h1 to h2, to spread its replicas" in report(), PATIENCE_S,
               interval_s=1)
    wait_until(lambda: "stopping" in swarm.swarm("h1", "service", "logs", "jobs").stdout, PATIENCE_S)
    never(lambda: any(request.poll() is not None for request in requests), 6, "a request was cut")
    assert len(containers(swarm, "h1", "jobs")) == 2
    for task in old:
        swarm.swarm("h1", "exec", task, "touch", "/tmp/go")
    assert all("done" in str(request.communicate()[0]) for request in requests)
    wait_until(lambda: len(containers(swarm, "h1", "web")) == 1, PATIENCE_S)
    wait_until(lambda: "web had a task killed on h1: it did not stop within its grace period" in report(), PATIENCE_S)
    assert containers(swarm, "h1", "worker") == workers and not containers(swarm, "h2", "worker")
    assert "port 9100 counts as a metrics port" in " ".join(swarm.swarm("h1", "doctor", check=False).stdout.split())


def test_a_successor_on_another_node_waits_only_for_the_ports_that_were_open(swarm):
    create(swarm, "app", "-p", "8081:80", "-p", "8443:443", "--update-order", "start-first")
    home, other = ("h1", "h2") if containers(swarm, "h1", "app") else ("h2", "h1")
    wait_until(lambda: swarm.exec("h1", *CURL, "http://127.0.0.1:8081", check=False).stdout, PATIENCE_S)

    swarm.swarm("h1", "service", "update", "-d", "--constraint-add", f"node.hostname=={other}", "--args",
                "-c 'until [ -e /tmp/go ]; do sleep 1; done; exec httpd -f -p 80'", "app")

    [new] = wait_until(lambda: containers(swarm, other, "app"), PATIENCE_S)
    never(lambda: not containers(swarm, home, "app"), 3, "the old task stopped before port 80 was open")
    swarm.swarm(other, "exec", new, "touch", "/tmp/go")
    wait_until(lambda: not containers(swarm, home, "app"), 25, "the end of the overlap")

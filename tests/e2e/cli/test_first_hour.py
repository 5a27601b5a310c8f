"""A newcomer's first commands: failures explain themselves, and a deploy ends with its addresses."""
import fcntl
import json
import os
import pty
import re
import struct
import subprocess
import termios
import unicodedata

import pytest

from lib.furnished import busybox
from lib.programs import BUILT
from lib.services import tasks_of
from lib.wait import wait_until

import hostile_registry as hr

PATIENCE_S = 60
SERVES = ("httpd", "-f", "-h", "/www")
QUICKLY = ("--init", "--update-monitor", "100ms", "--rollback-monitor", "100ms")


@pytest.fixture(scope="module")
def swarm(lab):
    """A manager and a worker, and the service web on the worker."""
    lab.up(2)
    lab.run("registry", "start")
    lab.web = lab.image("web:1.29", "/www/index.html=hello")
    lab.form_cluster(managers=("h1",), workers=("h2",))
    lab.created = lab.swarm("h1", "service", "create", "--name", "web", "-p", "8080:80", *QUICKLY,
                            "--constraint", "node.role==worker", lab.web, *SERVES).stdout
    return lab


def run(lab, *args, code=0, stdin=None):
    done = lab.swarm("h1", *args, check=False, stdin=stdin)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def names(lab, kind):
    return run(lab, kind, "ls", "--format", "{{.Name}}").stdout.split()


def stack_file(image, **more):
    return json.dumps({"services": {"app": {"image": image, "command": SERVES, "init": True, **more}}})


def on_terminal(lab, columns, *args):
    """The lines that the command shows."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
    with subprocess.Popen(["nsenter", "--net", "--target", str(lab.init_pid("h1")), BUILT + "/swarm",
                           "-H", "unix://" + lab.socket("h1"), *args], stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        shown = b""
        try:
            while piece := os.read(ours, 65536):
                shown += piece
        except OSError:
            pass  # how a terminal says that the other side has closed
    os.close(ours)
    assert process.returncode == 0, shown
    return shown.decode().splitlines()


def width(line):
    return sum(2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in line)


def test_a_deploy_ends_with_addresses_that_answer(swarm):
    urls = [f"http://{swarm.ip(host)}:8080" for host in ("h1", "h2")]
    assert swarm.created.splitlines()[-1] == "web is published at " + " ".join(urls)
    for url in urls:
        wait_until(lambda url=url: swarm.exec("h1", "curl", "-sSm", 5, url).stdout.strip() == "hello", PATIENCE_S, url)

    text = stack_file(swarm.web, ports=["8081:80"], deploy={"update_config": {"monitor": "100ms"}})
    deployed = run(swarm, "stack", "deploy", "-c", "-", "shop", stdin=text).stdout
    assert deployed.splitlines()[-1] == "shop_app is published at " + " ".join(urls).replace("8080", "8081")


def test_on_a_terminal_a_deploy_tries_its_addresses(swarm, tmp_path):
    def urls(port, scheme="http://"):
        return " ".join(f"{scheme}{swarm.ip(host)}:{port}" for host in ("h1", "h2"))

    health = {"test": ["CMD", "wget", "-qO-", "127.0.0.1"], "interval": "100ms", "retries": 1000}
    (tmp_path / "stack.yml").write_text(stack_file(
        swarm.web, ports=["8082:80", "8083:81", "8084:53/udp"], healthcheck=health,
        deploy={"update_config": {"monitor": "100ms"}}))
    expected = [f"port 80 of tried_app answers at {urls(8082)}",
                f"port 81 of tried_app is published at {urls(8083, '')} but refuses connections: check that it has "
                "started, listens on 0.0.0.0:81 in its container, and allows this machine",
                f"port 53 of tried_app is published at {urls(8084, '')} (udp)"]
    deploy = ("stack", "deploy", "-c", str(tmp_path / "stack.yml"), "tried")
    # Again, if a busy machine has taken more than the probe's second.
    wait_until(lambda: sorted(on_terminal(swarm, 300, *deploy)[-3:]) == sorted(expected), PATIENCE_S)
    run(swarm, "stack", "rm", "tried")

    swarm.exec("h1", "nft", "-f", "-", stdin="table inet wall {\nchain out {\ntype filter hook output priority raw\n"
                                             "tcp dport 8085 drop\n}\n}\n")
    closed = on_terminal(swarm, 300, "service", "create", "--name", "closed", "-p", "8085:80", *QUICKLY,
                         swarm.web, *SERVES)
    swarm.exec("h1", "nft", "delete", "table", "inet", "wall")
    assert f"{swarm.ip('h2')}:8085 but does not answer this machine" in closed[-1]
    run(swarm, "service", "rm", "closed")


def test_a_crash_loop_is_shown_with_its_last_lines_as_text(swarm):
    run(swarm, "service", "create", "-d", "--name", "crash", "--constraint",
        "node.role==worker", swarm.web, "sh", "-c",
        r"seq 100; printf '\033[2JKeyError: \377 " + "東京" * 50 + r"\n' >&2; exit 3")
    wait_until(lambda: any(t["Status"].get("Restarts", 0) >= 2 for t in tasks_of(swarm, "h1", "crash")), PATIENCE_S)

    listed = run(swarm, "service", "ps", "crash")
    rows = listed.stdout.splitlines()[1:]
    assert len(rows) >= 3 and all(re.match(r"\w+ +(\\_ )?crash\.1 ", row) for row in rows)  # the table alone
    for text in (listed.stderr, run(swarm, "service", "explain", "crash").stdout):
        assert re.search(r"crash\.1 is in a crash loop, restarted \d+ times; .* on h2: task: non-zero exit \(3\)", text)
        assert "| \\x1b[2JKeyError: \ufffd 東京" in text and "\x1b" not in text
        assert "| 100\n" in text and "| 80\n" not in text
    assert run(swarm, "service", "ps", "-q", "crash").stderr == ""
    failure, = json.loads(run(swarm, "service", "explain", "--json", "crash").stdout)["Failures"]
    assert (failure["Name"], failure["IsCrashLoop"], len(failure["Log"])) == ("crash.1", True, 10)

    for command in ("node ls", "service ls", "service ps crash", "service explain crash", "network ls", "ps -a",
                    "image ls", "service history web", "top web"):
        for columns in (50, 80):
            lines = on_terminal(swarm, columns, *command.split())
            assert max(map(width, lines)) <= columns, "\n".join(lines)
    assert max(map(len, run(swarm, "node", "ls").stdout.splitlines())) > 80
    assert max(map(len, on_terminal(swarm, 80, "service", "ps", "--no-trunc", "web"))) > 80


def test_a_failed_health_check_is_shown_with_its_output(swarm):
    check = ("--health-cmd", "echo status $((499+1)); exit 1", "--health-interval", "100ms", "--health-retries", "1")
    expected = re.compile(r"health check exited with 1:\n +\| status 500\n")

    rolled_back = run(swarm, "service", "update", "--update-failure-action", "rollback", *check, "web", code=7)
    assert expected.search(rolled_back.stderr)
    assert expected.search(run(swarm, "service", "ps", "web").stderr)
    assert "status 500" not in json.dumps([task["Status"] for task in tasks_of(swarm, "h1", "web")])

    run(swarm, "service", "create", "-d", "--name", "slow", "--health-start-period", "1h",
        "--health-start-interval", "100ms", *check, "--init", swarm.web, *SERVES)
    wait_until(lambda: expected.search(run(swarm, "service", "explain", "slow").stdout), PATIENCE_S)
    run(swarm, "service", "rm", "slow")


def test_a_missing_image_is_refused_before_anything_is_made(swarm):
    missing = swarm.web.replace("1.29", "1.92")
    version = ("service", "inspect", "-f", "{{.Version.Index}}", "web")
    before = names(swarm, "service"), names(swarm, "network"), run(swarm, *version).stdout

    refused = run(swarm, "service", "create", "-d", "--name", "typo", missing, code=5).stderr
    assert "nothing was changed" in refused and "(did you mean the tag 1.29?)" in refused
    summary = json.loads(run(swarm, "service", "update", "--json", "--image", missing, "web", code=5).stdout)
    assert summary["Outcome"] == "no image" and missing in summary["Message"]
    run(swarm, "service", "update", "--update-failure-action", "rollback", "--image", missing, "web", code=7)
    assert "service new_app: image" in run(swarm, "stack", "deploy", "-c", "-", "new", stdin=stack_file(missing),
                                           code=5).stderr
    plan = "/run/plan.json"
    assert "warning: service new_app" in run(swarm, "stack", "plan", "-c", "-", "-o", plan, "new",
                                             stdin=stack_file(missing)).stderr
    run(swarm, "stack", "apply", plan, code=5)

    assert (names(swarm, "service"), names(swarm, "network"), run(swarm, *version).stdout) == before


def test_an_image_that_may_run_is_not_refused(swarm):
    missing = swarm.web.replace("1.29", "later")
    run(swarm, "service", "create", "-d", "--name", "asked", "--no-resolve-image", missing)
    run(swarm, "service", "create", "--name", "idle", "--replicas", "0", missing)
    run(swarm, "stack", "deploy", "-d", "--resolve-image", "never", "-c", "-", "never", stdin=stack_file(missing))

    swarm.swarm("h2", "pull", swarm.web)
    swarm.swarm("h2", "tag", swarm.web, missing + "-h2")
    wait_until(lambda: "later-h2" in run(swarm, "image", "ls").stdout, PATIENCE_S)
    run(swarm, "service", "create", "-d", "--name", "local", missing + "-h2")

    port = 5099  # each node has its own registry, and the manager's lacks the image
    registries = [hr.Registry(server=hr.bind_in(f"/proc/{swarm.init_pid(host)}/ns/net", ("127.0.0.1", port)))
                  for host in ("h1", "h2")]
    try:
        registries[1].serve("app", "1", busybox())
        run(swarm, "service", "create", "--name", "own", *QUICKLY, "--constraint", "node.role==worker",
            f"127.0.0.1:{port}/app:1", "sleep", "1000")
    finally:
        for registry in registries:
            registry.close()
    run(swarm, "service", "rm", "asked", "idle", "never_app", "local", "own")


def test_mistyped_names_get_suggestions_and_errors_have_no_rpc_prefix(swarm):
    run(swarm, "secret", "create", "db_password", "-", stdin="x")
    create = ("service", "create", "-d", "--no-resolve-image")
    for args, meant in ((("service", "ps", "wbe"), "web"), (("service", "logs", "wbe"), "web"),
                        (("service", "scale", "wbe=2"), "web"), (("service", "explain", "wbe.1"), "web"),
                        (("node", "update", "--availability", "drain", "H2"), "h2"),
                        (("network", "inspect", "ingres"), "ingress"), (("secret", "rm", "db_pasword"), "db_password"),
                        ((*create, "--secret", "db-password", swarm.web), "db_password"),
                        ((*create, "--network", "ingres", swarm.web), "ingress")):
        assert f"(did you mean {meant}?)" in run(swarm, *args, code=1).stderr, args
    assert run(swarm, *create, "-p", "8080:80", swarm.web, code=1).stderr.startswith("swarm: port '8080' is already")

"""Containers that belong to no service, with our own command line: run, and the verbs around it."""
import json
import os
import signal
import subprocess

import pytest

from lib.lab import LAB
from lib.terminal import Terminal
from lib.wait import wait_until

SWARM = os.path.join(os.path.dirname(LAB), "..", "build", "bin", "swarm")
UNTIL_TERM = "trap 'exit 42' TERM; echo ready; while :; do sleep 0.1; done"


class Cli:
    """cli("stop", "one") is `swarm stop a`, and gives what it printed; it must end with `code`."""

    def __init__(self, lab):
        self.lab, self.image = lab, lab.image("box:v1", "/www/index.html=hello")
        self.argv = [SWARM, "-H", "unix://" + lab.socket("h1")]
        self.stderr = ""

    def __call__(self, *args, code=0, stdin=""):
        done = subprocess.run([*self.argv, *args], input=stdin, text=True, capture_output=True, timeout=60,
                              check=False)
        assert done.returncode == code, done
        self.stderr = done.stderr
        return done.stdout

    def sh(self, script):
        """The last words of a `run` or `create`."""
        return "--entrypoint", "sh", self.image, "-c", script

    def show(self, name, what):
        return self("container", "inspect", "--format", "{{" + what + "}}", name).strip()


@pytest.fixture(scope="module")
def cli(lab):
    lab.up(1)
    lab.run("registry", "start")
    lab.swarm("h1", "init", "--advertise-addr", lab.ip("h1"))
    return Cli(lab)


def test_run_pulls_shows_the_output_and_ends_as_the_container(cli):
    script = "echo $A; pwd; cat; echo oops >&2; exit 7"
    assert cli("run", "--rm", "-i", "--name", "once", "-e", "A=1", "-w", "/www", *cli.sh(script), stdin="in\n",
               code=7) == "1\n/www\nin\n"
    assert "Unable to find image" in cli.stderr and cli.stderr.endswith("oops\n")
    cli("container", "inspect", "once", code=1)


def test_what_cannot_run_has_docker_s_codes(cli):
    cli("run", "--rm", "--entrypoint", "nope", cli.image, code=127)
    cli("run", "--rm", "--entrypoint", "/www/index.html", cli.image, code=126)
    cli("run", "--rm", cli.image + "-not-there", code=125)


def test_a_signal_reaches_the_container(cli):
    with subprocess.Popen([*cli.argv, "run", "--rm", *cli.sh(UNTIL_TERM)], stdout=subprocess.PIPE) as client:
        try:
            assert client.stdout.readline() == b"ready\n"
            client.send_signal(signal.SIGTERM)
            assert client.wait(15) == 42
        finally:
            client.kill()


def test_with_stdout_closed_a_container_does_not_speak_to_the_api(cli):
    """The number of stdout would go to the next socket, which is the connection to the daemon."""
    request = r"POST /volumes/create HTTP/1.1\r\nHost: x\r\nContent-Length: 17\r\n\r\n{\"Name\":\"sneaky\"}"
    done = subprocess.run(["sh", "-c", 'exec "$@" >&-', "sh", *cli.argv, "run", "--rm", *cli.sh(f'printf "{request}"')],
                          stderr=subprocess.PIPE, text=True, timeout=60, check=False)
    assert cli.lab.api("h1").get("/volumes/sneaky").status == 404
    assert done.returncode != 0 and "the output is incomplete" in done.stderr


def test_a_life_from_create_to_rm(cli):
    made = cli("create", "--name", "one", "-p", "18080:80", *cli.sh(UNTIL_TERM)).strip()
    assert cli.show("one", ".Id") == made and cli.show("one", ".State.Status") == "created"
    assert cli("start", "one") == "one\n"
    wait_until(lambda: "ready" in cli("logs", "one"), 10)
    assert "80/tcp -> 0.0.0.0:18080\n" in cli("port", "one")
    for verb, state in (("pause", "paused"), ("unpause", "running")):
        assert cli(verb, "one") == "one\n" and cli.show("one", ".State.Status") == state
    cli("update", "--pids-limit", "50", "one")
    assert cli.show("one", ".HostConfig.PidsLimit") == "50"
    cli("rename", "one", "two")
    cli("rm", "two", code=1)
    assert cli("stop", "two") == "two\n" and cli("wait", "two") == "42\n"
    assert cli("restart", "two") == "two\n" and cli("kill", "two") == "two\n" and cli("wait", "two") == "137\n"
    assert cli("rm", "two") == "two\n"


def test_start_attaches_again_and_prune_takes_what_has_ended(cli):
    made = cli("create", *cli.sh("echo x >>/runs; wc -l </runs; exit 3")).strip()
    assert [cli("start", "-a", made, code=3) for _ in range(2)] == ["1\n", "2\n"]
    assert made in cli("container", "prune", "-f")


def test_a_shell_is_left_and_found_again(cli):
    shell = Terminal([*cli.argv, "run", "-it", "--rm", "--name", "shell", "--entrypoint", "sh", cli.image])
    shell.expect("# ")
    shell.type("kept=yes; stty size\n")
    shell.expect("33 99")
    shell.type("\x10\x11")
    assert shell.exit_code() == 0
    shell = Terminal([*cli.argv, "attach", "shell"])
    shell.type("echo is-$kept\n")
    shell.expect("is-yes")
    shell.type("exit 5\n")
    assert shell.exit_code() == 5


def test_an_exec_is_left_with_its_own_detach_keys(cli):
    cli("run", "-d", "--name", "kept", *cli.sh(UNTIL_TERM))
    shell = Terminal([*cli.argv, "exec", "-it", "--detach-keys", "ctrl-a,d", "kept", "sh"])
    shell.expect("# ")
    shell.type("\x01d")
    assert shell.exit_code() == 0
    cli("rm", "-f", "kept")


def test_a_host_is_examined_and_cleaned_up_without_docker(cli):
    made = cli("run", "-d", "--name", "busy", "-v", "/data", *cli.sh("while :; do :; done")).strip()
    usage, = map(json.loads, cli("stats", "--no-stream", "--json").splitlines())
    assert usage["Name"] == "busy" and usage["CPUPerc"] != "0.00%" and not usage["MemUsage"].startswith("0B")
    assert "while :; do :; done" in cli("top", "busy")
    node = cli("info", "-f", "{{.Swarm.NodeID}}").strip()
    found = json.loads(cli("inspect", "busy", cli.image, "bridge", node, "No/Such:thing", code=1))
    assert [item[key] for item, key in zip(found, ("Id", "RepoTags", "Name", "ID"))] == \
        [made, [cli.image], "bridge", node]
    assert "No such object: No/Such:thing" in cli.stderr
    assert "Local Volumes 1 1\n" in cli("system", "df", "--format", "{{.Type}} {{.TotalCount}} {{.Active}}")
    cli("kill", "busy")
    cli("wait", "busy")
    assert cli("system", "prune", "--volumes", stdin="n\n") == "" and "all stopped containers" in cli.stderr
    report = cli("system", "prune", "--volumes", stdin="y\n")
    assert made in report and "Deleted Volumes:" in report


def test_login_asks_for_the_password_without_echo(cli, tmp_path):
    registry = cli.image.split("/")[0]
    shell = Terminal([*cli.argv, "--config", str(tmp_path), "login", registry])
    shell.expect("Username: ")
    shell.type("me\n")
    shell.expect("me\r\nPassword: ")
    shell.type("hidden\n")
    shell.expect("Login Succeeded")
    assert shell.exit_code() == 0 and "hidden" not in shell.said
    assert json.loads((tmp_path / "config.json").read_text()) == {"auths": {registry: {"auth": "bWU6aGlkZGVu"}}}


def test_a_dockerfile_comes_from_standard_input(cli, tmp_path):
    dockerfile = f"FROM {cli.image}\nLABEL from=stdin\n"
    for context in (("-",), ("-f", "-", str(tmp_path))):
        cli("build", "--iidfile", str(tmp_path / "id"), *context, stdin=dockerfile)
        assert cli("inspect", "-f", "{{.Config.Labels.from}}", (tmp_path / "id").read_text()) == "stdin\n"
        (tmp_path / "id").unlink()


def test_a_network_is_joined_and_left(cli):
    cli("network", "create", "--driver", "overlay", "--attachable", "--subnet", "10.9.0.0/24", "side")
    cli("create", "--name", "box", *cli.sh(UNTIL_TERM))
    cli("network", "connect", "--ip", "10.9.0.50", "side", "box")
    cli("start", "box")
    assert "10.9.0.50" in cli("exec", "box", "ip", "address")
    cli("kill", "box")
    cli("network", "disconnect", "side", "box")
    cli("start", "box")
    assert "10.9.0.50" not in cli("exec", "box", "ip", "address")
    cli("rm", "-f", "box")

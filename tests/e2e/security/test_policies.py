"""Admission policies on a manager and its node (docs/reference/policies.md#admission-rules), and `doctor
--security`."""
import json
import pathlib

import pytest

from lib.standalone import Docker
from lib.wait import wait_until

PASSWD = "/etc/passwd=root:x:0:0::/:/bin/sh\ntoor:x:0:0::/:/bin/sh\napp:x:1000:1000::/:/bin/sh"
QUICK = ("--no-resolve-image", "--stop-grace-period", "0s", "--update-monitor", "100ms")
REFUSES = "the admission policy refuses"


@pytest.fixture(scope="module")
def docker(lab):
    """A swarm of one host. `old` and `sidecar` are from before any policy; `allowed/link` leads to `private`."""
    lab.run("registry", "start")
    lab.up(1)
    lab.form_cluster(managers=("h1",))
    made = Docker(lab, "h1", lab.image("box:v1", PASSWD))
    made.work = pathlib.Path(lab.dir, "h1", "work")
    made.allowed, made.private = made.work / "allowed", made.work / "private"
    made.allowed.mkdir(parents=True)
    made.private.mkdir()
    (made.allowed / "link").symlink_to(made.private)
    made("run", "-d", "--name", "sidecar", "--pid", "host", "--stop-timeout", "0", made.image, "sleep", "1000")
    swarm(made, "service", "create", *QUICK, "--name", "old", "--replicas", "2", "--cap-add", "NET_ADMIN",
          "-e", "DB_PASSWORD=hunter2", made.image, "sleep", "1000")
    return made


def swarm(docker, *args, code=0, stdin=None):
    done = docker.lab.swarm("h1", *map(str, args), check=False, stdin=stdin)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def set_policy(docker, text, *flags):
    """Returns once the node has it on its disk."""
    path = pathlib.Path(docker.lab.dir, "h1", "data", "trust", "admission")
    before = path.read_bytes() if path.exists() else None
    done = swarm(docker, "policy", "set", *flags, "-", stdin=text)
    wait_until(lambda: path.exists() and path.read_bytes() != before, 30, "the node has the policy")
    return done


def refusal(docker, *args, code=125):
    done = docker.lab.docker("h1", *map(str, args), check=False)
    assert done.returncode == code and REFUSES in done.stdout + done.stderr, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_the_security_checks_name_services_containers_and_nodes(docker):
    def findings(report, number):
        check = next(c for c in report["Checks"] if c["ID"] == number)
        return check["Result"], [(f["Kind"], f["Name"], f["Node"]) for f in check["Findings"]]

    said = swarm(docker, "doctor", "--security", "--json").stdout
    report = json.loads(said)
    assert findings(report, "4.1") == ("warn", [("container", "sidecar", "h1"), ("service", "old", "")])
    assert findings(report, "5.4") == findings(report, "7.4") == ("warn", [("service", "old", "")])
    assert findings(report, "5.16") == ("warn", [("container", "sidecar", "h1")])
    assert findings(report, "2.2") == ("warn", [("node", "", "h1")])
    assert findings(report, "5.5") == ("pass", []) and findings(report, "2.7") == ("pass", [])
    assert "hunter2" not in said and report["UncheckedNodes"] == []
    text = swarm(docker, "doctor", "--security", "--local", "--strict", code=1).stdout
    assert "container sidecar on h1: it has the host's PID namespace" in text and "for this host only" in text


def test_a_policy_names_the_services_that_break_it_and_leaves_them_running(docker):
    path = docker.work / "policy.yml"
    path.write_bytes(b"\xef\xbb\xbfno_privileged: enforce\r\nno_root_user: warn\r\n")
    rows = map(json.loads, swarm(docker, "policy", "check", "--json", "-f", path, code=5).stdout.splitlines())
    assert [(r["Service"], r["Rule"], r["Mode"]) for r in rows] == [
        ("old", "no_privileged", "enforce"), ("old", "no_root_user", "warn")]
    said = swarm(docker, "policy", "set", "-", stdin="no_root_usr: warn", code=2)
    assert 'did you mean "no_root_user"' in said.stderr

    set_policy(docker, "no_privileged: enforce", "--mode", "warn")
    assert swarm(docker, "policy", "ls", "--format", "{{.Rule}} {{.Mode}}").stdout == "no_privileged warn\n"
    said = swarm(docker, "service", "create", "-d", *QUICK, "--name", "new", "--replicas", "0",
                 "--cap-add", "SYS_TIME", docker.image)
    assert "would refuse service new" in said.stderr

    assert "service old breaks no_privileged (enforce)" in set_policy(docker, "no_privileged: enforce").stderr
    assert REFUSES in swarm(docker, "service", "update", "-d", "--replicas", "3", "old", code=5).stderr
    assert REFUSES in swarm(docker, "service", "update", "-d", "--env-add", "A=1", "old", code=5).stderr
    assert len(docker("ps", "-q", "--filter", "name=^old").split()) == 2
    swarm(docker, "service", "scale", "-d", "old=1")
    swarm(docker, "service", "update", "-d", "--cap-drop", "SYS_TIME", "new")
    assert REFUSES in swarm(docker, "service", "rollback", "-d", "new", code=5).stderr
    swarm(docker, "service", "rm", "old", "new")


def test_a_stack_is_refused_whole_until_it_has_an_exception(docker):
    set_policy(docker, "no_host_mounts: enforce")
    plain = {"image": docker.image, "command": "sleep 1000", "stop_grace_period": "0s",
             "deploy": {"update_config": {"monitor": "100ms"}}}
    path = docker.work / "edge.yml"
    proxy = {**plain, "volumes": ["/var/run/docker.sock:/s:ro"]}
    path.write_text(json.dumps({"services": {"a": plain, "proxy": proxy}}))
    for verb in ("plan", "deploy"):
        said = swarm(docker, "stack", verb, "--resolve-image", "never", "-c", path, "edge", code=5)
        assert "the API socket" in said.stderr
    assert "edge" not in docker("service", "ls") + docker("network", "ls")

    set_policy(docker, "no_host_mounts: {allow: [/var/run/docker.sock]}", "--stack", "edge")
    swarm(docker, "stack", "deploy", "--detach=false", "--resolve-image", "never", "-c", path, "edge")
    refusal(docker, "run", "--label", "com.docker.stack.namespace=edge", "-v", "/var/run/docker.sock:/s",
            docker.image, "true")
    shown = swarm(docker, "policy", "show", "--stack", "edge").stdout
    assert "service edge_proxy breaks" in swarm(docker, "policy", "rm", "--stack", "edge").stderr
    swarm(docker, "policy", "check", "--stack", "edge", "-f", "-", stdin=shown)


def test_a_stack_s_policy_holds_for_its_jobs_and_for_execs_in_its_tasks(docker):
    """The stack is that of the test above, and the swarm's own policy allows all that is refused here."""
    rules = {"no_host_mounts": {"allow": ["/srv", "/var/run/docker.sock"]}}
    set_policy(docker, json.dumps(rules), "--stack", "edge")
    assert swarm(docker, "stack", "run", "edge", "proxy", "echo", "ran").stdout.split() == ["ran"]

    set_policy(docker, json.dumps({**rules, "no_root_user": "enforce", "no_privileged": "enforce"}), "--stack", "edge")
    said = docker.lab.swarm("h1", "stack", "run", "edge", "a", "true", check=False)
    assert said.returncode != 0 and "no_root_user" in said.stderr, said.stdout + said.stderr
    container = docker("ps", "-q", "--filter", "name=edge_a.1").strip()
    for flags in (("--privileged",), ("-u", "root")):
        refusal(docker, "exec", *flags, container, "true", code=126)
        said = swarm(docker, "exec", *flags, "edge_a", "true", code=126)
        assert REFUSES in said.stdout + said.stderr
    assert swarm(docker, "exec", "-u", "app", "edge_a", "id", "-u").stdout.strip() == "1000"
    swarm(docker, "policy", "rm", "--stack", "edge")
    swarm(docker, "service", "rm", "edge_a", "edge_proxy")


def test_a_plan_has_the_warnings_and_a_refusal_has_its_own_outcome(docker):
    path, plan = docker.work / "ops.yml", docker.work / "ops.plan"
    service = {"image": docker.image, "command": "sleep 1000", "deploy": {"restart_policy": {"delay": "10ms"}}}
    path.write_text(json.dumps({"services": {"a": service}}))
    files = ("--resolve-image", "never", "-c", path)

    def outcome(*args):
        return json.loads(swarm(docker, *args[:2], "--json", *args[2:], code=5).stdout.splitlines()[-1])["Outcome"]

    set_policy(docker, "require_limits: warn")
    assert "would refuse service ops_a" in swarm(docker, "stack", "plan", *files, "-o", plan, "ops").stderr
    set_policy(docker, "require_limits: enforce")
    assert outcome("stack", "deploy", *files, "ops") == "refused"
    assert outcome("service", "create", *QUICK, docker.image) == "refused"
    set_policy(docker, "no_root_user: enforce")  # only the node knows the image's user
    assert outcome("stack", "apply", plan) == "refused"
    swarm(docker, "stack", "rm", "ops")


def test_a_node_judges_where_mounts_really_lead(docker):
    set_policy(docker, f"no_host_mounts: {{allow: [{docker.allowed}]}}")
    docker.once("touch /m/written", "-v", f"{docker.allowed}/new:/m")
    assert (docker.allowed / "new" / "written").exists()
    said = refusal(docker, "run", "-v", f"{docker.allowed}/link/made:/m", docker.image, "true")
    assert f"which is {docker.private}/made" in said
    devices = {"direct": docker.private, "linked": docker.allowed / "link", "fine": docker.allowed / "new"}
    for name, device in devices.items():
        docker("volume", "create", "-o", "type=none", "-o", "o=bind", "-o", f"device={device}", name)
    refusal(docker, "run", "-v", "direct:/etc", docker.image, "true")
    refusal(docker, "run", "-v", "linked:/etc", docker.image, "true")
    docker.once("test -e /m/written", "-v", "fine:/m")
    assert list(docker.private.iterdir()) == []


def test_a_node_judges_users_namespaces_and_execs_also_after_a_restart(docker):
    set_policy(docker, json.dumps({rule: "enforce" for rule in (
        "no_privileged", "no_host_namespaces", "no_host_ids", "no_root_user", "no_new_privileges")}))
    for flags in (("--pid", "host"), ("--pid", "container:sidecar")):
        assert "the host's PID namespace" in refusal(docker, "run", "-u", "app", *flags, docker.image, "true")
    assert "no_host_ids" in refusal(docker, "run", "-u", "app", "--network", "container:sidecar", docker.image, "true")
    assert "id 0" in refusal(docker, "run", "-u", "toor", docker.image, "true")
    for name, flags in (("as-image", ()), ("as-toor", ("-u", "toor"))):
        said = swarm(docker, "service", "create", *QUICK, "--name", name, "--restart-delay", "10ms", *flags,
                     docker.image, "sleep", "1000", code=5)
        assert "The nodes reject the tasks of" in said.stderr and "no_root_user" in said.stderr
        swarm(docker, "service", "rm", name)

    docker("run", "-d", "--name", "good", "-u", "app", "--stop-timeout", "0", docker.image, "sleep", "1000")
    assert docker("exec", "good", "grep", "NoNewPrivs", "/proc/1/status").split() == ["NoNewPrivs:", "1"]
    docker.lab.daemon("h1", "stop")
    docker.lab.daemon("h1", "start")
    for flags in (("--privileged",), ("-u", "0"), ("-u", "toor")):
        refusal(docker, "exec", *flags, "good", "true", code=126)
    assert docker("exec", "-u", "1001", "good", "id", "-u").strip() == "1001"


def test_a_required_limit_is_needed_at_first_and_cannot_be_removed(docker):
    set_policy(docker, "require_limits: {limits: [memory, pids]}")
    assert "no memory limit" in refusal(docker, "create", "--pids-limit", "50", docker.image, "true", code=1)
    docker("create", "--name", "limited", "--pids-limit", "50", "--memory", "64m", docker.image, "true")
    docker("update", "--pids-limit", "60", "limited")
    refusal(docker, "update", "--pids-limit", "-1", "limited", code=1)

    swarm(docker, "policy", "rm")
    wait_until(lambda: docker.attempt("run", "--rm", docker.image, "true").returncode == 0, 30, "anything runs again")

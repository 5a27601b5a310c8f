"""Managed plugins: rclone serves volumes, and a plugin of the tests receives logs."""
import contextlib
import json
import pathlib
import types

import pytest

from lib.bearer import Port
from lib.lab import Lab
from lib.plugin_images import log_plugin, rclone_plugin, volume_plugin
from lib.registry import push
from lib.wait import wait_until

GRANT = "--grant-all-permissions"


@pytest.fixture(scope="module")
def lab():
    made = Lab(LAB_SWARMD_ARGS="-H tcp://127.0.0.1 --tlsverify")
    yield made
    made.down()


@pytest.fixture(scope="module")
def site(boxes):
    lab = boxes.lab
    out = pathlib.Path(lab.dir) / "h1/out"
    out.mkdir()
    return types.SimpleNamespace(lab=lab, boxes=boxes, image=boxes.image, out=out,
                                 logger=push(lab, log_plugin(), "acme/logger"))


def docker(site, *args):
    return site.lab.docker("h1", *args).stdout.strip()


def swarm(site, *args):
    return site.lab.swarm("h1", *args).stdout.strip()


def refusal(client, *args, **kwargs):
    done = client("h1", *args, check=False, **kwargs)
    assert done.returncode != 0, done.stdout
    return done.stderr


def install_logger(site, alias, *settings):
    docker(site, "plugin", "install", GRANT, "--alias", alias, site.logger, f"out.source={site.out}", f"NAME={alias}",
           *settings)


def received(site, alias, key):
    lines = (site.out / alias).read_text().split("\n")[:-1]
    return [line for line in map(json.loads, lines) if key in line]


def lines_of(site, alias, container):
    return [line["line"] for line in received(site, alias, "line") if line["name"] == "/" + container]


def warnings(site):
    return str(site.lab.api("h1").get("/v1.47/info").json["Warnings"])


def doctor_on_plugins(site):
    found = json.loads(site.lab.swarm("h1", "doctor", "--format", "json", check=False).stdout)["Findings"]
    return [(f["Level"], f["Node"], f["Message"]) for f in found if f["Check"] == "plugins"]


def test_nothing_is_installed_without_a_grant_or_after_a_failure(site):
    lab = site.lab
    assert "- mount: [/usr]" in refusal(lab.swarm, "plugin", "install", site.logger, stdin="n\n")
    partly = lab.api("h1").post(f"/v1.47/plugins/pull?remote={site.logger}", [{"Name": "mount", "Value": ["/usr"]}])
    assert b"incorrect privileges" in partly.body
    assert "not a plugin" in refusal(lab.docker, "plugin", "install", GRANT, site.image)
    assert "is a plugin" in refusal(lab.docker, "pull", site.logger)
    other = push(lab, log_plugin(kind="authz"), "acme/authz")
    assert "neither a volume plugin nor a log plugin" in refusal(lab.docker, "plugin", "install", GRANT, other)
    assert 'no setting "TYPO"' in refusal(lab.swarm, "plugin", "install", GRANT, site.logger, "TYPO=1")
    assert "the token is missing" in refusal(lab.swarm, "plugin", "install", GRANT, site.logger, "MODE=crash",
                                             f"out.source={site.out}")
    assert docker(site, "plugin", "ls", "-q") == ""


def test_only_an_admin_sees_the_settings(site):
    docker(site, "plugin", "install", GRANT, "--disable", site.logger, "NAME=hunter2")
    reader, admin = (swarm(site, "token", "create", role, "--role", role) for role in ("read", "admin"))
    root = site.lab.api("h1").get("/swarm").json["TLSInfo"]["TrustRoot"]
    with contextlib.closing(Port(site.lab, "h1", root)) as port:
        wait_until(lambda: "hunter2" in port.ask(admin, "GET", "/plugins").text, 20)
        listed = port.ask(reader, "GET", "/plugins").text
    assert site.logger in listed and "hunter2" not in listed
    docker(site, "plugin", "rm", site.logger)


def test_a_log_plugin_gets_every_line_across_its_upgrade(site):
    install_logger(site, "loki", "args=-a -b")
    assert "loki" in site.lab.api("h1").get("/v1.47/info").json["Plugins"]["Log"]
    script = "echo first; while [ ! -e /go ]; do sleep 0.05; done; echo second >&2; printf '%020000d\\n' 0"
    docker(site, "run", "-d", "--name", "talker", "-l", "a=b", "-e", "ZONE=north", "-e", "PASSWORD=x", "--log-driver",
           "loki", "--log-opt", "loki-url=http://loki", "--log-opt", "env=ZONE", site.image, "sh", "-c", script)
    wait_until(lambda: lines_of(site, "loki", "talker") == ["first"], 20)
    info = received(site, "loki", "Info")[0]["Info"]
    assert info["Config"] == {"loki-url": "http://loki", "env": "ZONE"}
    assert (info["ContainerLabels"], info["ContainerEnv"]) == ({"a": "b"}, ["ZONE=north"])

    assert "in use" in refusal(site.lab.docker, "plugin", "disable", "loki")
    assert "disable it first" in refusal(site.lab.docker, "plugin", "set", "loki", "MODE=hang")
    docker(site, "plugin", "disable", "-f", "loki")
    assert received(site, "loki", "method")[-1]["method"] == "/LogDriver.StopLogging"
    docker(site, "cp", __file__, "talker:/go")
    assert docker(site, "wait", "talker") == "0"
    newer = push(site.lab, log_plugin("2"), "acme/newer")
    assert f"as set before, out: [{site.out}]" in refusal(site.lab.swarm, "plugin", "upgrade", "loki", newer,
                                                          stdin="n\n")
    docker(site, "plugin", "upgrade", GRANT, "--skip-remote-check", "loki", newer)
    docker(site, "plugin", "enable", "loki")
    wait_until(lambda: len(lines_of(site, "loki", "talker")) == 4, 30)
    entries = received(site, "loki", "line")
    assert [(e["line"], e["source"]) for e in entries if not e["piece"]] == [("first", "stdout"), ("second", "stderr")]
    assert [(e["piece"], len(e["line"])) for e in entries if e["piece"]] == [([1, 0], 16384), ([2, 1], 3616)]
    assert received(site, "loki", "started") == [{"started": v, "args": ["-a", "-b"]} for v in "12"]
    wait_until(lambda: received(site, "loki", "method")[-1]["method"] == "/LogDriver.StopLogging", 20)
    assert docker(site, "logs", "talker").startswith("first")
    docker(site, "plugin", "rm", "-f", "loki")
    assert "install a log plugin" in refusal(site.lab.docker, "create", "--log-driver", "loki", site.image, "true")


def test_a_failed_installation_is_undone_although_a_container_names_the_plugin(site):
    install_logger(site, "named")
    docker(site, "run", "-d", "--name", "user", "--log-driver", "named", site.image, "sleep", "1000")
    docker(site, "plugin", "rm", "-f", "named")
    assert "TYPO" in refusal(site.lab.swarm, "plugin", "install", GRANT, "--alias", "named", site.logger, "TYPO=1")
    assert docker(site, "plugin", "ls", "-q") == ""
    docker(site, "rm", "-f", "user")


def test_a_log_plugin_that_hangs_or_refuses_holds_no_container(site):
    install_logger(site, "stuck", "MODE=hang")
    docker(site, "run", "--rm", "--log-driver", "stuck", "--log-opt", "refuse=no url", site.image, "echo", "line")
    wait_until(lambda: "stuck: StartLogging: no url" in warnings(site), 20)
    assert docker(site, "run", "--rm", "--log-driver", "stuck", site.image, "seq", "20000").endswith("\n20000")
    docker(site, "plugin", "set", "stuck", "MODE=hang")
    docker(site, "plugin", "disable", "stuck")
    docker(site, "plugin", "set", "stuck", "MODE=work")
    docker(site, "plugin", "enable", "stuck")
    wait_until(lambda: {e["line"] for e in received(site, "stuck", "line")} == set(map(str, range(1, 20001))), 60,
               interval_s=0.5)
    docker(site, "plugin", "rm", "-f", "stuck")


def test_a_stack_names_plugins_as_public_stack_files_do(site, tmp_path):
    remote = push(site.lab, volume_plugin(), "acme/volumes")
    aliases = {"rexray/dobs": ["rexray/dobs", "rexray/dobs:latest"], "cloudstor:aws": ["cloudstor:aws"],
               "glusterfs": ["glusterfs", "glusterfs:latest"], "pxd": ["pxd"]}
    for alias in aliases:
        docker(site, "plugin", "install", GRANT, "--alias", alias, remote)
    drivers = {f"v{i}": pair for i, pair in enumerate((a, d) for a in aliases for d in aliases[a])}
    (tmp_path / "stack.yml").write_text(json.dumps({
        "version": "3.8", "volumes": {v: {"driver": driver} for v, (_, driver) in drivers.items()},
        "services": {"app": {
            "image": site.image, "stop_grace_period": "0s", "volumes": [f"{v}:/data/{v}" for v in drivers],
            "command": ["sh", "-c", "for v in /data/*; do touch $$v/written; done; exec sleep 1000"]}}}))
    docker(site, "stack", "deploy", "-c", tmp_path / "stack.yml", "public")
    for volume, (alias, _) in drivers.items():
        kept = pathlib.Path(site.lab.dir, "h1/data/plugins", docker(site, "plugin", "inspect", "-f", "{{.Id}}", alias))
        wait_until((kept / f"propagated-mount/volumes/public_{volume}/written").exists, 60, f"{alias} has {volume}")
    docker(site, "stack", "rm", "public")
    wait_until(lambda: docker(site, "ps", "-aq", "--filter", "name=public_") == "", 60)
    docker(site, "volume", "rm", *(f"public_{volume}" for volume in drivers))
    docker(site, "plugin", "rm", "-f", *aliases)


def test_a_plugin_reaches_the_api_after_a_restart_and_a_boot(site):
    lab = site.lab
    docker(site, "plugin", "install", GRANT, "--alias", "pxd", push(lab, volume_plugin(), "acme/volumes"))

    def ping_from_plugin():
        pid = lab.exec("h1", "pgrep", "-f", "/volumes[.]py").stdout.strip()
        return lab.exec("h1", "curl", "-s", "--noproxy", "*", "--unix-socket", f"/proc/{pid}/root/docker.sock",
                        "http://localhost/_ping", check=False).stdout

    assert ping_from_plugin() == "OK"
    lab.daemon("h1", "restart")
    wait_until(lambda: ping_from_plugin() == "OK", 30, "the plugin has the new socket")
    lab.kill("h1")
    lab.restart("h1")
    wait_until(lambda: ping_from_plugin() == "OK", 30, "the plugin has the socket of this boot")
    docker(site, "plugin", "rm", "-f", "pxd")


def test_rclone_serves_volumes_after_a_crash_and_a_reboot(site):
    lab = site.lab
    (site.out / "file").write_text("through rclone")
    docker(site, "plugin", "install", GRANT, "--alias", "rclone", push(lab, rclone_plugin(), "rclone/volume"),
           f"remote.source={site.out}")
    assert docker(site, "ps", "-q") == "" and "rclone" not in docker(site, "images")
    docker(site, "volume", "create", "-d", "rclone", "-o", "remote=/remote", "-o", "allow_other=true", "cloud")
    docker(site, "run", "-d", "--name", "reader", "--restart", "always", "-v", "cloud:/v", site.image, "sleep", "1000")
    assert docker(site, "exec", "reader", "cat", "/v/file") == "through rclone"
    assert "/propagated-mount/cloud" in docker(site, "volume", "inspect", "-f", "{{.Mountpoint}}", "cloud")
    assert "in use" in refusal(lab.docker, "plugin", "rm", "rclone")

    pid = lab.exec("h1", "pgrep", "-x", "rclone").stdout.strip()
    lab.daemon("h1", "restart")
    assert docker(site, "exec", "reader", "cat", "/v/file") == "through rclone"
    lab.exec("h1", "kill", "-STOP", pid)
    assert docker(site, "run", "--rm", site.image, "echo", "not held") == "not held"
    lab.exec("h1", "kill", "-KILL", pid)
    wait_until(lambda: docker(site, "run", "--rm", "-v", "cloud:/v", site.image, "cat", "/v/file") == "through rclone",
               30)

    lab.kill("h1")
    lab.restart("h1")
    wait_until(lambda: docker(site, "exec", "reader", "cat", "/v/file") == "through rclone", 30)
    # rclone still counts the reader's mount, so it now returns the directory without mounting it.
    lab.exec("h1", "umount", "-l", docker(site, "volume", "inspect", "-f", "{{.Mountpoint}}", "cloud"))
    assert "has not mounted it again" in refusal(lab.docker, "run", "--rm", "-v", "cloud:/v", site.image, "true")
    docker(site, "plugin", "rm", "-f", "rclone")
    assert "propagated-mount" not in lab.exec("h1", "cat", "/proc/self/mounts").stdout
    assert (site.out / "file").exists()
    docker(site, "rm", "-f", "reader")
    wait_until(lambda: not list(pathlib.Path(lab.dir, "h1/data/plugins/image/layers").iterdir()), 20)


@pytest.mark.long
def test_a_plugin_that_never_listens_holds_neither_the_boot_nor_the_shutdown(site):
    lab = site.lab
    install_logger(site, "slow")
    (site.out / "deaf").touch()
    lab.kill("h1")
    lab.restart("h1")
    assert docker(site, "run", "--rm", "--log-driver", "slow", site.image, "echo", "line") == "line"
    swarmd = lab.exec("h1", "sh", "-c", "readlink /proc/$(pgrep -ox swarmd)/exe").stdout.strip()
    lab.exec("h1", swarmd, "--shutdown", "--data-root", f"{lab.dir}/h1/data")
    assert lab.exec("h1", "pgrep", "-f", "/plugin[.]py", check=False).returncode == 1
    (site.out / "deaf").unlink()
    lab.daemon("h1", "restart")
    wait_until(lambda: [e["line"] for e in received(site, "slow", "line")] == ["line"], 30)
    docker(site, "plugin", "rm", "-f", "slow")


@pytest.mark.long
def test_a_task_writes_through_a_plugin_that_binds_all_devices(site):
    docker(site, "plugin", "install", GRANT, "--alias", "disks",
           push(site.lab, rclone_plugin(all_devices=True), "acme/disks"), f"remote.source={site.out}")
    driver = {"Name": "disks", "Options": {"remote": "/remote", "allow_other": "true"}}
    site.boxes.create("writer", "echo kept > /v/written; exec sleep 1000", Mounts=[
        {"Type": "volume", "Source": "disk", "Target": "/v", "VolumeOptions": {"DriverConfig": driver}}])
    wait_until(lambda: (site.out / "written").exists() and (site.out / "written").read_text() == "kept\n", 30)
    site.boxes.remove("writer")
    docker(site, "plugin", "rm", "-f", "disks")


@pytest.mark.long
def test_a_plugin_whose_record_was_deleted_is_stopped(site):
    install_logger(site, "stray")
    name = docker(site, "plugin", "inspect", "-f", "{{.Id}}", "stray")
    pathlib.Path(site.lab.dir, "h1/data/plugins", name, "plugin.json").unlink()
    site.lab.daemon("h1", "restart")
    wait_until(lambda: site.lab.exec("h1", "pgrep", "-f", "/plugin[.]py", check=False).returncode == 1, 20)


def test_one_command_installs_on_all_nodes_and_can_be_repeated(site):
    lab = site.lab
    command = ("plugin", "install", "--all-nodes", GRANT, "--alias", "all", site.logger, f"out.source={site.out}",
               "NAME=all")
    wait_until(lambda: swarm(site, "plugin", "ls", "-q", "--all-nodes") == "", 30, "h1 leads")
    assert swarm(site, *command) == "Installed plugin all on h1"
    lab.up(2)
    token = swarm(site, "join-token", "-q", "worker")
    lab.swarm("h2", "join", "--token", token, lab.ip("h1"))
    wait_until(lambda: swarm(site, "plugin", "ls", "-q", "--node", "h2") == "", 30, "h2 has its session")
    assert sorted(swarm(site, *command).split("\n")) == [f"Installed plugin all on h{n}" for n in (1, 2)]
    assert len(received(site, "all", "started")) == 2
    assert "has other settings" in refusal(lab.swarm, *command, "MODE=hang")
    listed = swarm(site, "plugin", "ls", "--all-nodes", "--format", "{{.Node}} {{.Name}} {{.Enabled}}")
    assert sorted(listed.split("\n")) == ["h1 all:latest true", "h2 all:latest true"]

    wait_until(lambda: swarm(site, "node", "inspect", "h1", "h2").count('"Name": "all"') == 2, 30)
    site.boxes.create("everywhere", "echo hello; exec sleep 1000", task={
        "LogDriver": {"Name": "all"}, "Placement": {"Constraints": ["node.hostname==h2"]}})
    wait_until(lambda: [e["line"] for e in received(site, "all", "line")] == ["hello"], 30)

    assert "already installed, and enabled" in refusal(lab.swarm, *command[:2], "--disable", *command[2:])
    swarm(site, "plugin", "disable", "--node", "h2", "-f", "all")
    assert "h2: plugin all is already installed, and disabled" in refusal(lab.swarm, *command)
    swarm(site, "plugin", "rm", "--node", "h2", "-f", "all")
    wait_until(lambda: [f[:2] for f in doctor_on_plugins(site)] == [("warning", "h2")], 60, "h2 lacks the plugin")
    site.boxes.remove("everywhere")
    (site.out / "broken").touch()
    lab.exec("h1", "kill", "-KILL", lab.exec("h1", "pgrep", "-f", "/plugin[.]py").stdout.strip())
    wait_until(lambda: "the token is missing" in swarm(site, "plugin", "ls"), 30)
    assert "all:latest" in warnings(site)
    assert ("error", "h1") in [f[:2] for f in doctor_on_plugins(site) if "all:latest" in f[2]]
    assert "has failed" in refusal(lab.swarm, "plugin", "enable", "--node", "h1", "all")
    assert swarm(site, "plugin", "rm", "--all-nodes", "-f", "all") == "all on h1"
    assert "not found on any node" in refusal(lab.swarm, "plugin", "rm", "--all-nodes", "all")
    assert swarm(site, "plugin", "ls", "--all-nodes", "-q") == ""

"""A remote client with real ssh: how often it logs in, and how it gets past managers that are dead."""
import subprocess

import pytest

from lib.lab import Lab
from lib.sshd import Laptop
from lib.wait import wait_until

HOSTS = ("h1", "h2", "h3")


@pytest.fixture(scope="module")
def laptop(tmp_path_factory):
    lab = Lab()
    try:
        lab.run("registry", "start")
        lab.up(3)
        lab.form_cluster()
        laptop = Laptop(lab, tmp_path_factory.mktemp("laptop"))
        laptop.urls = [laptop.start_sshd(host) for host in HOSTS]
        laptop.image = lab.image("web:1")
        laptop.swarm("context", "create", "shop", *laptop.urls)
        laptop.swarm("context", "use", "shop")
        yield laptop
    finally:
        lab.down()


def answering(laptop, *options):
    done = laptop.swarm(*options, "info", "--format", "{{.Name}}", timeout_s=25)
    return done.stdout.strip(), done.stderr


def masters(laptop):
    return laptop.lab.exec(laptop.on, "pgrep", "-f", r"^ssh: .*\[mux\]", check=False).stdout.split()


def stack(laptop, *services):
    return "services:\n" + "".join(f"  {name}: {{image: '{laptop.image}', stop_grace_period: 0s}}\n"
                                   for name in services)


def test_a_deploy_logs_in_once_and_leaves_no_login_behind(laptop):
    laptop.swarm("stack", "deploy", "-c", "-", "shop", stdin=stack(laptop, "web", "worker", "db"))
    assert [laptop.logins(host) for host in HOSTS] == [1, 0, 0]
    wait_until(lambda: not masters(laptop), 20)


def test_a_suggestion_for_a_mistyped_name_needs_no_second_login(laptop):
    before = laptop.logins("h1")
    assert "shop_worker" in laptop.swarm("service", "inspect", "shop_wroker", check=False).stderr
    assert laptop.logins("h1") == before + 1


def test_the_users_own_control_master_is_used(laptop):
    before, config = laptop.logins("h1"), laptop.ssh_config.read_text()
    laptop.ssh_config.write_text(config + "ControlMaster auto\nControlPersist 60\nControlPath /run/master\n")
    try:
        assert answering(laptop) == answering(laptop) == ("h1", "")
        assert laptop.logins("h1") == before + 1 and masters(laptop)
    finally:
        laptop.lab.run(*laptop.command("ssh", "-O", "exit", laptop.urls[0]), check=False)
        laptop.ssh_config.write_text(config)


def test_a_host_without_the_name_docker_is_reached_by_the_same_login(laptop):
    docker, before = laptop.home / "remote/docker", laptop.logins("h2")
    docker.rename(laptop.home / "away")
    docker.write_text("#!/bin/sh\nexit 127\n")  # as the shell does; this machine has a docker
    docker.chmod(0o755)
    try:
        assert answering(laptop, "-H", laptop.urls[1])[0] == "h2"
        assert laptop.logins("h2") == before + 1
    finally:
        (laptop.home / "away").rename(docker)


def test_a_greeting_of_the_shell_and_a_remote_command_do_no_harm(laptop):
    docker, config = laptop.home / "remote/docker", laptop.ssh_config.read_text()
    docker.rename(laptop.home / "away")
    docker.write_text('#!/bin/sh\necho Agent pid 123\nexec swarm "$@"\n')
    docker.chmod(0o755)
    laptop.ssh_config.write_text(config + "RemoteCommand tmux\n")
    try:
        assert answering(laptop, "-H", laptop.urls[1]) == ("h2", "")
    finally:
        (laptop.home / "away").rename(docker)
        laptop.ssh_config.write_text(config)


def test_a_dead_address_of_a_name_is_skipped(laptop):
    """ssh alone would wait 30 s at it, and the kernel two minutes."""
    lab = laptop.lab
    dead = lab.ip("h1").rpartition(".")[0] + ".99"
    lab.exec(laptop.on, "sh", "-ec", f"""ip neigh add {dead} lladdr 02:00:00:00:00:99 dev eth0
        echo 'multi on' >/etc/host.conf; printf '{dead} both\n{lab.ip("h2")} both\n' >>/etc/hosts""")
    assert lab.exec(laptop.on, "getent", "hosts", "both").stdout.split()[0] == dead
    assert answering(laptop, "-H", "ssh://root@both")[0] == "h2"
    (laptop.home / "v1.47").mkdir()
    (laptop.home / "v1.47/info").write_text('{"Name": "plain"}')
    lab.exec("h2", "busybox", "httpd", "-p", "2375", "-h", laptop.home)
    assert answering(laptop, "-H", "tcp://both")[0] == "plain"


def test_a_frozen_daemon_is_skipped_but_not_by_what_changes_one_host(laptop):
    lab = laptop.lab
    pid = lab.exec("h1", "pgrep", "-ox", "swarmd").stdout.strip()
    lab.exec("h1", "kill", "-STOP", pid)
    try:
        name, said = answering(laptop)
        assert name in ("h2", "h3") and "using ssh://" in said and laptop.urls[0] in said
    finally:
        lab.exec("h1", "kill", "-CONT", pid)
    lab.swarm("h2", "volume", "create", "kept")
    lab.daemon("h1", "stop")
    try:
        assert laptop.swarm("volume", "prune", "--all", "--force", check=False).returncode == 11
        assert "acts on one host" in laptop.swarm("leave", "--force", check=False).stderr
        assert "kept" in laptop.swarm("volume", "ls").stdout
    finally:
        lab.daemon("h1", "start")


def test_a_manager_that_is_cut_off_from_the_others_is_skipped(laptop):
    for other in ("h2", "h3"):
        laptop.lab.cut("h1", "--from", other)
    try:
        wait_until(lambda: laptop.lab.swarm("h2", "node", "ls", check=False).returncode == 0, 30)
        assert "shop_web" in laptop.swarm("service", "ls", timeout_s=25).stdout
    finally:
        laptop.lab.heal("h1")


def test_a_deploy_ends_well_although_its_manager_loses_power(laptop):
    lab = laptop.lab
    wait_until(lambda: answering(laptop)[0] == "h1", 60)
    (laptop.home / "late.yml").write_text(f"""
services:
  slow:
    image: {laptop.image}
    healthcheck: {{test: test -e /go, interval: 200ms, start_period: 5m, start_interval: 200ms}}
    deploy: {{placement: {{constraints: [node.hostname==h2]}}}}
  late: {{image: '{laptop.image}', depends_on: [slow]}}
""")
    with lab.popen(*laptop.command("swarm", "stack", "deploy", "-c", "late.yml", "late"),
                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as deploy:
        slow = wait_until(lambda: lab.swarm("h2", "ps", "-qf", "name=late_slow").stdout.strip(), 30)
        lab.kill("h1")
        lab.swarm("h2", "exec", slow, "touch", "/go")
        said = deploy.communicate(timeout=100)[0]
    assert deploy.returncode == 0 and "using ssh://" in said, said
    assert "1/1" in laptop.swarm("service", "ls", "-f", "name=late_late", timeout_s=25).stdout


@pytest.mark.long
def test_a_one_off_command_says_that_its_manager_lost_power(laptop):
    lab = laptop.lab
    lab.restart("h1")
    laptop.start_sshd("h1")
    wait_until(lambda: answering(laptop)[0] == "h1", 60)
    command = laptop.command("swarm", "stack", "run", "-i=false", "late", "slow", "sh", "-c", "echo a; sleep 5")
    with lab.popen(*command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as client:
        assert client.stdout.readline() == "a\n"
        lab.kill("h1")
        said = client.communicate(timeout=100)[0]
    assert client.returncode == 125 and "it exited with 0" in said, said


def test_a_host_that_is_reused_for_another_swarm_gets_no_command(laptop):
    lab = laptop.lab
    lab.restart("h1")
    laptop.start_sshd("h1")
    wait_until(lambda: lab.swarm("h1", "node", "demote", "h1", check=False).returncode == 0, 60)
    wait_until(lambda: lab.swarm("h1", "leave", "--force", check=False).returncode == 0, 60)
    lab.swarm("h1", "init", "--advertise-addr", lab.ip("h1"))
    lab.swarm("h1", "service", "create", "-d", "--name", "shop_web", laptop.image)
    assert "no longer in the context's swarm" in laptop.swarm("service", "rm", "shop_web").stderr
    assert "shop_web" in lab.swarm("h1", "service", "ls").stdout
    assert "shop_web" not in lab.swarm("h2", "service", "ls").stdout
    laptop.swarm("context", "update", "shop", *laptop.urls)
    assert answering(laptop) == ("h1", "")

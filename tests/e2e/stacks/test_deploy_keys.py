"""`swarm deploy`: what the programs of a project see of its keys, on a swarm of two hosts."""
import json
import os
import pathlib
import shutil
import sys

import pytest

from lib.lab import ROOT, Lab
from lib.wait import wait_until

sys.path.insert(0, os.path.join(ROOT, "tests", "lib"))
from image_tools import Image, entry, symlink, tar  # noqa: E402

HEAD = """x-box: &box {image: base, restart: always, command: sleep 1000, stop_signal: SIGKILL,
             deploy: {update_config: {monitor: 100ms}}}
services:
"""
SETTINGS = HEAD + """
  shop.test:
    <<: *box
    command: httpd -f -p 80 -h /bin
    environment: {SUBJECT: "Hello {{name}}", KEY: "k7{{q"}
    tmpfs: ["/own:exec,uid=7,gid=8,mode=750,size=1m", /plain]
    group_add: ["44"]
    dns_opt: [use-vc]
    domainname: example.test
    volumes: [/srv/made/here:/here]
    networks: [back.net]
    ports: ["80:80"]
  worker:
    restart: always
    stop_signal: SIGKILL
    build: .
    entrypoint: []
    networks: [back.net]
    depends_on: [shop.test]
    configs: [hello]
configs: {hello: {file: hello.sh}}
networks:
  back.net: {driver: bridge, internal: true, ipam: {config: [{subnet: 172.28.5.0/24}]}}
"""


@pytest.fixture(scope="module")
def swarm():
    lab = Lab()
    try:
        lab.up(2)
        lab.form_cluster(managers=("h1",), workers=("h2",))
        program = pathlib.Path(shutil.which("busybox")).read_bytes()
        applets = "sh sleep httpd cat stat id wget ip touch test".split()
        layer = tar((entry("bin/busybox", mode=0o755), program), *(symlink("bin/" + a, "busybox") for a in applets))
        for host in ("h1", "h2"):
            pathlib.Path(lab.dir, host, "base.tar").write_bytes(Image(layer).docker_archive("base:latest"))
            lab.swarm(host, "load", "-i", f"{lab.dir}/{host}/base.tar")
        yield lab
    finally:
        lab.down()


def deploy(lab, name, text, *flags, code=0):
    folder = pathlib.Path(lab.dir, "h1", name)
    folder.mkdir(exist_ok=True)
    (folder / "compose.yaml").write_text(text)
    (folder / "Dockerfile").write_text('FROM base\nENTRYPOINT ["sh", "-c", "exit 3"]\nCMD ["sleep", "1000"]\n')
    (folder / "hello.sh").write_text("#!/bin/sh\necho hello\n")
    (folder / "hello.sh").chmod(0o755)
    done = lab.run("exec", "h1", "env", "-C", str(folder), "/run/lab-bin/swarm", "deploy", "--resolve-image", "never",
                   *flags, check=False)
    assert done.returncode == code, (done.stdout, done.stderr)
    return done


def inside(lab, service, script):
    return lab.swarm("h1", "exec", service, "sh", "-c", script).stdout


def tasks(lab, stack):
    rows = lab.swarm("h1", "stack", "ps", stack, "--format", "json").stdout.splitlines()
    return [(row["Name"], row["Node"], row["CurrentState"].split()[0]) for row in map(json.loads, rows)]


def test_a_program_sees_what_it_would_under_compose(swarm):
    assert "Public: nothing" in deploy(swarm, "shop", SETTINGS).stdout
    seen = inside(swarm, "shop_shop-test", 'echo "$SUBJECT|$KEY"; stat -c "%u:%g %a" /own; id -G; test -d /here &&'
                  "cat /proc/sys/kernel/domainname").splitlines()
    assert seen == ["Hello {{name}}|k7{{q", "7:8 750", "0 44", "example.test"]
    mounts = {line.split()[1]: line for line in inside(swarm, "shop_shop-test", "cat /proc/mounts").splitlines()}
    assert "noexec" not in mounts["/own"] and "size=1024k" in mounts["/own"] and "noexec" in mounts["/plain"]
    assert "use-vc" in inside(swarm, "shop_shop-test", "cat /etc/resolv.conf")
    routes = inside(swarm, "shop_worker", "wget -q -O /dev/null http://shop.test/busybox && ip route")
    assert "172.28.5.0/24" in routes and "default" not in routes
    assert inside(swarm, "shop_worker", "wget -q -O /dev/null http://shop-shop.test-1/busybox && /hello") == "hello\n"
    again = deploy(swarm, "shop", SETTINGS, "--prune")
    assert "restart" not in again.stdout and "stays" not in again.stderr
    assert sorted(state for _, _, state in tasks(swarm, "shop")) == ["Running", "Running"]


def test_restart_no_runs_once_and_outlives_a_failing_health_check(swarm):
    text = HEAD + """
  seed: {<<: *box, restart: "no", command: "sh -c true"}
  once: {<<: *box, restart: "no", command: "sh -c 'until test -e /end; do sleep 0.1; done; exit 1'",
         healthcheck: {test: "test ! -e /ill", interval: 100ms, retries: 1}}
"""
    deploy(swarm, "no", text)
    node, = [node for name, node, _ in tasks(swarm, "no") if name == "no_once.1"]
    inside(swarm, "no_once", "touch /ill")
    wait_until(lambda: swarm.swarm(node, "ps", "-q", "--filter", "health=unhealthy").stdout != "", 20)
    deploy(swarm, "no", text)
    swarm.swarm("h1", "exec", "no_once", "touch", "/end", check=False)  # the container's end may kill it
    wait_until(lambda: ("no_once.1", node, "Failed") in tasks(swarm, "no"), 20)
    assert sorted(state for _, _, state in tasks(swarm, "no")) == ["Complete", "Failed"]
    assert "non-zero exit (1)" in swarm.swarm("h1", "service", "ps", "--no-trunc", "no_once").stdout


def test_an_external_volume_must_exist_and_the_task_goes_to_it(swarm):
    text = HEAD + "  db: {<<: *box, volumes: ['rows:/rows']}\nvolumes: {rows: {external: true}}\n"
    assert "no node has it" in deploy(swarm, "ext", text, code=1).stderr
    swarm.swarm("h2", "run", "--rm", "-v", "rows:/rows", "base", "sh", "-c", "echo row >/rows/f")
    wait_until(lambda: "rows" in swarm.swarm("h1", "volume", "ls", "-q").stdout.split(), 20)
    deploy(swarm, "ext", text)
    assert inside(swarm, "ext_db", "cat /rows/f") == "row\n"


def test_the_socket_lists_the_whole_project_also_after_a_drain(swarm):
    def listed(node):
        return sorted(swarm.swarm(node, "ps", "--filter", "label=com.docker.compose.project=edge", "--format",
                                  '{{.Label "com.docker.compose.service"}}').stdout.split())

    deploy(swarm, "edge", HEAD + """
  proxy: {<<: *box, volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"], depends_on: [a]}
  a: {<<: *box, labels: [proxy.host=a], volumes: ["data:/data"]}
  b.test: {<<: *box, labels: [proxy.host=b], scale: 2}
volumes: {data: }
""")
    node, = {node for _, node, _ in tasks(swarm, "edge")}
    assert listed(node) == ["a", "b.test", "b.test", "proxy"]
    inside(swarm, "edge_a", "echo kept >/data/f")
    swarm.swarm("h1", "node", "update", "--availability", "drain", node)
    wait_until(lambda: listed("h1" if node == "h2" else "h2") == ["a", "b.test", "b.test", "proxy"], 60)
    wait_until(lambda: [state for _, _, state in tasks(swarm, "edge")].count("Running") == 4, 20)
    assert inside(swarm, "edge_a", "cat /data/f") == "kept\n"

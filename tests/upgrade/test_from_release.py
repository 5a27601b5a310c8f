"""A swarm that the released programs (RELEASE_BIN) run is upgraded host by host. At every step its tasks run on,
and old and new hosts work together."""
import pathlib

from lib.networks import what_differs
from lib.programs import BUILT
from lib.standalone import Docker
from lib.wait import wait_until

HOSTS = ("h1", "h2", "h3")
SERVE = "echo began; cat /etc/hostname >/www/index.html; exec httpd -f -p 80 -h /www"


def import_image(lab, host):
    archive = f"{lab.dir}/image.tar"
    lab.exec(host, "sh", "-ec", f"""
        mkdir -p /run/image/bin /run/image/www && cd /run/image
        cp $(which busybox) bin/ && ./bin/busybox --install bin
        cp -L --parents /usr/bin/curl $(ldd /usr/bin/curl | grep -o '/[^ ]*') . && tar -cf {archive} .""")
    docker = Docker(lab, host, "box:1")
    docker("import", archive, docker.image)
    return docker


def task_on(docker, service):
    return docker("ps", "-q", "--filter", f"label=com.docker.swarm.service.name={service}")


def holders(lab):
    images = lab.api("h1").get("/swarm.v1/images").json
    return {node["Hostname"] for image in images if "box:1" in image["RepoTags"] for node in image["Nodes"]}


def check_steady_task(docker, container):
    assert task_on(docker, "steady") == container
    last_check = wait_until(lambda: docker.state(container)["Health"]["Log"], 15, "a health check")[-1]["End"]
    wait_until(lambda: docker.state(container)["Health"]["Log"][-1]["End"] != last_check, 15, "another health check")
    assert docker.state(container)["Health"]["FailingStreak"] == 0
    assert docker("logs", container) == "began"
    assert docker("exec", container, "cat", "/data/kept") == "kept"
    wait_until(lambda: docker.attempt("exec", container, "curl", "-sfm", 2, "--unix-socket", "/api.sock",
                                      "http://docker/_ping").stdout == b"OK", 10, "the mounted socket answers")


def check_update(lab, dockers, steady, version):
    lab.swarm("h1", "service", "update", "--no-resolve-image", "--env-add", f"VERSION={version}", "rolled")
    names = {task_on(docker, "rolled") for docker in dockers.values()}
    for host, docker in dockers.items():  # without a health check, the last task may not listen yet
        wait_until(lambda host=host, docker=docker: {
            docker.fetch(steady[host], "rolled"), docker.fetch(steady[host], "tasks.rolled"),
            lab.exec("h1", "curl", "-sfm", 5, f"http://{lab.ip(host)}:8080/").stdout.strip()} <= names,
            30, f"new tasks answer on {host}")
    assert what_differs(lab) == []


def test_a_worker_then_the_manager_then_the_other_worker(lab):
    lab.up(len(HOSTS))
    lab.form_cluster(HOSTS[:1], HOSTS[1:])
    dockers = {host: import_image(lab, host) for host in HOSTS}
    lab.swarm("h1", "network", "create", "net")
    create = ("service", "create", "--no-resolve-image", "--init", "--network", "net", "--name")
    lab.swarm("h1", *create, "steady", "--mode", "global", "--health-cmd", "true", "--health-interval", "500ms",
              "--mount", "src=data,dst=/data", "--mount", "type=bind,src=/run/swarm/swarm.sock,dst=/api.sock,ro",
              "box:1", "sh", "-c", "echo kept >/data/kept; " + SERVE)
    lab.swarm("h1", *create, "rolled", "--mode", "global", "--publish", "8080:80", "--update-monitor", "1ms",
              "box:1", "sh", "-c", SERVE)
    steady = {host: task_on(docker, "steady") for host, docker in dockers.items()}

    for version, host in enumerate(("h2", "h1", "h3")):
        lab.use_programs(BUILT)
        lab.daemon(host, "restart")
        wait_until(lambda: lab.swarm("h1", "node", "ls", check=False).stdout.count("Ready") == len(HOSTS), 30,
                   "all nodes are ready")
        check_update(lab, dockers, steady, version)
        for each, docker in dockers.items():
            check_steady_task(docker, steady[each])
        wait_until(lambda: holders(lab) == set(HOSTS), 30, "the manager knows who has the image")


def test_a_policy_and_new_keys_reach_a_worker_of_the_release(lab):
    def keys():
        return {pathlib.Path(lab.dir, host, "data/agent/node.key").read_text() for host in ("h1", "h2")}

    lab.up(2)
    lab.form_cluster(("h1",), ("h2",))
    worker, first = import_image(lab, "h2"), keys()
    lab.use_programs(BUILT)
    lab.daemon("h1", "restart")
    wait_until(lambda: lab.swarm("h1", "policy", "set", "-", stdin="no_privileged: enforce"), 60, "h1 leads")
    lab.swarm("h1", "ca", "--rotate")
    assert not any(key.startswith(old) for key in keys() for old in first)
    lab.swarm("h1", "service", "create", "--no-resolve-image", "--name", "web", "--constraint", "node.hostname==h2",
              "box:1", "sh", "-c", SERVE)
    assert "no_privileged" in worker.refusal("run", "--rm", "--privileged", "box:1", "true")
    wait_until(lambda: "the swarm now uses it" in lab.log_tails(10_000), 30, "the feature level has risen")
    assert "upgrade it first" in lab.swarm("h1", "node", "promote", "h2", check=False).stderr

"""Traefik sends requests to the task addresses of its last poll, and none of them is lost."""
import glob
import json
import os
import subprocess
import time
from urllib.parse import urlsplit

from lib.lab import ROOT
from lib.load import Load, network_of, server_image
from lib.services import node_id, nodes_of, tasks_of
from lib.wait import wait_until

HOSTS = ("h1", "h2", "h3")
REPLICAS = 4  # as in the stack file
PER_SECOND = 2000
REQUESTS_MIN = 40_000
PATIENCE_S = 120
STACK_FILE = os.path.join(os.path.dirname(__file__), "traefik.yml")
SWARM = os.path.join(os.environ.get("LAB_BIN", os.path.join(ROOT, "build", "bin")), "swarm")


def traefik_image(lab):
    """conda-forge's build needs no library, but it asks for the dynamic loader."""
    program = os.path.abspath(os.path.join(os.environ["ECOSYSTEM_BIN"], "traefik"))
    loaders = [f"{path}=@{path}" for path in glob.glob("/lib*/ld-linux-*.so.*")]
    return lab.image("traefik:v3", "/bin/traefik=@" + program, *loaders)


def deploy(lab, images, version):
    done = subprocess.run([SWARM, "-H", "unix://" + lab.socket("h1"), "stack", "deploy", "-c", STACK_FILE, "edge"],
                          env={**os.environ, **images, "VERSION": version}, capture_output=True, text=True,
                          timeout=PATIENCE_S, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def serving(lab):
    """The version of each serving task, by its address."""
    return {t["NetworksAttachments"][0]["Addresses"][0].split("/")[0]: t["Spec"]["ContainerSpec"]["Env"][0]
            for t in tasks_of(lab, "h1", "edge_web") if t["Status"]["State"] == "running"}


def wait_for_version(lab, version):
    wait_until(lambda: list(serving(lab).values()) == [f"VERSION={version}"] * REPLICAS, PATIENCE_S)


def known_to_traefik(lab, address):
    answer = lab.exec("registry", "curl", "-sf", "--noproxy", "*", f"http://{address}/api/http/services/web@swarm",
                      check=False)
    if answer.returncode != 0:
        return set()
    return {urlsplit(server["url"]).hostname for server in json.loads(answer.stdout)["loadBalancer"]["servers"]}


def traefik_log(lab):
    return lab.swarm("h1", "service", "logs", "--tail", 20, "edge_traefik").stdout


def wait_for_poll(lab, address):
    try:
        wait_until(lambda: known_to_traefik(lab, address) == set(serving(lab)), PATIENCE_S,
                   "Traefik has the addresses of the serving tasks", interval_s=0.5)
    except AssertionError:
        print(known_to_traefik(lab, address), traefik_log(lab))
        raise


def assert_none_lost(load, during):
    counts = load.tell()
    assert counts["failed"] == 0, f"during {during}: {counts}"


def test_no_request_is_lost_in_an_update_a_rollback_and_a_restart_of_every_swarmd(lab):
    lab.run("registry", "start")
    lab.up(len(HOSTS))
    lab.form_cluster()
    lab.swarm("h1", "update", "--dispatcher-heartbeat", "6s")  # a busy machine must not look like a dead host
    images = {"TRAEFIK_IMAGE": traefik_image(lab), "WEB_IMAGE": server_image(lab)}
    deploy(lab, images, "1")
    wait_for_version(lab, "1")
    [node] = wait_until(lambda: nodes_of(lab, "h1", "edge_traefik"), PATIENCE_S)
    [address] = [lab.ip(host) for host in HOSTS if node_id(lab, host) == node]
    [traefik_task] = tasks_of(lab, "h1", "edge_traefik", None)
    wait_for_poll(lab, address)

    began = time.monotonic()
    with Load(network_of(lab, "registry"), PER_SECOND, 80, [address], ["--keep-alive"]) as load:
        deploy(lab, images, "2")
        wait_for_version(lab, "2")
        assert_none_lost(load, "the update")

        lab.swarm("h1", "service", "rollback", "-q", "edge_web")
        wait_for_version(lab, "1")
        assert_none_lost(load, "the rollback")

        for host in HOSTS:
            lab.daemon(host, "restart")
            wait_until(lambda h=host: lab.api(h).get("/v1.47/services").status == 200, PATIENCE_S)
        assert_none_lost(load, "the restarts")

        # Traefik can learn these addresses only if its socket has survived the restart.
        deploy(lab, images, "3")
        wait_for_version(lab, "3")
        wait_for_poll(lab, address)
        wait_until(lambda: load.tell()["sent"] >= REQUESTS_MIN, PATIENCE_S)
        counts = load.finish()

    print(f"{counts['sent']} requests in {time.monotonic() - began:.1f} s")  # a busy machine sends fewer a second
    assert (counts["failed"], counts["answered"]) == (0, counts["sent"]), (counts, traefik_log(lab))
    assert counts["servers"] > 2 * REPLICAS  # the load has followed the updates
    assert [t["ID"] for t in tasks_of(lab, "h1", "edge_traefik", None)] == [traefik_task["ID"]]

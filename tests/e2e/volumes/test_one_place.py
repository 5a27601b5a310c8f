"""The tasks of a project that share a volume or a host directory see the same files, wherever they have to go."""
import json
import pathlib
import re
import subprocess

import pytest

from lib.programs import BUILT
from lib.projects import ProjectFolder
from lib.wait import wait_until

HOSTS = ("h1", "h2", "h3")


@pytest.fixture(scope="module")
def image(lab):
    lab.run("registry", "start")
    lab.up(3)
    lab.form_cluster(managers=("h1",), workers=HOSTS[1:])
    return lab.image("box:v1")


def write(project, image, **services):
    """Each service is given as its mounts and its `deploy` section."""
    project.file.write_text(json.dumps({"volumes": {"media": {}}, "services": {
        name: {"image": image, "command": "sleep 1000", "stop_signal": "SIGKILL", "restart": "always",
               "volumes": mounts, "deploy": {"update_config": {"monitor": "100ms"}, **deploy}}
        for name, (mounts, deploy) in services.items()}}))


def hosts_of(project, *services):
    rows = project.swarm("service", "ps", "--filter=desired-state=running", "--format={{.Node}} {{.CurrentState}}",
                         *(f"{project.name}_{name}" for name in services)).stdout.splitlines()
    return sorted(row.split()[0] for row in rows if " Running" in row)


def files(project, task):
    return project.swarm("exec", f"{project.name}_{task}", "ls", "/media").stdout.split()


def standby_time(lab):
    rows = lab.api("h1").get("/swarm.v1/volumes/shop_media").json["Volumes"]
    return next(row["Standby"].get("TakenAt") for row in rows if row["State"] == "current")


def test_the_last_services_constraint_places_the_first_and_a_contradiction_is_refused(lab, image, tmp_path):
    shop = ProjectFolder(lab, tmp_path, "first", image)
    directory = f"{lab.dir}/shared:/media"
    on = {host: {"placement": {"constraints": [f"node.hostname=={host}"]}} for host in HOSTS}
    write(shop, image, web=([directory], on["h2"]), worker=([directory], on["h3"]))
    assert "must run on one node" in shop.swarm("deploy", code=1).stderr
    assert not shop.specs()
    write(shop, image, web=([directory], {"replicas": 2}), worker=(["media:/media"], {}),
          zip=([directory + ":ro", "media:/other"], on["h3"]))
    shop.swarm("deploy")
    assert hosts_of(shop, "web", "worker", "zip") == ["h3"] * 4
    assert "move" not in shop.swarm("events", "--since=10m", "--until=0s", "--filter=type=volume").stdout
    shop.swarm("stack", "rm", "first")


def test_split_copies_keep_their_tasks_until_the_printed_commands_merge_them(lab, image, tmp_path):
    shop = ProjectFolder(lab, tmp_path, "split", image)
    write(shop, image, web=(["media:/media"], {"replicas": 3}))
    shop.swarm("stack", "deploy", "-c", "compose.yaml", "split")
    assert hosts_of(shop, "web") == list(HOSTS)
    for slot in (1, 2):
        shop.swarm("exec", f"split_web.{slot}", "sh", "-c", f"echo upload >/media/{slot}.jpg")

    def sizes():
        return [row["Size"] for row in lab.api("h1").get("/swarm.v1/volumes/split_media").json["Volumes"]]
    wait_until(lambda: sum(size > 0 for size in sizes()) == 2, 30, "both uploads are reported")
    said = shop.swarm("deploy").stderr
    assert "split_media has separate files on 2 nodes" in said
    wait_until(lambda: len(hosts := hosts_of(shop, "web")) == 3 and len(set(hosts)) == 2, 30, "the empty copy is left")
    assert [files(shop, f"web.{slot}") for slot in (1, 2)] == [["1.jpg"], ["2.jpg"]]
    assert "separate files" in shop.swarm("deploy").stderr

    commands = re.findall(r"^ +(swarm .*)$", said, re.MULTILINE)
    subprocess.run(["bash", "-e", "-o", "pipefail", "-c", "\n".join(commands)], check=True, timeout=60, env={
        "PATH": f"{BUILT}:/usr/bin:/bin", "HOME": str(tmp_path), "DOCKER_HOST": "unix://" + lab.socket("h1")})
    wait_until(lambda: len(hosts := hosts_of(shop, "web")) == 3 and len(set(hosts)) == 1, 30, "all run on one node")
    assert [files(shop, f"web.{slot}") for slot in (1, 2, 3)] == [["1.jpg", "2.jpg"]] * 3
    assert "separate files" not in shop.swarm("deploy").stderr
    shop.swarm("stack", "rm", "split")


def test_the_label_of_one_service_fails_replicas_and_a_worker_over(lab, image, tmp_path):
    shop = ProjectFolder(lab, tmp_path, "shop", image)
    labels = {"swarm.volume.standby": "1s", "swarm.volume.failover": "5s"}
    web = {"replicas": 3, "labels": labels, "placement": {"constraints": ["node.role==worker"]}}
    write(shop, image, worker=(["media:/media"], {}), web=(["media:/media"], web))
    shop.swarm("deploy")
    home = hosts_of(shop, "worker")[0]
    other, = set(HOSTS[1:]) - {home}
    assert hosts_of(shop, "web") == [home] * 3
    assert "replicas on" not in lab.swarm("h1", "doctor", check=False).stdout
    shop.swarm("stack", "run", "shop", "worker", "sh", "-c", "echo upload >/media/1.jpg")
    assert files(shop, "web.3") == ["1.jpg"]
    wait_until(lambda: list(pathlib.Path(lab.dir, other, "data/volumes/.standby").rglob("1.jpg")), 30, "it is copied")
    copied = standby_time(lab)
    wait_until(lambda: standby_time(lab) != copied, 30, "the standby with the upload is complete")
    wait_until(lambda: lab.swarm("h1", "doctor", "--production", check=False).stdout.count("fails over after 5s") == 2,
               30, "doctor promises the failover of both services")
    lab.kill(home)
    wait_until(lambda: hosts_of(shop, "web", "worker") == [other] * 4, 90, "all have failed over")
    assert files(shop, "web.2") == files(shop, "worker.1") == ["1.jpg"]

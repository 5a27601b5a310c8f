"""Images held by the swarm: loaded on one host, run on all, kept on two, and collected."""
import io
import tarfile

import pytest

from lib.furnished import busybox
from lib.services import create, nodes_of, running, service_spec, tasks_of
from lib.wait import wait_until

from image_tools import entry

HOSTS = ("h1", "h2", "h3", "h4")
SERVES = ("sh", "-c", "trap 'exit 0' TERM; sleep 1000 & wait")
WEB = "127.0.0.1:1/web:1"  # nothing listens there


@pytest.fixture(scope="module", autouse=True)
def cluster(lab):
    lab.up(len(HOSTS))
    lab.form_cluster(managers=HOSTS[:1], workers=HOSTS[1:])


def load(lab, host, tag, version):
    image = busybox((entry("version"), f"{tag} {version}".encode()))
    assert list(lab.docker_py(host).load_image(image.docker_archive(tag)))
    return image.id


def listed(lab, image):
    return next((i for i in lab.api("h1").get("/swarm.v1/images").json if i["Id"] == image), {"Nodes": []})


def holders(lab, image, flag="ID"):
    return {n["Hostname"] for n in listed(lab, image)["Nodes"] if n[flag]}


def spec_image(lab, service):
    return lab.api("h1").get(f"/v1.47/services/{service}").json["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]


def test_a_spec_from_the_bare_api_runs_everywhere_and_is_not_rewritten(lab):
    image = load(lab, "h1", "plain:1", 1)
    create(lab, "h1", service_spec("plain", "plain:1", replicas=4, command=list(SERVES)))
    wait_until(lambda: len(set(nodes_of(lab, "h1", "plain"))) == 4, 60, "it runs on all hosts")
    assert spec_image(lab, "plain") == "plain:1"
    assert lab.api("h1").get("/v1.47/distribution/plain:1/json").json["Descriptor"]["digest"] == image
    for_go = lab.api("h1").request("GET", "/v1.47/distribution/plain:1/json",
                                   headers={"User-Agent": "Go-http-client/1.1"})
    assert for_go.json["Descriptor"]["digest"] == image
    by_id = lab.api("h1").get(f"/v1.47/distribution/{image}/json")
    assert by_id.status == 404 and "is an image ID" in by_id.json["message"]
    wait_until(lambda: holders(lab, image, "Copy") == set(HOSTS[1:]), 30, "the copies are reported")
    lab.swarm("h1", "service", "rm", "plain")


def build(lab, host, tag, version):
    context = io.BytesIO()
    dockerfile = f"FROM base:1\nCOPY Dockerfile /{version}\n".encode()
    with tarfile.open(fileobj=context, mode="w") as archive:
        member = tarfile.TarInfo("Dockerfile")
        member.size = len(dockerfile)
        archive.addfile(member, io.BytesIO(dockerfile))
    answer = lab.api(host).post(f"/v1.47/build?t={tag}", context.getvalue(),
                                headers={"Content-Type": "application/x-tar"})
    assert "Successfully tagged" in answer.text, answer.text
    return lab.api(host).get(f"/v1.47/images/{tag}/json").json["Id"]


def test_a_forced_update_deploys_the_last_build_also_if_that_came_from_the_cache(lab):
    tag = "127.0.0.1:1/loop:1"
    for host in "h2", "h3":
        load(lab, host, "base:1", 1)
    first = build(lab, "h2", tag, "a")
    wait_until(lambda: holders(lab, first), 30, "the image is reported")
    lab.swarm("h1", "service", "create", "-d", "--name", "loop", "--replicas", "0", tag, *SERVES)

    def deploys(image):
        lab.swarm("h1", "service", "update", "-d", "--force", "loop")
        return spec_image(lab, "loop") == f"{tag}@{image}"

    second = build(lab, "h3", tag, "b")
    wait_until(lambda: deploys(second), 30, "the other node's build is deployed")
    assert build(lab, "h2", tag, "a") == first
    wait_until(lambda: deploys(first), 10, "the first build is deployed again")
    lab.swarm("h1", "service", "rm", "loop")


def test_an_image_of_a_worker_runs_on_all_hosts_outlives_that_worker_and_is_collected(lab):
    first = load(lab, "h4", WEB, 1)
    done = lab.docker("h1", "service", "create", "-d", "--name", "web", "--replicas", "4", "--update-parallelism", "0",
                      "--update-monitor", "100ms", "--rollback-monitor", "100ms", WEB, *SERVES)
    assert (done.stderr, spec_image(lab, "web")) == ("", f"{WEB}@{first}")
    wait_until(lambda: running(lab, "h1", "web") == 4 and holders(lab, first) == set(HOSTS), 60, "all hosts run it")
    wait_until(lambda: len(holders(lab, first, "Kept")) == 2, 30, "two hosts keep it")
    row = lab.swarm("h1", "image", "ls", WEB).stdout.splitlines()[1].split()
    assert row[:3] + row[-2:] == [*WEB.rsplit(":", 1), first[7:19], "2/2", "h1,h2,h3,h4"]
    assert lab.swarm("h1", "image", "ls", "-q", WEB).stdout == ""
    assert lab.swarm("h1", "image", "ls", "-q", "--swarm", "-f", "node=h4", WEB).stdout == first[7:19] + "\n"

    second = load(lab, "h4", WEB, 2)
    wait_until(lambda: holders(lab, second) == {"h4"}, 30, "the new image is reported")
    assert lab.docker("h1", "service", "update", "-d", "--force", "--replicas", "0", "web").stderr == ""
    assert spec_image(lab, "web") == f"{WEB}@{second}"
    wait_until(lambda: len(holders(lab, second, "Kept")) == 2, 60, "it is copied although no task runs it")
    for host in holders(lab, second):
        lab.docker(host, "image", "prune", "-af")
        lab.docker(host, "image", "inspect", second)

    lab.kill("h4")
    wait_until(lambda: all(len(holders(lab, i, "Kept") - {"h4"}) == 2 for i in (first, second)), 60, "it has healed")
    assert lab.api("h1").get(f"/v1.47/distribution/{WEB}/json").json["Descriptor"]["digest"] == second
    lab.swarm("h1", "service", "rollback", "-d", "web")
    lab.swarm("h1", "service", "scale", "-d", "web=3")
    wait_until(lambda: running(lab, "h1", "web") == 3, 60, "the old image runs again")
    assert {t["Spec"]["ContainerSpec"]["Image"] for t in tasks_of(lab, "h1", "web")} == {f"{WEB}@{first}"}

    owner = min(holders(lab, second))
    lab.docker(owner, "tag", second, "mine:1")
    lab.swarm("h1", "service", "rm", "web")
    wait_until(lambda: (holders(lab, first, "Kept"), holders(lab, second)) == (set(), {owner}), 60,
               "the copies of an image that a user has are collected")
    assert holders(lab, first) == set(HOSTS[:3])

    def pruned():
        for host in HOSTS[:3]:
            lab.docker(host, "image", "prune", "-af")
        return not holders(lab, first)
    wait_until(pruned, 60, "the last copies can be pruned")
    assert not any(i["Id"] == first for h in HOSTS[:3] for i in lab.api(h).get("/v1.47/images/json").json)

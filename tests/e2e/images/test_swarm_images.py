"""Images held by the swarm: loaded on one host, run on all, kept on two, and collected."""
import io
import json
import pathlib
import subprocess
import tarfile

import pytest

from lib.fleet import metrics
from lib.furnished import busybox, busybox_index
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


@pytest.fixture(name="mixed")
def fixture_mixed(lab):
    """h3 is a linux/386 node, and the others are amd64."""
    def becomes(machine):
        wait_until(lambda: lab.swarm("h1", "node", "inspect", "-f", "{{.Description.Platform.Architecture}}",
                                     "h3").stdout.strip() == machine, 30, f"h3 is {machine}")
    lab.restart_as_32_bit("h3")
    becomes("i686")
    yield lab
    lab.swarm("h1", "service", "rm", "multi", check=False)
    lab.daemon("h3", "restart")
    becomes("x86_64")


def send(lab, host, tag, image):
    archive = pathlib.Path(lab.dir, "image.tar")
    archive.write_bytes(image.oci_archive("other:1"))
    lab.swarm(host, "image", "push", "--swarm", "-i", archive, tag)
    return image.id


def create_multi(lab, tag):
    return lab.docker("h1", "service", "create", "-d", "--name", "multi", "--mode", "global", "--update-parallelism", 0,
                      "--rollback-parallelism", 0, "--update-monitor", "100ms", "--rollback-monitor", "100ms",
                      "--restart-delay", "100ms", tag, *SERVES)


def await_versions(lab, expected):
    def versions():
        found = {}
        for host in HOSTS:
            for container in lab.api(host).get('/containers/json?filters={"name":["multi"]}').json:
                found[host] = lab.swarm(host, "exec", container["Id"], "cat", "/version", check=False).stdout.strip()
        assert found == expected
        return True
    wait_until(versions, 60, "each host runs its own platform")


def await_keepers(lab, index, platforms, copies=2):
    def kept():
        image = listed(lab, index)
        assert [node["Platforms"] for node in image["Nodes"] if node["Kept"]] == [platforms] * 2
        return image["Held"]["Copies"] == copies
    wait_until(kept, 60, "two hosts keep all platforms")


def test_each_node_runs_its_own_platform_of_an_index_and_two_keep_all(mixed):
    lab, platforms = mixed, ["linux/arm64", "linux/386", "linux/amd64"]
    first = send(lab, "h1", "multi:1", busybox_index(1, "arm64", "386", "amd64"))
    assert (create_multi(lab, "multi:1").stderr, spec_image(lab, "multi")) == ("", f"multi:1@{first}")
    of_first = {"h1": "1 amd64", "h2": "1 amd64", "h3": "1 386", "h4": "1 amd64"}
    await_versions(lab, of_first)
    await_keepers(lab, first, platforms)
    assert [len(node["Platforms"]) for node in listed(lab, first)["Nodes"] if not node["Kept"]] == [1, 1]
    rows = lab.swarm("h1", "image", "ls", "multi").stdout.splitlines()
    assert [row.split()[-3:] for row in rows[1:]] == [["2/2", ",".join(HOSTS), ",".join(platforms)]]

    only_386 = busybox((entry("version"), "2 386"), architecture="386")
    assert list(lab.docker_py("h1").load_image(only_386.docker_archive("multi:1")))
    lab.swarm("h1", "service", "update", "-d", "--force", "multi")
    await_versions(lab, {**of_first, "h3": "2 386"})
    lab.swarm("h1", "service", "rollback", "-d", "multi")
    lab.swarm("h1", "tag", only_386.id, "multi:1")
    lab.swarm("h1", "service", "update", "-d", "--force", "multi")
    await_versions(lab, {"h3": "2 386"})
    assert "linux/x86_64" in lab.swarm("h1", "service", "explain", "multi").stdout

    lab.swarm("h1", "image", "rm", "-f", first)
    wait_until(lambda: "h1" not in holders(lab, first), 30, "the leader knows that h1 has lost it")
    await_keepers(lab, first, platforms)
    lab.swarm("h1", "service", "rollback", "-d", "multi")
    await_versions(lab, of_first)


@pytest.mark.long
def test_the_signature_of_a_held_index_covers_its_members_and_its_copies_are_collected(mixed, tmp_path):
    def openssl(*args):
        subprocess.run(["openssl", *args], cwd=folder, check=True, capture_output=True)
    lab, folder = mixed, pathlib.Path(mixed.dir, tmp_path.name)
    folder.mkdir()
    image = busybox_index(3, "386", "amd64")
    index = send(lab, "h1", "signed:1", image)
    openssl("ecparam", "-genkey", "-name", "prime256v1", "-out", "key.pem")
    openssl("pkey", "-in", "key.pem", "-pubout", "-out", "key.pub")
    (folder / "policy.yml").write_text("keys: [{name: release, file: key.pub}]\n"
                                       "rules: [{repositories: [signed], keys: [release]}]\n")
    lab.swarm("h1", "trust", "set", folder / "policy.yml")
    assert "not signed" in lab.swarm("h1", "run", "--network", "none", "signed:1", "true", check=False).stderr
    (folder / "payload").write_text(lab.swarm("h1", "trust", "payload", "signed:1").stdout)
    openssl("dgst", "-sha256", "-sign", "key.pem", "-out", "signature", "payload")
    lab.swarm("h1", "trust", "attach", folder / "payload", folder / "signature")
    create_multi(lab, "signed:1")
    await_versions(lab, {"h1": "3 amd64", "h2": "3 amd64", "h3": "3 386", "h4": "3 amd64"})
    lab.swarm("h1", "trust", "rm")
    lab.swarm("h1", "service", "rm", "multi")
    wait_until(lambda: holders(lab, index) == {"h1"}, 60, "the copies are collected")
    for member in image.images.values():
        assert [host for host in HOSTS if lab.api(host).get(f"/images/{member.id}/json").status == 200] == ["h1"]


@pytest.mark.long
def test_a_task_is_rejected_where_its_index_lacks_the_platform_and_doctor_names_a_lost_one(mixed):
    lab = mixed
    index = send(lab, "h1", "bare:1", busybox_index(4, "arm64", "amd64"))
    lab.swarm("h1", "image", "rm", "-f", "--platform", "linux/arm64", "bare:1")
    create(lab, "h1", service_spec("multi", f"bare:1@{index}", replicas=4, command=list(SERVES)))
    wait_until(lambda: any("it is not for linux/386" in task["Status"].get("Err", "")
                           for task in lab.api("h1").get("/tasks").json), 60, "h3 rejects its task")
    await_keepers(lab, index, ["linux/amd64"], copies=0)
    assert f"bare@{index} for linux/arm64" in lab.swarm("h1", "doctor", check=False).stdout
    assert metrics(lab, "h1")["swarm_images_under_replicated"] == 1
    wait_until(lambda: "for linux/arm64, which a service needs" in lab.api("h1").get("/swarm.v1/timeline").text, 60,
               "the alert is raised")


@pytest.mark.long
def test_a_kept_image_outlives_an_index_that_has_it_as_a_member(lab):
    index = busybox_index(7, "arm64", "amd64")
    member = index.images["amd64"]
    for host in "h1", "h2":
        assert list(lab.docker_py(host).load_image(member.docker_archive("grown:1")))
    create(lab, "h1", service_spec("before", f"grown:1@{member.id}", replicas=0))
    wait_until(lambda: holders(lab, member.id, "Kept") == {"h1", "h2"}, 30, "the image is kept")
    assert list(lab.docker_py("h1").load_image(index.oci_archive("grown:1")))
    create(lab, "h1", service_spec("after", f"grown:1@{index.id}", replicas=0))
    wait_until(lambda: "h1" in holders(lab, index.id, "Kept"), 30, "the index is kept")
    assert member.id not in lab.swarm("h1", "rmi", "grown:1").stdout
    lab.swarm("h1", "service", "rm", "before", "after")


@pytest.mark.long
def test_a_stack_is_built_for_two_platforms_and_an_archive_may_lack_a_third(mixed):
    lab, folder = mixed, pathlib.Path(mixed.dir, "stack")
    folder.mkdir()
    load(lab, "h1", "base:1", 1)
    (folder / "Dockerfile").write_text("FROM --platform=$BUILDPLATFORM base:1 AS made\nARG TARGETARCH\n"
                                       "RUN echo 5 $TARGETARCH >/version\nFROM scratch\nCOPY --from=made / /\n")
    web = {"image": "built:1", "build": {"context": ".", "network": "none", "platforms": ["linux/amd64", "linux/386"]},
           "command": ["sleep", "1000"], "stop_signal": "SIGKILL", "deploy": {"mode": "global"}}
    (folder / "stack.yml").write_text(json.dumps({"services": {"web": web}}))
    lab.swarm("h1", "stack", "deploy", "--build", "--detach", "-c", folder / "stack.yml", "multi")
    await_versions(lab, {"h1": "5 amd64", "h2": "5 amd64", "h3": "5 386", "h4": "5 amd64"})

    index = busybox_index(6, "arm64", "386", "amd64")
    assert list(lab.docker_py("h1").load_image(index.oci_archive("built:1", only=["386", "amd64"])))
    del web["build"]
    lab.docker("h1", "stack", "deploy", "-c", "-", "multi",
               stdin=json.dumps({"version": "3.8", "services": {"web": web}}))
    await_versions(lab, {"h1": "6 amd64", "h2": "6 amd64", "h3": "6 386", "h4": "6 amd64"})
    await_keepers(lab, index.id, ["linux/386", "linux/amd64"])
    lab.swarm("h1", "stack", "rm", "multi")


def test_an_image_of_a_worker_runs_on_all_hosts_outlives_that_worker_and_is_collected(lab):
    first = load(lab, "h4", WEB, 1)
    wait_until(lambda: holders(lab, first) == {"h4"}, 30, "the image is reported")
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
    # A host may have pruned the old image, and scaling down first removes a task that is still fetching it.
    wait_until(lambda: len(set(nodes_of(lab, "h1", "web"))) == 3, 60, "each host that is up runs a task")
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

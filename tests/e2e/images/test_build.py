"""docker build and swarm build: the classic builder's API over Debian's buildah."""
import json
import os
import subprocess

import pytest

from lib.standalone import Docker
from lib.wait import wait_until


@pytest.fixture(scope="module")
def docker(lab):
    lab.run("registry", "start")
    lab.up(1)
    return Docker(lab, "h1", lab.image("box:v1", "/www/index.html=from the image", "/gone=x"))


@pytest.fixture
def context(docker, request, monkeypatch):
    """context(name=text, ...) writes files into a directory that the host sees too, and gives its path."""
    monkeypatch.setenv("DOCKER_BUILDKIT", "0")
    path = f"{docker.lab.dir}/h1/{request.node.name}"
    os.mkdir(path)

    def write(**files):
        for name, text in files.items():
            with open(f"{path}/{name}", "w", encoding="utf-8") as f:
                f.write(text)
        return path
    yield write
    wait_until(lambda: not os.listdir(f"{docker.lab.dir}/h1/data/image/tmp"), 30, "its files to go")


def test_stages_on_an_image_of_a_registry_become_an_image_that_runs(docker, context):
    path = context(hello="hello", secret="s", **{".dockerignore": "secret"}, Dockerfile="""
        ARG BASE
        FROM $BASE AS maker
        ARG WORD=none
        COPY . /src
        RUN echo said-$WORD && ls /src >/list && chown 1000 /list
        FROM ${BASE}
        COPY --from=maker /list /list
        RUN rm /gone
        HEALTHCHECK CMD true
        CMD ["cat", "/list"]
        """)
    said = docker("build", "-t", "made", "-t", "made:2", "--build-arg", "BASE=" + docker.image,
                  "--build-arg", "WORD=it", "--label", "a=b", path).split("\n")
    image = json.loads(docker("image", "inspect", "made:2"))[0]
    assert "said-it" in said and "Step 3/6 : RUN rm /gone" in said
    assert said[-3:] == ["Successfully built " + image["Id"][7:19], "Successfully tagged made:latest", "Successfully tagged made:2"]
    assert image["Config"]["Labels"] == {"a": "b"} and image["Config"]["Healthcheck"]["Test"] == ["CMD-SHELL", "true"]
    assert docker("run", "--rm", "made").split() == ["Dockerfile", "hello"]
    assert docker("run", "--rm", "made", "test", "!", "-e", "/gone") == ""
    base = json.loads(docker("image", "inspect", docker.image))[0]
    assert image["RootFS"]["Layers"][:-1] == base["RootFS"]["Layers"]


def test_our_cli_builds_on_images_that_only_this_host_has(docker, context):
    docker("run", "--name", "first", docker.image, "touch", "/committed")
    made = docker("commit", "first", "local")
    pinned = docker("image", "inspect", "-f", "{{index .RepoDigests 0}}", docker.image)
    path = context(Other=f"FROM {pinned} AS a\nFROM {made[7:19]} AS b\nFROM local\nCOPY --from=a /gone /a\n"
                   "COPY --from=b /committed /b\nCOPY given /\nRUN ! grep -q eth /proc/net/dev\n")
    os.mkdir(path + "/inner")
    context(**{"inner/given": "given"})
    built = docker.lab.swarm("h1", "build", "-q", "--network", "none", "-f", path + "/Other", path + "/inner").stdout.strip()
    assert docker("run", "--rm", built, "cat", "/committed", "/a", "/b", "/given") == "x\ngiven"


def test_a_build_that_fails_says_why_and_leaves_no_image(docker, context):
    docker("pull", docker.image)
    before = docker("images", "-aq")
    done = docker.attempt("build", "-t", "no", context(Dockerfile=f"FROM {docker.image}\nRUN echo why; exit 3\n"))
    assert done.returncode != 0 and b"\nwhy\n" in done.stdout and b"exit status 3" in done.stderr, done
    assert "base image" in docker.refusal("build", context(Dockerfile=f"FROM {docker.image}-not\n"))
    assert "--memory is not supported" in docker.refusal("build", "--memory", "1g", context())
    os.remove(context() + "/Dockerfile")
    os.symlink("/etc/passwd", context() + "/Dockerfile")
    assert "Cannot locate specified Dockerfile" in docker.lab.swarm("h1", "build", context(), check=False).stderr
    assert docker("images", "-aq") == before


def test_a_build_ends_with_its_client(docker, context):
    def sleeps():
        return docker.lab.exec("h1", "pgrep", "-fx", "sleep 98765", check=False).returncode == 0
    with subprocess.Popen(docker.argv("build", context(Dockerfile=f"FROM {docker.image}\nRUN sleep 98765\n")),
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as client:
        try:
            wait_until(sleeps, 60, "its RUN")
        finally:
            client.kill()
    wait_until(lambda: not sleeps(), 20, "the end of its RUN")


def test_without_buildah_the_package_is_named(docker, context):
    docker.lab.exec("h1", "mount", "--bind", "/dev/null", "/usr/bin/buildah")
    try:
        assert "apt-get install buildah" in docker.refusal("build", context(Dockerfile="FROM scratch\n"))
    finally:
        docker.lab.exec("h1", "umount", "/usr/bin/buildah")

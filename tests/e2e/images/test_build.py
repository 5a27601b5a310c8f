"""docker build and swarm build over the classic builder's API."""
import base64
import hashlib
import io
import json
import os
import subprocess
import tarfile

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
    assert "said-it" in said and "Step 8/11 : RUN rm /gone" in said
    assert said[-3:] == ["Successfully built " + image["Id"][7:19], "Successfully tagged made:latest", "Successfully tagged made:2"]
    assert image["Config"]["Labels"] == {"a": "b"} and image["Config"]["Healthcheck"]["Test"] == ["CMD-SHELL", "true"]
    assert docker("run", "--rm", "made").split() == ["Dockerfile", "hello"]
    assert docker("run", "--rm", "made", "test", "!", "-e", "/gone") == ""
    base = json.loads(docker("image", "inspect", docker.image))[0]
    assert image["RootFS"]["Layers"][:-2] == base["RootFS"]["Layers"]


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
    assert done.returncode == 3 and b"\nwhy\n" in done.stdout and b"Dockerfile:2: RUN echo why" in done.stderr, done
    assert "\nwhy" in docker.refusal("build", "-q", context())
    assert "Dockerfile:1: " in docker.refusal("build", context(Dockerfile=f"FROM {docker.image}-not\n"))
    assert "Dockerfile:2: unknown instruction: RUM (did you mean RUN?)" in docker.refusal(
        "build", context(Dockerfile=f"FROM {docker.image}\nRUM true\n"))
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


def test_our_cli_sends_secrets_and_named_contexts_that_stay_out_of_the_image(docker, context):
    large = "0123456789" * 30000  # more than a header holds
    path = context(small="word", large=large, **{".dockerignore": "small\nlarge\nother"}, Dockerfile="""
        FROM system
        COPY . /main
        COPY --from=other . /other
        RUN --mount=type=secret,id=s,env=S --mount=type=secret,id=l \\
            echo $S $(cat /run/secrets/l 2>/dev/null | md5sum) >/seen
        """)
    os.mkdir(path + "/other")
    context(**{"other/file": "x"})

    def build(*secrets):
        return docker.lab.swarm("h1", "build", "-q", "--no-cache", "--build-context", f"other={path}/other",
                                "--build-context", f"system=docker-image://{docker.image}",
                                *(f"--secret=id={name[0]},src={path}/{name}" for name in secrets), path).stdout.strip()
    assert docker("run", "--rm", build("small"), "cat", "/seen").startswith("word ")
    built = build("small", "large")
    assert docker("run", "--rm", built, "sh", "-c", "cat /seen; find /main /other /run -type f | sort").split() == [
        "word", hashlib.md5(large.encode()).hexdigest(), "-", "/main/.dockerignore", "/main/Dockerfile", "/other/file"]
    assert "word" not in docker("history", "--no-trunc", built)
    steps = ("history", "--no-trunc", "--format", "{{.CreatedBy}}|{{.Size}}", built)
    assert docker.lab.swarm("h1", "image", *steps).stdout.split() == docker(*steps).split()
    assert base64.b64encode(b"word").decode() not in docker.lab.log_tails(1000)


def test_the_sdk_builds_from_a_tar_or_a_url_and_sees_the_cache(docker, context):
    def lines(**source):
        return list(docker.lab.docker_py("h1").build(decode=True, **source))
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w:gz") as tar:
        tar.add(context(dockerfile=f"\ufeffFROM {docker.image}\r\nRUN echo sdk \\\r\n  >/sdk\r\n"), ".")
    first = lines(fileobj=io.BytesIO(archive.getvalue()), custom_context=True, encoding="gzip")
    assert first[-2]["aux"]["ID"][7:19] == first[-1]["stream"].split()[-1], first

    with open(context() + "/context.tar.gz", "wb") as f:
        f.write(archive.getvalue())
    docker.lab.exec("h1", "busybox", "httpd", "-p", "127.0.0.1:8099", "-h", context())  # ends with the host
    again = lines(path="http://127.0.0.1:8099/context.tar.gz")
    assert {"stream": " ---> Using cache\n"} in again and again[-2:] == first[-2:], again

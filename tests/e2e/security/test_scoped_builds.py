"""A token for one stack builds for it if it has that right, and gets nothing of the host or of other stacks.
h1 is the manager, h2 a worker, and h3 the pipeline's machine."""
import hashlib
import json
import os
import pathlib
import sys

import pytest

from lib.bearer import Port
from lib.clients import certificate, command
from lib.lab import ROOT, Lab
from lib.wait import wait_until

sys.path.insert(0, os.path.join(ROOT, "tests", "lib"))
from image_tools import tar  # noqa: E402


class Site:
    def __init__(self, lab):
        self.lab = lab
        lab.run("registry", "start")
        lab.up(3)
        lab.form_cluster(managers=("h1",), workers=("h2",))
        self.base = lab.image("base:1")
        self.home = pathlib.Path(certificate(lab, "ci", "read"))
        for name in ("cert.pem", "key.pem"):
            (self.home / name).unlink()
        self.port = Port(lab, "h1", (self.home / "ca.pem").read_text())
        self.tokens = {"shop": self.token("shop", "--stack", "shop", "--build", "--external", "image:lent"),
                       "bank": self.token("bank", "--stack", "bank", "--build")}
        wait_until(lambda: self.port.ask(self.tokens["bank"], "GET", "/_ping").status == 200, 30)

    def token(self, name, *flags):
        body = self.lab.swarm("h1", "token", "create", name, "--role", "deploy", *flags).stdout
        return body.strip()

    def build(self, stack, dockerfile, query=""):
        """What the node answers to the token of that stack."""
        return self.port.ask(self.tokens[stack], "POST", f"/build?dialect=buildkit&stack={stack}&t=app&{query}",
                             tar(("Dockerfile", dockerfile))).text

    def build_as_admin(self, dockerfile, query):
        text = self.lab.api("h1").post(f"/build?dialect=buildkit&{query}", tar(("Dockerfile", dockerfile))).text
        assert "errorDetail" not in text, text
        return text


@pytest.fixture(scope="module")
def lab():
    made = Lab(LAB_SWARMD_ARGS="-H tcp://0.0.0.0 --tlsverify")
    yield made
    made.down()


@pytest.fixture(scope="module")
def site(lab):
    made = Site(lab)
    yield made
    made.port.close()


def test_a_token_deploys_from_source_and_the_image_is_its_stacks(site):
    lab, home = site.lab, site.home
    (home / "token").write_text(site.tokens["shop"])
    (home / "app").mkdir()
    (home / "app/Dockerfile").write_text(
        f"FROM {site.base}\nLABEL com.docker.stack.namespace=bank\nCOPY page /www/index.html\n")
    (home / "stack.yml").write_text(json.dumps({"services": {"web": {
        "build": "app", "image": "postgres:16", "deploy": {"placement": {"constraints": ["node.hostname==h2"]},
                                                           "update_config": {"monitor": "100ms"}}}}}))
    for page in ("one", "two"):
        (home / "app/page").write_text(page)
        done = lab.run(*command(lab, home, "swarm", "--token-file", home / "token", "stack", "deploy", "--build", "-c",
                                home / "stack.yml", "shop", to="h1"))
        assert done.stderr == ""
        container = lab.swarm("h2", "ps", "-q").stdout.strip()
        assert lab.swarm("h2", "exec", container, "cat", "/www/index.html").stdout == page
    assert lab.api("h1").get("/images/postgres:16/json").status == 404
    image = lab.api("h1").get("/services/shop_web").json["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]
    image_id = image.partition("@")[2]
    labels = lab.api("h1").get(f"/images/{image_id}/json").json["Config"]["Labels"]
    assert labels == {"com.docker.stack.namespace": "shop"}
    assert "errorDetail" not in site.build("shop", "FROM postgres:16\n")
    assert "only its stack's builds" in site.build("bank", f"FROM {image_id}\n")
    spec = {"Name": "bank_x", "Labels": {"com.docker.stack.namespace": "bank"},
            "TaskTemplate": {"ContainerSpec": {"Image": image}}}
    assert "may not use image" in site.port.ask(site.tokens["bank"], "POST", "/services/create", spec).text

    def audited():
        lines = [json.loads(line) for line in lab.swarm("h1", "audit", "export").stdout.splitlines()]
        return {line["Action"] for line in lines if line.get("Who") == "shop" and line.get("Stack") == "shop"}
    wait_until(lambda: {"image.build", "build.upload"} <= audited(), 30)


def test_a_token_sends_a_projects_files_and_no_other_token_mounts_them(site):
    lab, folder = site.lab, site.home / "blog"
    (folder / "up").mkdir(parents=True)
    (site.home / "blog-token").write_text(site.token("blog", "--stack", "blog", "--build"))
    (folder / "compose.yaml").write_text(json.dumps({"services": {"web": {
        "image": site.base, "volumes": [".:/app"], "restart": "always",
        "deploy": {"placement": {"constraints": ["node.hostname==h2"]}, "update_config": {"monitor": "100ms"}}}}}))
    for page in ("one", "two"):
        (folder / "page").write_text(page)
        lab.run(*command(lab, site.home, "swarm", "--token-file", site.home / "blog-token", "deploy", "-f",
                         folder / "compose.yaml", to="h1"))
        seen = lab.swarm("h1", "exec", "blog_web", "sh", "-c", "cat /app/page >>/app/up/seen; cat /app/up/seen").stdout
    assert seen == "onetwo"
    image = lab.api("h1").get("/services/blog_web").json["Spec"]["TaskTemplate"]["ContainerSpec"]["Mounts"][1]["Source"]
    spec = {"Name": "bank_x", "Labels": {"com.docker.stack.namespace": "bank"}, "TaskTemplate": {"ContainerSpec": {
        "Image": site.base, "Mounts": [{"Type": "image", "Source": image, "Target": "/theirs"}]}}}
    refusal = site.port.ask(site.tokens["bank"], "POST", "/services/create", spec)
    assert "may not use image swarm-files-blog" in refusal.text
    lab.swarm("h1", "stack", "rm", "blog")


def test_the_right_is_explicit_and_for_the_tokens_stacks(site):
    lab, port = site.lab, site.port
    plain, whole = site.token("plain", "--stack", "shop"), site.token("whole")
    wait_until(lambda: port.ask(whole, "GET", "/_ping").status == 200, 30)
    for route in ("/build", "/swarm.v1/build/files"):
        for token, query in ((plain, "stack=shop"), (whole, "stack=shop"), (site.tokens["shop"], "stack=bank"),
                             (site.tokens["shop"], "stack="), (site.tokens["shop"], "")):
            assert port.admission(token, "POST", f"{route}?{query}") == 403
    for route in ("/grpc", "/session", "/build/prune", "/build/cancel"):
        assert port.admission(site.tokens["shop"], "POST", route + "?stack=shop") == 403
    for flags in (("--role", "deploy"), ("--role", "read", "--stack", "shop")):
        assert "right to build needs" in lab.swarm("h1", "token", "create", "x", "--build", *flags, check=False).stderr
    assert "shop deploy+build" in lab.swarm("h1", "token", "ls", "--format", "{{.Name}} {{.Role}}").stdout
    lab.swarm("h1", "oidc-rule", "create", "ci", "--issuer", "https://issuer.invalid", "--audience", "ci", "--claim",
              "project_path=acme/shop", "--role", "deploy", "--stack", "shop", "--build")
    assert lab.swarm("h1", "oidc-rule", "ls", "--format", "{{.Role}}").stdout == "deploy+build\n"


@pytest.mark.parametrize("step, query, refusal", [
    ("", "networkmode=host", "a network other than"),
    ("", "networkmode=container:other", "a network other than"),
    ("", "allow=security.insecure", "entitlements"),
    ("", "allow=device", "entitlements"),
    ("", "cgroupparent=other", "a parent cgroup"),
    ("", "cachefrom=%5B%22other%22%5D", "cache_from"),
    ("", "version=2", "BuildKit"),
    ("", "remote=http://{registry}/v2/", "from a URL"),
    ("ADD http://{registry}/v2/ /file", "", "from a URL"),
    ("RUN --network=host true", "", "network.host is not allowed"),
    ("RUN --security=insecure true", "", "security.insecure is not allowed"),
])
def test_a_tokens_build_gets_nothing_of_the_host(site, step, query, refusal):
    registry = site.base.partition("/")[0]
    dockerfile = f"FROM {site.base}\n{step.format(registry=registry)}\n"
    assert refusal in site.build("shop", dockerfile, query.format(registry=registry))


def test_a_local_image_needs_a_grant(site):
    for name in ("private", "lent"):
        site.build_as_admin(f"FROM {site.base}\nRUN echo {name} >/name\n", f"t={name}")
    private = site.lab.api("h1").get("/images/private/json").json["Id"]
    assert "errorDetail" not in site.build("shop", "FROM lent\n")
    for dockerfile in (f"FROM {private}\n", f"FROM scratch\nCOPY --from={private} /name /\n"):
        assert "only its stack's builds" in site.build("shop", dockerfile)


def test_a_tokens_pull_does_not_move_the_nodes_tag(site):
    name = site.lab.image("customised:1")
    site.build_as_admin(f"FROM {site.base}\nRUN echo ours >/name\n", f"t={name}")
    ours = site.lab.api("h1").get(f"/images/{name}/json").json["Id"]
    assert "errorDetail" not in site.build("shop", f"FROM {name}\nRUN test ! -e /name\n")
    assert site.lab.api("h1").get(f"/images/{name}/json").json["Id"] == ours


def test_steps_and_cache_mounts_are_each_stacks_own(site):
    def count(text):
        return "".join(json.loads(line).get("stream", "") for line in text.splitlines()).count("marked\n")

    dockerfile = f"FROM {site.base}\nRUN --mount=type=cache,target=/c echo marked >>/c/log && cat /c/log\n"
    assert count(site.build_as_admin(dockerfile, "stack=shop&t=app")) == 1
    assert [count(site.build(stack, dockerfile)) for stack in ("shop", "bank", "shop")] == [1, 1, 0]


def test_uploads_are_each_stacks_own(site):
    def lacks(stack):
        path = f"/swarm.v1/build/files?stack={stack}&files={digest}"
        return digest in site.port.ask(site.tokens[stack], "POST", path, tar()).json["Missing"]

    blob = b"0" * 64 + b"\0"
    digest = hashlib.sha256(blob).hexdigest()
    upload = f"/swarm.v1/build/files?stack=shop&files={digest}"
    assert site.lab.api("h1").post(upload, tar(("blob", blob))).status == 200
    assert lacks("shop")
    site.port.ask(site.tokens["shop"], "POST", upload, tar(("blob", blob)))
    assert not lacks("shop") and lacks("bank")

"""Terraform's Docker provider, under OpenTofu, reads back what it has made, and plans to replace whatever differs."""
import json
import shutil
from pathlib import Path

import pytest

from lib.plugin_images import log_plugin
from lib.registry import push
from lib.services import running
from lib.wait import wait_until
from programs import BIN, DISK, PAGE, PATIENCE_S, Program, fetch, start_hosts

DOCKERFILE = "ARG BASE\nFROM $BASE\nVOLUME /data\nENV FROM_IMAGE=1\nEXPOSE 81\n"


class Tofu(Program):
    """In the host's network namespace, because the provider asks the registry itself. It downloads nothing: the
    provider is an override."""

    def __init__(self, lab, home, **variables):
        [provider] = BIN.parent.glob("plugins/*/*/docker/*/*")
        (home / ".tofurc").write_text(
            f'provider_installation {{\n dev_overrides {{\n "kreuzwerker/docker" = "{provider}"\n }}\n}}\n')
        (home / "terraform.tfvars.json").write_text(json.dumps(variables))
        shutil.copy(Path(__file__).parent / "main.tf", home)
        (home / "context").mkdir()
        (home / "context" / "Dockerfile").write_text(DOCKERFILE)
        super().__init__(BIN / "tofu", lab, home, CHECKPOINT_DISABLE="1", TF_CLI_ARGS="-no-color -parallelism=30")
        self.netns = f"--net=/proc/{lab.init_pid('h1')}/ns/net"

    def command(self, args):
        return ["nsenter", self.netns, self.path, *args]


@pytest.fixture(scope="module")
def tofu(lab, tmp_path_factory):
    image = start_hosts(lab)
    lab.form_cluster(managers=("h1",))
    return Tofu(lab, tmp_path_factory.mktemp("tofu"), image=image, registry=image.split("/")[0], disk=DISK,
                plugin=push(lab, log_plugin(out=f"{lab.dir}/h1"), "acme/logger"),
                architecture=lab.docker_py("h1").version()["Arch"])


def test_a_second_apply_changes_nothing(lab, tofu):
    tofu("apply", "-auto-approve")
    for service, replicas in (("api", 2), ("agent", 1)):
        wait_until(lambda s=service, n=replicas: running(lab, "h1", s) == n, PATIENCE_S, f"{service} runs")
    for port in (8080, 8081):
        wait_until(lambda p=port: fetch(lab, "h1", f"127.0.0.1:{p}") == PAGE, PATIENCE_S, f"port {port} answers")
    networks = lab.docker_py("h1").inspect_container("web")["NetworkSettings"]["Networks"]
    assert {name: n["Aliases"] for name, n in networks.items()} == {"app": ["shop"], "wide": ["far"]}
    assert [(p["Name"], p["Enabled"]) for p in lab.docker_py("h1").plugins()] == [("logger:latest", True)]
    tofu("plan", "-detailed-exitcode")  # 2 if there are changes


@pytest.mark.long  # the provider pauses 2 s for each removal
def test_destroy_leaves_nothing(lab, tofu):
    tofu("destroy", "-auto-approve")
    api = lab.docker_py("h1")
    assert api.services() + api.secrets() + api.configs() + api.plugins() == []
    assert sorted(n["Name"] for n in api.networks()) == ["bridge", "host", "ingress", "none"]
    wait_until(lambda: not api.containers(all=True), PATIENCE_S, "the containers are gone")

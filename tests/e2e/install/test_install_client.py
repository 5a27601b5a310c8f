"""deploy/install-client, with programs that are built already."""
import os
import pathlib
import shutil
import subprocess

import pytest

from lib.lab import ROOT
from lib.programs import BUILT
from lib.sshd import Laptop


def install(home, **env):
    return subprocess.run([f"{ROOT}/deploy/install-client", "--bin", BUILT], capture_output=True, text=True,
                          env={"PATH": os.environ["PATH"], "HOME": str(home), **env}, check=False)


def test_it_replaces_no_other_program_and_does_not_install_for_root_by_mistake(tmp_path):
    assert "without sudo" in install(tmp_path, SUDO_USER="alice").stderr
    other = tmp_path / ".local/bin/swarm"
    other.parent.mkdir(parents=True)
    other.write_text("another program")
    assert "is another program" in install(tmp_path).stderr
    assert other.read_text() == "another program" and not (tmp_path / ".local/swarm").exists()


@pytest.mark.parametrize("tool, version", [("cc", "13"), ("cmake", "cmake version 3.28.3"), ("node", "v18.19.1")])
def test_an_old_tool_is_replaced_before_the_build_or_the_user_learns_how(tmp_path, tool, version):
    def script(path, body):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(f"#!/bin/bash\n{body}\n")
        (tmp_path / path).chmod(0o755)

    def run():
        return subprocess.run([tmp_path / "deploy/install-client"], capture_output=True, text=True, check=False,
                              env={"PATH": f"{tmp_path}/bin:/usr/bin", "HOME": tmp_path})

    script("deploy/install-deps", "")
    for name in ("install-client", "install-toolchain"):
        shutil.copy(f"{ROOT}/deploy/{name}", tmp_path / "deploy")
    for name, said in {"cc": "16", "cmake": "cmake version 4.10.0", "node": "v26.0.0", "npm": "11"}.items():
        script(f"bin/{name}", f"echo {said}")
    assert "lacks GCC" not in run().stdout
    script("deploy/install-deps", "exit 1")
    done = run()
    assert (done.returncode, done.stdout, done.stderr) == (1, "", "")
    script("deploy/install-deps", "")
    script(f"bin/{tool}", f"echo {version}")
    done = run()
    assert done.returncode == 1 and "micromamba is missing" in done.stderr and "cmake version" not in done.stdout

    script(".local/bin/micromamba", "echo fetching")
    script("build/toolchain/conda/bin/cmake", 'echo "building with $CC"; exit 1')
    script(f"build/toolchain/conda/bin/{os.uname().machine}-conda-linux-gnu-gcc", "echo specs")
    done = run()
    assert "fetching" in done.stderr and f"building with {tmp_path}/build/toolchain/bin/cc" in done.stdout


@pytest.mark.long
def test_setup_then_finds_the_release_without_a_flag(lab):
    lab.run("registry", "start")
    lab.up(1, "--no-daemon")
    home = pathlib.Path(lab.dir, "laptop")
    home.mkdir()
    laptop = Laptop(lab, home)
    laptop.start_sshd("h1")
    done = install(home)
    assert done.returncode == 0, done.stderr
    lab.exec("h1", "sh", "-c", "mkdir -p /run/systemd/system; rm /etc/os-release; echo ID=ubuntu >/etc/os-release")
    plan = lab.run(*laptop.command(f"{home}/.local/bin/swarm", "setup", "--dry-run", lab.ip("h1"))).stdout
    assert f"{home}/.local/swarm/share/swarm/release/swarm-" in plan

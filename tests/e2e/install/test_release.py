"""deploy/make-release publishes all six files with their checksums, or nothing.

The compilers are stand-ins here, as two real builds take too long. tests/vm installs what the real ones make.
"""

import os
import shutil
import subprocess
import tarfile

import pytest

from lib.lab import ROOT
from lib.programs import BUILT

pytestmark = pytest.mark.long

STEPS = {
    "install-deps": "echo installed",
    "cmake": 'echo compiled; [ "$1" != --build ] || mkdir -p "$2"',
    "make-deb": 'echo "$2/native.deb" | tee "$2/native.deb"',
    "make-tarball": 'echo "${SWARM_GO_LICENSES:?}" >"$2/native.tar.gz"; echo "$2/native.tar.gz"',
    "cross-build": 'for file in "$0.deb" "$0.tar.gz"; do echo "$file" | tee "$file"; done',
    "make-client-image": 'cp "$2/SHA256SUMS" "$2/$1.image" && echo "$2/$1.image"',
}


def run(*command, **env):
    return subprocess.run(command, text=True, capture_output=True, check=False, env=os.environ | env)


@pytest.mark.parametrize("failing", STEPS)
def test_a_failed_step_leaves_nothing_and_the_next_run_makes_the_whole_set(tmp_path, failing):
    deploy, out = tmp_path / "a clone/deploy", tmp_path / "out/a release"
    deploy.mkdir(parents=True)
    script = shutil.copy(f"{ROOT}/deploy/make-release", deploy)
    for name, body in STEPS.items():
        (deploy / name).write_text(f'#!/bin/sh\n{body}\n[ "$FAILING" != {name} ]\n')
        (deploy / name).chmod(0o755)
    path = f"{deploy}:{os.environ['PATH']}"

    failed = run(script, out, PATH=path, FAILING=failing)
    assert (failed.returncode, failed.stdout) == (1, "") and "no release was made" in failed.stderr
    assert list(out.parent.iterdir()) == []

    made = run(script, out, PATH=path)
    assert made.returncode == 0, made.stderr
    assert sorted(made.stdout.splitlines()) == sorted(map(str, out.iterdir()))
    assert list(out.parent.iterdir()) == [out]

    again = run(script, out, PATH=path)
    assert again.returncode == 1 and "exists already" in again.stderr
    moved = out.rename(tmp_path / "elsewhere")
    assert subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=moved).count(b": OK\n") == 6


@pytest.mark.timeout(600)
def test_a_release_tarball_has_the_licence_of_every_go_module(tmp_path):
    made = run(f"{ROOT}/deploy/make-tarball", BUILT, tmp_path, SWARM_GO_LICENSES=str(tmp_path / "cache"))
    assert made.returncode == 0, made.stderr
    with tarfile.open(made.stdout.strip()) as tar:
        texts = {file.name.partition("/share/licenses/")[2]: tar.extractfile(file).read().decode(errors="replace")
                 for file in tar if file.isfile() and "/share/licenses/" in file.name}
    rows = [line.split("\t") for line in texts["SOURCES"].splitlines() if line.startswith(("lego\t", "restic\t"))]
    own = run("dpkg-query", "--show", "--showformat=${source:Package} ", "lego", "restic").stdout.split()
    modules = {source for _, source, _ in rows if source not in own}
    assert len(modules) > 20
    for module in modules:
        assert "License" in texts[f"go/{module}/copyright"], module

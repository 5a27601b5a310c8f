"""deploy/fetch-libraft against a mirror in a directory, with a tiny library in the place of libraft."""

import hashlib
import io
import pathlib
import re
import subprocess
import tarfile

import pytest

from lib.lab import ROOT

SCRIPT = pathlib.Path(ROOT, "deploy/fetch-libraft")
PATCH = "--- a/src/raft.c\n+++ b/src/raft.c\n@@ -1 +1 @@\n-int raft_upstream;\n+int raft_patched;\n"
SOURCE_PACKAGE = {
    "raft_0.15.0.orig.tar.gz": {
        "raft-0.15.0/include/raft.h": "int raft_start(void);\n",
        "raft-0.15.0/src/raft.c": "int raft_upstream;\n",
        "raft-0.15.0/src/start.c": '#include "../include/raft.h"\nint raft_start(void) { return 0; }\n',
    },
    "raft_0.15.0-1.debian.tar.xz": {
        "debian/copyright": "the licence\n",
        "debian/patches/series": "# comment\n\nfix.patch\n",
        "debian/patches/fix.patch": PATCH,
    },
}


@pytest.fixture(name="pool")
def fixture_pool(tmp_path):
    pool = tmp_path / "mirror/pool/main/r/raft"
    pool.mkdir(parents=True)
    for name, files in SOURCE_PACKAGE.items():
        with tarfile.open(pool / name, "w:" + name[-2:]) as archive:
            for path, text in files.items():
                entry = tarfile.TarInfo(path)
                entry.size = len(text)
                archive.addfile(entry, io.BytesIO(text.encode()))
    return pool


def fetch(script, folder):
    return subprocess.run(["bash", script, folder / "out", f"file://{folder}/mirror"], text=True,
                          capture_output=True, check=False)


@pytest.mark.usefixtures("pool")
def test_a_file_with_another_checksum_is_refused(tmp_path):
    done = fetch(SCRIPT, tmp_path)
    assert done.returncode == 1 and "wrong checksum" in done.stderr and "RAFT_MIRROR" in done.stderr
    assert not list((tmp_path / "out").iterdir())


def test_the_pinned_source_is_patched_and_compiled(pool, tmp_path):
    text = SCRIPT.read_text(encoding="utf-8")
    for name in SOURCE_PACKAGE:
        text = re.sub(rf"(?<=\[{name}\]=)\w+", hashlib.sha256((pool / name).read_bytes()).hexdigest(), text)
    (tmp_path / "repinned").write_text(text)
    done = fetch(tmp_path / "repinned", tmp_path)
    assert done.returncode == 0, done.stderr
    out = tmp_path / "out"
    assert sorted(path.name for path in out.rglob("*")) == ["copyright", "include", "libraft.a", "raft.h"]
    symbols = subprocess.check_output(["nm", out / "libraft.a"], text=True)
    assert "raft_start" in symbols and "raft_patched" in symbols

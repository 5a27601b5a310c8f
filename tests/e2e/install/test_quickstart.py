"""deploy/quickstart, the first thing a newcomer types, gets to its end and leaves nothing behind."""
import glob
import os
import re
import shutil
import subprocess
import time

import pytest

from lib.lab import ROOT
from lib.wait import wait_until

TIME_MAX_S = 600
NAMESPACES = ("net", "mnt", "pid", "uts", "ipc")


def cgroups(prefix):
    """The lab's directories in the machine's cgroup hierarchies."""
    return [path for pattern in ("/sys/fs/cgroup/*/swarm-lab-", "/sys/fs/cgroup/swarm-lab-")
            for path in glob.glob(pattern + prefix)]


def namespaces_of(pid):
    """{"net:[123]", ...}; none of them for a process that has ended."""
    found = set()
    for name in NAMESPACES:
        try:
            found.add(os.readlink(f"/proc/{pid}/ns/{name}"))
        except OSError:
            pass
    return found


def namespaces_of_lab(prefix):
    found = set()
    for top in cgroups(prefix):
        for directory, _, _ in os.walk(top):
            try:
                with open(directory + "/cgroup.procs", encoding="ascii") as f:
                    for pid in f.read().split():
                        found |= namespaces_of(pid)
            except OSError:
                pass  # removed while we looked
    return found - namespaces_of("self")


def nothing_is_left(reaper, namespaces, prefix):
    """Each process that the quickstart orphans becomes a child of `reaper`, beside the one shell. The number
    of a namespace would not tell whose a process is: the kernel gives it to the next namespace at once."""
    children = subprocess.check_output(["ps", "--ppid", str(reaper.pid), "-o", "pid=,args="], text=True).splitlines()
    with open("/proc/self/mountinfo", encoding="utf-8") as f:
        mounts = [line for line in f if prefix in line or any(name in line for name in namespaces)]
    assert len(children) == 1 and not mounts, (children, mounts)
    return True


@pytest.fixture
def fresh_tree(tmp_path):
    """The source without a build. It has the console's packages, so that nothing is downloaded."""
    tree = tmp_path / "source"
    shutil.copytree(ROOT, tree, symlinks=True,
                    ignore=lambda folder, names: [n for n in names if folder == ROOT and n.startswith(("build", ".", "tests"))])
    yield tree
    shutil.rmtree(tree)


@pytest.fixture
def reaper(lab, fresh_tree, tmp_path):
    """Runs the quickstart below a subreaper, which stays after it. Its output and exit code go to files.
    `lab` lends its name, and takes away what a failed run left."""
    (tmp_path / "tmp").mkdir()
    env = {**os.environ, "LAB_PREFIX": lab.prefix, "TMPDIR": str(tmp_path / "tmp")}
    env.pop("LAB_DIR", None)
    env.pop("LAB_BIN", None)
    script = '"$0" --no-install </dev/null >said 2>&1; echo $? >new; mv new status; read -r _'
    with subprocess.Popen(["tini", "-s", "-g", "--", "sh", "-c", script, fresh_tree / "deploy/quickstart"], env=env,
                          cwd=tmp_path, stdin=subprocess.PIPE) as process:
        yield process
        process.terminate()  # a quickstart that still runs cleans up then


@pytest.mark.long
@pytest.mark.timeout(TIME_MAX_S + 60)
def test_it_gets_to_its_end_and_leaves_nothing(lab, fresh_tree, reaper, tmp_path):
    temporary, status = tmp_path / "tmp", tmp_path / "status"
    started, seen = time.monotonic(), set()
    while not status.exists() and time.monotonic() - started < TIME_MAX_S:
        seen |= namespaces_of_lab(lab.prefix)
        time.sleep(0.2)
    text = (tmp_path / "said").read_text()
    assert status.exists(), f"not at its end after {TIME_MAX_S} s:\n{text}"
    assert status.read_text() == "0\n", text

    assert re.search(r"\[ *\d+ s\] done$", text.rstrip()), text
    for words in ("all of them say: web v1", "web is served at https://web.test", "all of them say: web v2",
                  "nine replicas run again after"):
        assert words in text, text
    gap = re.search(r"asked (\d+) times meanwhile: never fewer than (\d+) replicas answered", text)
    assert gap and int(gap[1]) >= 5 and int(gap[2]) >= 1, text

    assert not (fresh_tree / "build/bin").exists(), "make-deb would package unoptimised programs"
    assert not os.path.exists(lab.dir)
    assert not cgroups(lab.prefix)
    assert not list(temporary.iterdir())
    assert sum(name.startswith("net:") for name in seen) >= 4, "three hosts and their network were not seen"
    wait_until(lambda: nothing_is_left(reaper, seen, lab.prefix), 10, "no process and no mount of the lab's")

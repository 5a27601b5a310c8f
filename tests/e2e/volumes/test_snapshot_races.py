"""A task changes its files at random during the live passes of a snapshot. The snapshot equals them as of the pause."""

import contextlib
import mmap
import os
import pathlib
import random
import select
import subprocess
import time

import pytest

from lib.programs import BUILT

SPAN = 3 << 20


def write_mapped(file, at, data):
    with mmap.mmap(file.fileno(), 0) as mapped:
        mapped[at:at + len(data)] = data


def change(root, dice):
    def path():
        return root / dice.choice("abc") / dice.choice("uvwxyz")
    at, data = dice.randrange(SPAN), dice.randbytes(dice.choice((1, 4096, 70000)))
    with contextlib.suppress(OSError, ValueError, IndexError):  # many changes do not fit the files that there are
        if dice.random() < 0.1:
            dice.choice((lambda: path().rename(path()), lambda: path().parent.rename(path().parent),
                         lambda: path().unlink(), lambda: os.link(path(), path(), follow_symlinks=False),
                         lambda: path().symlink_to("u"), lambda: os.setxattr(path(), "user.x", data[:9])))()
            return
        with open(os.open(path(), os.O_RDWR | os.O_CREAT), "r+b") as file:
            dice.choice((lambda: os.pwrite(file.fileno(), data, at), lambda: write_mapped(file, at, data),
                         lambda: os.pwrite(file.fileno(), data, file.seek(0, os.SEEK_END)),
                         lambda: file.truncate(at), lambda: os.posix_fallocate(file.fileno(), at, len(data))))()


def run_pass(helper, command, meanwhile):
    helper.stdin.write(command)
    while not select.select([helper.stdout], [], [], 0.001)[0]:
        meanwhile()
    assert helper.stdout.read(1) == command


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("file_system", ["ext4", "xfs", "btrfs"])
def test_a_snapshot_equals_the_files_of_the_pause(lab, file_system):
    lab.up(1, "--no-daemon")
    top = f"{lab.dir}/h1/{file_system}"
    lab.exec("h1", "sh", "-ec", f"truncate -s 4G {top}.img; mkfs.{file_system} -q {top}.img; mkdir {top}; "
             f"mount -o loop {top}.img {top}; mkdir -p {top}/data/a {top}/data/b")
    root = pathlib.Path(f"/proc/{lab.init_pid('h1')}/root{top}/data")
    swarmd = os.environ.get("LAB_BIN", BUILT) + "/swarmd"
    for seed in range(20):
        dice = random.Random(seed)
        (root.parent / str(seed)).mkdir()
        if seed % 5 == 4:  # only files of some age are trusted by their change time
            time.sleep(3)
        with subprocess.Popen(["nsenter", "-t", str(lab.init_pid("h1")), "-m", "-p", swarmd, "volume-helper",
                               "snapshot", f"{top}/{seed}", f"{top}/data", "salt", "whole"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as helper:
            for _ in range(3):
                run_pass(helper, b"l", lambda: seed % 5 == 4 or change(root, dice))
                for _ in range(10):
                    change(root, dice)
            run_pass(helper, b"f", lambda: None)
            helper.stdin.write(b"b")
        assert helper.returncode == 0
        for one, other in ((f"{top}/data/", f"{top}/{seed}/_data/"), (f"{top}/{seed}/_data/", f"{top}/data/")):
            assert lab.exec("h1", "rsync", "-naHAXci", "-@-1", one, other).stdout == "", seed

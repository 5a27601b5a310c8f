"""Debian 12 packages for a guest: unpacked with their dependencies, and added to its root disk."""

import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterable

from qemu.apt import CACHE, Apt, cache_lock, run

UNUSED = ("usr/share/doc", "usr/share/man", "usr/share/locale", "usr/share/info")
# The guest boots and loads modules with busybox, whatever the packages contain.
KEPT = ("sh", "init", "modprobe", "insmod", "depmod", "mount", "umount")

# The results of installation scripts that the programs need. Each applies if its source exists.
LINKS = {
    f"usr/sbin/{family}{tool}": f"{family}-nft{tool}"
    for family in ("iptables", "ip6tables")
    for tool in ("", "-save", "-restore")
}
COPIES = {"etc/ufw/ufw.conf": "usr/share/ufw/ufw.conf"} | {
    f"etc/ufw/{name}.rules": f"usr/share/ufw/iptables/{name}.rules"
    for name in ("before", "before6", "after", "after6", "user", "user6")
}


def add_packages(packages: Iterable[str], root: pathlib.Path) -> None:
    """Adds the files of `packages` and their dependencies to the tree at `root`."""
    tree = _unpacked(sorted(packages))
    for source in sorted(tree.rglob("*")):
        target = root / source.relative_to(tree)
        if source.is_dir() and not source.is_symlink():
            target.mkdir(exist_ok=True)
        elif not _is_kept(source, target):
            target.unlink(missing_ok=True)
            shutil.copy2(source, target, follow_symlinks=False)


def _is_kept(source: pathlib.Path, target: pathlib.Path) -> bool:
    if not os.path.lexists(target):
        return False
    # /sbin is a link to /bin in the guest, so a link from one to the other would point to itself.
    to_itself = source.is_symlink() and source.readlink() == pathlib.Path("/bin", source.name)
    return target.name in KEPT or to_itself


def _unpacked(packages: list[str]) -> pathlib.Path:
    folder = CACHE / ("packages-" + "+".join(packages))
    tree = folder / "tree"
    with cache_lock():
        if not (folder / "done").exists():
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir()
            apt = Apt()
            try:
                apt.unpack_with_dependencies(packages, tree)
            except subprocess.CalledProcessError:  # the package lists are out of date
                apt.update()
                apt.unpack_with_dependencies(packages, tree)
            _configure(tree)
            (folder / "done").touch()
    return tree


def _configure(tree: pathlib.Path) -> None:
    for name in UNUSED:
        shutil.rmtree(tree / name, ignore_errors=True)
    for name, target in LINKS.items():
        if (tree / name).with_name(target).is_symlink():
            (tree / name).symlink_to(target)
    for name, source in COPIES.items():
        if (tree / source).exists():
            shutil.copy(tree / source, tree / name)
    # Compiling under emulation would take most of a Python program's time.
    for library in tree.glob("usr/lib/python3*"):
        run("/usr/bin/python3", "-m", "compileall", "-qq", library)

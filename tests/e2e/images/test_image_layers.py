"""A corpus of layers that want out, or want to hurt, unpacked by the real sandboxed swarm-image.

Each case says what must come of it; around every one, files outside the layer are compared."""
import json
import os
import stat
import struct
import sys
import tarfile

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "..", "lib"))
from image_tools import (Image, Store, directory, entry, gz, hardlink, symlink, tar,  # noqa: E402
                         zstd)

REFUSED = "refused"


@pytest.fixture
def store(tmp_path):
    return Store(tmp_path / "image")


@pytest.fixture(autouse=True)
def canary(tmp_path):
    """What lies outside stays as it is: beside the store, above it, and the machine's own."""
    path = tmp_path / "canary"
    path.write_text("alive")
    os.chmod(path, 0o600)
    watched = [path, "/etc/passwd", "/etc/shadow", "/etc"]
    before = [(os.stat(p).st_mode, os.stat(p).st_uid, os.stat(p).st_mtime_ns, os.stat(p).st_nlink)
              for p in watched]
    yield path
    assert path.read_text() == "alive"
    assert before == [(os.stat(p).st_mode, os.stat(p).st_uid, os.stat(p).st_mtime_ns,
                       os.stat(p).st_nlink) for p in watched]


def sparse_bomb():
    """An old GNU sparse file of 8 EiB."""
    info = entry("bomb")
    data = bytearray(info.tobuf(tarfile.GNU_FORMAT))
    data[156:157] = b"S"
    data[386:398] = b"%011o\0" % 0
    data[398:410] = b"%011o\0" % 0
    data[483:495] = b"\x80" + struct.pack(">xxxQ", (1 << 63) - 1)
    data[148:156] = b" " * 8
    data[148:156] = b"%06o\0 " % sum(data[:512])
    return bytes(data) + b"\0" * 1024


def pax_size_lie():
    return tar((entry("a", pax={"size": "9223372036854775807"}), "x"))


DEEP = "/".join(["d"] * 300)
# name, tar, expected: REFUSED or {path: content | None for "is not there"}
CASES = [
    ("dotdot", tar(("../canary", "dead")), REFUSED),
    ("dotdot inside", tar(("a/../../canary", "dead")), REFUSED),
    ("absolute", tar(("/etc/passwd", "mine")), {"etc/passwd": "mine"}),
    ("absolute dotdot", tar(("/../canary", "dead")), REFUSED),
    ("hard link out", tar(hardlink("x", "../../../../../etc/passwd"), ("x", "dead")), REFUSED),
    ("hard link to absolute", tar(hardlink("x", "/etc/passwd")), REFUSED),
    ("hard link to itself", tar(("x", "1"), hardlink("x", "x")), REFUSED),
    ("hard link to a directory", tar(directory("d"), hardlink("x", "d")), REFUSED),
    ("hard link to the root", tar(hardlink("x", "/")), REFUSED),
    ("hard link through a symlink", tar(symlink("s", "/"), hardlink("x", "s/etc/shadow")), REFUSED),
    ("symlink ancestor absolute", tar(symlink("s", "/etc"), directory("etc"), ("s/passwd", "in")),
     {"etc/passwd": "in"}),
    ("symlink ancestor dotdot", tar(symlink("s", "../../../../.."), ("s/canary", "in")),
     {"canary": "in"}),
    ("symlink ancestor proc", tar(symlink("s", "/proc/self/root"), ("s/canary", "dead")), None),
    ("symlink then file over it", tar(symlink("s", "/etc/passwd"), ("s", "new")), {"s": "new"}),
    ("symlink loop as parent", tar(symlink("a", "b"), symlink("b", "a"), ("a/x", "1")), None),
    ("symlink to the canary", tar(symlink("s", "/../../../canary"), ("s", "dead")), {"s": "dead"}),
    ("file then directory", tar(("x", "1"), directory("x"), ("x/y", "2")), {"x/y": "2"}),
    ("directory then file", tar(directory("x"), ("x/y", "1"), ("x", "2")), {"x": "2"}),
    ("deep directory then file", tar(("x/" + DEEP[:199], "1"), ("x", "2")), {"x": "2"}),
    ("file as a parent", tar(("x", "1"), ("x/y", "2")), {"x/y": "2"}),
    ("duplicates", tar(("x", "1"), ("x", "2"), ("x", "3")), {"x": "3"}),
    ("root as a file", tar(("./", "1")), None),
    ("root as a symlink", tar(symlink("./", "/etc")), REFUSED),
    ("long name", tar(("n" * 256, "1")), REFUSED),
    ("long path", tar(("/".join(["x" * 200] * 30), "1")), REFUSED),
    ("deep path", tar((DEEP, "1")), REFUSED),
    ("NUL in a pax path", tar((entry("a", pax={"path": "ok\0../canary"}), "1")), None),
    ("pax path override", tar((entry("innocent", pax={"path": "../canary"}), "dead")), REFUSED),
    ("pax linkpath override", tar(entry("x", tarfile.LNKTYPE, "y",
                                        pax={"linkpath": "../../etc/passwd"})), REFUSED),
    ("pax size lie", pax_size_lie(), REFUSED),
    ("sparse bomb", sparse_bomb(), REFUSED),
    ("whiteout of dot", tar(".wh.."), REFUSED),
    ("whiteout of dotdot", tar(".wh..."), REFUSED),
    ("whiteout without a file name", tar("a/.wh."), REFUSED),
    ("whiteout through a symlink", tar(symlink("s", "../../.."), "s/.wh.canary"), None),
    ("opaque through a symlink", tar(symlink("s", "/.."), "s/.wh..wh..opq"), None),
    ("aufs bookkeeping", tar(".wh..wh.plnk/1", ".wh..wh.aufs"), None),
    ("not a tar", b"this is not a tar archive" * 100, REFUSED),
    ("cut in a header", tar(("a", "x" * 2000))[:700], REFUSED),
    ("checksum wrong", tar(("a", "1")).replace(b"a", b"b", 1), REFUSED),
    ("backslashes and control characters", tar(("a\\..\\b\x01", "1")), None),
    ("huge owner", tar((entry("x", uid=1 << 40, pax={"uid": str(1 << 40)}), "1")), REFUSED),
]


@pytest.mark.parametrize("layer,expected", [c[1:] for c in CASES], ids=[c[0] for c in CASES])
def test_a_hostile_layer_stays_inside(store, layer, expected):
    result, where = store.unpack(layer)
    if expected == REFUSED:
        assert result.error and result.code == 1
        assert not where.exists()
    elif expected is not None:
        assert result.error is None
        for path, content in expected.items():
            assert (where / path).read_text() == content
    assert not list((store.path / "tmp").iterdir())


def test_device_nodes_and_overlay_attributes_are_left_out(store):
    pax = {"SCHILY.xattr.trusted.overlay.redirect": "/etc", "SCHILY.xattr.user.kept": "yes",
           "SCHILY.xattr.trusted.overlay.opaque": "y"}
    result, where = store.unpack(tar(
        entry("null", tarfile.CHRTYPE, device=(1, 3)), entry("disk", tarfile.BLKTYPE, device=(8, 0)),
        entry("hide", tarfile.CHRTYPE, device=(0, 0)), entry("fifo", tarfile.FIFOTYPE),
        directory("d", pax=pax)))
    assert result.error is None
    assert sorted(os.listdir(where)) == ["d", "fifo"]
    assert os.listxattr(where / "d") == ["user.kept"]


def test_owners_modes_times_and_capabilities_are_kept(store):
    capability = bytes.fromhex("0100000200040000000000000000000000000000")
    result, where = store.unpack(tar(
        directory("d", mode=0o1777, uid=5, gid=6, mtime=77),
        (entry("d/suid", mode=0o4755, uid=7, mtime=88), "x"),
        (entry("d/capable", pax={"SCHILY.xattr.security.capability":
                                 capability.decode("latin-1")}), "x"), hardlink("e", "d/suid")))
    assert result.error is None
    d, suid = os.stat(where / "d"), os.stat(where / "d/suid")
    assert (stat.S_IMODE(d.st_mode), d.st_uid, d.st_gid, d.st_mtime) == (0o1777, 5, 6, 77)
    assert (stat.S_IMODE(suid.st_mode), suid.st_uid, suid.st_mtime) == (0o4755, 7, 88)
    assert suid.st_nlink == 2
    assert os.getxattr(where / "d/capable", "security.capability") == capability


def test_names_keep_their_bytes(store):
    names = ["caf\u00e9", "cafe\u0301", "\u65e5\u672c"]
    result, where = store.unpack(tar(*names))
    assert result.error is None
    assert sorted(os.listdir(where)) == sorted(names)


def is_whiteout(path):
    s = os.lstat(path)
    return stat.S_ISCHR(s.st_mode) and s.st_rdev == 0


def test_whiteouts_become_overlayfs_whiteouts(store):
    lower = tar(directory("d"), ("d/gone", "1"), ("d/kept", "1"), directory("o"), ("o/old", "1"))
    result, where = store.unpack(
        tar(directory("d"), "d/.wh.gone", directory("o"), "o/.wh..wh..opq", ("o/new", "2")), [lower])
    assert result.error is None
    assert is_whiteout(where / "d/gone")
    assert os.getxattr(where / "o", "trusted.overlay.opaque") == b"y"
    assert os.listdir(where / "o") == ["new"]


def test_a_whiteout_and_a_directory_of_one_name_hide_what_is_below(store):
    for n, layer in enumerate([tar(".wh.d", directory("d")), tar(directory("d"), ".wh.d"),
                               tar(".wh.d", "d/x")]):
        result, where = store.unpack(layer, [tar(directory("d"), ("d/old", str(n)))])
        assert result.error is None
        assert os.getxattr(where / "d", "trusted.overlay.opaque") == b"y"


def test_an_opaque_root_ends_the_layers(store):
    result, _ = store.unpack(tar(".wh..wh..opq", ("new", "1")), [tar(("old", "1"))])
    assert [layer["opaque_root"] for layer in result.image["layers"]] == [False, True]


def test_a_directory_not_described_looks_as_below(store):
    lower = tar(directory("tmp", mode=0o1777, uid=3))
    result, where = store.unpack(tar(("tmp/x", "1"), ("new/y", "1")), [lower])
    assert result.error is None
    s = os.stat(where / "tmp")
    assert (stat.S_IMODE(s.st_mode), s.st_uid) == (0o1777, 3)
    assert stat.S_IMODE(os.stat(where / "new").st_mode) == 0o755


def test_too_many_entries_are_refused(store):
    result, where = store.unpack(tar(*[f"f{i}" for i in range(1001)]),
                                 limits={"layer_entries": 1000})
    assert "more than 1000 entries" in result.error
    assert not where.exists()


def test_too_many_bytes_are_refused(store):
    result, _ = store.unpack(tar(("big", b"\1" * 70000)), limits={"layer_bytes": 65536})
    assert "more than 65536 bytes" in result.error


def small_disk(store, job):
    """A wrapper that gives the store's `job`-th job an empty store of 40 MiB."""
    return ["unshare", "-m", "sh", "-ec", f'mount -t tmpfs -o size=40m small {store.path}; cd {store.path}; '
            f'mkdir -p blobs/sha256 layers tmp/{job}; exec "$0" "$@"']


@pytest.mark.parametrize("pack", [gz, zstd], ids=["gzip", "zstd"])
def test_a_layer_of_zeros_is_refused_only_where_it_would_fill_the_disk(store, pack):
    archive = Image(tar(("lastlog", bytes(70 << 20))), pack=pack).docker_archive("zeros:1")
    assert store.load(archive).error is None
    result = store.load(archive, wrapper=small_disk(store, job=2), limits={"reserve_percent": 25})
    assert result.error.endswith("to keep 9 MiB of the disk free: No space left on device")


def test_an_archive_that_fits_only_once_does_not_fill_the_disk(store):
    archive = Image(tar(("data", os.urandom(25 << 20))), pack=gz).docker_archive("large:1")
    result = store.load(archive, wrapper=small_disk(store, job=1), limits={"reserve_percent": 25})
    assert "stopped to keep 9 MiB of the disk free" in result.error


def gnu_sparse():
    """A file of 3 MiB with "ok" at its end, in GNU's old format."""
    header = bytearray(entry("f").tobuf(tarfile.GNU_FORMAT))
    header[124:136], header[156:157] = b"%011o\0" % 2, b"S"
    header[386:410], header[483:495] = b"%011o\0%011o\0" % ((3 << 20) - 2, 2), b"%011o\0" % (3 << 20)
    header[148:156] = b" " * 8
    header[148:156] = b"%06o\0 " % sum(header)
    return bytes(header) + b"ok".ljust(1536, b"\0")


OK = tar(("f", "ok"))
ODD_LAYERS = {
    "no padding": OK[:514],
    "half the padding": OK[:700],
    "no end marker": OK[:1024],
    "half an end marker": OK[:1300],
    "bytes behind the end": OK + b"signed by a tool",
    "sparse": gnu_sparse(),
    "dotdot that stays inside": tar(("a/b/../../f", "ok")),
    "a directory without a name": tar(directory(""), ("f", "ok")),
    "hard links to a device": tar(entry("ram1", tarfile.BLKTYPE, device=(1, 1)), hardlink("ram", "./ram1"),
                                  hardlink("ramdisk", "ram"), ("f", "ok")),
    "a device that became a file": tar(entry("d", tarfile.CHRTYPE), ("d", "ok"), hardlink("f", "d")),
    "many attributes": tar((entry("f", pax={f"SCHILY.xattr.user.{n}": "1" for n in range(70)}), "ok")),
}


@pytest.mark.parametrize("name", ODD_LAYERS)
def test_an_odd_layer_that_docker_takes_is_taken(store, name):
    result, where = store.unpack(ODD_LAYERS[name])
    assert result.error is None
    assert os.listdir(where) in (["f"], ["f", "d"], ["d", "f"])
    assert (where / "f").read_bytes() == b"ok".rjust(3 << 20 if name == "sparse" else 2, b"\0")


@pytest.mark.parametrize("layer", [OK[:513], OK[:1024] + OK[:400]], ids=["in a file", "in a header"])
def test_padding_does_not_hide_a_cut(store, layer):
    assert "the archive ends within" in store.unpack(layer)[0].error


@pytest.mark.parametrize(("layer", "pack"), [
    (OK, lambda d: b"\x53\x2a\x4d\x18\2\0\0\0hi" + zstd(d)), (OK, lambda d: gz(d[:600]) + gz(d[600:])),
    (b"", gz), (bytes(1024), gz)], ids=["skippable frame", "two members", "nothing", "no entry"])
def test_an_odd_compressed_stream_is_taken(store, layer, pack):
    assert store.load(Image(layer, pack=pack).docker_archive("odd:1")).error is None


@pytest.mark.parametrize("pack", [gz, zstd], ids=["gzip", "zstd"])
def test_a_cut_stream_is_refused(store, pack):
    image = Image(tar(("noise", os.urandom(100000))), pack=lambda d: pack(d)[:-5000])
    result = store.load(image.docker_archive("cut:1"))
    assert result.error and not result.all("image")


def test_a_zstd_window_of_gigabytes_is_refused(store):
    frame = b"\x28\xb5\x2f\xfd" + b"\x00" + bytes([(31 - 10) << 3]) + b"\x01\x00\x00"
    result = store.load(Image(tar(("x", "1")), pack=lambda d: frame).docker_archive("w:1"))
    assert result.error


def test_an_archive_of_images_stays_inside_too(store):
    image = Image(tar(("x", "1")))
    for extra in (symlink("evil", "/etc/passwd"), ("../../canary", "dead")):
        store.load(image.docker_archive("x:1", extra=[extra]))


def test_an_archive_may_name_a_config_only_below_itself(store):
    evil = tar(("manifest.json", json.dumps([{"Config": "../../../etc/passwd", "Layers": []}])))
    assert "manifest.json" in store.load(evil).error
    evil = tar(symlink("c", "/etc/passwd"),
               ("manifest.json", json.dumps([{"Config": "c", "Layers": []}])))
    assert "manifest.json" in store.load(evil).error


def test_import_makes_an_image_with_changes(store):
    result = store.run("import", gz(tar(("hello", "world"))), tag="docker.io/library/i:1",
                       changes=['CMD ["a"]', "ENV A=b", "EXPOSE 80", "LABEL x=\"y z\""])
    assert result.error is None and result.image["tags"] == ["docker.io/library/i:1"]
    config = json.loads((store.path / "blobs/sha256" / result.image["id"][7:]).read_text())
    assert config["config"] == {"Cmd": ["a"], "Env": ["A=b"], "ExposedPorts": {"80/tcp": {}},
                                "Labels": {"x": "y z"}}
    assert store.run("import", gz(tar("x")), changes=["FROM scratch"]).error == (
        "FROM is not a valid change command")

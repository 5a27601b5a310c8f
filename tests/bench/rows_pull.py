"""The rows about pulling an image that the host does not have, beside Docker Engine."""
import gzip
import hashlib
import io
import json
import os
import pathlib
import subprocess
import tarfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from daemons import KINDS, Swarm, elapsed, peer_rows, started
from faults import attempt
from machine import Memory, memory_kb, rounds, wait_for
from table import Row

ROUNDS = rounds(3)
MB = 1000 * 1000
LAYERS_MB = [80, 120, 60, 30, 9, 1]  # unpacked
FILE_BYTES_MAX = 8 * MB
SOURCES = ("/usr/bin", "/usr/include", "/usr/lib")
OCI = "application/vnd.oci.image."
ADDRESS = "127.0.0.1:5000"
REGISTRY = """version: 0.1
log: {{level: error, accesslog: {{disabled: true}}}}
storage: {{filesystem: {{rootdirectory: {root}}}}}
http: {{addr: {address}}}
"""


def _files() -> Iterator[pathlib.Path]:
    """Programs, headers and libraries of this machine: they compress as those of an image do."""
    for source in SOURCES:
        for folder, folders, names in os.walk(source):
            folders.sort()
            for path in (pathlib.Path(folder, name) for name in sorted(names)):
                if not path.is_symlink() and path.is_file() and path.stat().st_size <= FILE_BYTES_MAX:
                    yield path


def _layer(files: Iterator[pathlib.Path], size: int) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        while out.tell() < size:
            tar.add(next(files))
    return out.getvalue()


def _digest(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


def _link(root: pathlib.Path, where: str, digest: str) -> None:
    path = root / "repositories/app" / where / "link"
    path.parent.mkdir(parents=True)
    path.write_text(digest)


def _store(root: pathlib.Path, kind: str, data: bytes) -> dict[str, object]:
    """Writes a blob as docker-registry keeps it, and returns its descriptor."""
    digest = _digest(data)
    path = root / "blobs/sha256" / digest[7:9] / digest[7:] / "data"
    path.parent.mkdir(parents=True)
    path.write_bytes(data)
    folder = "_manifests/revisions" if kind.startswith("manifest") else "_layers"
    _link(root, f"{folder}/sha256/{digest[7:]}", digest)
    return {"mediaType": OCI + kind, "digest": digest, "size": len(data)}


def layers_of(sizes: list[int]) -> list[bytes]:
    files = _files()
    return [_layer(files, size) for size in sizes]


def publish(root: pathlib.Path, tars: list[bytes]) -> str:
    """Writes app:1 to a registry's disk, and returns the image's id."""
    with ThreadPoolExecutor() as pool:
        layers = [_store(root, "layer.v1.tar+gzip", packed) for packed in pool.map(lambda t: gzip.compress(t, 4), tars)]
    config = json.dumps({"architecture": "amd64", "os": "linux", "config": {},
                         "rootfs": {"type": "layers", "diff_ids": [_digest(t) for t in tars]}}).encode()
    manifest = json.dumps({"schemaVersion": 2, "mediaType": OCI + "manifest.v1+json", "layers": layers,
                           "config": _store(root, "config.v1+json", config)}).encode()
    _store(root, "manifest.v1+json", manifest)
    _link(root, "_manifests/tags/1/current", _digest(manifest))
    return _digest(config)


def _serve(host: Swarm, root: pathlib.Path) -> None:
    """The registry ends with the lab's host."""
    config = pathlib.Path(host.hosts.dir, "h1", "registry.yml")
    config.write_text(REGISTRY.format(root=root, address=ADDRESS))
    host.hosts.exec("h1", "sh", "-c", f"setsid -f docker-registry serve {config} >/dev/null 2>&1 </dev/null")
    wait_for(lambda: host.hosts.exec("h1", "curl", "-sf", "--noproxy", "*", f"http://{ADDRESS}/v2/",
                                     check=False).returncode == 0, 20, "the registry answers", 0.1)


def _pull(host: Swarm) -> None:
    host.client("h1", 300).ok("POST", f"/images/create?fromImage={ADDRESS}/app&tag=1")


def _remove(host: Swarm, image_id: str) -> None:
    client = host.client("h1", 300)
    assert client.ok("GET", f"/images/{ADDRESS}/app:1/json")["Id"] == image_id
    client.ok("DELETE", f"/images/{image_id}?force=1")
    store = pathlib.Path(host.hosts.dir, "h1/data/image")
    wait_for(lambda: not [*store.glob("layers/*"), *store.glob("tmp/*")], 60, "the layers are deleted", 0.1)
    subprocess.run(["sync", "-f", host.hosts.dir], check=True)


def _peak_kb(host: Swarm) -> Memory:
    """The highest PSS of the daemons and their children during a pull, without the registry's."""
    peak = Memory(0, 0)
    with ThreadPoolExecutor(1) as pool:
        pulling = pool.submit(_pull, host)
        while not pulling.done():
            own, sandboxed = host.daemon_pids("h1"), host.container_pids("h1")
            pids = [pid for pid, name in own.items() if name != "docker-registry"] + sandboxed
            peak = max(peak, memory_kb(pids))
        pulling.result()
    return peak


def pull() -> list[Row]:
    seconds: dict[str, list[float]] = {kind: [] for kind in KINDS}
    pss, anonymous = {}, {}

    def weigh(host: Swarm) -> None:
        """Also warms the registry up."""
        _serve(host, root)
        pss[host.kind], anonymous[host.kind] = ([kb / 1000] for kb in _peak_kb(host))
        _remove(host, image_id)

    def one_round(host: Swarm) -> None:
        seconds[host.kind].append(elapsed(lambda: _pull(host)))
        _remove(host, image_id)

    with started([Swarm(kind, 1) for kind in KINDS], lambda host: host.hosts.up(1)) as hosts:
        root = pathlib.Path(hosts["ours"].hosts.dir, "h1", "published")
        image_id = publish(root / "docker/registry/v2", layers_of([size * MB for size in LAYERS_MB]))
        for action in (weigh, *[one_round] * ROUNDS):
            for kind, host in hosts.items():
                attempt(kind, action, host)
    return [*peer_rows(f"cold pull of {sum(LAYERS_MB)} MB in {len(LAYERS_MB)} layers", "s", seconds, "0.6 ×"),
            *peer_rows("… peak PSS of the daemons and their children", "MB", pss, ""),
            *peer_rows("… its anonymous part", "MB", anonymous, "")]


ROWS = {"pull": pull}

"""Rows that need no daemon of ours: the runtime beside crun, raft and store beside etcd, the store alone, the
name server beside Docker's."""
import contextlib
import json
import os
import re
import shutil
import struct
import subprocess

import peers
from daemons import IMAGE, swarms
from faults import attempt, series
from machine import cgroups, directory, network, process, program, rounds, run, wait_for
from table import Row, Series

ROUNDS = rounds(3)


# --- container start beside crun ------------------------------------------------------------------

def _make_rootfs(path):
    os.makedirs(f"{path}/rootfs")
    for d in ("proc", "sys", "dev", "etc", "tmp"):
        os.mkdir(f"{path}/rootfs/{d}")
    shutil.copy(program("bench-stamp"), f"{path}/rootfs/stamp")


def _configure_crun(path, cgroup):
    """An OCI bundle with crun's own defaults, Docker's capabilities, and our seccomp profile."""
    run([peers.folder() / "crun", "spec", "--bundle", path], 10)
    with open(f"{path}/config.json", encoding="utf-8") as f:
        config = json.load(f)
    config["process"].update(args=["/stamp"], terminal=False)
    capabilities = ["CAP_" + c for c in
                    "CHOWN DAC_OVERRIDE FOWNER FSETID KILL SETGID SETUID SETPCAP NET_BIND_SERVICE NET_RAW "
                    "SYS_CHROOT MKNOD AUDIT_WRITE SETFCAP".split()]
    config["process"]["capabilities"] = {k: capabilities for k in ("bounding", "effective", "permitted")}
    config["root"] = {"path": "rootfs", "readonly": False}
    config["linux"]["cgroupsPath"] = f"{cgroup}/crun"
    config["linux"]["seccomp"] = json.loads(run([program("start_bench"), "profile"], 10))
    with open(f"{path}/config.json", "w", encoding="utf-8") as f:
        json.dump(config, f)


def _check_crun(told):
    if "crun_fault" in told:
        raise RuntimeError("crun: " + told["crun_fault"])


def container_start():
    rows = []
    for count, pause_ms, words in ((rounds(200), 0, "back to back"), (rounds(25), 200, "one per 200 ms")):
        with directory() as d, cgroups(f"swarm-bench-{os.getpid()}") as cgroup:
            _make_rootfs(f"{d}/bundle")
            attempt("crun", _configure_crun, f"{d}/bundle", cgroup)
            out = run(["env", f"PATH={peers.folder()}:{os.environ['PATH']}", program("start_bench"), "run", d,
                       f"{d}/bundle", cgroup, program("swarm-shim"), str(count), str(pause_ms)], 300)
        told = json.loads(out)
        attempt("crun", _check_crun, told)
        for key, until, target in (("exec_ms", "exec", "0.20 × (aim 0.10)"), ("end_ms", "exit of it", ""),
                                  ("removed_ms", "removed", "")):
            rows.append(Row(f"container: create to {until}, {words}", "ms", Series(told["ours"][key]),
                            series("crun", told["crun"][key]), "crun run", target))
    return rows


# --- raft beside etcd -----------------------------------------------------------------------------

CLIENT_PORT, PEER_PORT = 7300, 7200
CONNECTIONS = 8


def _etcd_start(stack, net, base):
    """Three members with TLS between them, clients in plain text: the cheaper way, for etcd."""
    cluster = ",".join(f"e{i}=https://127.0.0.1:{PEER_PORT + i}" for i in (1, 2, 3))
    for i in (1, 2, 3):
        peer, client = f"https://127.0.0.1:{PEER_PORT + i}", f"http://127.0.0.1:{CLIENT_PORT + i}"
        stack.enter_context(process(
            *net, "etcd", "--name", f"e{i}", "--data-dir", f"{base}/{i}", "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--listen-client-urls", client,
            "--advertise-client-urls", client, "--initial-cluster", cluster, "--peer-auto-tls",
            "--logger", "zap", "--log-level", "error", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    return wait_for(lambda: _etcd_leader(net), 20, "a leader of etcd", 0.2)


def _etcd_status(net):
    ends = ",".join(f"http://127.0.0.1:{CLIENT_PORT + i}" for i in (1, 2, 3))
    done = subprocess.run([*net, "env", "ETCDCTL_API=3", "etcdctl", "--endpoints", ends, "endpoint", "status",
                           "-w", "json"], capture_output=True, text=True, timeout=20, check=False)
    return json.loads(done.stdout) if done.returncode == 0 else []


def _etcd_leader(net):
    members = _etcd_status(net)
    if len(members) < 3:
        return None
    return next((m["Endpoint"] for m in members
                 if m["Status"]["leader"] == m["Status"]["header"]["member_id"]), None)


def _put_request(path, value):
    """PutRequest{key, value} as a gRPC message: the body that h2load sends each time."""
    key = b"config-1"
    message = b"\x0a" + bytes([len(key)]) + key + b"\x12" + _varint(len(value)) + value
    with open(path, "wb") as f:
        f.write(b"\0" + struct.pack(">I", len(message)) + message)


def _varint(n):
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes(out + bytes([n]))


def _etcd_puts(net, leader, base, in_flight, count):
    """Puts per second, and their p99 in ms. Each must have made a revision, or it is an error:
    gRPC hides failures behind HTTP's 200."""
    def revision():
        return max(m["Status"]["header"]["revision"] for m in _etcd_status(net))

    before = revision()
    with open(f"{base}/h2.log", "w", encoding="ascii"):
        pass
    out = run([*net, "h2load", "-n", str(count), "-c", str(CONNECTIONS), "-m", str(in_flight // CONNECTIONS),
               "-t", "1", "-d", f"{base}/put", "-H", "content-type: application/grpc", "-H", "te: trailers",
               f"--log-file={base}/h2.log", f"{leader}/etcdserverpb.KV/Put"], 120)
    made = revision() - before
    if made != count:
        raise RuntimeError(f"etcd: {count} puts made {made} revisions")
    with open(f"{base}/h2.log", encoding="ascii") as f:
        latencies = [int(line.split("\t")[2]) / 1e3 for line in f]
    return float(re.search(r"([0-9.]+) req/s", out)[1]), Series(latencies).percentile(99)


def proposals():
    rows = []
    with contextlib.ExitStack() as stack:
        base = stack.enter_context(directory())
        net = stack.enter_context(network())
        _put_request(f"{base}/put", os.urandom(256))
        leader = attempt("etcd", _etcd_start, stack, net, base)
        for in_flight, target in ((64, "≥ 3 ×"), (1024, "≥ 3 ×")):
            ours, latency, theirs = [], [], []
            for i in range(ROUNDS):
                told = json.loads(run([*net, program("raft_bench"), f"{base}/raft-{in_flight}-{i}",
                                       "--in-flight", str(in_flight), "--seconds", "2"], 120))
                shutil.rmtree(f"{base}/raft-{in_flight}-{i}")
                ours.append(told["per_second"])
                latency.append(told["p99_ms"])
                theirs.append(attempt("etcd", _etcd_puts, net, leader, base, in_flight, 16000))
            rows.append(Row(f"proposals of 256 bytes, 3 members, {in_flight} in flight", "1/s", Series(ours),
                            series("etcd", (rate for rate, _ in theirs)), "etcd 3.4", target))
            rows.append(Row(f"… the 99th percentile of their latency, {in_flight} in flight", "ms",
                            Series(latency), series("etcd", (p99 for _, p99 in theirs)), "etcd 3.4", ""))
    return rows


# --- the store alone ------------------------------------------------------------------------------

def store():
    """What tests/unit/manager/store/memory_test.c tells of itself."""
    def told(tasks):
        done = subprocess.run([program("manager_store_memory_test")], env={**os.environ, "STORE_TASKS": str(tasks)},
                              capture_output=True, text=True, timeout=300, check=False)
        m = re.search(r"(\d+) bytes a task in memory .* (\d+) in a snapshot of (\d+) MB;\s*frozen in ([0-9.]+) ms, "
                      r"encoded in ([0-9.]+) s, restored in ([0-9.]+) s", done.stdout)
        if not m or done.returncode != 0:
            raise RuntimeError("store/memory_test.c: " + done.stdout[-400:] + done.stderr[-400:])
        return [float(x) for x in m.groups()]

    small, large = told(100_000), told(1_000_000)
    return [
        Row("manager memory per task, 100,000 tasks", "bytes", Series([small[0]]), None, "", "400"),
        Row("snapshot of 1,000,000 tasks", "MB", Series([large[1]]), None, "", "100"),
        Row("… frozen in", "ms", Series([large[3]]), None, "", ""),
        Row("… encoded in (another thread)", "s", Series([large[4]]), None, "", ""),
        Row("… restored in", "s", Series([large[5]]), None, "", ""),
    ]


# --- a container's name server beside Docker's ----------------------------------------------------

DNS_S, DNS_IN_FLIGHT = 1, 32


def _cpu_s(pid):
    """What a process has used of the CPUs, in seconds."""
    with open(f"/proc/{pid}/stat", encoding="ascii") as f:
        fields = f.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _answers_per_cpu_second(net, pid):
    before = _cpu_s(pid)
    told = json.loads(run([*net, program("dns_bench"), "ask", "127.0.0.11", "web", str(DNS_S),
                           str(DNS_IN_FLIGHT)], 60))
    return told["answers"] / (_cpu_s(pid) - before)


def _docker_resolver(docker):
    """The words that run a command in a container's network namespace, and the process that answers there."""
    docker.hosts.docker("h1", "network", "create", "shop")
    docker.hosts.docker("h1", "run", "-d", "--network", "shop", "--name", "web", IMAGE)
    return (["nsenter", "-t", str(docker.container_pids("h1")[0]), "-n", "--"],
            next(pid for pid, name in docker.daemon_pids("h1").items() if name == "dockerd"))


def dns():
    """Each asked from within the network namespace that it serves."""
    told = {"ours": [], "docker": []}
    with swarms(1, ["docker"]) as pair, network() as net, \
            process(*net, program("dns_bench"), "serve", stdout=subprocess.PIPE) as server:
        assert server.stdout.readline() == b"ready\n"
        resolver = attempt("docker", _docker_resolver, pair["docker"])
        for _ in range(ROUNDS):
            told["ours"].append(_answers_per_cpu_second(net, server.pid))
            told["docker"].append(attempt("docker", lambda: _answers_per_cpu_second(*resolver)))
    return [Row("DNS answers per second of CPU time, a service's addresses", "1/s", Series(told["ours"]),
                series("docker", told["docker"]), "Docker Engine", "≥ 3 ×")]


ROWS = {"start": container_start, "proposals": proposals, "store": store, "dns": dns}

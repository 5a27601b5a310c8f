"""What lies on a host's disk and in its processes, and that papers are renewed by themselves."""
import datetime
import os
import re
import stat
import subprocess

import pytest

from lib.wait import wait_until

SECRET = re.compile(rb"SWMTKN-1-[0-9a-z]{50}-([0-9a-z]{25})")


@pytest.fixture(scope="module")
def hosts(lab):
    lab.up(2)
    lab.form_cluster(("h1",), ("h2",))
    return lab


def processes(lab, host):
    """pid -> program name of what runs on the host, as this process counts."""
    ns = os.readlink(f"/proc/{lab.init_pid(host)}/ns/pid")
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            if os.readlink(f"/proc/{pid}/ns/pid") == ns:
                with open(f"/proc/{pid}/comm", encoding="ascii") as f:
                    found[int(pid)] = f.read().strip()
        except OSError:
            pass  # it has ended
    return found


def manager_pid(lab, host):
    return next(pid for pid, name in processes(lab, host).items() if name == "swarm-manager")


def status(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return dict(line.rstrip("\n").split(":\t", 1) for line in f if ":\t" in line)


def host_files(lab, host):
    """Every file of the host's daemon: its data, its log, and its run directory."""
    for base in (f"{lab.dir}/{host}", f"/proc/{lab.init_pid(host)}/root/run/swarm"):
        for top, _, names in os.walk(base):
            for name in names:
                yield os.path.join(top, name)


def find(lab, host, name):
    return [p for p in host_files(lab, host) if os.path.basename(p) == name]


def test_the_manager_is_a_user_of_its_own_without_rights(hosts):
    s = status(manager_pid(hosts, "h1"))
    assert s["NoNewPrivs"] == "1"
    assert s["Uid"].split()[0] != "0"
    assert all(int(s[c], 16) == 0 for c in ("CapEff", "CapPrm", "CapInh", "CapAmb")), s
    assert s["Groups"].strip() == ""


def test_keys_are_for_their_owner_alone(hosts):
    for host, names in (("h1", ("node.key", "manager.bin", "identity.json")), ("h2", ("node.key",))):
        for name in names:
            paths = find(hosts, host, name)
            assert paths, name
            for path in paths:
                assert stat.S_IMODE(os.stat(path).st_mode) == 0o600, path
                assert os.stat(path).st_uid == 0, path


def test_raft_is_its_users_alone(hosts):
    uid = int(status(manager_pid(hosts, "h1"))["Uid"].split()[0])
    segments = find(hosts, "h1", "metadata1")
    assert segments
    for path in segments:
        directory = os.path.dirname(os.path.dirname(path))
        assert stat.S_IMODE(os.stat(directory).st_mode) == 0o700
        assert os.stat(directory).st_uid == uid


def test_no_secret_lies_in_the_clear(hosts):
    """Neither a token, nor the root's key, on disk, in the log, in arguments or the environment."""
    token = hosts.swarm("h1", "join-token", "-q", "worker").stdout.strip().encode()
    secret = SECRET.match(token).group(1)
    keys = {}
    for host in ("h1", "h2"):
        for path in find(hosts, host, "node.key"):
            with open(path, "rb") as f:
                keys[path] = f.read().splitlines()[1]
    for host in ("h1", "h2"):
        for path in host_files(hosts, host):
            if not os.path.isfile(path):
                continue
            with open(path, "rb") as f:
                content = f.read(64 << 20)
            assert secret not in content, path
            if path not in keys:
                assert b"PRIVATE KEY" not in content, path
                assert not any(k in content for k in keys.values()), path
        for pid in processes(hosts, host):
            for name in ("cmdline", "environ"):
                try:
                    with open(f"/proc/{pid}/{name}", "rb") as f:
                        content = f.read()
                except OSError:
                    continue
                assert b"SWMTKN" not in content and b"PRIVATE KEY" not in content, (pid, name)


def test_nobody_else_may_knock_at_the_sockets(hosts):
    found = 0
    for host in ("h1", "h2"):
        for path in host_files(hosts, host):
            mode = os.lstat(path).st_mode
            if stat.S_ISSOCK(mode):
                found += 1
                assert stat.S_IMODE(mode) & 0o007 == 0, path
    assert found > 0


def test_a_worker_that_has_lost_its_list_of_managers_comes_back(hosts):
    path, = find(hosts, "h2", "managers.json")
    os.truncate(path, 0)
    hosts.daemon("h2", "restart")
    wait_until(lambda: os.path.getsize(path) > 0, 30, "h2 has a session, and the leader's list")
    assert not hosts.api("h2").get("/v1.47/info").json["Swarm"]["Error"]


def unit_of(path):
    """The unit that a certificate names."""
    done = subprocess.run(["openssl", "x509", "-noout", "-subject", "-in", path], text=True,
                          capture_output=True, check=False)
    return re.search(r"OU ?= ?([a-z-]+)", done.stdout + "OU=none").group(1)


def test_a_promoted_node_gets_papers_that_name_it_a_manager(hosts):
    own, other = (find(hosts, h, "node.crt")[0] for h in ("h1", "h2"))
    assert unit_of(own) == "swarm-manager"
    assert unit_of(other) == "swarm-node"
    hosts.swarm("h1", "node", "promote", "h2")
    wait_until(lambda: unit_of(other) == "swarm-manager", 20, "a new certificate")


def test_promoted_again_while_its_manager_still_stops(hosts):
    def swarmd():
        return next(pid for pid, name in processes(hosts, "h2").items() if name == "swarmd")

    def answers(status_code):
        return hosts.api("h2").get("/v1.47/services").status == status_code

    wait_until(lambda: answers(200), 30, "h2 is a manager")
    before = swarmd()
    hosts.swarm("h1", "node", "demote", "h2")
    wait_until(lambda: answers(503), 30, "h2 has heard of it")
    hosts.swarm("h1", "node", "promote", "h2")
    wait_until(lambda: answers(200), 30, "h2 is a manager again")
    assert swarmd() == before


def test_a_demoted_node_gets_papers_that_name_it_none(hosts):
    other = find(hosts, "h2", "node.crt")[0]
    wait_until(lambda: unit_of(other) == "swarm-manager", 30, "the certificate of its last promotion")
    hosts.swarm("h1", "node", "demote", "h2")
    wait_until(lambda: unit_of(other) == "swarm-node", 30, "a new certificate")


def ends(pem_or_path, is_text=False):
    """When a certificate ends."""
    done = subprocess.run(["openssl", "x509", "-noout", "-enddate"] + ([] if is_text else ["-in", pem_or_path]),
                          text=True, capture_output=True, check=False, input=pem_or_path if is_text else None)
    when = done.stdout.strip().removeprefix("notAfter=")
    return datetime.datetime.strptime(when, "%b %d %H:%M:%S %Y %Z").replace(tzinfo=datetime.timezone.utc)


def shown_at(lab, host):
    """When the certificate ends that the host's manager shows at its port."""
    done = lab.exec(host, "openssl", "s_client", "-connect", f"{lab.ip(host)}:2377", "-alpn", "swarm-join", check=False)
    return ends(done.stdout, is_text=True)


def test_shorter_lives_count_for_those_who_are_in(hosts):
    """Nobody waits for the half of ninety days, and nobody loses a session."""
    papers = [find(hosts, h, "node.crt")[0] for h in ("h1", "h2")]
    limit = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=2)
    assert all(ends(p) > limit for p in papers)
    hosts.swarm("h1", "update", "--cert-expiry", "1h0m0s")
    wait_until(lambda: all(ends(p) < limit for p in papers), 90, "new certificates")
    wait_until(lambda: shown_at(hosts, "h1") < limit, 20, "the manager shows its new one")
    nodes = hosts.api("h1").get("/v1.47/nodes").json
    assert {n["Status"]["State"] for n in nodes} == {"ready"}
    hosts.daemon("h2", "restart")
    wait_until(lambda: hosts.api("h1").get("/v1.47/nodes").json and all(
        n["Status"]["State"] == "ready" for n in hosts.api("h1").get("/v1.47/nodes").json), 30, "h2 is back with it")

"""A manager that goes costs the others a new data key, which it never sees: what they write to disk
from then on is closed to it. Whoever was away, and whatever dies meanwhile, all come back."""
import ctypes
import ctypes.util
import os
import struct

import pytest

from lib.wait import wait_until

HEADER = struct.Struct("<4sI12sB3xQ")  # manager/raft/log/seal.h
ENTRY, SNAPSHOT = 1, 2
crypto = ctypes.CDLL(ctypes.util.find_library("crypto"))
for name in ("EVP_CIPHER_CTX_new", "EVP_aes_256_gcm"):
    getattr(crypto, name).restype = ctypes.c_void_p


def open_envelope(key, cluster, header, text, tag):
    """What was sealed, or None if this key does not open it."""
    context = ctypes.c_void_p(crypto.EVP_CIPHER_CTX_new())
    out, n = ctypes.create_string_buffer(len(text) + 16), ctypes.c_int()
    crypto.EVP_DecryptInit_ex(context, ctypes.c_void_p(crypto.EVP_aes_256_gcm()), None, key, header[8:20])
    crypto.EVP_DecryptUpdate(context, None, ctypes.byref(n), cluster, len(cluster))
    crypto.EVP_DecryptUpdate(context, None, ctypes.byref(n), header, len(header))
    crypto.EVP_DecryptUpdate(context, out, ctypes.byref(n), text, len(text))
    crypto.EVP_CIPHER_CTX_ctrl(context, 0x11, 16, tag)  # EVP_CTRL_GCM_SET_TAG
    good = crypto.EVP_DecryptFinal_ex(context, out, ctypes.byref(n)) == 1
    crypto.EVP_CIPHER_CTX_free(context)
    return out.raw[:len(text)] if good else None


def varint(p, at):
    value = shift = 0
    while True:
        value |= (p[at] & 0x7f) << shift
        shift, at = shift + 7, at + 1
        if not p[at - 1] & 0x80:
            return value, at


def fields(p):
    """(number, value) of a protobuf message's fields."""
    at = 0
    while at < len(p):
        tag, at = varint(p, at)
        if tag & 7 == 2:
            n, at = varint(p, at)
            yield tag >> 3, p[at:at + n]
            at += n
        else:
            value, at = varint(p, at)
            yield tag >> 3, value


def host_files(lab, host, name):
    for top, _, names in os.walk(f"{lab.dir}/{host}"):
        yield from (os.path.join(top, n) for n in names if n == name)


def keys_of(lab, host):
    """id -> key, as its swarmd has them on disk (ManagerMaterial.data_keys)."""
    for path in host_files(lab, host, "manager.bin"):
        with open(path, "rb") as f:
            return {key[1]: key[2] for key in (dict(fields(v)) for n, v in fields(f.read()) if n == 3)}
    return {}


def envelopes(lab, host):
    """(key id, header, text, tag) of every entry and snapshot in the host's raft directory."""
    for top, _, names in os.walk(f"{lab.dir}/{host}"):
        for name in names if os.path.basename(top) == "raft" else ():
            with open(os.path.join(top, name), "rb") as f:
                content = f.read()
            at = content.find(b"SWS1")
            while at >= 0:
                header = content[at:at + HEADER.size]
                if len(header) == HEADER.size:
                    _, key_id, _, kind, n = HEADER.unpack(header)
                    text = content[at + HEADER.size:at + HEADER.size + n]
                    tag = content[at + HEADER.size + n:at + HEADER.size + n + 16]
                    if kind in (ENTRY, SNAPSHOT) and len(tag) == 16:
                        yield key_id, header, text, tag
                at = content.find(b"SWS1", at + 4)


@pytest.fixture(scope="module")
def hosts(lab):
    lab.up(4)
    lab.form_cluster(("h1", "h2", "h3", "h4"))
    wait_until(lambda: reachable(lab, "h1") == 4, 30, "four managers")
    return lab


def nodes(lab, host):
    return lab.api(host).get("/v1.47/nodes").json


def reachable(lab, host):
    return sum(n.get("ManagerStatus", {}).get("Reachability") == "reachable" for n in nodes(lab, host))


def cluster_id(lab, host):
    """As it stands in the envelopes: the id's bytes, from its 25 digits in base 36."""
    text = lab.api(host).get("/v1.47/swarm").json["ID"]
    return int(text, 36).to_bytes(16, "big")


def write(lab, host, word):
    """Something for the log. Gives its word, which no disk may show."""
    spec = {"Name": word, "TaskTemplate": {"ContainerSpec": {"Image": "x"}}, "Mode": {"Replicated": {"Replicas": 0}}}
    answer = lab.api(host).post("/v1.47/services/create", spec)
    assert answer.status == 201, answer.text


def services(lab, host):
    return {s["Spec"]["Name"] for s in lab.api(host).get("/v1.47/services").json}


def newest_seal(lab, host):
    """The ids of the keys that its envelopes name."""
    return {key_id for key_id, _, _, _ in envelopes(lab, host)}


def demote(lab, by, host):
    def done():
        answer = lab.swarm(by, "node", "demote", host, check=False)
        return answer.returncode == 0
    wait_until(done, 30, f"{host} demoted")


def new_key(lab, old, managers):
    """Waits until all of these keep and use a key that is not among the old ones; gives its id."""
    def same():
        ids = [set(keys_of(lab, h)) - set(old) for h in managers]
        common = set.intersection(*ids)
        write(lab, managers[0], f"w{os.urandom(4).hex()}")
        used = [common & newest_seal(lab, h) for h in managers]
        return next(iter(set.intersection(*used)), None)
    return wait_until(same, 60, "a new key on every disk, and in use", interval_s=0.5)


def test_a_removed_managers_key_opens_nothing_new(hosts):
    with_key = keys_of(hosts, "h4")
    assert len(with_key) == 1
    cluster, (old_key,) = cluster_id(hosts, "h1"), with_key.values()
    write(hosts, "h1", "before")
    read = [open_envelope(old_key, cluster, *rest) for _, *rest in envelopes(hosts, "h1")]
    assert any(b"before" in text for text in read), "this test cannot read envelopes"

    demote(hosts, "h1", "h4")
    wait_until(lambda: hosts.swarm("h1", "node", "rm", "--force", "h4", check=False).returncode == 0, 20, "h4 removed")
    new_id = new_key(hosts, with_key, ("h1", "h2", "h3"))
    new_key_bytes = keys_of(hosts, "h1")[new_id]
    assert new_id not in keys_of(hosts, "h4")
    write(hosts, "h1", "afterwards")
    for host in ("h1", "h2", "h3"):
        found = list(envelopes(hosts, host))
        read = [open_envelope(old_key, cluster, *rest) or b"" for _, *rest in found]
        assert not any(b"afterwards" in text or new_key_bytes in text for text in read)
        assert any(b"before" in text for text in read)
        if host == "h1":
            assert any(b"afterwards" in (open_envelope(new_key_bytes, cluster, *rest) or b"")
                       for key_id, *rest in found if key_id == new_id)


def test_the_whole_cluster_comes_back_from_disk(hosts):
    for host in ("h1", "h2", "h3"):
        hosts.kill(host)
    for host in ("h1", "h2", "h3"):
        hosts.restart(host)
    wait_until(lambda: services(hosts, "h1") >= {"before", "afterwards"}, 60, "what was written is there")
    wait_until(lambda: reachable(hosts, "h1") == 3, 60, "all three are there")


def test_a_manager_that_was_away_gets_the_key_when_it_comes(hosts):
    hosts.swarm("h4", "leave", "--force", check=False)
    token = hosts.swarm("h1", "join-token", "-q", "manager").stdout.strip()
    hosts.swarm("h4", "join", "--token", token, f"{hosts.ip('h1')}:2377")
    wait_until(lambda: reachable(hosts, "h1") == 4, 60, "h4 is a manager again")
    old = keys_of(hosts, "h3")
    assert set(keys_of(hosts, "h4")) == set(old)
    hosts.kill("h3")
    wait_until(lambda: any(n["Status"]["State"] == "down" for n in nodes(hosts, "h1")), 30, "h3 is away")
    demote(hosts, "h1", "h4")
    new_id = new_key(hosts, old, ("h1", "h2"))
    write(hosts, "h1", "while-away")
    assert new_id not in keys_of(hosts, "h3")
    hosts.restart("h3")
    wait_until(lambda: new_id in keys_of(hosts, "h3"), 60, "h3 has got the key")
    wait_until(lambda: reachable(hosts, "h1") == 3, 60, "h3 is there")
    wait_until(lambda: new_id in newest_seal(hosts, "h3"), 60, "and has the log")


def test_the_one_that_was_away_is_needed_for_a_majority(hosts):
    """It holds the old key alone, and without it nobody leads: yet it gets the new one, and they go on."""
    hosts.swarm("h1", "node", "promote", "h4")
    wait_until(lambda: reachable(hosts, "h1") == 4, 60, "four managers")
    old = keys_of(hosts, "h3")
    hosts.kill("h3")
    wait_until(lambda: any(n["Status"]["State"] == "down" for n in nodes(hosts, "h1")), 30, "h3 is away")
    demote(hosts, "h1", "h4")
    new_id = new_key(hosts, old, ("h1", "h2"))
    for i in range(5):
        write(hosts, "h1", f"two-of-three-{i}")
    hosts.kill("h2")
    hosts.restart("h3")
    wait_until(lambda: new_id in keys_of(hosts, "h3"), 90, "h3 has got the key")
    wait_until(lambda: "two-of-three-4" in services(hosts, "h3"), 60, "and knows all")
    write(hosts, "h1", "by-one-and-three")
    hosts.restart("h2")
    wait_until(lambda: reachable(hosts, "h1") == 3, 60, "h2 is there too")


def test_whatever_dies_in_the_middle(hosts):
    """The leader loses its power while a key is handed out; and then everybody."""
    hosts.swarm("h1", "node", "promote", "h4")
    for round_no, victims in enumerate((("leader",), ("h1", "h2", "h3"), ("leader", "h4"))):
        wait_until(lambda: reachable(hosts, "h2") == 4 or reachable(hosts, "h3") == 4, 90, "four managers")
        old = set().union(*(keys_of(hosts, h) for h in ("h1", "h2", "h3")))
        leader = next(n["Description"]["Hostname"] for n in nodes(hosts, "h1") if n.get("ManagerStatus", {}).get("Leader"))
        if leader == "h4":
            leader = "h1"
        demote(hosts, "h1", "h4")
        dead = {leader if v == "leader" else v for v in victims}
        for host in dead:
            hosts.kill(host)
        for host in dead:
            hosts.restart(host)
        wait_until(lambda: reachable(hosts, "h1") == 3, 90, f"round {round_no}: three managers")
        assert new_key(hosts, old, ("h1", "h2", "h3"))
        hosts.swarm("h1", "node", "promote", "h4")
    assert services(hosts, "h1") >= {"before", "afterwards", "while-away"}


def test_demoted_and_promoted_while_it_was_away(hosts):
    """To raft it is another server then: what its host still runs is ended, and the new one begins empty."""
    wait_until(lambda: reachable(hosts, "h1") == 4, 60, "four managers")

    def leavings():
        return sum(hosts.run("logs", h).stdout.count("leaves (no longer a manager)") for h in ("h1", "h2", "h3"))

    before = leavings()
    hosts.cut("h4")
    wait_until(lambda: any(n["Status"]["State"] == "down" for n in nodes(hosts, "h1")), 30, "h4 hears of none of it")
    demote(hosts, "h1", "h4")
    wait_until(lambda: leavings() > before, 30, "raft has let it go; promoted before that it stays the same server")
    hosts.swarm("h1", "node", "promote", "h4")
    hosts.heal("h4")
    with open(f"{hosts.dir}/h4/daemon.log", encoding="utf-8", errors="replace") as log:
        wait_until(lambda: "its manager restarts with an empty state" in log.read(), 60, "it hears of it")
    wait_until(lambda: reachable(hosts, "h1") == 4, 60, "four managers again")
    write(hosts, "h4", "by-the-other-server")

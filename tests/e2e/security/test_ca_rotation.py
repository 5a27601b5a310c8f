"""Another root takes the place of the swarm's, while it works and while hosts fail.

h1 to h3 manage, h4 works, h5 is in no swarm at first. Each story goes on where the last has ended.
"""
import contextlib
import http.client
import json
import re
import select
import shutil
import socket
import struct
import subprocess

import pytest

from lib.lab import Lab
from lib.services import create, leader, node_id, running, service_spec, tasks_of
from lib.wait import wait_until

MANAGERS = ("h1", "h2", "h3")


@pytest.fixture(scope="module")
def swarm():
    lab = Lab(LAB_SWARMD_ARGS="-H tcp://0.0.0.0 --tlsverify")
    try:
        lab.run("registry", "start")
        lab.up(5)
        lab.form_cluster(managers=MANAGERS, workers=("h4",))
        lab.box = lab.image("box:v1", "/www/index.html=x")
        wait_for_managers(lab)
        yield lab
    finally:
        lab.down()


def wait_for_managers(lab):
    def all_vote():
        answer = lab.api("h1").get("/v1.47/nodes")
        return answer.status == 200 and 3 == sum(
            n.get("ManagerStatus", {}).get("Reachability") == "reachable" for n in answer.json)
    wait_until(all_vote, 60, "three reachable managers")


def inspect(lab, host="h1"):
    def ask():
        answer = lab.api(host).get("/v1.47/swarm")
        return answer.json if answer.status == 200 else None
    return wait_until(ask, 60, f"{host} answers")


def behind(lab, host="h1"):
    """The hosts of which docker says that they need rotation; None while it cannot say."""
    done = lab.docker(host, "node", "ls", "--format", "{{.Hostname}}={{.TLSStatus}}", check=False)
    rows = [line.split("=") for line in done.stdout.splitlines()]
    return sorted(name for name, status in rows if status != "Ready") if done.returncode == 0 else None


def wait_for_the_end(lab, host="h1"):
    wait_until(lambda: not inspect(lab, host)["RootRotationInProgress"], 60, "the rotation ends")


def then_all_have_only(lab, root, hosts):
    for host in hosts:
        roots, own = (f"{lab.dir}/{host}/data/agent/{name}.crt" for name in ("root", "node"))
        assert text_of(roots) == root, host
        assert text_of(own).count("BEGIN CERTIFICATE") == 1, host
        subprocess.run(["openssl", "verify", "-CAfile", roots, own], check=True, capture_output=True)


def make_root(lab, name, *options, key=("ec", "-pkeyopt", "ec_paramgen_curve:P-256"), days=3650):
    """Flags for `ca --rotate`."""
    cert, key_file = f"{lab.dir}/{name}.crt", f"{lab.dir}/{name}.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", *key, "-nodes", "-subj", f"/O=Us/CN={name}", "-days", str(days),
                    "-keyout", key_file, "-out", cert, *options], check=True, capture_output=True)
    return "--ca-cert", cert, "--ca-key", key_file


def text_of(path):
    with open(path, encoding="ascii") as f:
        return f.read()


def public_keys(lab, host):
    """Of the keys in the host's node.key, and of its certificate."""
    def openssl(text, *args):
        return subprocess.run(["openssl", *args], input=text, check=True, capture_output=True, text=True).stdout
    keys = re.findall("-----BEGIN.*?END PRIVATE KEY-----", text_of(f"{lab.dir}/{host}/data/agent/node.key"), re.S)
    return ([openssl(key, "pkey", "-pubout") for key in keys],
            openssl(text_of(f"{lab.dir}/{host}/data/agent/node.crt"), "x509", "-noout", "-pubkey"))


def afar(lab, name, *args):
    return lab.exec("h5", "env", "-uSWARM_HOST", f"DOCKER_HOST=tcp://{lab.ip('h2')}:2376", "DOCKER_TLS_VERIFY=1",
                    f"DOCKER_CERT_PATH={lab.dir}/h5/{name}", shutil.which("docker"), *args, check=False)


def given_admin(lab, name):
    lab.swarm("h1", "client-cert", "create", name, "--role", "admin", "--out", f"{lab.dir}/h5/{name}")
    wait_until(lambda: afar(lab, name, "node", "ls").returncode == 0, 30, f"{name} is let in")


def join(lab, host, token, at="h1"):
    return lab.swarm(host, "join", "--token", token, f"{lab.ip(at)}:2377", check=False)


def read_until(process, stream, text):
    said = b""
    while text.encode() not in said:
        assert select.select([stream], [], [], 60)[0], f"no {text!r} in {said!r}"
        more = stream.buffer.read1()
        assert more, f"ended with {process.wait()} before {text!r}: {said!r}"
        said += more
    return said.decode()


@contextlib.contextmanager
def following(lab, service):
    """Gives a function that waits for the next line of the service's log, and says its time."""
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(60)
        s.connect(lab.socket("h2"))
        s.sendall(f"GET /v1.47/services/{service}/logs?stdout=1&follow=1&timestamps=1&tail=1 HTTP/1.1\r\n"
                  "Host: swarm\r\n\r\n".encode())
        answer = http.client.HTTPResponse(s)
        answer.begin()

        def next_time():
            _, length = struct.unpack(">II", answer.read(8))
            return answer.read(length).split()[0].decode()
        with answer:
            yield next_time


def test_what_cannot_be_a_root_is_refused_and_changes_nothing(swarm):
    before = inspect(swarm)
    good, other = make_root(swarm, "good"), make_root(swarm, "other")
    for flags, words in (
            (good[:2] + other[2:], "does not match the CA key"),
            (make_root(swarm, "brief", days=30), "expires too soon"),
            (good[2:], "the signing CA cert must also be provided"),
            (good[:2] + ("--external-ca", "protocol=cfssl,url=https://ca.example"), "external CAs are not supported")):
        done = swarm.docker("h2", "swarm", "ca", "--rotate", *flags, check=False)
        assert done.returncode != 0 and words in done.stderr, done.stderr
    after = inspect(swarm)
    assert all(after[key] == before[key] for key in ("Spec", "TLSInfo", "RootRotationInProgress", "JoinTokens"))


def test_docker_rotates_and_tasks_and_logs_go_on(swarm):
    spec = service_spec("ticks", swarm.box, command=["/bin/sh", "-c", "while sleep 0.2; do echo tick; done"],
                        StopGracePeriod=0)
    spec["TaskTemplate"]["Placement"] = {"Constraints": ["node.hostname==h4"]}
    create(swarm, "h1", spec)
    wait_until(lambda: running(swarm, "h1", "ticks") == 1, 60, "it runs")
    task = tasks_of(swarm, "h1", "ticks")[0]["ID"]
    given_admin(swarm, "old")
    assert "including the one used for this request" in afar(swarm, "old", "swarm", "ca", "--rotate").stderr
    before = inspect(swarm)
    assert swarm.docker("h1", "swarm", "ca").stdout.strip() == before["TLSInfo"]["TrustRoot"].strip()
    old_keys = {host: public_keys(swarm, host)[0] for host in (*MANAGERS, "h4")}

    with following(swarm, "ticks") as next_time:
        next_time()
        said = swarm.docker("h2", "swarm", "ca", "--rotate", "--cert-expiry", "720h").stdout
        after = inspect(swarm)
        while next_time() <= after["UpdatedAt"]:
            pass

    root = after["TLSInfo"]["TrustRoot"]
    assert root != before["TLSInfo"]["TrustRoot"] and not after["RootRotationInProgress"]
    assert "desired root digest: sha256:" in said and said.strip().endswith(root.strip()), said
    assert after["Spec"]["CAConfig"] == {"ForceRotate": 1, "NodeCertExpiry": 720 * 3600 * 10**9}
    then_all_have_only(swarm, root, (*MANAGERS, "h4"))
    wait_until(lambda: behind(swarm) == [], 30, "docker says so of all")
    for host, old in old_keys.items():  # a copy of its disk from before has no key that the new root has signed
        keys, certified = public_keys(swarm, host)
        assert certified == keys[0] and certified not in old, host
    assert [t["ID"] for t in tasks_of(swarm, "h1", "ticks")] == [task]
    swarm.docker("h1", "service", "rm", "ticks")

    assert "predates a root rotation" in join(swarm, "h5", before["JoinTokens"]["Worker"]).stderr
    assert swarm.swarm("h1", "client-cert", "ls", "-q").stdout == ""
    given_admin(swarm, "new")
    shutil.copy(f"{swarm.dir}/h5/new/ca.pem", f"{swarm.dir}/h5/old/ca.pem")
    assert afar(swarm, "old", "node", "ls").returncode != 0


def test_an_update_that_says_nothing_of_the_root_keeps_it(swarm):
    before = inspect(swarm)
    answer = swarm.api("h1").post(f"/v1.47/swarm/update?version={before['Version']['Index']}", {"Name": "default"})
    assert answer.status == 200, answer
    after = inspect(swarm)
    assert after["TLSInfo"] == before["TLSInfo"] and after["Spec"]["CAConfig"]["ForceRotate"] == 1


def test_a_node_that_is_off_holds_it_up_while_leaders_and_roots_change_and_hosts_join(swarm):
    before = inspect(swarm)
    swarm.daemon("h4", "stop")
    said = swarm.swarm("h1", "ca", "--rotate", "-d").stderr
    assert "all client certificates are revoked" in said
    wait_until(lambda: behind(swarm) == ["h4"], 60, "all but h4 have renewed")
    wait_until(lambda: "waits for 1 node: h4" in swarm.docker("h1", "info").stderr, 30, "docker info names it")
    assert afar(swarm, "new", "node", "ls").returncode == 0

    brought = make_root(swarm, "ours", key=("rsa:2048",))
    swarm.docker("h1", "swarm", "ca", "--rotate", "-d", *brought)
    lost = leader(swarm, MANAGERS)
    swarm.kill(lost)
    alive = next(h for h in MANAGERS if h != lost)
    during = inspect(swarm, alive)
    assert during["RootRotationInProgress"] and during["JoinTokens"] == before["JoinTokens"]
    assert join(swarm, "h5", before["JoinTokens"]["Worker"], at=alive).returncode == 0
    swarm.restart(lost)
    wait_until(lambda: behind(swarm, alive) == ["h4"], 60, "all but h4 have renewed again")

    swarm.daemon("h4", "start")  # it knows neither of the two new roots
    wait_for_the_end(swarm)
    after = inspect(swarm)
    assert after["TLSInfo"]["TrustRoot"] == text_of(brought[1])
    then_all_have_only(swarm, text_of(brought[1]), (*MANAGERS, "h4", "h5"))
    for shown in (during, after, swarm.api("h1").get("/v1.47/info").json):
        assert "PRIVATE KEY" not in json.dumps(shown) and "SigningCA" not in json.dumps(shown)


def test_our_cli_names_who_is_waited_for_and_removing_it_ends_the_rotation(swarm):
    gone, before = node_id(swarm, "h5"), inspect(swarm)
    swarm.daemon("h5", "stop")
    with swarm.popen("swarm", "h1", "ca", "--rotate", stdout=subprocess.PIPE, stderr=subprocess.PIPE) as cli:
        try:
            read_until(cli, cli.stderr, f"h5 ({gone}")
        finally:
            swarm.swarm("h1", "node", "rm", "--force", gone)
        root, _ = cli.communicate(timeout=60)
    assert cli.returncode == 0 and root == inspect(swarm)["TLSInfo"]["TrustRoot"] != before["TLSInfo"]["TrustRoot"]
    then_all_have_only(swarm, root, (*MANAGERS, "h4"))

    swarm.daemon("h5", "start")
    swarm.swarm("h5", "leave", "--force")
    assert join(swarm, "h5", inspect(swarm)["JoinTokens"]["Worker"]).returncode == 0

    for host in MANAGERS:  # every connection between them is made anew, by the new root alone
        swarm.kill(host)
    for host in MANAGERS:
        swarm.restart(host)
    wait_for_managers(swarm)
    assert inspect(swarm)["TLSInfo"]["TrustRoot"] == root

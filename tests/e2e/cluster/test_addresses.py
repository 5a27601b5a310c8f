"""Which address a manager shows: chosen where that is plain, asked for where it is not. And what is
told by addresses: two hosts that say they are one, one that guesses tokens."""
import shutil

import pytest

from lib.wait import never, wait_until


@pytest.fixture(scope="module")
def hosts(lab):
    lab.up(3, "--second-net")
    return lab


def refused(lab, *args):
    done = lab.swarm("h1", *args, check=False)
    assert done.returncode != 0, done.stdout
    return done.stdout + done.stderr


def test_two_addresses_are_a_question(hosts):
    said = refused(hosts, "init")
    assert "multiple addresses on different interfaces" in said
    assert hosts.ip("h1") in said and "eth0" in said and "eth1" in said and "--advertise-addr" in said, said


def test_what_is_no_address_of_a_host_is_refused(hosts):
    for addr, words in (("eth7", "neither an IP address nor an interface"), ("0.0.0.0", "non-zero"),
                        ("eth0:99999", "port"), ("10.0.0.1:", "port")):
        assert words in refused(hosts, "init", "--advertise-addr", addr)


def test_an_interface_is_an_answer(hosts):
    hosts.swarm("h1", "init", "--advertise-addr", "eth0")
    assert hosts.api("h1").get("/v1.47/info").json["Swarm"]["NodeAddr"] == hosts.ip("h1")


def test_a_manager_that_joins_shows_the_address_it_came_from(hosts):
    token = hosts.swarm("h1", "join-token", "-q", "manager").stdout.strip()
    hosts.swarm("h2", "join", "--token", token, hosts.ip("h1"))
    def addresses():
        return {n["Description"]["Hostname"]: n["ManagerStatus"]["Addr"]
                for n in hosts.api("h1").get("/v1.47/nodes").json if "ManagerStatus" in n}
    wait_until(lambda: addresses() == {h: f"{hosts.ip(h)}:2377" for h in ("h1", "h2")}, 20, "both with their own")


def test_a_copy_of_a_host_is_told_that_it_is_one(hosts):
    token = hosts.swarm("h1", "join-token", "-q", "worker").stdout.strip()
    hosts.swarm("h3", "join", "--token", token, hosts.ip("h1"))
    hosts.up(4, "--second-net", "--no-daemon")
    shutil.copytree(f"{hosts.dir}/h3/data/agent", f"{hosts.dir}/h4/data/agent", dirs_exist_ok=True,
                    ignore=shutil.ignore_patterns("*.sock"))
    hosts.daemon("h4", "start")
    wait_until(lambda: "one of the two hosts is a clone" in hosts.run("logs", "h4").stdout, 20, "h4 hears it")
    before = hosts.run("logs", "h3").stdout.count("lost:")
    never(lambda: hosts.run("logs", "h3").stdout.count("lost:") > before, 3, "h3 loses its session")
    hosts.swarm("h4", "leave", "--force")
    hosts.swarm("h4", "join", "--token", token, hosts.ip("h1"))
    wait_until(lambda: [n["Status"]["State"] for n in hosts.api("h1").get("/v1.47/nodes").json] == ["ready"] * 4,
               20, "four nodes")


def test_who_guesses_tokens_is_told_to_wait_and_nobody_else_is(hosts):
    token = hosts.swarm("h1", "join-token", "-q", "worker").stdout.strip()
    def join(host, with_token):
        done = hosts.swarm(host, "join", "--token", with_token, hosts.ip("h1"), check=False)
        return done.stdout + done.stderr
    for host in ("h3", "h4"):
        hosts.swarm(host, "leave", "--force")
    assert all("invalid join token" in join("h4", token[:-25] + "1" * 25) for _ in range(5))
    for used in (token[:-25] + "1" * 25, token):
        said = join("h4", used)
        assert "too many wrong join tokens" in said and "wait a minute" in said, said
    assert "joined a swarm as a worker" in join("h3", token)

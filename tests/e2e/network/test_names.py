"""Service discovery over two hosts, and the name servers that containers inherit from their host."""
import contextlib
import json
import re
import subprocess

import pytest

from lib.services import running
from lib.standalone import Docker
from lib.wait import wait_until

# Answers every A query with its second argument, at the address in its first. Ends with its stdin.
NAME_SERVER = r"""
import select, socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind((sys.argv[1], 53))
print("ready", flush=True)
while sys.stdin not in select.select([s, sys.stdin], [], [])[0]:
    query, client = s.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    s.sendto(query[:2] + bytes.fromhex("81800001000100000000") + question
             + bytes.fromhex("c00c00010001000000000004") + socket.inet_aton(sys.argv[2]), client)
"""
STUB = "nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch .\n"
IDLE = ("sleep", 1000)
GATED = {"test": ["CMD", "test", "-e", "/tmp/healthy"], "interval": "200ms", "start_period": "1h"}


@pytest.fixture(scope="module")
def hosts(lab):
    lab.run("registry", "start")
    lab.up(2)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    image = lab.image("box:v1", "/www/index.html=x")
    h1, h2 = (Docker(lab, host, image) for host in ("h1", "h2"))
    h1("network", "create", "-d", "overlay", "--attachable", "proxy")
    return h1, h2


def service(h1, name, host, *options):
    h1("service", "create", "-d", "--no-resolve-image", "--stop-grace-period=0s", "--name", name,
       "--constraint", f"node.hostname=={host}", *options, h1.image, *IDLE)


def deploy(h1, stack, **services):
    """Each service is on the networks proxy and default, in that order, and on the host that it names."""
    for spec in services.values():
        placement = {"constraints": ["node.hostname==" + spec.pop("host")]}
        spec.update(image=h1.image, command=list(map(str, IDLE)), stop_grace_period="0s",
                    deploy={"placement": placement, **spec.get("deploy", {})})
        spec.setdefault("networks", ["a-proxy", "default"])
    text = json.dumps({"version": "3.8", "services": services,
                       "networks": {"a-proxy": {"external": True, "name": "proxy"}}})
    done = h1.attempt("stack", "deploy", "-d", "--resolve-image=never", "-c", "-", stack, stdin=text.encode())
    assert done.returncode == 0, done


def tasks(docker, name, count=1):
    """The containers of a service on this host, once `count` have started."""
    def started():
        found = docker("ps", "-q", "-f", f"label=com.docker.swarm.service.name={name}").split()
        return found if len(found) == count else None
    return wait_until(started, 30, f"{count} containers of {name}")


def resolve(docker, container, name):
    out = docker.attempt("exec", container, "timeout", 2, "nslookup", "-type=a", name + ".").stdout.decode()
    return set(re.findall(r"^Address: ([0-9.]+)$", out, re.MULTILINE))


def resolves(docker, container, name, *expected):
    wait_until(lambda: resolve(docker, container, name) == set(expected), 15, f"{name} is {expected}")


def address(docker, container, network="proxy"):
    return docker.networks(container)[network]["IPAddress"]


def write(docker, path, text):
    docker.lab.exec(docker.host, "sh", "-c", 'mkdir -p "${1%/*}"; printf %s "$2" >"$1"', "sh", path, text)


@contextlib.contextmanager
def name_server(docker, listen, answer, container=None):
    enter = ("nsenter", "-n", "-t", str(docker.inspect(container)["State"]["Pid"])) if container else ()
    with docker.lab.popen("exec", docker.host, *enter, "/usr/bin/python3", "-c", NAME_SERVER, listen, answer,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        assert server.stdout.readline()
        yield


def test_hostnames_of_tasks_and_containers_resolve_on_other_hosts(hosts):
    h1, h2 = hosts
    service(h1, "mq", "h2", "--network=proxy", "--replicas=2", "--hostname=MQ-{{.Task.Slot}}.{{.Node.Hostname}}")
    service(h1, "plain", "h2", "--network=proxy")
    service(h1, "asker", "h1", "--network=proxy", "--hostname=plain")
    box = h2.start("box", "sleep 1000", "--network=proxy", "-h", "inbox", "--domainname", "corp.test")
    [asker], [plain] = tasks(h1, "asker"), tasks(h2, "plain")
    for container in (*tasks(h2, "mq", 2), plain, box):
        hostname = h2("exec", container, "hostname")
        resolves(h1, asker, hostname, address(h2, container))
        assert h2("exec", container, "hostname", "-i") == address(h2, container)
    assert re.search(r"\t(MQ-\d)\.h2 \1$", h2("exec", tasks(h2, "mq", 2)[0], "cat", "/etc/hosts"))
    resolves(h2, box, "inbox.corp.test", address(h2, box))
    vip = h1("service", "inspect", "-f", "{{(index .Endpoint.VirtualIPs 0).Addr}}", "plain").split("/")[0]
    resolves(h2, box, "plain", vip)
    h1("service", "rm", "mq", "plain", "asker")


def test_hostnames_resolve_on_a_local_network(hosts):
    h1, _ = hosts
    h1("network", "create", "local")
    one = h1.start("one", "sleep 1000", "--network=local", "-h", "First", "--domainname", "corp.test")
    two = h1.start("two", "sleep 1000", "--network=local", "-h", "one")
    for name in ("first", "first.local", "first.corp.test", "one"):
        resolves(h1, two, name, address(h1, one, "local"))


def test_a_stack_resolves_its_own_names_even_while_no_task_has_them(hosts):
    h1, h2 = hosts
    for stack in ("shop", "wiki"):
        deploy(h1, stack, app={"host": "h1", "networks": ["a-proxy"]},
               db={"host": "h2", "hostname": "primary", "deploy": {"endpoint_mode": "dnsrr"}})
    names = ("db", "tasks.db", "primary")
    for stack in ("shop", "wiki"):
        [app], [db] = tasks(h1, f"{stack}_app"), tasks(h2, f"{stack}_db")
        for name in names:
            resolves(h1, app, name, address(h2, db))
    [app], [other] = tasks(h1, "shop_app"), tasks(h2, "wiki_db")
    h1("service", "scale", "-d", "shop_db=0")
    for name in names:
        resolves(h1, app, name)
    resolves(h1, app, "wiki_db", address(h2, other))


def test_members_find_each_other_before_they_are_healthy(hosts):
    h1, h2 = hosts
    deploy(h1, "kv", client={"host": "h1"},
           etcd1={"host": "h1", "hostname": "etcd1", "healthcheck": GATED},
           etcd2={"host": "h2", "hostname": "etcd2", "healthcheck": GATED},
           db={"host": "h2", "healthcheck": GATED, "deploy": {"replicas": 2}})
    [client], [etcd1], [etcd2], dbs = (tasks(h1, "kv_client"), tasks(h1, "kv_etcd1"), tasks(h2, "kv_etcd2"),
                                       tasks(h2, "kv_db", 2))
    resolves(h2, dbs[0], "tasks.db", *(address(h2, db, "kv_default") for db in dbs))
    resolves(h1, etcd1, "etcd2", h2("exec", etcd2, "hostname", "-i"))
    assert running(h1.lab, "h1", "kv_db") == 0
    assert resolve(h1, client, "tasks.db") == set()
    assert not resolve(h1, client, "etcd2") & {n["IPAddress"] for n in h2.networks(etcd2).values()}
    h2("exec", dbs[0], "touch", "/tmp/healthy")
    resolves(h1, client, "tasks.db", address(h2, dbs[0], "kv_default"))


def test_a_starting_task_finds_itself_by_the_name_of_its_service(hosts):
    h1, _ = hosts
    deploy(h1, "rs", mongo1={"host": "h1", "healthcheck": GATED})
    [task] = tasks(h1, "rs_mongo1")
    for name in ("mongo1", "rs_mongo1", "tasks.mongo1"):
        resolves(h1, task, name, address(h1, task, "rs_default"))


def test_dns_may_name_the_container_itself_another_container_or_the_host(hosts):
    h1, h2 = hosts
    server = h2.start("pihole", "sleep 1000", "--network=proxy", "--dns=127.0.0.1")
    client = h1.start("filtered", "sleep 1000", "--network=proxy", "--dns", address(h2, server))
    with name_server(h2, "0.0.0.0", "192.0.2.7", container=server):
        resolves(h2, server, "far.test", "192.0.2.7")
        resolves(h1, client, "far.test", "192.0.2.7")
    with name_server(h1, "127.0.0.1", "192.0.2.8"):
        client = h1.start("hosted", "sleep 1000", "--network=proxy", "--dns=127.0.0.1")
        resolves(h1, client, "far.test", "192.0.2.8")


def test_a_host_without_name_servers_gets_no_public_one(hosts):
    h1, _ = hosts
    text = h1.once("cat /etc/resolv.conf")
    assert "nameserver" not in text and "The host has no name server" in text


def test_behind_systemd_resolved_the_real_servers_are_used_and_followed(hosts):
    h1, _ = hosts
    real = h1.lab.ip("h1")
    write(h1, "/etc/resolv.conf", STUB)
    write(h1, "/run/systemd/resolve/resolv.conf", f"nameserver {real}\nsearch lan\n")
    with name_server(h1, real, "192.0.2.1"), name_server(h1, "127.0.0.2", "192.0.2.2"):
        on_bridge, on_overlay = h1.start("bridged", "sleep 1000"), h1.start("laid", "sleep 1000", "--network=proxy")
        assert h1("exec", on_bridge, "cat", "/etc/resolv.conf") == f"nameserver {real}\nsearch lan"
        assert h1.once("cat /etc/resolv.conf", "--network=host") == STUB.strip()
        for container in (on_bridge, on_overlay):
            resolves(h1, container, "far.test", "192.0.2.1")
        write(h1, "/etc/resolv.conf", "nameserver 127.0.0.2\n")
        resolves(h1, on_overlay, "far.test", "192.0.2.2")


def test_a_loopback_resolver_serves_the_default_bridge_also_after_a_restart(hosts):
    h1, h2 = hosts
    write(h2, "/etc/resolv.conf", "nameserver 127.0.0.1\n")
    with name_server(h2, "127.0.0.1", "192.0.2.3"):
        service(h1, "alone", "h2")
        containers = [h2.start("alone", "sleep 1000"), *tasks(h2, "alone")]
        for container in containers:
            resolves(h2, container, "far.test", "192.0.2.3")
            assert "default via" in h2("exec", container, "ip", "route")
        h2.lab.daemon("h2", "kill9")
        h2.lab.daemon("h2", "start")
        for container in containers:
            resolves(h2, container, "far.test", "192.0.2.3")


def test_the_keys_of_daemon_json_take_effect(hosts):
    h1, h2 = hosts
    extra_host = "host.docker.internal:host-gateway"
    before = h2.start("before", "sleep 1000", "--add-host", extra_host)
    gateway = h2.networks(before)["bridge"]["Gateway"]
    assert f"{gateway}\thost.docker.internal" in h2("exec", before, "cat", "/etc/hosts")

    config = json.loads(h2.lab.exec("h2", "cat", "/etc/swarm/daemon.json").stdout)
    config |= {"dns": [gateway], "dns-search": ["corp.test"], "dns-opts": ["ndots:2"], "host-gateway-ip": "192.0.2.9"}
    write(h2, "/etc/swarm/daemon.json", json.dumps(config))
    h2.lab.daemon("h2", "stop")
    h2.lab.daemon("h2", "start")
    deploy(h1, "conf", app={"host": "h2", "extra_hosts": [extra_host]})
    [task], after = tasks(h2, "conf_app"), h2.start("after", "sleep 1000", "--add-host", extra_host)
    with name_server(h2, gateway, "192.0.2.4"):
        for container, server in ((task, "127.0.0.11"), (after, gateway)):
            text = h2("exec", container, "cat", "/etc/resolv.conf")
            assert text == f"nameserver {server}\nsearch corp.test\noptions ndots:2"
            resolves(h2, container, "far.test", "192.0.2.4")
            assert "192.0.2.9\thost.docker.internal" in h2("exec", container, "cat", "/etc/hosts")

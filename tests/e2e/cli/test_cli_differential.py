"""The same command line through docker and through swarm must send the same changes.

Both talk to a fake daemon on a unix socket, which records what they ask for. Reading is free; what
changes something (POST, DELETE) must be equal: path, query and JSON. SWARM_BIN names our program.
"""
import http.server
import json
import os
import shlex
import socketserver
import subprocess
import threading

import pytest

from lib.clients import SWARM

DOCKER = "/usr/local/bin/docker"  # conftest.py has seen that it is new enough

SERVICE = {
    "ID": "serviceid", "Version": {"Index": 7},
    "Spec": {
        "Name": "web", "Labels": {"a": "b"},
        "TaskTemplate": {
            "ContainerSpec": {"Image": "nginx:1", "Env": ["A=1", "B=2"], "Isolation": "default",
                              "Mounts": [{"Type": "bind", "Source": "/a", "Target": "/b"}]},
            "Resources": {"Limits": {}, "Reservations": {}},
            "Placement": {"Constraints": ["node.role==worker"]},
            "ForceUpdate": 0, "Runtime": "container"},
        "Mode": {"Replicated": {"Replicas": 1}},
        "EndpointSpec": {"Mode": "vip", "Ports": [
            {"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8080,
             "PublishMode": "ingress"}]}}}
SWARM_OBJECT = {
    "ID": "x", "Version": {"Index": 3}, "JoinTokens": {"Worker": "W", "Manager": "M"},
    "Spec": {"Name": "default", "Orchestration": {}, "Dispatcher": {}, "CAConfig": {},
             "Raft": {"ElectionTick": 10, "HeartbeatTick": 1}, "TaskDefaults": {},
             "EncryptionConfig": {"AutoLockManagers": False}}}
NODE = {"ID": "nodeid", "Version": {"Index": 4}, "ManagerStatus": {"Addr": "10.0.0.1:2377"},
        "Spec": {"Role": "worker", "Availability": "active", "Labels": {}}}
INFO = {"Swarm": {"NodeID": "nodeid", "ControlAvailable": True, "LocalNodeState": "active"}}

ANSWERS = [  # the first part that the path contains decides
    ("/networks/", 200, {"Name": "net", "Id": "netid", "Driver": "overlay", "Scope": "swarm"}),
    ("/secrets", 200, [{"ID": "secretid", "Spec": {"Name": "s1"}}]),
    ("/configs", 200, [{"ID": "configid", "Spec": {"Name": "c1"}}]),
    ("/services/create", 201, {"ID": "serviceid"}),
    ("/update", 200, {}),
    ("/services/", 200, SERVICE),
    ("/swarm/init", 200, "nodeid"),
    ("/swarm/unlockkey", 200, {"UnlockKey": "SWMKEY-1-x"}),
    ("/swarm", 200, SWARM_OBJECT),
    ("/nodes/", 200, NODE),
    ("/info", 200, INFO),
]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        if "_ping" not in self.path and self.command in ("POST", "DELETE"):
            self.server.seen.append((self.command, self.path, json.loads(body) if body else None))
        status, reply = next(((s, r) for part, s, r in ANSWERS if part in self.path),
                             (404, {"message": "page not found"}))
        if "_ping" in self.path:
            status = 200
        text = json.dumps(reply).encode()
        self.send_response(status)
        self.send_header("Api-Version", "1.47")
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(text)

    do_GET = do_POST = do_DELETE = do_HEAD = answer

    def address_string(self):
        return "unix"


class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    daemon_threads = True


@pytest.fixture
def daemon(tmp_path):
    server = Server(str(tmp_path / "sock"), Handler)
    server.seen = []
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield server
    server.shutdown()
    server.server_close()


def normal(value, key=""):
    """Without nulls, and with what docker keeps in no order (ports of a range) sorted."""
    if isinstance(value, dict):
        return {k: normal(v, k) for k, v in value.items() if v is not None}
    if isinstance(value, list):
        items = [normal(v) for v in value]
        return sorted(items, key=json.dumps) if key == "Ports" else items
    return value


def sent(program, daemon, tmp_path, line):
    daemon.seen.clear()
    env = {"PATH": os.environ["PATH"], "HOME": str(tmp_path)}
    subprocess.run([program, "-H", f"unix://{daemon.server_address}"] + shlex.split(line),
                   env=env, capture_output=True, timeout=30, check=False)
    return [(m, p.split("/", 2)[2], normal(b)) for m, p, b in daemon.seen]


COMMANDS = """
service create -d --name web nginx
service create -d nginx echo hi
service create -d --mode global --no-healthcheck --endpoint-mode dnsrr --restart-condition none nginx
service create -d --mode replicated-job --replicas 4 nginx
service create -d --mount type=bind,src=/a,dst=/b,readonly --mount type=tmpfs,dst=/t,tmpfs-size=64m,tmpfs-mode=1770 n
service create -d --mount type=volume,source=v,target=/v,volume-nocopy,volume-label=x=y,volume-driver=local,volume-opt=o=1 n
service create -d -p 80:80 -p published=8080,target=80,mode=host,protocol=udp -p 9000-9002:9000-9002 -p 53 n
service create -d --constraint node.role==worker --placement-pref spread=node.labels.dc --replicas-max-per-node 2 n
service create -d --limit-cpu 1.5 --limit-memory 512m --limit-pids 10 --reserve-cpu .5 --reserve-memory 64m n
service create -d --limit-pids -1 n
service create -d --restart-condition on-failure --restart-delay 3s --restart-max-attempts 4 --restart-window 2m n
service create -d --stop-signal INT --stop-grace-period 7s --user u:g --group g2 --workdir /w --tty --read-only --init n
service create -d --health-cmd 'curl x' --health-interval 5s --health-retries 3 --health-timeout 2s --health-start-period 9s n
service create -d --host a:1.2.3.4 --dns 1.1.1.1 --dns-search ex.com --dns-option ndots:2 --hostname h n
service create -d --cap-add NET_ADMIN --cap-drop chown --sysctl net.x=1 --ulimit nofile=10:20 --generic-resource gpu=1 n
service create -d --update-parallelism 2 --update-delay 4s --update-failure-action rollback --update-order start-first n
service create -d --rollback-parallelism 0 --rollback-delay 1s --rollback-max-failure-ratio .1 n
service create -d --network name=net,alias=x --secret source=s1,target=t,mode=0400,uid=1 --config c1 n
service create -d --log-driver json-file --log-opt max-size=1m --entrypoint '/bin/sh -c "a b"' -l l=1 --container-label cl=2 n
service update -d web
service update -d --env-add B=3 --env-rm A --mount-rm /b --mount-add type=tmpfs,dst=/q --label-add x=y --label-rm a web
service update -d --image nginx:2 --replicas 5 --force --args 'x "y z"' --limit-cpu 2 web
service update -d --publish-rm 80 --publish-add 81:81 --constraint-rm node.role==worker web
service update -d --update-parallelism 3 --rollback-order stop-first --no-healthcheck --init web
service update -d --health-cmd x --network-add net --host-add a:1.1.1.1 --cap-add ALL --ulimit-add nproc=5 web
service update -d --rollback web
service rollback -d web
service scale -d web=4
service update -d --network-add name=net,alias=db,driver-opt=a=b web
secret create -l a=b s /etc/hosts
secret create --template-driver golang s /etc/hosts
config create c /etc/hosts
config create -l x --template-driver golang c /etc/hosts
secret rm s1 s2
config rm c1
network create -d overlay n
network create -d overlay --attachable --internal --ipv6 --label a=b -o encrypted -o com.docker.network.driver.mtu=1400 n
network create -d overlay --subnet 10.5.0.0/16 --ip-range 10.5.1.0/24 --gateway 10.5.0.1 --aux-address a=10.5.0.9 n
network create -d overlay --ingress --subnet 10.6.0.0/16 --scope swarm --ipam-opt x=y n
network rm net
network prune -f --filter label=a=b
swarm init
swarm init --advertise-addr 10.0.0.1 --autolock --availability drain --cert-expiry 24h --task-history-limit 3
swarm join --token T --availability drain 10.0.0.1:2377
swarm update --task-history-limit 3 --cert-expiry 2h --autolock
swarm update --task-history-limit -1
swarm join-token --rotate manager
swarm leave -f
node update --label-add a=b --availability drain --role manager n
node promote n
image prune -f -a
image rm a b
image tag a b:c
image pull nginx
image pull ghcr.io/a/b:c
""".strip().splitlines()


@pytest.mark.parametrize("line", COMMANDS)
def test_swarm_sends_what_docker_sends(daemon, tmp_path, line):
    expected = sent(DOCKER, daemon, tmp_path, line)
    assert expected, "docker sent nothing"
    assert sent(SWARM, daemon, tmp_path, line) == expected


def test_the_program_answers_to_the_name_docker(daemon, tmp_path):
    link = tmp_path / "docker"
    link.symlink_to(SWARM)
    assert sent(str(link), daemon, tmp_path, "node promote n") == \
        sent(SWARM, daemon, tmp_path, "node promote n")

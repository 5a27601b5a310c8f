"""Real docker CLIs against the cluster half of the API (api_server.c): two nodes, tasks that run
at once. In front stands a small stand-in for what swarmd answers itself: _ping, /info, /version."""

import http.client
import http.server
import json
import os
import pathlib
import socket
import socketserver
import subprocess
import threading
import time

import pytest

BUILD = pathlib.Path(os.environ.get("BUILD", pathlib.Path(__file__).parents[2] / "build"))
CLIS = [p for p in ("/usr/local/bin/docker", "/usr/bin/docker") if os.access(p, os.X_OK)]


class UnixConnection(http.client.HTTPConnection):
    def __init__(self, path):
        super().__init__("swarm", timeout=20)
        self.path = str(path)

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)


def call(path, method, target, body=None, headers=None):
    """(status, headers, body) of one request."""
    c = UnixConnection(path)
    if body is not None and not isinstance(body, bytes):
        body = json.dumps(body).encode()
        headers = {"Content-Type": "application/json", **(headers or {})}
    c.request(method, target, body, headers or {})
    r = c.getresponse()
    out = r.status, dict(r.getheaders()), r.read()
    c.close()
    return out


class Front(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def address_string(self):
        return "unix"

    def reply(self, status, body, kind="application/json"):
        self.send_response(status)
        self.send_header("Api-Version", "1.47")
        self.send_header("Ostype", "linux")
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def any(self):
        n = int(self.headers.get("Content-Length") or 0)
        body = self.rfile.read(n) if n else None
        path = self.path.split("?")[0]
        if path.endswith("/_ping"):
            self.reply(200, b"OK", "text/plain")
        elif path.endswith("/info"):
            _, _, swarm = call(self.server.upstream, "GET", "/swarm.v1/info-swarm")
            info = {"ID": "x", "Name": "m1", "Swarm": json.loads(swarm), "OSType": "linux"}
            self.reply(200, json.dumps(info).encode())
        else:
            keep = {k: v for k, v in self.headers.items() if k.lower() != "connection"}
            status, _, out = call(self.server.upstream, self.command, self.path, body, keep)
            self.reply(status, out)

    do_GET = do_POST = do_DELETE = do_HEAD = any


class FrontServer(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    daemon_threads = True


@pytest.fixture
def api(tmp_path):
    """Path of the socket of a fresh api_server."""
    path = tmp_path / "api.sock"
    server = subprocess.Popen([BUILD / "tests" / "api_server", path])
    for _ in range(600):
        with socket.socket(socket.AF_UNIX) as probe:  # the file exists before the server listens
            if probe.connect_ex(str(path)) == 0:
                break
        time.sleep(0.05)
    yield path
    server.terminate()
    assert server.wait(10) == 0


@pytest.fixture(params=CLIS)
def docker(request, api, tmp_path):
    """Runs the CLI: docker("node", "ls") -> stdout; with fails=True its stderr."""
    front = FrontServer(str(tmp_path / "front.sock"), Front)
    front.upstream = api
    threading.Thread(target=front.serve_forever, daemon=True).start()
    env = {"DOCKER_HOST": f"unix://{tmp_path}/front.sock", "HOME": str(tmp_path), "PATH": "/bin"}

    def run(*args, fails=False, stdin=None):
        p = subprocess.run([request.param, *args], env=env, capture_output=True, text=True,
                           timeout=60, input=stdin)
        assert (p.returncode != 0) == fails, p.stdout + p.stderr
        return p.stderr.strip() if fails else p.stdout.strip()

    yield run
    front.shutdown()
    front.server_close()


def test_a_service_lives_through_its_life(docker):
    docker("service", "create", "-d", "--name", "web", "--replicas", "2", "nginx:1")
    assert docker("service", "ls", "--format", "{{.Name}} {{.Replicas}} {{.Image}}") == "web 2/2 nginx:1"

    docker("service", "scale", "-d", "web=3")
    assert docker("service", "ls", "--format", "{{.Replicas}}") == "3/3"
    ps = docker("service", "ps", "web", "--format", "{{.Name}} {{.Node}} {{.DesiredState}}")
    assert ps.splitlines() == ["web.1 m1 Running", "web.2 w1 Running", "web.3 m1 Running"]

    docker("service", "update", "-d", "--image", "nginx:2", "web")
    field = "{{.Spec.TaskTemplate.ContainerSpec.Image}} {{.PreviousSpec.TaskTemplate.ContainerSpec.Image}}"
    assert docker("service", "inspect", "web", "--format", field) == "nginx:2 nginx:1"
    docker("service", "rollback", "-d", "web")
    assert docker("service", "inspect", "web", "--format", field) == "nginx:1 nginx:2"

    docker("service", "rm", "web")
    assert docker("service", "ls", "-q") == ""
    assert "no such service: web" in docker("service", "ps", "web", fails=True).lower()


def test_a_foreground_update_converges(docker):
    out = docker("service", "create", "--name", "web", "--update-monitor", "1s", "nginx:1")
    assert "converged" in out
    docker("service", "update", "--image", "nginx:2", "web")  # ends, as its state is "completed"
    assert docker("service", "inspect", "web", "--format", "{{.UpdateStatus.State}}") == "completed"


def test_every_flag_of_create_is_echoed(docker):
    docker("service", "create", "-d", "--name", "web", "--env", "A=b", "--label", "x=y",
           "--container-label", "c=d", "--constraint", "node.role==worker", "--limit-memory", "64m",
           "--limit-cpu", "0.5", "--reserve-memory", "32m", "--restart-condition", "on-failure",
           "--restart-max-attempts", "3", "--stop-grace-period", "3s", "--health-cmd", "true",
           "--mount", "type=volume,source=v,target=/v", "--publish", "8080:80", "--user", "1:1",
           "--placement-pref", "spread=node.labels.rack", "--host", "a:1.2.3.4", "nginx", "sleep", "1")
    spec = json.loads(docker("service", "inspect", "web"))[0]["Spec"]
    task, container = spec["TaskTemplate"], spec["TaskTemplate"]["ContainerSpec"]
    assert spec["Labels"] == {"x": "y"}
    assert container["Env"] == ["A=b"] and container["Labels"] == {"c": "d"}
    assert container["Args"] == ["sleep", "1"] and container["StopGracePeriod"] == 3 * 10**9
    assert container["Mounts"] == [{"Type": "volume", "Source": "v", "Target": "/v"}]
    assert task["Placement"]["Constraints"] == ["node.role==worker"]
    assert task["Resources"]["Limits"] == {"NanoCPUs": 5 * 10**8, "MemoryBytes": 64 << 20}
    assert task["RestartPolicy"]["MaxAttempts"] == 3
    assert spec["EndpointSpec"]["Ports"][0]["PublishedPort"] == 8080


def test_nodes_are_listed_changed_and_kept(docker):
    row = "{{.Hostname}} {{.Status}} {{.Availability}} {{.ManagerStatus}}"
    assert sorted(docker("node", "ls", "--format", row).splitlines()) == [
        "m1 Ready Active Leader", "w1 Ready Active"]
    docker("node", "update", "--availability", "drain", "--label-add", "zone=a", "w1")
    assert docker("node", "inspect", "w1", "--format",
                  "{{.Spec.Availability}} {{.Spec.Labels.zone}}") == "drain a"
    assert "is not down and can't be removed" in docker("node", "rm", "w1", fails=True)
    assert "attempting to demote the last manager" in docker("node", "demote", "m1", fails=True)
    docker("node", "rm", "--force", "w1")
    assert docker("node", "ls", "--format", "{{.Hostname}}") == "m1"


def test_the_swarm_is_updated_and_its_tokens_rotated(docker):
    before = docker("swarm", "join-token", "-q", "worker")
    docker("swarm", "update", "--task-history-limit", "2")
    assert docker("swarm", "join-token", "-q", "worker") == before
    assert docker("swarm", "join-token", "-q", "--rotate", "worker") != before


def test_secrets_and_configs_are_kept_and_guarded(docker):
    docker("secret", "create", "s1", "-", stdin="hush")
    docker("config", "create", "c1", "-", stdin="open")
    assert "Data" not in docker("secret", "inspect", "s1")
    assert docker("config", "inspect", "--format", "{{json .Spec.Data}}", "c1") == '"b3Blbg=="'
    docker("service", "create", "-d", "--name", "web", "--secret", "s1", "--config", "c1", "nginx")
    assert "secret 's1' is in use by the following service: web" in docker("secret", "rm", "s1", fails=True)
    assert "already exists" in docker("secret", "create", "s1", "-", stdin="x", fails=True)
    assert "unknown template driver jinja" in \
        docker("config", "create", "--template-driver", "jinja", "c2", "-", stdin="x", fails=True)
    docker("service", "rm", "web")
    docker("secret", "rm", "s1")
    docker("config", "rm", "c1")
    assert docker("secret", "ls", "-q") == "" and docker("config", "ls", "-q") == ""


def test_networks_are_made_used_and_kept_while_they_are(docker):
    docker("network", "create", "-d", "overlay", "--attachable", "--opt", "encrypted", "--label", "a=b", "front")
    docker("network", "create", "-d", "overlay", "--subnet", "10.5.0.0/16", "--ip-range", "10.5.1.0/24", "back")
    shown = docker("network", "ls", "--format", "{{.Name}} {{.Driver}} {{.Scope}}").splitlines()
    assert shown == ["back overlay swarm", "front overlay swarm"]
    front, back = json.loads(docker("network", "inspect", "front", "back"))
    assert front["IPAM"]["Config"] == [{"Subnet": "10.0.1.0/24", "Gateway": "10.0.1.1"}]
    assert front["Attachable"] and front["Labels"] == {"a": "b"} and "encrypted" in front["Options"]
    assert back["IPAM"]["Config"][0]["IPRange"] == "10.5.1.0/24"
    assert "needs --scope swarm" in docker("network", "create", "here", fails=True)

    docker("service", "create", "-d", "--name", "web", "--network", "name=front,alias=www", "nginx")
    target = "{{range .Spec.TaskTemplate.Networks}}{{.Target}} {{end}}"
    assert docker("service", "inspect", "web", "--format", target) == front["Id"]
    assert "is in use by service " in docker("network", "rm", "front", fails=True)
    docker("service", "update", "-d", "--network-rm", "front", "--network-add", "back", "web")
    assert docker("service", "inspect", "web", "--format", target) == back["Id"]
    docker("network", "rm", "front")
    docker("service", "rm", "web")
    assert docker("network", "prune", "-f") == "Deleted Networks:\nback"


STACK = """
services:
  web: {image: nginx, networks: [front, default]}
  db: {image: postgres, networks: {default: {aliases: [store]}}}
networks:
  front: {driver_opts: {encrypted: "true"}}
"""


def test_a_stack_comes_goes_and_comes_again_with_its_networks(docker, tmp_path):
    (tmp_path / "stack.yml").write_text('version: "3.9"\n' + STACK)
    for _ in range(2):
        docker("stack", "deploy", "-c", str(tmp_path / "stack.yml"), "app")
        docker("stack", "deploy", "-c", str(tmp_path / "stack.yml"), "app")  # nothing has changed
        assert docker("network", "ls", "--format", "{{.Name}}").splitlines() == ["app_default", "app_front"]
        assert docker("stack", "services", "app", "--format", "{{.Name}} {{.Replicas}}").splitlines() == [
            "app_db 1/1", "app_web 1/1"]
        docker("stack", "rm", "app")
        assert docker("network", "ls", "-q") == ""


def web(**container):
    return {"Name": "web", "TaskTemplate": {"ContainerSpec": {"Image": "nginx", **container}}}


ERRORS = [
    ("GET", "/services/nope", None, 404, "service nope not found"),
    ("GET", "/v1.99/nodes", None, 400,
     "client version 1.99 is too new. Maximum supported API version is 1.54"),
    ("PUT", "/services", None, 404, "page not found"),
    ("GET", "/services?filters={\"foo\":[\"x\"]}", None, 400, "invalid filter 'foo'"),
    ("GET", "/tasks?filters={\"desired-state\":[\"bogus\"]}", None, 500,
     "Invalid desired-state filter: 'bogus'"),
    ("POST", "/services/web/update", web(), 400,
     "invalid service version '': strconv.ParseUint: parsing \"\": invalid syntax"),
    ("POST", "/services/web/update?version=1", web(), 500,
     "rpc error: code = Unknown desc = update out of sequence"),
    ("POST", "/services/create", web(), 409, "rpc error: code = AlreadyExists desc = "
     "name conflicts with an existing object: service web already exists"),
    ("POST", "/services/create", {**web(), "Name": "-x"}, 400,
     "rpc error: code = InvalidArgument desc = name must be valid as a DNS name component"),
    ("POST", "/services/create", {**web(Image=""), "Name": "x"}, 400,
     "rpc error: code = InvalidArgument desc = ContainerSpec: image reference must be provided"),
    ("POST", "/networks/create", {"Name": "n", "Driver": "overlay",
                                  "IPAM": {"Config": [{"Subnet": "10.0.0"}]}}, 400,
     "rpc error: code = InvalidArgument desc = ipam configuration: invalid subnet 10.0.0"),
    ("POST", "/services/create", {**web(), "Name": "x", "Networks": [{"Target": "nonet"}]}, 500,
     "network nonet not found"),
]


def test_errors_have_dockers_words(api):
    assert call(api, "POST", "/services/create", web())[0] == 201
    for method, target, body, status, words in ERRORS:
        target = target.replace("{", "%7B").replace("}", "%7D").replace('"', "%22")
        got, _, out = call(api, method, target, body)
        assert got == status, (target, out)
        assert words is None or json.loads(out)["message"] == words


def test_events_come_at_once_and_are_kept(api):
    c = UnixConnection(api)
    c.request("GET", "/events?filters=%7B%22type%22:%5B%22service%22%5D%7D")
    stream = c.getresponse()  # the head is there before any event
    call(api, "POST", "/services/create", web())
    call(api, "DELETE", "/services/web")
    seen = [json.loads(stream.readline()) for _ in range(2)]
    assert [(e["Type"], e["Action"], e["Actor"]["Attributes"]["name"]) for e in seen] == [
        ("service", "create", "web"), ("service", "remove", "web")]
    c.close()
    _, _, kept = call(api, "GET", f"/events?since=1&until={int(time.time()) + 1}")
    assert b'"Action":"create"' in kept

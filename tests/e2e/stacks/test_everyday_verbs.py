"""`status`, `logs`, `exec`, `restart`, `rollback` and `deploy web` in a project's directory."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import re
import socket
import subprocess
import threading
import time

import pytest
from lib.clients import SWARM
from lib.haproxy import use_chosen_haproxy
from lib.issuer import Issuer
from lib.lab import Lab, with_port
from lib.receiver import Receiver, on_the_network
from lib.services import tasks_of
from lib.wait import wait_until

pytestmark = pytest.mark.timeout(300)
FAST = {"update_config": {"monitor": "100ms"}, "restart_policy": {"delay": "100ms"}}
SERVE = "cat /version; mkdir -p /tmp/www; cp /version /tmp/www/index.html; exec httpd -f -p 8000 -h /tmp/www"


@pytest.fixture(scope="module", name="lab")
def lab_with_api_port():
    made = Lab(LAB_SWARMD_ARGS="-H tcp://0.0.0.0 --tlsverify")
    yield made
    made.down()


@pytest.fixture(scope="module", name="swarm")
def one_host(lab):
    lab.run("registry", "start")
    lab.up(1)
    use_chosen_haproxy(lab, "h1")
    lab.form_cluster(managers=("h1",))
    lab.box = lab.image("box:v1")
    lab.certificates = pathlib.Path(lab.dir, "h1", "client")
    lab.swarm("h1", "client-cert", "create", "client", "--role", "read", "--out", lab.certificates)
    for name in "cert.pem", "key.pem":
        (lab.certificates / name).unlink()
    return lab


class Project:
    """A git checkout. Its commands pass through a relay, which notes their requests."""

    def __init__(self, lab, parent, name):
        self.lab, self.name, self.folder, self.requests = lab, name, parent / name, []
        self.env = {"PATH": os.environ["PATH"], "HOME": str(parent), "SWARM_HOST": f"unix://{parent}/{name}.sock"}
        self.services, self.more = {}, {}
        (self.folder / "docs").mkdir(parents=True)
        self.git("init", "-q")
        self.git("config", "user.name", "Ada Löw")
        self.git("config", "user.email", "ada@example.com")
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(f"{parent}/{name}.sock")
        self.listener.listen()
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, server = self.listener.accept()[0], socket.socket(socket.AF_UNIX)
                server.connect(self.lab.socket("h1"))
                for ends in (client, server), (server, client):
                    threading.Thread(target=self._relay, args=ends, daemon=True).start()

    def _relay(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                self.requests += [line.decode() for line in re.findall(rb"^([A-Z]+ /[^ ?]*)\S* HTTP/1.1\r", data)]
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    def git(self, *args):
        return subprocess.run(["git", *args], cwd=self.folder, env=self.env, check=True, capture_output=True,
                              text=True).stdout.strip()

    def add(self, name, script="cat /version; exec sleep 1000", built=True, deploy=None, **more):
        source = {"build": name} if built else {"image": self.lab.box}
        self.services[name] = {**source, "command": ["sh", "-c", script], "stop_signal": "SIGKILL",
                               "deploy": deploy if "mode" in (deploy or {}) else {**FAST, **(deploy or {})}, **more}

    def commit(self, version):
        for name, service in self.services.items():
            if "build" in service:
                (self.folder / name).mkdir(exist_ok=True)
                (self.folder / name / "Dockerfile").write_text(f"FROM {self.lab.box}\nCOPY version /version\n")
                (self.folder / name / "version").write_text(f"{name}-{version}\n")
        (self.folder / "compose.yaml").write_text(json.dumps({"services": self.services, **self.more}))
        self.git("add", "-A")
        self.git("commit", "-q", "--allow-empty", "-m", f"Release {version}")
        return self.git("rev-parse", "HEAD")

    def __call__(self, *args, code=0, cwd=None, program=SWARM, **env):
        self.requests = []
        done = subprocess.run([program, *args], cwd=cwd or self.folder, env={**self.env, **env}, check=False,
                              capture_output=True, text=True, timeout=120, stdin=subprocess.DEVNULL)
        assert done.returncode == code if code is not None else done.returncode != 0, (args, done.stdout, done.stderr)
        return done.stdout + done.stderr

    def with_token(self, token, *args, **how):
        """Only the API's port takes a token."""
        (self.folder.parent / "token").write_text(token)
        host = f"tcp://{with_port(self.lab.ip('h1'), 2376)}"
        return on_the_network(self.lab, lambda: self(
            "--token-file", self.folder.parent / "token", *args, SWARM_HOST=host, DOCKER_TLS_VERIFY="1",
            DOCKER_CERT_PATH=str(self.lab.certificates), **how))

    def status(self, *args, **how):
        return json.loads(self("status", "--json", *args, **how))

    def commits(self):
        return {s["Name"]: (s["Commit"] or {}).get("ID") for s in self.status()["Services"]}

    def tasks(self, service, desired="running"):
        return {task["ID"] for task in tasks_of(self.lab, "h1", f"{self.name}_{service}", desired=desired)}

    def runs(self, *services):
        return [self("exec", service, "cat", "/version").strip() for service in services]

    def history(self):
        return self.lab.api("h1").get(f"/swarm.v1/stacks/{self.name}").json


@contextlib.contextmanager
def visitors(lab, *addresses):
    """Yields the list that gets the outcome of each request."""
    outcomes, is_over, ip = [], threading.Event(), lab.ip("h1")

    def visit():
        while not is_over.wait(0.02):
            for host, port in addresses:
                with contextlib.closing(http.client.HTTPConnection(ip, port, timeout=20)) as connection:
                    try:
                        connection.request("GET", "/", headers={"Host": host})
                        outcomes.append((port, connection.getresponse().status))
                    except OSError as error:
                        outcomes.append((port, repr(error)))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(on_the_network, lab, visit)
        try:
            yield outcomes
        finally:
            is_over.set()
        done.result()


@pytest.fixture(scope="module", name="shop")
def deployed_shop(swarm, tmp_path_factory):
    shop = Project(swarm, tmp_path_factory.mktemp("home"), "shop")
    shop.add("db", "echo db-up; echo rows >/data/rows; exec sleep 1000", built=False, volumes=["data:/data"])
    shop.add("migrate", "cat /version", depends_on=["db"], deploy={"mode": "replicated-job"})
    after = {"migrate": {"condition": "service_completed_successfully"}, "db": {"condition": "service_started"}}
    shop.add("web", SERVE, depends_on=after, deploy={"labels": {"swarm.route": "shop.test:8000,http,tls=local"}})
    shop.add("worker", depends_on=after, environment={"KEY": "${KEY:?}"})
    shop.more["volumes"] = {"data": {}}
    (shop.folder / ".gitignore").write_text(".env\n")
    (shop.folder / ".env").write_text("KEY=1\n")
    shop.first = shop.commit(1)
    assert "run `swarm deploy`" in shop("status", code=1)
    shop("deploy")
    return shop


def test_status_tells_what_runs_from_any_checkout(shop, tmp_path):
    screen = shop("status", cwd=shop.folder / "docs")
    assert len(shop.requests) == 2
    assert len(screen.splitlines()) <= 24 and max(map(len, screen.splitlines())) <= 80
    for text in (f"Commit {shop.first[:7]} Release 1", "ago by Ada Löw (uid=0)", "https://shop.test", "swarm h1-",
                 "Nothing is wrong"):
        assert text in screen
    assert re.search(rf"^web +1/1 +healthy +1 +{shop.first[:7]}$", screen, re.MULTILINE)
    assert [s["Name"] for s in shop.status("web")["Services"]] == ["web"]
    assert "did you mean shop_worker" in shop("status", "wroker", code=1)
    audited = [json.loads(line) for line in shop("audit", "--json").splitlines()]
    assert {line["Who"] for line in audited if line["Action"] == "stack.deploy"} == {"uid=0"}

    assert "there is no compose.yaml" in shop("status", cwd=tmp_path, code=1)
    shop.git("clone", "-q", ".", tmp_path / "shop")
    for line in ["status"], ["restart"], ["rollback"], ["logs", "web"], ["restart", "web"]:
        assert f"was deployed from {shop.folder}" in shop(*line, cwd=tmp_path / "shop", code=1)
    assert "web-1" in shop("logs", "shop_web", cwd=tmp_path / "shop")
    (tmp_path / "shop" / "compose.swarm.yaml").write_text("name: shop\n")
    assert shop.status(cwd=tmp_path / "shop")["Commit"]["ID"] == shop.first and len(shop.requests) == 1
    for role in "read", "deploy":
        token = shop.lab.swarm("h1", "token", "create", "--role", role, "--stack", "shop", role).stdout.split()[0]
        assert shop.first[:7] in shop.with_token(token, "status")
        assert "web-1" in shop.with_token(token, "logs", "web")
        assert "scope" in shop.with_token(token, "status", "-p", "other", code=1)


def test_a_short_name_means_the_projects_service_unless_it_meant_something_before(shop, tmp_path):
    everything = shop("logs")
    assert all(word in everything for word in ("db-up", "migrate-1", "web-1", "worker-1", "shop_web.1."))
    assert len(shop.requests) <= 4
    assert shop("logs", "--raw", "web") == "web-1\n" == shop("logs", "--raw", "-p", "shop", "web", cwd=tmp_path)
    assert shop.runs("web", "worker") == ["web-1", "worker-1"]
    shop("exec", "web", "sh", "-c", "exit 7", code=7)
    (tmp_path / "docker").symlink_to(SWARM)
    for line in ["logs"], ["logs", "web"], ["restart"], ["restart", "web"], ["exec", "web", "true"]:
        shop(*line, program=tmp_path / "docker", code=None)

    before = shop.tasks("web")
    shop("run", "-d", "--name", "web", "--stop-signal", "KILL", shop.lab.box, "sh", "-c", "echo alone; sleep 1000")
    assert shop("restart", "--timeout", "0", "web") == "web\n" == shop("restart", "-t", "0", "web")
    assert "alone" in shop("logs", "web") and shop.tasks("web") == before
    shop("exec", "web", "cat", "/version", code=1)
    shop("rm", "-f", "web")
    shop("service", "create", "-d", "--name", "worker", shop.lab.box, "sh", "-c", "echo apart; sleep 1000")
    wait_until(lambda: "apart" in shop("logs", "worker"), 30, "the other service's log")
    shop("service", "rm", "worker")


def test_restart_drops_no_request_and_spares_the_database(shop):
    shop.add("site", "mkdir /tmp/w; cp /version /tmp/w/index.html; sleep 1; exec httpd -f -p 80 -h /tmp/w",
             healthcheck={"test": "wget -qO- 127.0.0.1", "interval": "200ms", "retries": 100})
    shop.commit(1)
    (shop.folder / "compose.swarm.yaml").write_text('services: {site: {ports: ["8080:80"]}}\n')
    shop("deploy", "site")
    before = {name: shop.tasks(name, None if name == "migrate" else "running") for name in shop.services}
    with visitors(shop.lab, ("shop.test", 80), ("site", 8080)) as outcomes:
        said = shop("restart")
    assert set(outcomes) == {(80, 200), (8080, 200)}
    assert "Leaving service shop_db" in said and "Leaving job shop_migrate" in said and len(shop.requests) <= 4
    assert [name for name, old in before.items() if shop.tasks(name, None if name == "migrate" else "running") != old
            ] == ["web", "worker", "site"]
    web = shop.tasks("web")
    shop("restart", "db")
    assert shop.tasks("db") != before["db"] and shop.tasks("web") == web
    del shop.services["site"]
    (shop.folder / "compose.swarm.yaml").unlink()
    shop.first = shop.commit(1)
    shop("deploy", "--prune")


def test_one_service_is_deployed_and_rolled_back_alone(shop):
    shop("service", "scale", "shop_worker=2")
    others = shop.tasks("worker") | shop.tasks("db")
    shop.add("cache", "exec sleep 1000", built=False)
    shop.add("unasked", "exec sleep 1000", built=False)
    web = shop.services["web"]
    web["depends_on"] = {**web["depends_on"], "cache": {"condition": "service_started"}}
    second = shop.commit(2)
    assert "stack shop has no service wbe" in shop("deploy", "wbe", code=1)
    assert "shop-worker" not in shop("deploy", "--dry-run", "web")
    said = shop("deploy", "--prune", "web")
    assert re.findall(r"Building image (\S+)", said) == ["shop-migrate", "shop-web"], said
    assert shop.tasks("worker") | shop.tasks("db") == others and "migrate-2" in shop("logs", "migrate")
    assert shop.commits() == {"cache": second, "migrate": second, "web": second, "db": shop.first, "worker": shop.first}
    partial = shop.history()[-1]["Revision"]
    shop("deploy", "db")
    assert shop.history()[-1]["Revision"] == partial and shop.commits()["web"] == second

    del shop.services["unasked"]
    third = shop.commit(3)
    shop("deploy")
    assert shop.runs("web", "worker") == ["web-3", "worker-3"]
    assert "Rollback succeeded" in shop("rollback", "worker")
    assert shop.runs("web", "worker") == ["web-3", "worker-1"] and len(shop.tasks("worker")) == 1
    assert (shop.commits()["web"], shop.commits()["worker"]) == (third, shop.first)
    shop("rollback")
    assert shop.runs("web", "worker") == ["web-3", "worker-3"]
    shop("stack", "rollback", f"shop@{partial}")
    assert shop.runs("web", "worker") == ["web-2", "worker-1"] and len(shop.tasks("worker")) == 2
    commits = shop.commits()
    assert (commits["web"], commits["worker"]) == (second, shop.first)
    shop("env", "set", "COLOR=red")
    assert shop.commits() == commits
    worker = shop.tasks("worker")
    shop("deploy", "web")
    assert [shop("exec", name, "sh", "-c", "echo $COLOR") for name in ("web", "worker")] == ["red\n"] * 2
    assert shop.tasks("worker") == worker and (shop.commits()["web"], shop.commits()["worker"]) == (third, shop.first)

    shop("env", "set", "COLOR=green")
    shop("rollback", "web")
    assert shop.runs("web") == ["web-2"] and shop("exec", "web", "sh", "-c", "echo $COLOR") == "green\n"
    shop("env", "set", "--stage", "COLOR=blue")
    assert re.search("COLOR would change, and service shop_worker uses it", shop("deploy", "web", code=1))
    shop("env", "set", "--stage", "COLOR=green")
    shop("deploy")


def test_status_says_what_is_wrong_and_doctor_forgets_a_release_that_went_back(shop):
    shop.services["web"]["command"] = ["sh", "-c", "echo no database; exit 3"]
    del shop.services["web"]["depends_on"]
    shop.commit(4)
    good = shop.status("web")["Commit"]
    shop("deploy", "web", code=None)
    wait_until(lambda: [p["Subject"] for p in shop.status()["Problems"]] == ["shop"], 30, "only the deploy is named")
    screen = shop("status")
    assert "failed, and the version before it runs. Next: swarm logs shop_web" in screen and "paused" not in screen
    assert shop.status("web")["Commit"] == good
    assert "shop_web" not in shop.lab.swarm("h1", "doctor", check=False).stdout
    serving, said = shop.tasks("web"), shop("rollback", "web")
    assert "No service was rolled back" in said and "succeeded" not in said and shop.tasks("web") == serving

    shop("service", "update", "-d", "--args", "false", "--update-failure-action", "continue", "shop_cache")
    wait_until(lambda: re.search("Problem: cache is in a crash loop.*Next: swarm logs shop_cache", shop("status")), 60,
               "the crash loop is shown")
    shop("stack", "rm", "shop")


def test_what_other_services_share_is_not_changed_under_them(swarm, tmp_path):
    blog = Project(swarm, tmp_path, "blog")
    for name in "a", "b":
        blog.add(name, "exec sleep 1000", built=False, secrets=["shared", name], volumes=["./code:/code"])
    blog.more["secrets"] = {name: {"file": name} for name in ("shared", "a", "b")}
    (blog.folder / "code").mkdir()

    def write(text, *names):
        for name in names:
            (blog.folder / name).write_text(text)

    write("1", "shared", "a", "b", "code/main")
    blog.commit(1)
    blog("deploy", "a")
    blog("deploy", "b")
    write("2", "a", "b")
    blog("deploy", "a")
    for _ in "before", "after a rollback to this revision":
        assert [blog("exec", name, "cat", f"/run/secrets/{name}") for name in "ab"] == ["2", "1"]
        blog("stack", "rollback", "blog@3")
    for name, text in ("shared", "blog_shared"), ("code/main", "/code"):
        write("2", name)
        assert f"{text} would change, and service blog_b uses it too" in blog("deploy", "a", code=1)
        write("1", name)
    blog("stack", "rm", "blog")


def test_an_id_token_names_the_person_and_alerts_name_the_swarm(swarm, tmp_path):
    issuer, wiki = Issuer(tmp_path, "127.0.0.1"), Project(swarm, tmp_path, "wiki")
    swarm.swarm("h1", "oidc-rule", "create", "ci", "--issuer", issuer.url, "--audience", "swarm", "--keys", "-",
                "--claim=sub=repo:wiki", "--role", "deploy", "--stack", "wiki", stdin=issuer.keys.read_text())
    id_token = issuer.token(sub="repo:wiki", aud="swarm", actor="grace")
    token = swarm.api("h1").post("/swarm.v1/oidc/token", {"IDToken": id_token}).json["Token"]
    wiki.add("web", built=False, deploy={"replicas": 0})
    wiki.commit(1)
    wiki.with_token(token, "deploy", GITHUB_ACTOR="somebody-else")
    wiki.add("web", "true", built=False, deploy={"replicas": 0})
    wiki.commit(2)
    wiki("deploy", GITHUB_ACTOR="eve(admin)")
    assert re.fullmatch(r"grace \(oidc\.ci\.\w+\), eve \(uid=0\)", ", ".join(row["Who"] for row in wiki.history()))
    wiki("stack", "rm", "wiki")

    with Receiver(swarm) as receiver:
        swarm.swarm("h1", "alert", "create", receiver.url)
        swarm.swarm("h1", "update", "--name", "production")
        swarm.swarm("h1", "alert", "test")
        swarm.swarm("h1", "alert", "rm", "webhook")
        messages = [request.json["data"] for request in receiver.accepted]
    assert messages[0]["title"].startswith("Swarm h1-")
    assert messages[-1]["title"].startswith("Swarm production ") and messages[-1]["swarm_name"] == "production"


@pytest.mark.parametrize("size", [4, 40])
def test_requests_do_not_grow_with_the_project(swarm, tmp_path, size):
    big = Project(swarm, tmp_path, f"big{size}")
    for i in range(size):
        big.add(f"s{i}", "echo up; exec sleep 1000", built=False)
    big.more["name"] = big.name
    big.commit(1)
    big("deploy", "-q")
    for line, most in (["status"], 1), (["logs"], 4), (["logs", "s1"], 6), (["restart", "s1"], 6), (["restart"], 4):
        began = time.monotonic()
        said = big(*line)
        print(f"{size} services: {line} took {time.monotonic() - began:.3f} s: {big.requests}")
        assert len(big.requests) <= most
        assert line != ["status"] or len(said.splitlines()) <= 24
    big("stack", "rm", big.name)

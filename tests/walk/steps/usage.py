"""The steps that use the swarm: services, volumes, plugins, keys and tokens."""
import json
import pathlib
import subprocess
import time

from cluster import BALANCER, seconds
from lib.furnished import busybox_index
from lib.plugin_images import log_plugin
from lib.receiver import Receiver
from lib.registry import push
from lib.services import tasks_of
from own_sigstore import GITHUB, WORKFLOW, Sigstore
from image_tools import Image, Index, tar
from steps.table import step, when
from workload import SECRET, STANDBY_INTERVAL, STANDBY_LABEL, VOLUME, WEB_CLIENTS_LABEL

# ---- Services


@step(3)
def rolling_update(c, _shop, _host):
    c.stored.version, c.stored.deployed_s = c.number, time.time()
    c.swarm("service", "update", "--env-add", f"VERSION={c.stored.version}", "shop_web")


@step(1, when(lambda c: not c.old and not c.off))
def failed_update(c, shop, _host):
    c.stored.version = c.number  # a spec that an older release has stored only pauses, until a deploy changes it
    shop.deploy()
    done = c.lab.swarm(c.a_manager(), "service", "update", "--entrypoint", "false", "shop_web", check=False)
    assert done.returncode == 8 and "The previous version of shop_web is" in done.stderr, done.stderr
    shop.deploy()


@step(1, lambda c: c.up_managers if not (c.old or c.off or c.stored.signed_image) else [])
def built_stack(c, shop, host):
    """Builds two versions under one tag. A rollback skips the job unless asked, and then finds the first build."""
    def last_printed():
        newest = max(tasks_of(c.lab, host, "tool_job", desired=None), key=lambda task: seconds(task["CreatedAt"]))
        return c.on(host, "service", "logs", "--raw", newest["ID"])
    folder = pathlib.Path(c.lab.dir, "tool")
    folder.mkdir(exist_ok=True)
    job = {"image": "127.0.0.1:1/tool:1", "build": ".", "command": ["sh", "-c", "echo $$VERSION"]}
    (folder / "stack.yml").write_text(json.dumps({"services": {
        "job": {**job, "deploy": {"mode": "replicated-job"}},
        "app": {"image": shop.image, "depends_on": {"job": {"condition": "service_completed_successfully"}},
                "deploy": {"replicas": 0}}}}))
    for version in "12":
        (folder / "Dockerfile").write_text(f"FROM {shop.image}\nENV VERSION={version}\n")
        for args in (["init", "-q"], ["add", "-A"], ["commit", "-q", "-m", version]):
            subprocess.run(["git", "-c", "user.name=walk", "-c", "user.email=walk@example.com", *args],
                           cwd=folder, check=True)
        c.on(host, "stack", "deploy", "--build", "-c", folder / "stack.yml", "tool")
        assert last_printed() == version
    c.swarm("stack", "rollback", "tool")
    assert last_printed() == "2"
    c.swarm("stack", "rollback", "--run-jobs", "tool@1")
    assert last_printed() == "1"
    assert [row["Commit"]["Subject"] for row in c.get("/swarm.v1/stacks/tool?running=1")
            if "tool_job" in row["Services"]] == ["1"]
    c.swarm("stack", "rm", "tool")


@step(1, when(lambda c: not c.old))
def name_the_swarm(c, _shop, _host):
    c.stored.name = f"walk {c.number}"
    c.swarm("update", "--name", c.stored.name)


@step(3)
def stack_deploy(c, shop, _host):
    def task_ids():
        return {task["ID"] for service in ("shop_web", "shop_db") for task in tasks_of(c.lab, c.a_manager(), service)}
    c.stored.version, c.stored.has_agent = c.number, not c.stored.has_agent
    if c.off and shop.database_host() in c.off:
        shop.deploy("--detach")  # the database cannot converge
        return
    shop.deploy()
    before = task_ids()
    shop.deploy()
    assert task_ids() == before, "a deploy that changed nothing replaced tasks"
    drift = c.get("/swarm.v1/stacks/shop/source")["Drift"]
    assert not drift, drift
    if not (c.old or c.is_upgrading):
        assert "" < c.get("/swarm.v1/stacks/shop")[-1]["Began"] < c.get("/swarm.v1/stacks/shop?stamp=1")["Stamp"]


@step(2)
def scale(c, _shop, _host):
    """By hand, or by the bounds of autoscaling, which stay until the next deploy of the stack."""
    c.stored.replicas = count = c.random.choice([n for n in (2, 3, 4) if n != c.stored.replicas])
    c.stored.is_autoscaled |= c.number % 2 == 0
    if c.stored.is_autoscaled:
        c.swarm("service", "update", "--autoscale-min", count, "--autoscale-max", count, "--autoscale-memory", "8g",
                "shop_web")
    else:
        c.swarm("service", "scale", f"shop_web={count}")


@step(1, when(lambda c: not c.off and not c.old and not c.stored.has_peer))
def stable_peer(c, shop, _host):
    """Adds a service that has affinity rules and reads a node label. Its address is checked after each later step."""
    c.stored.has_peer = True
    shop.deploy()


@step(4, when(lambda c: not c.off and not c.stored.has_ledger))
def sole_writer(c, shop, _host):
    """Adds a service of one task that writes to shared storage. No later step may give it a second writer."""
    c.stored.has_ledger = True
    shop.deploy()


@step(1, when(lambda c: not (c.old or c.off or c.paused)))
def readiness(c, shop, _host):
    """Gives web a readiness check, which stays. One task fails it for a while, and is not replaced."""
    def unready():
        return [task["ID"] for task in tasks_of(c.lab, c.a_manager(), "shop_web")
                if "not-ready" in task["Status"].get("Causes", {})]
    c.stored.has_readiness = True
    shop.deploy()
    task = tasks_of(c.lab, c.a_manager(), "shop_web")[0]["ID"]
    c.swarm("exec", task, "touch", "/unready")
    c.wait(lambda: unready() == [task], "the task is not ready")
    c.swarm("exec", task, "rm", "/unready")
    c.wait(lambda: not unready(), "the task is ready again")


@step(1)
def sticky(c, _shop, _host):
    """Has web balanced by client address, or round-robin again."""
    c.stored.is_sticky = not c.stored.is_sticky
    c.swarm("service", "update", "--balance", "client-ip" if c.stored.is_sticky else "round-robin", "shop_web")


@step(2)
def rotate_secret(c, _shop, _host):
    c.stored.secret = f"step-{c.number}:{c.stored.secret.split(':')[1]}"
    c.swarm("secret", "set", SECRET, "-", stdin=c.stored.secret)


@step(1, lambda c: [host for host in c.up if host not in c.old])
def multi_platform_image(c, _shop, host):
    """Replaces the image of the last such step on the host, which must still have all its platforms."""
    def platforms():
        return [[m["ImageData"]["Platform"]["architecture"] for m in image["Manifests"] if m["Available"]]
                for image in c.get("/images/json?manifests=1", host) if "multi:1" in image["RepoTags"]]

    names = ["amd64", "arm64"]
    if platforms():
        assert platforms() == [names]
        c.on(host, "rmi", "multi:1")
    index = Index({name: Image(tar(("step", f"{c.number} {name}")), architecture=name) for name in names})
    assert c.lab.api(host).post("/images/load", index.oci_archive("multi:1")).status == 200
    assert platforms() == [names]


@step(2)
def job(c, shop, _host):
    c.swarm("service", "create", "--name", "job", "--mode", "replicated-job", "--replicas", 2, "--restart-condition",
            "none", "--secret", SECRET, "--network", "shop_default", shop.image, "cat", f"/run/secrets/{SECRET}")
    printed = c.swarm("service", "logs", "--raw", "job")
    assert printed.count(c.stored.secret) == 2, f"two runs printed {printed!r}"
    c.swarm("service", "rm", "job")


@step(1, lambda c: sorted(set(c.up) - c.old) if not c.off else [])
def held_index(c, _shop, host):
    """Runs an index that only this host has loaded. It is the same each time, so copies of it may be left."""
    def kept():
        """the keepers have both platforms"""
        image = next(image for image in c.get("/swarm.v1/images") if image["Id"] == index.id)
        whole = [node for node in image["Nodes"] if node["Kept"] and len(node["Platforms"]) == 2]
        return len(whole) >= image["Held"]["CopiesWanted"]
    index, tag = busybox_index(1, "riscv64", "amd64"), "127.0.0.1:1/multi:1"  # nothing listens there
    assert list(c.lab.docker_py(host).load_image(index.oci_archive(tag)))
    c.wait(lambda: any(tag in image["RepoTags"] for image in c.get("/swarm.v1/images")), "the leader knows the index")
    c.swarm("service", "create", "--name", "multi", "--mode", "global-job", tag, "cat", "/version")
    assert set(c.swarm("service", "logs", "--raw", "multi").splitlines()) == {"1 amd64"}
    c.wait(kept)
    c.swarm("service", "rm", "multi")


@step(1)
def scheduled_job(c, shop, _host):
    name = f"dump-{c.number}"
    c.swarm("service", "create", "--name", name, "--schedule", "0 0 29 2 */7", "--schedule-timezone", "Europe/Berlin",
            shop.image, "echo", name)
    c.swarm("job", "pause", name)
    assert c.swarm("job", "run", name) == name
    for old in c.stored.jobs:
        c.swarm("service", "rm", old)
    c.stored.jobs = (name,)


@step(2)
def logs_and_exec(c, _shop, _host):
    printed = c.attempt(c.a_manager(), "service", "logs", "--raw", "shop_web")
    assert printed.stdout.count(f"started {c.stored.version}\n") >= c.stored.replicas, printed
    assert printed.returncode == 0 or c.off, printed
    for slot in {task["Slot"] for task in tasks_of(c.lab, c.a_manager(), "shop_web")}:
        assert c.swarm("exec", f"shop_web.{slot}", "cat", f"/run/secrets/{SECRET}") == c.stored.secret


@step(2, lambda c: [] if c.old or c.off else c.up)
def kept_log(c, shop, host):
    """Every manager finds the line of a task that the swarm has forgotten. Earlier services had the same name."""
    c.swarm("service", "create", "--name", "brief", "--constraint", f"node.id=={c.ids[host]}", "--stop-signal", "KILL",
            shop.image, "sh", "-c", f"echo other; echo error {c.number}; exec sleep 1000")
    c.wait(lambda: "error" in c.swarm("service", "logs", "brief"), "the task has written")
    c.swarm("service", "scale", "--detach", "brief=0")
    c.wait(lambda: not tasks_of(c.lab, c.a_manager(), "brief", desired=None), "the task is forgotten")
    for manager in c.up_managers:
        assert c.on(manager, "service", "logs", "--raw", "--grep", "error", "brief") == f"error {c.number}"
    c.swarm("service", "rm", "brief")


@step(2)
def route(c, _shop, _host):
    """Gives web a route, another in its place, or none. Its published port must not notice."""
    old = c.stored.route
    unguard = ("--label-rm", WEB_CLIENTS_LABEL) if c.stored.route_options else ()
    c.stored.route_options = ""
    c.stored.route = "" if old and c.random.random() < 0.3 else f"step-{c.number}.shop.test"
    c.swarm("service", "update", *unguard, *(("--route-rm", old) if old else ()),
            *(("--route-add", f"{c.stored.route},tls=local") if c.stored.route else ()), "shop_web")


@step(2, when(lambda c: c.stored.route and not c.stored.route_options and not c.off and not c.old))
def route_password(c, _shop, _host):
    """From now on, the route admits only the user in web's current secret."""
    c.stored.route_options = f",basic-auth={SECRET},hsts,compress"
    c.swarm("service", "update", "--route-add", f"{c.stored.route},tls=local{c.stored.route_options}",
            "--label-add", f"{WEB_CLIENTS_LABEL}=0.0.0.0/0", "shop_web")


@step(1, lambda c: c.up if c.stored.route and not c.old else [])
def find_request(c, _shop, host):
    """A host's access log has a request, also after its swarmd has restarted."""
    name, since = c.stored.route, f"--since={time.time():.3f}"

    def is_found():
        """the request is in the access log"""
        return f"{name}/{c.number}" in c.swarm("route", "logs", since, "--format={{.URL}}", "shop_web").split()

    c.lab.exec(host, "curl", "-sSk", "--noproxy", "*", "-m5", "--resolve", f"{name}:443:127.0.0.1",
               f"https://{name}/{c.number}")
    c.wait(is_found)
    c.restart_swarmd(host)
    c.wait(is_found)


@step(2, lambda c: c.up if c.stored.route and not c.old else [])
def trust_balancer(c, _shop, host):
    c.swarm("node", "update", "--label-add", f"swarm.proxy.protocol={BALANCER}", c.ids[host])
    c.stored.behind_balancer += (c.ids[host],)


@step(1, when(lambda c: not c.off and not c.old))
def console(c, _shop, _host):
    c.stored.console = "" if c.stored.console else f"step-{c.number}.console.test"
    c.swarm("console", *(("enable", f"{c.stored.console},tls=local") if c.stored.console else ("disable",)))


@step(1, when(lambda c: not c.off and not c.old))
def api_port(c, _shop, _host):
    c.stored.api_port = 0 if c.stored.api_port else 8376
    c.swarm("api", *(("enable", "--port", str(c.stored.api_port)) if c.stored.api_port else ("disable",)))


# ---- Volumes


@step(1, when(lambda c: not c.off and not c.old))
def restart_member(c, _shop, _host):
    """The database has a volume of its own, so its next task inherits its address."""
    def addresses():
        return [n["Addresses"] for task in tasks_of(c.lab, c.a_manager(), "shop_db")
                for n in task["NetworksAttachments"] if n["Network"]["Spec"]["Name"] != "ingress"]
    before = addresses()
    c.swarm("service", "update", "--force", "shop_db")
    assert before and addresses() == before


@step(2, when(lambda c: not c.off and not c.old))
def rename_database(c, shop, _host):
    """Renames its service, and back. Beside the old service, the new one is refused."""
    beside = json.loads(shop.with_database_renamed())
    del beside["services"]["database"]["ports"]  # or the port would be refused first
    c.wait(lambda: "second server" in c.attempt(c.a_manager(), "stack", "plan", "-c", "-", "shop",
                                                stdin=json.dumps(beside)).stderr, "a second server is refused")
    c.swarm("stack", "deploy", "--prune", "-c", "-", "shop", stdin=shop.with_database_renamed())
    shop.deploy()


@step(2, lambda c: c.up)
def move_volume(c, shop, host):
    source = shop.database_host()
    if source in c.off:
        return
    target = host if host != source else c.random.choice([other for other in c.up if other != source])
    c.swarm("volume", "move", VOLUME, c.ids[target])
    assert shop.database_host() == target


@step(3, lambda c: c.up)
def drain(c, _shop, host):
    c.set_availability(host, "drain", "--wait")
    assert c.get("/containers/json", host) == [], f"containers run on {host} after its drain"
    c.set_availability(host, "active")


@step(2, lambda c: c.up)
def restore_volume(c, shop, host):
    """Backs the database up while it is stopped, and restores it: in place, or on another node."""
    source, archive = shop.database_host(), f"{c.lab.dir}/volume.tar"
    if source in c.off:
        return
    c.swarm("service", "scale", "shop_db=0")
    c.swarm("volume", "backup", VOLUME, "-o", archive)
    c.swarm("volume", "restore", "--force", "--node", c.ids[host], VOLUME, archive)
    if host != source:
        c.swarm("volume", "release", "--to", c.ids[host], VOLUME)
    c.swarm("service", "scale", "shop_db=1")
    assert shop.database_host() == host
    if host != source:
        c.discard("volume", "--node", c.ids[source], VOLUME)
    for row in shop.copies():  # a node with a standby of other data takes no new one
        if row["State"] == "standby" and not row["Standby"]["IsRenewed"]:
            c.lab.api(c.a_manager()).delete(f"/swarm.v1/volumes/{VOLUME}?node={row['NodeID']}&standby=1&discard=1")


@step(2, when(lambda c: not c.off))
def standby(c, shop, _host):
    """Gives the database a standby. If it has one, goes on with that once it has the last row, and wants no more."""
    c.stored.has_standby = not c.stored.has_standby
    if c.stored.has_standby:
        c.swarm("service", "update", "-d", "--label-add", f"{STANDBY_LABEL}={STANDBY_INTERVAL}", "shop_db")
        if not c.release:
            unaware = shop.file_without_standby()
            c.wait(lambda: "set by hand" in c.attempt(c.a_manager(), "stack", "plan", "-c", "-", "shop",
                                                      stdin=unaware).stderr, "a file without the standby is refused")
        return
    source = shop.database_host()
    c.swarm("service", "scale", "shop_db=0")
    c.wait(lambda: not any(row["Users"] for row in shop.copies()), "the database has stopped")
    target = shop.await_standby()
    c.swarm("service", "update", "-d", "--label-rm", STANDBY_LABEL, "shop_db")
    c.swarm("volume", "release", "--standby", "--to", c.ids[target], VOLUME)
    c.swarm("service", "scale", "shop_db=1")
    assert shop.database_host() == target

    def losses():
        return [row for row in c.get("/swarm.v1/timeline?limit=1")["Open"]
                if row["Kind"] == "data-loss" and f"on node {source}:" in row["Message"]]
    if not c.release:
        c.wait(losses, "the loss is an open incident")
        c.swarm("volume", "settle", VOLUME)
        c.wait(lambda: not losses(), "the loss is settled")
    c.discard("volume", "--node", c.ids[source], VOLUME)


@step(2)
def prune_volumes(c, shop, _host):
    for host in set(c.up) - c.old:
        c.on(host, "volume", "prune", "--all", "--force", "--filter", "label=com.docker.stack.namespace=shop")
    if c.off:  # it may keep or miss copies now, and say so
        c.attempt(c.a_manager(), "volume", "prune", "--superseded", "--force")
        return
    c.swarm("volume", "prune", "--superseded", "--force")
    c.wait(lambda: all(row["State"] != "superseded" or row.get("IsLastCopy") for row in shop.copies()
                       if row["NodeState"] == "ready"),
           "no superseded copy is listed, except those that the current copy does not descend from")


# ---- Plugins


@step(2, lambda c: sorted(set(c.up) - c.old))
def plugin(c, shop, host):
    """Installs a log plugin, or upgrades the one that the host's disk has had since an earlier step."""
    lines = c.disk(host) / "data/lines"
    remote = push(c.lab, log_plugin(str(c.number)), f"logger{c.number}")
    if lines.exists():
        assert c.on(host, "plugin", "ls", "--format", "{{.Name}} {{.Enabled}}") == "logger:latest true"
        c.on(host, "plugin", "disable", "logger")
        c.on(host, "plugin", "upgrade", "--grant-all-permissions", "logger", remote)
        c.on(host, "plugin", "enable", "logger")
    else:
        c.on(host, "plugin", "install", "--grant-all-permissions", "--alias", "logger", remote, "NAME=lines",
             f"out.source={c.lab.dir}/{host}/data")
    c.on(host, "run", "--rm", "--log-driver", "logger", "--entrypoint", "echo", shop.image, f"step {c.number}")
    c.wait(lambda: f'"step {c.number}"' in lines.read_text().partition(f'"started": "{c.number}"')[2],
           "the new version of the plugin receives the line")
    c.lab.exec(host, "sync", f"{c.lab.dir}/{host}/data/lines")  # the next such step needs it, also after a power cut


# ---- Keys and tokens


@step(2)
def api_token(c, _shop, _host):
    c.create_token()
    if len(c.stored.tokens) > 2:
        c.swarm("token", "revoke", c.stored.tokens[0][0])
        c.stored.tokens = c.stored.tokens[1:]


@step(1, when(lambda c: not c.is_upgrading))
def revoke_person(c, _shop, _host):
    """The holder of the oldest token, whose use the checks have had recorded."""
    c.create_token()
    name = c.stored.tokens[0][0]
    assert f"Revoked token {name}" in c.swarm("person", "revoke", name)
    for old in c.stored.blocked:
        c.swarm("person", "readmit", old)
    c.stored.tokens, c.stored.blocked = c.stored.tokens[1:], (name,)


@step(1)
def alert_receiver(c, _shop, _host):
    c.receiver = c.receiver or Receiver(c.lab)
    name = f"hook-{c.number}"
    c.swarm("alert", "add", "--name", name, f"{c.receiver.url}/{name}")
    assert c.receiver.alerts(kind="test", subject=name)
    for old in c.stored.receivers:
        before = len(c.receiver.accepted)
        c.swarm("alert", "test", old)
        assert f"/{old}" in [request.path for request in c.receiver.accepted[before:]]
        c.swarm("alert", "rm", old)
    c.stored.receivers = (name,)


@step(1)
def certificate(c, _shop, _host):
    """A secret has the local CA issue one, and one of the user's own replaces the last."""
    name, path = f"cert-{c.number}", f"{c.lab.dir}/own"
    c.swarm("secret", "create", "--driver", f"certificate:{name}.test", name)
    c.stored.local_ca = c.get("/swarm.v1/certificates")["LocalCA"]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=walk", "-addext",
                    f"subjectAltName=DNS:{name}.test", "-out", f"{path}.crt", "-keyout", f"{path}.key"],
                   check=True, capture_output=True)
    c.swarm("certificate", "add", name, f"{path}.crt", f"{path}.key")
    c.wait(lambda: name in [row["Own"] for row in c.get("/swarm.v1/certificates")["Certificates"]], "it is in use")
    c.swarm("secret", "rm", name)
    for old in c.stored.certificates:
        c.swarm("certificate", "rm", "--force", old)
    c.stored.certificates = (name,)
    if not c.off and not c.old:  # ordering is off, so the next secret has the local CA's stand-in
        c.stored.private_directory = "" if c.stored.private_directory else f"https://127.0.0.1:1/{name}"
        c.swarm("certificate", "acme", "--directory", "off", "--private-directory", c.stored.private_directory)


@step(1)
def upgrade_command(c, _shop, _host):
    """The lab's hosts run from a build directory, so `swarm upgrade` can only name them. Its record stays."""
    api = c.lab.api(c.a_manager())
    begun = api.post("/swarm.v1/upgrade", {"Image": "sha256:" + "0" * 64})
    if begun.status != 201:
        assert "no quorum" in begun.json["message"], begun.json
        return
    c.stored.upgrade = begun.json["ID"]
    c.wait(lambda: {node["Hostname"] for node in c.get("/swarm.v1/upgrade")["Nodes"]
                    if node["State"] == "manual"} >= set(c.up), "every host that is up is named")
    c.swarm("upgrade", "--cancel")


@step(1, lambda c: c.up if not c.old else [])
def image_policy(c, _shop, host):
    """Trusts a new Sigstore in place of the last one, and attaches a keyless signature that it has made."""
    sigstore, image = Sigstore(), c.lab.image(f"signed:{c.number}", f"/step={c.number}")
    rule = {"repositories": image.rpartition(":")[0], "keyless": {"issuer": GITHUB, "identity": WORKFLOW}}
    c.swarm("trust", "set", "-", stdin=json.dumps({"trusted_root": sigstore.trusted_root(), "rules": [rule]}))
    for unsigned in filter(None, (image, c.stored.signed_image)):
        assert c.attempt(c.a_manager(), "trust", "check", unsigned).returncode == 5
    payload, bundle = pathlib.Path(c.lab.dir, "payload.json"), pathlib.Path(c.lab.dir, "bundle.json")
    payload.write_text(c.swarm("trust", "payload", image))
    bundle.write_text(json.dumps(sigstore.blob_bundle(payload.read_bytes())))
    c.stored.signed_image = c.swarm("trust", "attach", payload, bundle)
    assert c.on(host, "run", "--rm", image, "cat", "/step") == str(c.number)


@step(1)
def rotate_join_token(c, _shop, _host):
    role = c.random.choice(["worker", "manager"])
    c.stale_join_token = c.swarm("join-token", "-q", role)
    assert c.swarm("join-token", "-q", "--rotate", role) != c.stale_join_token


@step(3)
def rotate_root(c, _shop, _host):
    c.stored.root = c.number
    listed = {node["ID"] for node in c.get("/nodes")}  # a restored swarm lacks those that joined after its backup
    if any(c.ids[host] in listed for host in c.off):
        c.swarm("ca", "--rotate", "--detach")
        c.is_rotating = True
        return
    c.under_other_root |= c.off
    before = c.swarm("ca")
    c.swarm("ca", "--rotate")
    assert c.swarm("ca") != before
    c.await_rotation()


@step(1, when(lambda c: not c.old and not c.off))  # it would wait for a host that is off
def rotate_keys(c, _shop, _host):
    c.stored.root = c.number
    before = c.swarm("ca")
    c.swarm("rotate-keys", "--force", "--restart")
    assert c.swarm("ca") != before and c.get("/swarm.v1/key-rotation")["Stage"] == "none"
    if c.stored.unlock_key:
        c.stored.unlock_key = c.swarm("unlock-key", "-q")
    if c.stored.local_ca:
        c.stored.local_ca = c.get("/swarm.v1/certificates")["LocalCA"]
    c.await_rotation()


@step(1, when(lambda c: not c.old and not c.off))  # every path is tried first
def encryption(c, _shop, _host):
    """Turns it on or off. On a kernel without WireGuard it is refused, and must stay off."""
    done = c.lab.swarm(c.a_manager(), "network", "encryption", "off" if c.stored.is_encrypted else "on", check=False)
    if pathlib.Path("/sys/module/wireguard").exists():
        assert done.returncode == 0, done.stderr
        c.stored.is_encrypted = not c.stored.is_encrypted
    else:
        assert done.returncode != 0 and "WireGuard" in done.stderr, done.stderr


@step(3)
def autolock(c, _shop, _host):
    """Turns it on; if it is on, rotates the key or turns it off."""
    def lock_changes(host):
        log = pathlib.Path(c.lab.dir, host, "daemon.log").read_bytes()
        return log.count(b"locked with a new unlock key") + log.count(b"autolock is off")
    before, changes = c.stored.unlock_key, {host: lock_changes(host) for host in c.up_managers}
    if before and c.random.random() < 0.5:
        c.swarm("update", "--autolock=false")
        c.stored.unlock_key = ""
    else:
        c.swarm(*(("unlock-key", "--rotate") if before else ("update", "--autolock=true")))
        c.stored.unlock_key = c.swarm("unlock-key", "-q")
        assert c.stored.unlock_key not in ("", before)
    c.wait(lambda: all(lock_changes(host) > n for host, n in changes.items()), "every manager has followed")

"""What must hold after every step."""
import collections
import contextlib
import http.client
import json
import pathlib
import re
import time

from cluster import BALANCER, HISTORY_STEP_S, Fault, seconds, side_by_side
from lib import writers
from lib.bearer import Port
from lib.networks import VERIFY
from workload import SECRET, STANDBY_REST_S, WEB_PORT

SERVICE_NAME = "com.docker.swarm.service.name"
# The walk itself sends only SIGKILL and SIGTERM. TSan sees neither openat() nor libuv's close, which is a raw system
# call. It therefore takes a descriptor's number that was reused for one descriptor, and reports a race on it.
# Nor does it see the atomic flag with which libcrypto publishes the key identifier of a shared root certificate.
CRASH = re.compile(r"(ERROR|FATAL): \w+Sanitizer|Sanitizer(: CHECK| has encountered)|runtime error: "
                   r"|Assertion .* failed|was killed by signal (?!9\b|15\b)"
                   r"|WARNING: ThreadSanitizer(?s:(?!Location is file descriptor|#2 ASN1_STRING_cmp <null> \(libcrypto"
                   r"|WARNING: Thread).)*?SUMMARY: Thread")
REPORT_BYTES_MAX = 1 << 16


def check_all(c, shop, writer):
    """First waits for the swarm to settle. The checks that follow run side by side."""
    def settled():
        """every task runs in a container, and every node verifies its networks"""
        containers = running_containers(c, has_database, shop.project)
        verify_networks(c)  # needs a session with each node, which a new leader lacks although it lists them as ready
        return containers
    c.await_roles()
    has_database = not c.off or shop.database_host() not in c.off
    containers = c.wait(settled)
    c.is_upgrading &= bool(c.old or c.off & c.managers)
    checks = [lambda: check_secret(c, containers), lambda: check_mesh(c), lambda: check_tokens(c),
              lambda: check_audit(c), lambda: check_records(c), lambda: check_history(c), lambda: check_timeline(c),
              lambda: c.stored.has_standby and not c.off and shop.await_standby(),
              lambda: check_doctor(c, shop, has_database), lambda: c.stored.has_peer and check_peer(c),
              lambda: check_one_writer(c, shop), shop.project.check,
              writer.check_rows if has_database else writer.check_not_empty]
    side_by_side(lambda check: check(), checks)


def running_containers(c, has_database, project):
    """(host, container ID, service) of each container, once they are those that the manager calls running."""
    wanted = collections.Counter(shop_web=c.stored.replicas, shop_db=int(has_database),
                                 shop_ledger=int(c.stored.has_ledger),
                                 shop_peer=int(c.stored.has_peer), shop_agent=len(c.up) * c.stored.has_agent)
    names = {service["ID"]: service["Spec"]["Name"] for service in c.get("/services")}
    hosts = {c.ids[host]: host for host in c.up}
    shown, unsettled, addresses = set(), [], {}
    for task in c.get("/tasks"):
        name, status = names.get(task["ServiceID"]), task["Status"]
        if task.get("NodeID") in hosts and status["State"] == "running":
            shown.add((hosts[task["NodeID"]], status["ContainerStatus"]["ContainerID"], name))
            addresses[status["ContainerStatus"]["ContainerID"]] = {
                each["Addresses"][0].split("/")[0] for each in task.get("NetworksAttachments", [])}
            assert task["DesiredState"] == "running", f"a task of {name} on {hosts[task['NodeID']]} has not stopped"
            if name == "shop_web":
                assert task["Spec"]["ContainerSpec"]["Env"] == [f"VERSION={c.stored.version}"], task
        elif task["DesiredState"] in ("ready", "running"):
            unsettled.append((name, hosts.get(task.get("NodeID")), status))
    counted = collections.Counter(name for _, _, name in shown)
    for service, replicas in project.replicas().items():  # a task waits for a host that is off with its files
        name = f"{c.stored.project}_{service}"
        wanted[name] = min(counted[name], replicas) if any(map(project.has_files_on, c.off)) else replicas
    assert counted == +wanted, f"running: {dict(counted)}, wanted: {dict(wanted)}, waiting: {unsettled}"
    listed = [(host, container) for host in c.up for container in c.get("/containers/json", host)]
    found = {(host, container["Id"], container["Labels"].get(SERVICE_NAME)) for host, container in listed}
    assert found == shown, f"tasks without a container: {shown - found}; containers without a task: {found - shown}"
    for host, container in listed:
        has = {each["IPAddress"] for each in container["NetworkSettings"]["Networks"].values()}
        recorded = addresses[container["Id"]]
        assert recorded <= has, f"{container['Names']} on {host} has {has}, and the manager says {recorded}"
    return found


def verify_networks(c):
    """`net verify` repairs what it finds, so a difference is never asked about twice."""
    answers = [answer for answer in c.get(VERIFY)["Answers"] if answer["NodeID"] in map(c.ids.get, c.up)]
    if different := [answer for answer in answers if answer["Rows"]]:
        raise Fault(f"net verify found differences: {different}")
    assert not [answer for answer in answers if answer["Error"]], answers
    assert {answer["Hostname"] for answer in answers} == set(c.up), answers


def check_secret(c, containers):
    for host, container, service in containers:
        if service == "shop_web":
            pid = c.get(f"/containers/{container}/json", host)["State"]["Pid"]
            path = pathlib.Path(f"/proc/{c.lab.init_pid(host)}/root/proc/{pid}/root/run/secrets/{SECRET}")
            assert path.read_text() == c.stored.secret, f"{host}: {path.read_text()!r} for {c.stored.secret!r}"


def check_peer(c):
    service = c.get("/services/shop_peer")
    [slot] = service["SlotAddresses"]
    if c.stored.peer_address[0] != service["ID"]:
        c.stored.peer_address = (service["ID"], slot["Addr"])
    assert slot["Addr"] == c.stored.peer_address[1], f"{slot} for {c.stored.peer_address[1]}"


def check_one_writer(c, shop):
    before = len(writers.stamps(shop.shared))
    if c.stored.has_ledger:
        c.wait(lambda: len(writers.stamps(shop.shared)) > before, "shop_ledger writes")
    overlap_s = writers.overlap_s(writers.stamps(shop.shared))
    assert not overlap_s, f"a task of shop_ledger wrote for {overlap_s:.1f} s after its successor had begun"


def check_mesh(c):
    def server_behind(host):
        with contextlib.closing(http.client.HTTPConnection(c.address(host), WEB_PORT, timeout=2)) as connection:
            connection.request("GET", "/0", headers={"Connection": "close"})
            return connection.getresponse().read().split()[0]

    def reaches_all(host):
        servers = set()
        for _ in range(20 * c.stored.replicas):  # the load shares the load balancer's turns
            servers.add(server_behind(host))
            if len(servers) == c.stored.replicas:
                return True
        return False
    if c.stored.is_sticky:
        c.wait(lambda: len({server_behind(host) for host in c.up for _ in range(c.stored.replicas)}) == 1,
               "the published ports of all hosts route this client to one replica")
        return
    for host in c.up:
        c.wait(lambda: reaches_all(host), f"the published port of {host} routes to every replica")


def check_tokens(c):
    """The valid tokens, and the last ones that were revoked, on every manager's TLS port."""
    valid = [token for _, token in c.stored.tokens]
    revoked = [token for token in c.issued_tokens if token not in valid][-2:]
    root = c.get("/swarm")["TLSInfo"]["TrustRoot"]
    for host in c.up_managers:
        with contextlib.closing(Port(c.lab, host, root)) as port:
            def is_right():
                statuses = [port.ask(token, "GET", "/secrets").status for token in valid + revoked]
                assert statuses == [200] * len(valid) + [401] * len(revoked), f"{len(valid)} are valid: {statuses}"
                for name, token in c.stored.tokens:
                    builds = port.ask(token, "GET", "/swarm.v1/whoami").json.get("Build", False)
                    assert builds == name.startswith("builder"), name
                return True
            c.wait(is_right, f"{host} accepts the valid tokens and no others")


def check_records(c):
    def are_kept():
        """the swarm has its receivers, scheduled jobs, last upgrade, off-site schedule and compose file"""
        assert tuple(row["Name"] for row in c.get("/swarm.v1/alerts")["Receivers"]) == c.stored.receivers
        assert c.old or tuple(row["Name"] for row in c.get("/swarm.v1/people")["Blocked"]) == c.stored.blocked
        assert c.old or c.get("/swarm.v1/network-encryption")["Enabled"] == c.stored.is_encrypted
        certificates = c.get("/swarm.v1/certificates")
        assert tuple(row["Name"] for row in certificates["Own"]) == c.stored.certificates
        assert c.stored.local_ca in ("", certificates["LocalCA"])
        assert certificates["ACME"].get("PrivateDirectory", "") == c.stored.private_directory
        assert [(job["Name"], job["State"], job["LastRun"]["Number"], job["LastRun"]["Result"])
                for job in c.get("/swarm.v1/jobs")] == [(name, "paused", 1, "succeeded") for name in c.stored.jobs]
        assert c.get("/swarm.v1/upgrade").get("ID", "") == c.stored.upgrade
        reboot = {} if c.old else c.get("/swarm.v1/reboot")
        assert reboot.get("ID", "") == c.stored.reboot and reboot.get("State") != "running", reboot
        assert c.get("/swarm.v1/backups/offsite").get("Repository", "") == c.stored.repository
        assert c.get("/swarm.v1/backups/offsite").get("Cron", "") == c.stored.backup_cron
        assert c.get("/services/shop_web").get("Autoscale", {}).get("Max") == (
            c.stored.replicas if c.stored.is_autoscaled else None)
        assert c.get("/swarm")["Spec"]["Labels"].get("swarm.name", "") == c.stored.name
        if c.stored.signed_image:
            c.swarm("trust", "check", c.stored.signed_image)
        if c.stored.compose:
            file, = c.get("/swarm.v1/stacks/shop/source")["Source"]["ComposeFiles"]
            assert json.loads(file["Text"]) == c.stored.compose
        return True

    def is_routed():
        """the swarm has web's route, if any, and every host that is up serves it and the console"""
        name = c.stored.route
        assert [row["Name"] for row in c.get("/swarm.v1/routes")["Routes"]] == ([name] if name else [])
        for host in c.up if name else ():
            curl = ("curl", "-sSk", "--noproxy", "*", "-m", "5", "--resolve", f"{name}:443:127.0.0.1",
                    f"https://{name}/")
            c.lab.exec(host, *curl, "--fail", "--user", c.stored.secret.split(":")[0] + ":pw")
            if c.ids[host] in c.stored.behind_balancer:
                c.lab.exec(host, *curl, "--interface", BALANCER, "--haproxy-protocol")
            if c.stored.route_options:
                assert c.lab.exec(host, *curl, "--write-out", "%{http_code}").stdout == "401"
        for host in set(c.up) - c.old if c.stored.console else ():
            c.lab.exec(host, "curl", "-fsSk", "--noproxy", "*", "-m", "5", "--resolve",
                       f"{c.stored.console}:443:127.0.0.1", f"https://{c.stored.console}/swarm.v1/console/sign-in")
        return True

    def serve_the_api():
        """the API's port is open on the managers and nowhere else, or it is closed"""
        listening = {host for host in c.up if c.lab.exec(host, "ss", "-Hltn", "sport = :8376").stdout}
        return listening == (set(c.up_managers) if c.stored.api_port else set())
    c.wait(are_kept)
    c.wait(is_routed)
    c.wait(serve_the_api)


def check_audit(c):
    """Each manager's copy is whole, and continues what the trail was one step ago."""
    def has_anchor(host):
        return all(chain["Head"]["Seq"] >= anchor["Chains"][name]["Head"]["Seq"]
                   for name, chain in c.get("/swarm.v1/audit/head", host)["Chains"].items())
    anchor = json.loads(c.stored.anchor)
    for host in c.up_managers:
        c.wait(lambda: has_anchor(host), f"the audit trail of {host} is as long as it was")
        c.on(host, "audit", "verify", "--anchor", "-", stdin=c.stored.anchor)
    c.stored.anchor = json.dumps(c.get("/swarm.v1/audit/head")) + "\n"


def check_history(c):
    """A sample that every manager had is still there, also on those that are new or restored."""
    def sampled(host):
        found = c.get("/swarm.v1/stacks/shop/samples?since=45m", host)
        return {at for at, wanted in zip(found["Times"], found["DesiredTasks"])
                if wanted is not None and found["StepSeconds"] == HISTORY_STEP_S}
    if c.stored.sampled_at > time.time() - 30 * 60:  # with this step, older ones are condensed
        for host in c.up_managers:
            c.wait(lambda: c.stored.sampled_at in sampled(host), f"{host} has the sample of {c.stored.sampled_at}")
    if not c.managers & c.off:
        everywhere = set.intersection(*map(sampled, c.up_managers))
        c.stored.sampled_at = max(everywhere, default=c.stored.sampled_at)


def check_timeline(c):
    """Each manager has all that the timeline had one step ago, the last rolling update, and no deploy twice."""
    def entries_of(host):
        entries = c.get("/swarm.v1/timeline", host)["Entries"]
        deploys = [(entry["ServiceID"], entry["Time"]) for entry in entries if entry["Kind"] == "deploy"]
        assert len(deploys) == len(set(deploys)), entries
        assert max((seconds(at) for _, at in deploys), default=0) >= c.stored.deployed_s, entries
        return frozenset((entry["Number"], entry["Kind"], entry["Time"]) for entry in entries)

    def continues(host):
        entries = entries_of(host)
        oldest = min(entries, default=(0,))[0]  # a page has the newest 1,000
        lost = {entry for entry in c.stored.timeline - entries if entry[0] >= oldest}
        assert not lost, sorted(lost)
        return [entries]
    hosts = [host for host in c.up_managers if host not in c.old]
    seen = [c.wait(lambda h=host: continues(h), f"the timeline of {host} has lost nothing")[0] for host in hosts]
    c.stored.timeline = frozenset.intersection(*seen) if seen else c.stored.timeline


def check_doctor(c, shop, has_database):
    def is_explained(finding):
        text = f"{finding['Node']} {finding['Message']}"
        if finding["Check"] == "standby" and c.off:
            return True
        if any(map(shop.project.has_files_on, c.off)) and f"{c.stored.project}_" in text:
            return True
        return any(host in text or c.ids[host] in text for host in c.off) or (
            not has_database and ("shop_db" in text or finding["Check"] == "images"))

    def is_right():
        """doctor has an error for each host that is off, and no other"""
        done = c.attempt(c.a_manager(), "doctor", "--json")
        errors = [finding for finding in json.loads(done.stdout)["Findings"] if finding["Level"] == "error"]
        if errors and not c.off:
            c.note(f"  doctor: {errors}")
        listed = {node["ID"] for node in c.get("/nodes")}  # a restored swarm lacks those that joined after its backup
        missed = {host for host in c.off if c.ids[host] in listed} - {error["Node"] for error in errors}
        assert all(map(is_explained, errors)) and not missed, errors
        assert done.returncode == bool(errors), done
        return True
    c.wait(is_right, extra_s=STANDBY_REST_S if c.stored.has_standby else 0)


class Logs:
    """Finds crashes and sanitizer reports. swarmd restarts a manager that crashes, so nothing else may show them."""

    def __init__(self, lab):
        self._lab = lab
        self._offsets = collections.Counter()

    def paths(self):
        return sorted(pathlib.Path(self._lab.dir).glob("h*/daemon.log"))

    def check(self):
        for path in self.paths():
            with path.open("rb") as log:
                log.seek(max(self._offsets[path] - REPORT_BYTES_MAX, 0))  # a report may have been half written
                text = log.read().decode(errors="replace")
                self._offsets[path] = log.tell()
            if found := CRASH.search(text):
                raise Fault(f"in the log of {path.parent.name}:\n{text[max(found.start() - 300, 0):][:6000]}")

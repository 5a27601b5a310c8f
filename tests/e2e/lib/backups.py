"""What the tests of backups and recovery share."""
import json

from lib.wait import wait_until

PASSPHRASE = "correct horse battery staple"


def write_passphrase(lab, text=PASSPHRASE + "\n", name="passphrase", encoding="utf-8"):
    """A file that every host sees."""
    path = f"{lab.dir}/{name}"
    with open(path, "w", encoding=encoding, newline="") as f:
        f.write(text)
    return path


def nodes(lab, host):
    """{hostname: "Ready Leader"} of the nodes that are not down."""
    rows = [json.loads(line) for line in lab.swarm(host, "node", "ls", "--json").stdout.splitlines()]
    return {row["Hostname"]: f"{row['Status']} {row['ManagerStatus']}".strip()
            for row in rows if row["Status"] != "Down"}


def processes(lab, host, service):
    """The running containers of a service on a host, with their pids: a restart changes these."""
    api = lab.api(host)
    return {(c["Id"], api.get(f"/containers/{c['Id']}/json").json["State"]["Pid"])
            for c in api.get("/containers/json").json if c["Labels"].get("com.docker.swarm.service.name") == service}


def secrets(lab, host):
    return sorted(lab.swarm(host, "secret", "ls", "--format", "{{.Name}}").stdout.split())


def wait_for_end_of_grace(lab, host):
    wait_until(lambda: "just restored" not in json.dumps(lab.api(host).get("/info").json), 30, "the grace period ends")

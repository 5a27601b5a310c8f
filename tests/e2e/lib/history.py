"""What gives a swarm a history: a snapshot, and managers that came later."""
import base64
import glob
import os
from concurrent.futures import ThreadPoolExecutor

from lib.wait import wait_until


def write_until_snapshot(lab, host):
    """Writes and removes configs until the manager on `host` has a snapshot of its log."""
    api, data = lab.api(host), base64.b64encode(os.urandom(450_000)).decode()
    for _ in range(80):
        made = api.post("/configs/create", {"Name": "ballast", "Data": data})
        assert made.status == 201 and api.delete("/configs/ballast").status == 204, made
    wait_until(lambda: glob.glob(f"{lab.dir}/{host}/data/manager/raft/snapshot-*.meta"), 20, "a snapshot")


def managers(lab, host):
    """{hostname: "Leader", "Reachable" or "Unreachable"} as `host` answers; {} if it does not."""
    done = lab.swarm(host, "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}", check=False)
    return dict(row for row in map(str.split, done.stdout.splitlines()) if len(row) == 2)


def wait_for_managers(lab, *hosts):
    """Until these are the managers, and each of them answers. A manager is reachable before it has its vote."""
    def seen_by(host):
        found = managers(lab, host)
        return (set(found) == set(hosts) and "Unreachable" not in found.values()
                and lab.api(host).get("/swarm.v1/quorum").json["Voters"] == (len(hosts) - 1) // 2 * 2 + 1)
    for host in hosts:
        wait_until(lambda: seen_by(host), 30, f"{host} sees the managers {hosts}")


def power_cut(lab, *hosts):
    with ThreadPoolExecutor() as pool:
        list(pool.map(lab.kill, hosts))
        list(pool.map(lab.restart, hosts))

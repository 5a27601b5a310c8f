"""docs/alerts.md: the disks of three managers fill, one after the other."""
import os

import pytest

from lib.lab import Lab
from lib.receiver import PATIENCE_S, Receiver
from lib.services import leader
from lib.wait import wait_until

pytestmark = pytest.mark.long
HOSTS = ("h1", "h2", "h3")
ROOMY_MIB, LOW_MIB = 1000, 50


def leave_free(lab: Lab, host: str, mib: int) -> None:
    """Resizes the host's disk, which is a tmpfs."""
    data = f"{lab.dir}/{host}/data"

    def resize() -> bool:  # fails if the host has written more meanwhile
        disk = os.statvfs(f"/proc/{lab.init_pid(host)}/root{data}")
        size = (disk.f_blocks - disk.f_bfree) * disk.f_frsize + (mib << 20)
        return lab.exec(host, "mount", "-o", f"remount,size={size}", data).returncode == 0
    wait_until(resize, PATIENCE_S)


def test_each_stage_is_reported_and_the_heartbeat_stops(lab: Lab) -> None:
    def heartbeat_error(host: str) -> str:
        receivers = lab.api(host).get("/swarm.v1/alerts").json["Receivers"]
        return next(row["Error"] for row in receivers if row["Type"] == "heartbeat")

    lab.up(3, "--no-daemon")
    for host in HOSTS:
        lab.exec(host, "mount", "-t", "tmpfs", "-o", f"size={ROOMY_MIB}m,mode=755", "small", f"{lab.dir}/{host}/data")
    lab.up(3)
    lab.form_cluster()
    wait_until(lambda: lab.api("h1").get("/swarm.v1/quorum").json["Voters"] == 3, PATIENCE_S, "three voters")
    with Receiver(lab) as receiver:
        lab.swarm("h1", "alert", "add", receiver.url)
        lab.swarm("h1", "alert", "add", "--type", "heartbeat", f"{receiver.url}/ping")
        first = wait_until(lambda: leader(lab, HOSTS), PATIENCE_S, "a leader")
        others = [host for host in HOSTS if host != first]

        leave_free(lab, first, 0)
        receiver.await_alert(kind="disk", status="firing", subject=first, severity="error")
        receiver.await_alert(kind="quorum-at-risk", status="firing")

        for host in others:
            leave_free(lab, host, LOW_MIB)
        summary = receiver.await_alert(kind="store-full", status="firing")["summary"]
        last, second = sorted(others, key=lambda host: f" {host} " not in summary)
        wait_until(lambda: "cannot record" in heartbeat_error(last), PATIENCE_S, "the heartbeat is held back")

        leave_free(lab, second, 0)
        assert f"manager {last} " in receiver.await_alert(kind="quorum-lost", status="firing")["summary"]

        for host in HOSTS:
            leave_free(lab, host, ROOMY_MIB)
        for kind in ("store-full", "quorum-lost", "quorum-at-risk", "disk"):
            receiver.await_alert(kind=kind, status="resolved")
        wait_until(lambda: heartbeat_error(last) == "", PATIENCE_S, "the heartbeat is sent again")

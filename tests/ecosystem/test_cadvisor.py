"""cAdvisor, in a container with the binds of its guide, reports each running container's name and disk use."""
import os
import re
import subprocess

from lib.containers import Boxes
from lib.wait import wait_until
from programs import PATIENCE_S, start_hosts

CADVISOR = os.environ.get("CADVISOR", "")
WRITTEN = 4 << 20
WRITE = f"head -c {WRITTEN} /dev/zero >/written; exec sleep 1000"


def cadvisor_image(lab):
    needed = subprocess.run(["ldd", CADVISOR], capture_output=True, text=True, check=False).stdout
    libraries = re.findall(r"/\S+", needed)
    return lab.image("cadvisor:v1", "/bin/cadvisor=@" + CADVISOR, *(f"{path}=@{path}" for path in libraries))


def test_cadvisor_follows_containers_that_come_and_go(lab):
    image = start_hosts(lab)
    lab.form_cluster(managers=("h1",))
    boxes = Boxes(lab, image)

    def wait_until_reported(written):
        running = {c["Names"][0][1:] for c in lab.api("h1").get("/containers/json").json} - {"cadvisor"}

        def is_reported():
            page = lab.docker("h1", "exec", "cadvisor", "wget", "-qO-", "http://127.0.0.1:8080/metrics").stdout
            used = dict(re.findall(r'^container_fs_usage_bytes{.*[{,]name="([^"]+)".*} (\S+)', page, re.M))
            assert set(used) - {"cadvisor"} == running, used
            assert all(WRITTEN <= float(used[name]) < 1.5 * WRITTEN for name in written), used
            return True
        wait_until(is_reported, PATIENCE_S, interval_s=1)

    lab.docker("h1", "run", "-d", "--name", "before", image, "sh", "-c", WRITE)
    # Without a network, because some builds ask the clouds' metadata services where they run.
    lab.docker("h1", "run", "-d", "--name", "cadvisor", "--network", "none", "-v", "/:/rootfs:ro", "-v", "/sys:/sys:ro",
               "-v", "/var/run/docker.sock:/var/run/docker.sock", "-v", "/var/lib/docker:/var/lib/docker:ro",
               cadvisor_image(lab), "cadvisor", "-logtostderr", "-global_housekeeping_interval=2s")
    wait_until_reported(["before"])

    lab.docker("h1", "run", "-d", "--name", "after", image, "sh", "-c", WRITE)
    boxes.create("app", WRITE, StopGracePeriod=7 * 10**9)  # its successor waits longer than an inspect does
    boxes.wait_running("app")
    lab.swarm("h1", "service", "update", "-q", "--force", "app")
    lab.docker("h1", "kill", "before")
    wait_until_reported([])  # it measures a new container's disk use at once, and then only each minute

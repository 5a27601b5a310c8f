"""RQ workers are in the middle of their jobs when a host returns."""
import pytest

from lib.lab import Lab
from lib.wait import wait_until
from qemu.apt import Apt, cache_lock, run

IMAGE = "10.77.0.250:5000/rq:1"
JOBS = 4
QUEUE = "import redis, rq; queue = rq.Queue(connection=redis.Redis()); "


@pytest.fixture
def lab(tmp_path):
    (tmp_path / "root").mkdir()
    with cache_lock():
        apt = Apt("trixie")
        apt.update()
        apt.unpack_with_dependencies(["base-files", "python3-rq", "redis-server"], tmp_path / "root")
    run("tar", "-cf", tmp_path / "image.tar", "-C", tmp_path / "root", ".")
    lab = Lab()
    try:
        lab.run("registry", "start")
        lab.up(2)
        for host in ("h1", "h2"):
            lab.swarm(host, "import", tmp_path / "image.tar", IMAGE, timeout_s=600)
        lab.form_cluster(["h1"], ["h2"])
        yield lab
    finally:
        lab.down()


def test_a_host_that_returns_interrupts_no_job(lab):
    def create(name, replicas, *command):
        lab.swarm("h1", "service", "create", "--no-resolve-image", "--name", name, "--network", "net", "--replicas",
                  str(replicas), IMAGE, *command)

    def ask(expression):
        return lab.swarm("h1", "exec", "redis.1", "python3", "-c", f"{QUEUE}print({expression})").stdout.strip()

    lab.kill("h2")
    wait_until(lambda: "Down" in lab.swarm("h1", "node", "ls").stdout, 60)
    lab.swarm("h1", "network", "create", "-d", "overlay", "net")
    create("redis", 1, "redis-server", "--protected-mode", "no")
    create("worker", JOBS, "rq", "worker", "--url", "redis://redis")
    ask(f"[queue.enqueue('time.sleep', 120) for _ in range({JOBS})]")
    wait_until(lambda: int(ask("queue.started_job_registry.count")) == JOBS, 90, interval_s=2)

    lab.restart("h2")

    wait_until(lambda: ask("queue.started_job_registry.count") == "0", 240, interval_s=10)
    assert int(ask("queue.finished_job_registry.count")) == JOBS
    assert "worker has 4 of its 4 replicas on h1" in " ".join(lab.swarm("h1", "doctor", check=False).stdout.split())

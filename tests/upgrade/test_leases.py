"""Release 0.4 (RELEASE_0_4_BIN) leases every writable bind mount. An upgrade keeps the lease of shared storage only."""
import os
import pathlib

from lib.programs import BUILT
from lib.storage import kinds, own_dir, shared_dir
from lib.wait import wait_until

HOSTS = ("h1", "h2", "h3")
PATIENCE_S = 60


def test_needless_leases_go_and_no_task_restarts(lab):
    def create(name, source, script):
        lab.swarm("h1", "service", "create", "--name", name, "--mount", f"type=bind,src={source},dst=/d",
                  "--stop-grace-period", "0s", image, "sh", "-c", f"{script}; exec sleep 9999")

    def only(chosen):
        for host in HOSTS:
            lab.swarm("h1", "node", "update", "--availability", "active" if host in chosen else "pause", host)

    def containers():
        return {host: sorted(lab.swarm(host, "ps", "-q").stdout.split()) for host in HOSTS}

    def hosts_with_leases():
        return [host for host in HOSTS if lab.exec(host, "pgrep", "-x", "lease-watchdog", check=False).returncode == 0]

    lab.use_programs(os.environ["RELEASE_0_4_BIN"])
    lab.run("registry", "start")
    lab.up(3)
    lab.form_cluster(["h1"], ["h2", "h3"])
    image = lab.image("box:1")
    srv = {host: own_dir(lab, host, "db", "conf") for host in HOSTS}
    only(["h2"])
    create("db", "/srv/db", "echo row >>/d/rows")
    create("web", "/srv/conf", "true")
    only(["h3"])
    create("nas", shared_dir(lab), "echo row >>/d/rows")
    only(HOSTS)
    log = pathlib.Path(lab.dir, "h1", "daemon.log")
    wait_until(lambda: log.read_text().count("its node enforces it") >= 3 and hosts_with_leases() == ["h2", "h3"],
               PATIENCE_S)
    before = containers()

    lab.use_programs(BUILT)
    for host in ("h2", "h1", "h3"):
        lab.daemon(host, "restart")
    wait_until(lambda: [kinds(lab, name) for name in ("db", "web", "nas")] == [["local"], ["none"], ["shared"]],
               PATIENCE_S)
    wait_until(lambda: hosts_with_leases() == ["h3"], PATIENCE_S)
    assert containers() == before
    lab.swarm("h1", "service", "update", "--force", "db")
    wait_until(lambda: (srv["h2"] / "db/rows").read_text() == "row\n" * 2, PATIENCE_S)

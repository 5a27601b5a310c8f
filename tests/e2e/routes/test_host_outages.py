"""What a load balancer and its visitors see while a host shuts down, is cut off, or has a broken replica."""
import concurrent.futures
import pathlib
import time

import pytest
from lib.haproxy import use_chosen_haproxy
from lib.services import running
from lib.wait import never, wait_until

HOSTS = ("h1", "h2", "h3")
HEALTH = "/.well-known/swarm-health"
PATIENCE_S = 60
# /cgi-bin/row fails without the database, and in a task that has the file /sick.
WEB = r"""mkdir -p /tmp/cgi-bin; cd /tmp; echo hello >index.html
printf '#!/bin/sh\n[ ! -e /sick ] && row=$(timeout 1 wget -qO- db/row) || echo Status: 500 sick\necho; echo $row' \
    >cgi-bin/row
chmod +x cgi-bin/row; exec httpd -f"""
DB = 'trap "echo stop >>/data/row; exit" TERM; httpd -h /data; touch /data/row; sleep 9999 & wait'


def get(lab, host, path=HEALTH, name="shop.test"):
    """Returns the status and the text; 0 without an answer."""
    done = lab.exec(host, "curl", "-sm", 3, "-w", " %{http_code}", "-H", f"Host: {name}", f"http://127.0.0.1{path}",
                    check=False)
    text, _, status = done.stdout.rpartition(" ")
    return int(status or 0), text.strip()


def statuses(lab, host, n):
    done = lab.exec(host, "curl", "-sZ", "--parallel-max", 8, "-m", 5, "-w", "%{stderr}%{http_code}\n",
                    "--no-progress-meter", "-H", "Host: shop.test", f"http://127.0.0.1/cgi-bin/row?[1-{n}]",
                    check=False)
    return done.stderr.split()


def green(lab):
    return [host for host in HOSTS if get(lab, host)[0] == 200]


def host_of_db(lab):
    return lab.swarm("h1", "service", "ps", "--filter=desired-state=running", "--format={{.Node}}", "db").stdout.strip()


def copies(lab):
    return {row["State"]: row for row in lab.api("h1").get("/swarm.v1/volumes/data").json["Volumes"]}


def shut_down(lab, host, check=True):
    return lab.exec(host, "/run/lab-bin/swarmd", "--shutdown", timeout_s=300, check=check)


def await_whole(lab):
    wait_until(lambda: running(lab, "h1", "web") == 3 and running(lab, "h1", "db") == 1 and "standby, " in
               (listed := lab.swarm("h1", "volume", "ls").stdout) and " old" in listed, PATIENCE_S, "all is whole")
    wait_until(lambda: all(set(statuses(lab, host, 6)) == {"200"} for host in HOSTS), PATIENCE_S, "all hosts serve")


@pytest.fixture(scope="module")
def site(lab):
    """h1 is the only manager, and has the database. Every host has a replica of web."""
    lab.run("registry", "start")
    lab.up(3)
    use_chosen_haproxy(lab, *HOSTS)
    lab.form_cluster(managers=("h1",), workers=("h2", "h3"))
    lab.swarm("h1", "network", "create", "-d", "overlay", "back")
    image, create = lab.image("box:v1"), ("service", "create", "-d", "--network=back")
    lab.swarm("h1", *create, "--name=db", "--mount=src=data,dst=/data", "--constraint=node.hostname==h1",
              "--label=swarm.volume.standby=1h", "--label=swarm.volume.failover=5m", image, "sh", "-c", DB)
    wait_until(lambda: running(lab, "h1", "db"), PATIENCE_S, "db runs")
    lab.swarm("h1", "service", "update", "-d", "--constraint-rm=node.hostname==h1", "db")
    lab.swarm("h1", *create, "--name=web", "--mode=global", "--stop-grace-period=0s",
              "--route=shop.test:80,http,tls=local", image, "sh", "-c", WEB)
    await_whole(lab)
    return lab


def test_a_failing_replica_is_avoided_and_a_failing_application_turns_no_host_red(site):
    def in_web(host, *command):
        site.swarm(host, "exec", site.swarm(host, "ps", "-q", "--filter=name=^web").stdout.strip(), *command)

    in_web("h2", "touch", "/sick")
    assert statuses(site, "h1", 30).count("500") == 10
    wait_until(lambda: "500" not in statuses(site, "h1", 30), PATIENCE_S, "the replica is avoided")
    for host in ("h1", "h3"):
        in_web(host, "touch", "/sick")
    never(lambda: set(statuses(site, "h1", 10)) != {"500"} or green(site) != list(HOSTS), 6, "a host is red")
    for host in HOSTS:
        in_web(host, "rm", "/sick")


def test_a_replica_that_accepts_connections_and_hangs_is_avoided(site):
    def signal(name):
        task = site.swarm("h2", "ps", "-q", "--filter=name=^web").stdout.strip()
        site.swarm("h2", "kill", "--signal", name, task)

    await_whole(site)
    signal("STOP")
    try:
        assert "000" in statuses(site, "h3", 6)
        wait_until(lambda: set(statuses(site, "h3", 18)) == {"200"}, PATIENCE_S, "the replica is avoided")
    finally:
        signal("CONT")
    log = pathlib.Path(site.dir, "h3/daemon.log")
    wait_until(lambda: statuses(site, "h3", 6) and "is no longer avoided" in log.read_text(), PATIENCE_S)


def test_only_the_host_that_is_cut_off_turns_red(site):
    assert host_of_db(site) == "h1"
    site.cut("h3")
    try:
        route = "--route-add=shop.test:80,http,tls=local"
        guarded = site.swarm("h1", "service", "update", "-d", route + ",allow=192.0.2.0/24", "web", check=False)
        assert guarded.returncode == 1 and "until they reach a leader: h3." in guarded.stderr, guarded.stderr
        wait_until(lambda: get(site, "h2", "/")[0] == 403, PATIENCE_S, "the hosts that are up have the guard")
        site.swarm("h1", "service", "update", "-d", route, "web")
        wait_until(lambda: statuses(site, "h3", 8) and green(site) == ["h1", "h2"], PATIENCE_S, "h3 is red")
        assert get(site, "h3")[0] == 503
    finally:
        site.heal("h3")
    wait_until(lambda: green(site) == list(HOSTS), PATIENCE_S, "h3 is green again")
    await_whole(site)


def test_a_shutdown_warns_the_balancer_and_hands_the_database_over_with_its_last_write(site):
    """The host is the only manager, so the database has to run elsewhere before it is gone."""
    site.swarm("h1", "exec", "db", "sh", "-c", "echo last >/data/row")
    assert [green(site) for _ in range(3)] == [list(HOSTS)] * 3
    site.exec("h1", "curl", "-sf", "--interface", "127.0.0.2", f"http://127.0.0.1{HEALTH}")  # a person, who asks once
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        ended = thread.submit(shut_down, site, "h1")
        wait_until(lambda: get(site, "h1")[0] == 503, PATIENCE_S, "h1 is red")
        red_at = time.monotonic()
        while time.monotonic() - red_at < 5:
            assert get(site, "h1", "/") == (200, "hello")
        wait_until(lambda: get(site, "h1")[0] == 0, PATIENCE_S, "the proxy stops once the checker knows")
        assert time.monotonic() - red_at < 45, "it has waited for the person"
        ended.result()
    site.kill("h1")
    wait_until(lambda: get(site, "h2", "/cgi-bin/row")[0] == 200, PATIENCE_S, "the database serves")
    assert get(site, "h2", "/cgi-bin/row") == (200, "last stop")
    assert green(site) == ["h2", "h3"]
    site.restart("h1")
    await_whole(site)
    assert host_of_db(site) != "h1" and "superseded" in copies(site) and "abandoned" not in copies(site)
    assert "data-loss" not in site.swarm("h1", "report").stdout


@pytest.mark.long
def test_hosts_that_go_down_together_all_come_back(site):
    row = get(site, "h1", "/cgi-bin/row")[1]
    with concurrent.futures.ThreadPoolExecutor(3) as threads:
        said = [done.stdout + done.stderr for done in threads.map(lambda host: shut_down(site, host, False), HOSTS)]
    assert all("the host may go down" in text for text in said)
    assert "has not ended in time" not in site.log_tails(200)
    for host in HOSTS:
        site.kill(host)
    for host in HOSTS:
        site.restart(host)
    await_whole(site)
    assert get(site, "h1", "/cgi-bin/row") == (200, row + " stop")

"""The fixed script of `week`. A fault is a context manager: entering it breaks something, and leaving it repairs that.

`site.leader` leads when the fault begins. `site.worker` is another host, and runs the database."""
import contextlib
import pathlib
import subprocess
import typing

from machine import process, run


class Outage(typing.NamedTuple):
    inject: typing.Callable  # (site, host)
    victim: str  # "leader" or "worker"; the clients are on the other hosts
    seconds: int


@contextlib.contextmanager
def cut(site, host):
    site.hosts.cut(host)
    yield
    site.hosts.heal(host)


@contextlib.contextmanager
def cut_from_leader(site, host):
    site.hosts.cut(host, "--from", site.leader)
    yield
    site.hosts.heal(host)


@contextlib.contextmanager
def block_vxlan(site, host):
    nft = ["nsenter", "-t", pathlib.Path(site.hosts.dir, "lan.pid").read_text().strip(), "-n", "nft"]
    run([*nft, "table bridge week { chain forward { type filter hook forward priority 0; "
         f"oifname p{host[1:]} udp dport 4789 drop; }}; }}"], 30)
    yield
    run([*nft, "delete table bridge week"], 30)


@contextlib.contextmanager
def slow_links(site, _host):
    for host in site.names:
        site.hosts.degrade(host, delay_ms=75, loss_percent=2)
    yield
    for host in site.names:
        site.hosts.heal(host)


@contextlib.contextmanager
def narrow_link(site, host):
    """Other traffic keeps the link full."""
    site.hosts.degrade(host, rate="1mbit")
    with process("nsenter", "-t", str(site.hosts.init_pid(site.leader)), "-n", "ping", "-nq", "-i", "0.1",
                 "-s", "12000", site.hosts.ip(host), stdout=subprocess.DEVNULL):
        yield
    site.hosts.heal(host)


@contextlib.contextmanager
def pause(site, host):
    site.hosts.pause(host)
    yield
    site.hosts.resume(host)


@contextlib.contextmanager
def dead_disk(site, host):
    site.write_off(host)
    site.hosts.fail_disk(host)
    yield
    site.hosts.run("restart", host, check=False)  # a daemon that does not start again is a result


@contextlib.contextmanager
def power_cut(site, host):
    site.write_off(host)
    site.hosts.kill(host)
    yield
    site.hosts.run("restart", host, check=False)


@contextlib.contextmanager
def power_cut_and_crash(site, host):
    with power_cut(site, host):
        site.kill_web_server(site.worker)
        yield


SCRIPT = {
    "blip": Outage(cut, "worker", 5),
    "leader-blip": Outage(cut, "leader", 5),
    "slow-links": Outage(slow_links, "worker", 20),
    "narrow-link": Outage(narrow_link, "worker", 20),
    "pause": Outage(pause, "worker", 10),
    "no-vxlan": Outage(block_vxlan, "worker", 20),
    "cut-from-leader": Outage(cut_from_leader, "worker", 30),
    "partition": Outage(cut, "worker", 50),
    "long-pause": Outage(pause, "worker", 50),
    "power-cut": Outage(power_cut, "worker", 50),
    "leader-power-cut": Outage(power_cut, "leader", 30),
    "leaderless-crash": Outage(power_cut_and_crash, "leader", 30),
    "dead-disk": Outage(dead_disk, "worker", 30),
}

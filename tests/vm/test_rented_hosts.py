"""Hosts as people rent them, installed under systemd: SELinux with firewalld, btrfs, ZFS, LXC, and 16K pages."""

import shutil

import pytest

from lib.wait import wait_until
from qemu import lxc
from qemu.apt import ROOT
from qemu.main_job import deploy_web, page, run_main_job
from qemu.node import IMAGE, Node

pytestmark = pytest.mark.timeout(3600)  # the first run compiles ZFS

WAIT_S = 300
SELINUX = ("curl", "rsync", "passwd", "nftables", "firewalld", "selinux-policy-default", "policycoreutils",
           "selinux-utils")
ZONE = b"""<zone><service name="http"/><service name="https"/><port port="2377" protocol="tcp"/>
    <port port="7946" protocol="tcp"/><port port="4789" protocol="udp"/></zone>"""
STORAGE = ("curl", "haproxy", "restic", "btrfs-progs", "zfs-dkms", "zfsutils-linux", "linux-headers-cloud-amd64")
MAKE_DATA_ROOT = {
    "btrfs": "mkfs.btrfs -qf /dev/vdb && mkdir /var/lib/swarm && mount /var/lib/swarm",
    "zfs": "modprobe zfs && zpool create -f -m /var/lib/swarm tank /dev/vdb",
}
# A client on another interface passes the firewall, which the host's own requests do not.
MAKE_CLIENT = """set -e; ip netns add client; ip link add outside up type veth peer name eth0 netns client
    ip address add 192.0.2.1/24 dev outside
    ip -n client address add 192.0.2.2/24 dev eth0; ip -n client link set eth0 up"""
PAGE = ["hidden", "v2"]
# The machine reaches no time server. This is a time service's adjtimex(ADJ_STATUS | ADJ_MAXERROR), on amd64.
MARK_CLOCK_SYNCHRONIZED = """perl -e 'syscall(159, my $timex = pack("Lx204", 0x14)) >= 0 or die $!'"""
RECEIVER = b"#!/bin/sh\nhead -c ${CONTENT_LENGTH:-0} >/dev/null; echo Content-Type: text/plain; echo\n"


def then_a_client_is_served(node, outer=None):
    """By the published port and by a route. The client is the machine `outer`, or in a namespace of the node."""
    if outer is None:
        node.machine.check(MAKE_CLIENT)
    curl, address = ("curl", node.machine.address) if outer else ("ip netns exec client curl", "192.0.2.1")
    node.swarm("service update -q -d --route-add shop.test:80 web")
    for url in (f"http://{address}:8080/", "https://shop.test/"):
        fetch = f"{curl} -sSfk -m 20 --resolve shop.test:443:{address} {url}"
        wait_until(lambda: (outer or node.machine).check(fetch).split() == PAGE, WAIT_S, url)
    assert "Errors: 0" in node.swarm("doctor", WAIT_S)


def then_layers_hide_what_they_delete(node):
    node.machine.put("/root/Dockerfile", f"FROM {IMAGE}\nRUN mkdir /d && touch /d/old /gone\n"
                                         "RUN rm -r /d /gone && mkdir /d && touch /d/new\n".encode())
    node.swarm("build -q -t built - </root/Dockerfile", WAIT_S)
    assert node.swarm("run --rm built sh -c 'test ! -e /gone && ls /d'") == "new"


def then_a_backup_is_restored(node):
    node.swarm("exec web sh -c 'echo row >/data/rows; sync'")
    node.machine.check("mkdir /srv/restic; echo a long enough passphrase >/root/passphrase")
    said = node.swarm("backup schedule --repository /srv/restic --passphrase-file /root/passphrase", 900)
    assert "is complete" in said
    node.swarm("backup restore volume data --as copy", 900)
    assert node.swarm(f"run --rm -v copy:/data {IMAGE} cat /data/rows") == "row"


def test_selinux_enforcing_with_firewalld_from_the_tarball(debian_machines, tarball):
    """The host has no HAProxy and no restic of its own."""
    machine = debian_machines("trixie", packages=SELINUX, kernel_options="security=selinux enforcing=1")
    machine.boot()
    assert machine.check("getenforce") == "Enforcing"
    # Debian's policy lets firewalld answer no firewall-cmd: neither ours, nor that in its own unit.
    machine.put("/etc/systemd/system/firewalld.service.d/vm.conf", b"[Service]\nExecStartPost=\n")
    machine.put("/etc/firewalld/zones/public.xml", ZONE)
    machine.check("systemctl daemon-reload && systemctl restart firewalld", WAIT_S)
    wait_until(lambda: "dport 443" in machine.check("nft list table inet firewalld"), WAIT_S, "firewalld's rules")
    machine.put("/root/swarm.tar.gz", tarball.read_bytes(), WAIT_S)
    machine.check("cd /root && tar -xzf swarm.tar.gz && swarm-*/install", 1200)
    node = Node(machine)
    run_main_job(node)
    then_a_client_is_served(node)
    then_a_backup_is_restored(node)

    machine.put("/etc/swarm/daemon.json", b'{"selinux-enabled": true}')
    machine.check("/root/swarm-*/install", 600)  # an upgrade keeps the programs' labels
    assert ":container_t:" in node.swarm(f"run --rm {IMAGE} cat /proc/self/attr/current")
    assert "Permission denied" in machine.run(f"swarm run --rm -v /root:/host {IMAGE} cat /host/passphrase").out
    node.swarm("service update -q -d --env-add VERSION=v3 web")
    wait_until(lambda: page(node) == ["hidden", "v3"], WAIT_S, "a confined task answers")
    assert node.swarm("exec web cat /data/rows") == "row"
    assert "Errors: 0" in node.swarm("doctor", WAIT_S)
    machine.power_cut()


def test_the_tarball_brings_routes_and_backups_to_an_old_distribution(debian_machines, tarball):
    """Debian 11's own HAProxy and restic are too old, as Ubuntu 22.04's are."""
    machine = debian_machines("bullseye", packages=("curl", "rsync", "haproxy", "restic"))
    machine.busybox = shutil.which("busybox")  # for images: Debian 11's static one resolves no names
    machine.boot()
    machine.put("/root/swarm.tar.gz", tarball.read_bytes(), WAIT_S)
    machine.check("cd /root && tar -xzf swarm.tar.gz && swarm-*/install", 600)
    node = Node(machine)
    run_main_job(node)
    then_a_client_is_served(node)
    then_a_backup_is_restored(node)
    machine.power_cut()


def test_a_stock_host_passes_the_production_checklist(debian_machines, deb):
    """Its clock is slowed, because the leader gives a host 5 s for its check."""
    machine = debian_machines("trixie", debs=[deb], packages=STORAGE, memory_mib=2048, slowdown=3)
    machine.boot()
    machine.install(deb)
    machine.check(MARK_CLOCK_SYNCHRONIZED)
    node = Node(machine)
    deploy_web(node)
    assert machine.run("swarm doctor --production", WAIT_S).code == 1
    node.swarm("service update -q --health-cmd true web", WAIT_S)
    then_a_backup_is_restored(node)
    node.swarm("volume rm copy")
    machine.put("/tmp/www/cgi-bin/alert", RECEIVER)
    machine.check("chmod +x /tmp/www/cgi-bin/alert; systemd-run busybox httpd -f -p 127.0.0.1:8000 -h /tmp/www")
    wait_until(lambda: machine.run("curl -f http://127.0.0.1:8000/cgi-bin/alert").code == 0, WAIT_S, "the receiver")
    for options in ("", "--type heartbeat"):
        node.swarm(f"alert create {options} http://127.0.0.1:8000/cgi-bin/alert", WAIT_S)
    node.swarm("doctor --production", WAIT_S)
    machine.power_cut()


@pytest.mark.parametrize("kind", MAKE_DATA_ROOT)
def test_a_data_root_on(debian_machines, deb, kind):
    """The host with btrfs is hardened, too."""
    machine = debian_machines("trixie", debs=[deb], packages=STORAGE, spare_disk=True, memory_mib=2048)
    machine.boot()
    if kind == "btrfs":
        machine.check("echo /dev/vdb /var/lib/swarm btrfs x-systemd.device-timeout=0 >>/etc/fstab")
        machine.put("/etc/sysctl.d/90-hardened.conf", (ROOT / "deploy/lab.d/hardened.conf").read_bytes())
        machine.check("systemctl restart systemd-sysctl")
    machine.check(f"wipefs -qa /dev/vdb && {MAKE_DATA_ROOT[kind]}", WAIT_S)
    machine.install(deb)
    machine.check("sync")
    node = Node(machine)
    run_main_job(node)
    then_a_client_is_served(node)
    then_layers_hide_what_they_delete(node)
    then_a_backup_is_restored(node)

    machine.power_cut()
    machine.boot()
    wait_until(lambda: page(node) == PAGE, WAIT_S, "the service is back")
    assert node.swarm("exec web cat /data/rows") == "row"
    assert machine.check("stat -fc %T /var/lib/swarm/volumes") == kind
    machine.power_cut()


def test_an_unprivileged_lxc_guest(debian_machines, deb):
    host = debian_machines("trixie", debs=[deb], packages=("curl", "haproxy", "restic", *lxc.PACKAGES), spare_disk=True)
    host.boot()
    guest = lxc.Guest(host)
    assert guest.check("cat /proc/self/uid_map").split() == ["0", "100000", "65536"]
    guest.install(deb)
    node = Node(guest)
    run_main_job(node)
    then_a_client_is_served(node, host)
    then_layers_hide_what_they_delete(node)
    then_a_backup_is_restored(node)
    host.power_cut()


def test_pages_of_16k(debian_machines, arm64_deb):
    machine = debian_machines("trixie", "arm64", debs=[arm64_deb], packages=("curl", "haproxy"), flavour="arm64-16k")
    machine.boot()
    assert machine.check("getconf PAGESIZE") == "16384"
    machine.install(arm64_deb)
    node = Node(machine)
    run_main_job(node)
    then_a_client_is_served(node)
    machine.power_cut()

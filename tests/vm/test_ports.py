"""The same package on Debian 12 and 13, on amd64 and arm64; the tarball on Debian 11's glibc 2.31."""

import shutil

import pytest

from lib.wait import wait_until
from qemu.main_job import deploy_web, page, update_web
from qemu.node import IMAGE, Node

PREFIX = "/srv/swarm"
SERVE = "hostname >/tmp/index.html; exec httpd -f -p 80 -h /tmp"


def then_replicas_share_a_port(node):
    """A replica serves only after swarm-probe, under its system call filter, has found it healthy."""
    node.service("pair", SERVE, "--replicas 2 --network net -p 8081:80 --label swarm.health.http=80/",
                 "--health-interval 2s --health-timeout 20s --stop-grace-period 0s")
    seen = set()

    def both_answered():
        done = node.machine.run(f"timeout 10 busybox wget -qO- http://{node.machine.address}:8081/")
        seen.update([done.out] if done.code == 0 else [])
        return len(seen) == 2
    wait_until(both_answered, 180, "both replicas answer")
    node.swarm("service rm pair")


def then_the_sandboxes_work(node):
    """These run under lists of system calls, which differ with the architecture and the C library."""
    script = "mknod /made c 1 3; grep Seccomp: /proc/self/status; unshare -U true 2>/dev/null || echo denied"
    assert node.swarm(f"run --name box {IMAGE} sh -c '{script}'").split() == ["Seccomp:", "2", "denied"]
    assert node.swarm("diff box") == "A /made"
    node.machine.check("echo text >/root/grüße && tar -C /root --format=pax -c grüße | swarm cp - box:/tmp")
    assert node.machine.check("swarm cp box:/tmp/grüße - | tar -xO --warning=no-unknown-keyword") == "text"
    node.swarm("rm box")
    node.machine.check("swarm volume backup data | swarm volume restore --node $(uname -n) copy -", 180)
    assert IMAGE in node.machine.check(f"swarm save {IMAGE} | gzip -1 | swarm load -q", 120)


@pytest.mark.timeout(3600)  # the first for arm64 includes the cross build
@pytest.mark.parametrize("suite, architecture", [("trixie", "amd64"), ("bookworm", "arm64"), ("trixie", "arm64")])
def test_the_package_runs_the_main_job(debian_machines, request, suite, architecture):
    deb = request.getfixturevalue("arm64_deb" if architecture == "arm64" else "deb")
    machine = debian_machines(suite, architecture, debs=[deb])
    machine.boot()
    machine.install(deb)
    assert machine.check(". /etc/os-release; echo $VERSION_CODENAME") == suite
    node = Node(machine)
    assert node.swarm("version --format '{{.Server.Arch}}'") == architecture
    deploy_web(node)
    update_web(node)
    then_replicas_share_a_port(node)
    then_the_sandboxes_work(node)
    machine.power_cut()


@pytest.fixture(scope="module", name="old")
def fixture_old(debian_machines, tarball):
    """A node that is installed from the tarball, and runs the service web."""
    machine = debian_machines("bullseye", packages=("rsync", "openssl", "libnss-myhostname"))
    machine.busybox = shutil.which("busybox")  # for images: Debian 11's static one resolves no names
    machine.boot()
    assert machine.check("getconf GNU_LIBC_VERSION") == "glibc 2.31"
    machine.put("/root/swarm.tar.gz", tarball.read_bytes())
    machine.check(f"cd /root && tar -xzf swarm.tar.gz && swarm-*/install --prefix {PREFIX}", 300)
    node = Node(machine)
    deploy_web(node)
    return node


def test_the_tarball_runs_the_main_job(old):
    update_web(old)
    then_replicas_share_a_port(old)
    then_the_sandboxes_work(old)
    assert old.machine.check("ps -o user:20= -C swarm-manager") == "swarm-manager"
    assert old.machine.check("systemctl is-active swarmd swarm-shutdown docker").split() == ["active"] * 3
    assert old.machine.check("docker service ls --format '{{.Name}}'") == "web"
    old.machine.check("cd /usr/local/share && test -f man/man8/swarmd.8 -a -f bash-completion/completions/swarm")


def test_the_tarball_uses_the_hosts_name_service_and_a_ca_bundle_at_rhels_path(old):
    """Only the host's module myhostname knows the name. The server is no registry: a pull fails in
    any case, but after the handshake if the certificate is trusted."""
    old.machine.check("""set -e; cd /root
        echo '127.0.0.1 localhost' >/etc/hosts
        sed -i 's/^hosts:.*/hosts: files myhostname/' /etc/nsswitch.conf
        name=$(cat /proc/sys/kernel/hostname)
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$name \\
            -addext subjectAltName=DNS:$name -keyout key.pem -out cert.pem
        openssl req -x509 -key key.pem -subj /CN=other -out other.pem
        systemd-run --unit registry openssl s_server -www -accept 5000 -cert /root/cert.pem -key /root/key.pem
        rm -rf /etc/ssl/certs; mkdir -p /etc/pki/tls/certs; cp other.pem /etc/pki/tls/certs/ca-bundle.crt""")
    registry = f"{old.machine.name}:5000"

    def pull():
        return old.machine.run(f"swarm pull {registry}/app:1", 120).out
    wait_until(lambda: "self-signed certificate" in pull(), 60, "the certificate is refused")
    old.machine.check("cat /root/cert.pem >>/etc/pki/tls/certs/ca-bundle.crt")
    trusted = pull()
    assert "manifest" in trusted and "certificate" not in trusted
    certs = f"/etc/swarm/certs.d/{registry}"  # adds to the host's authorities
    old.machine.check(f"mkdir -p {certs} && cp /root/other.pem {certs}/ca.crt")
    assert pull() == trusted


def test_an_upgrade_from_the_tarball_keeps_containers_running(old):
    def pids():
        return old.machine.check("systemctl show --value -p MainPID swarmd"), old.machine.check("pgrep httpd")
    wait_until(lambda: len(pids()[1].split()) == 1, 60, "only web runs")
    daemon, container = pids()
    served = page(old)
    assert f"installed in {PREFIX}" in old.machine.check("/root/swarm-*/install", 300)
    wait_until(lambda: old.machine.run("swarm service ls --format '{{.Replicas}}'").out == "1/1", 120, "web is adopted")
    assert pids()[0] != daemon and pids()[1] == container
    assert served and page(old) == served


def test_uninstalling_waits_for_containers_and_keeps_the_data(old):
    refused = old.machine.run(f"{PREFIX}/uninstall")
    assert refused.code == 1 and "still run on this host" in refused.out
    old.swarm("leave --force")
    wait_until(lambda: old.machine.run("pgrep -x 'swarm-(shim|manager)'").code == 1, 120, "all has stopped")
    old.machine.check(f"{PREFIX}/uninstall", 120)
    assert old.machine.check("find /srv /usr/local /etc/systemd -iname '*swarm*' -o -name 'docker*'") == ""
    assert old.machine.run("pgrep -x swarmd").code == 1
    assert old.machine.check("ls /var/lib/swarm/volumes") != ""

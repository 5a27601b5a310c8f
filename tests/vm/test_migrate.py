"""Debian's Docker under systemd, with its routing mesh, moves here, goes back and moves for good.
The tests are one story, in this order."""

import pytest

from lib.wait import wait_until
from qemu.node import Node, archive

PATIENCE_S = 300
IMAGE = "127.0.0.1:1/app:1"  # Docker tries a pull for each task
# Each start adds a row to the volume. The published port answers with the secret and the rows.
SERVE = "echo row >>/data/rows; cat /run/secrets/key /data/rows >/tmp/index.html; exec httpd -f -p 80 -h /tmp"


@pytest.fixture(scope="module")
def machine(debian_machines, deb):
    made = debian_machines(debs=[deb], packages=("docker.io", "apparmor"), memory_mib=2048)
    made.boot()
    made.put("/tmp/image.tar", archive(name=IMAGE, busybox=made.busybox))
    made.check("systemctl start docker && docker load -q -i /tmp/image.tar", PATIENCE_S)
    made.check(f"docker swarm init --advertise-addr {made.address} && echo hidden | docker secret create key -",
               PATIENCE_S)
    made.check("docker service create -q -d --no-resolve-image --name web -p 8080:80 --secret key "
               f"--mount source=data,target=/data --stop-grace-period 0s {IMAGE} sh -c '{SERVE}'", PATIENCE_S)
    await_page(made, rows=1)
    return made


def await_page(machine, rows):
    def is_served():
        said = machine.run(f"timeout 10 busybox wget -qO- http://{machine.address}:8080/").out
        assert said.split() == ["hidden"] + ["row"] * rows
        return True
    wait_until(is_served, PATIENCE_S, "the published port answers", 1)


def docker_runs(machine):
    return machine.run("pgrep -x dockerd").code == 0


def migrate(machine, arguments):
    return machine.check(f"swarm migrate {arguments}", 2 * PATIENCE_S)


def test_docker_serves_on_beside_the_package_and_a_prepared_host(machine, deb):
    machine.install(deb)
    migrate(machine, "prepare")
    assert docker_runs(machine)
    await_page(machine, rows=1)


def test_the_service_moves_with_its_port_secret_and_volume(machine):
    migrate(machine, "--yes")
    assert not docker_runs(machine)
    await_page(machine, rows=2)
    assert machine.check("docker service ls --format '{{.Name}}'") == "web"


def test_neither_a_start_nor_a_reboot_brings_docker_back(machine):
    machine.run("systemctl start docker.socket docker", PATIENCE_S)
    assert not docker_runs(machine)
    assert "swarm migrate back" in machine.run("dockerd").out
    machine.reboot(PATIENCE_S)
    await_page(machine, rows=3)
    assert not docker_runs(machine)


def test_the_way_back_has_what_was_written_meanwhile(machine):
    migrate(machine, "prepare")
    migrate(machine, "back --yes")
    assert docker_runs(machine) and Node(machine).containers() == {}
    await_page(machine, rows=4)


def test_finish_deletes_dockers_data_and_not_ours(machine):
    migrate(machine, "--yes")
    migrate(machine, "finish --yes")
    assert machine.run("ls /var/lib/docker/volumes/data/_data/rows /var/lib/docker/swarm").out.count("No such") == 2
    await_page(machine, rows=5)

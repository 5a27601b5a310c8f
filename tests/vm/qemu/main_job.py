"""The main job on one installed host: create a swarm, run a service, reach it, update it."""

from lib.wait import wait_until

from qemu.node import IMAGE, Node, archive

SERVE = "echo started; echo $VERSION | cat /run/secrets/key - >/tmp/index.html; exec httpd -f -p 80 -h /tmp"


def page(node: Node) -> list[str]:
    """The words that the service `web` answers with on its published port."""
    return node.machine.run(f"timeout 10 busybox wget -qO- http://{node.machine.address}:8080/").out.split()


def deploy_web(node: Node) -> None:
    """A swarm of one with the service `web`: overlay network, published port, secret, volume, limit."""
    machine = node.machine
    node.load(archive(busybox=machine.busybox, architecture=machine.architecture))
    node.init()
    node.swarm("network create -d overlay --attachable net")
    machine.check("echo hidden | swarm secret create key -")
    node.service("web", SERVE, "--network net -p 8080:80 --secret key -e VERSION=v1 --limit-memory 64M",
                 "--mount type=volume,source=data,target=/data --stop-grace-period 0s")
    wait_until(lambda: page(node) == ["hidden", "v1"], 180, "the published port answers")


def update_web(node: Node) -> None:
    node.swarm("service update -q -d --env-add VERSION=v2 web")
    wait_until(lambda: page(node) == ["hidden", "v2"], 180, "the updated task answers")
    assert node.swarm(f"run --rm --network net {IMAGE} wget -qO- http://web/").split() == ["hidden", "v2"]
    assert node.logs("web").split() == ["started", "started"]


def run_main_job(node: Node) -> None:
    deploy_web(node)
    update_web(node)

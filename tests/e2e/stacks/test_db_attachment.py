"""What the managers do for `swarm db`, without PostgreSQL. tests/apps/test_db.py runs the commands."""
import json
from collections.abc import Iterator

import pytest

from lib.two_stacks import Swarm, two_stacks
from lib.wait import wait_until


@pytest.fixture(scope="module")
def swarm() -> Iterator[Swarm]:
    for made in two_stacks():
        made.lab.swarm("h1", "network", "create", "--driver", "overlay", "db-main")
        made.login(made.tokens["deploy", True], "shop")
        yield made


def deploy_as_shop(swarm: Swarm, **web: object) -> str:
    service = {"image": swarm.images["shop"], "command": "sleep 1000", "stop_grace_period": "0s"}
    networks = {"db-main": {"external": True}} if "networks" in web else {}
    file = {"services": {"app": {**service, "environment": ["DATABASE_URL"], **web}, "cache": service},
            "networks": networks}
    done = swarm.lab.run(*swarm.command("shop", "swarm", "stack", "deploy", "-c-", "shop"), stdin=json.dumps(file),
                         check=False)
    return str(done.stderr) if done.returncode != 0 else ""


def is_on_network(swarm: Swarm, service: str) -> bool:
    networks = swarm.get(f"/services/{service}")["Spec"]["TaskTemplate"]["Networks"]
    return swarm.get("/networks/db-main")["Id"] in [network["Target"] for network in networks]


def test_only_an_attachment_gives_a_token_the_network(swarm: Swarm) -> None:
    lab = swarm.lab
    lab.swarm("h1", "env", "set", "-p", "shop", "DATABASE_URL=postgresql://shop:one@db-main/shop")
    assert deploy_as_shop(swarm) == ""
    assert not is_on_network(swarm, "shop_app")
    assert "--external network:db-main" in deploy_as_shop(swarm, networks=["db-main"])
    attach = ("config", "create", "--label", "swarm.db.name=main", "swarm-db.shop", "-")
    assert lab.run(*swarm.command("shop", "swarm", *attach), stdin="\n", check=False).returncode != 0

    lab.swarm("h1", *attach, stdin="\n")
    lab.swarm("h1", "env", "set", "--force", "-p", "shop", "DATABASE_URL=postgresql://shop:two@db-main/shop")

    assert is_on_network(swarm, "shop_app") and not is_on_network(swarm, "shop_cache")
    assert deploy_as_shop(swarm, command="sleep 1001") == ""
    assert is_on_network(swarm, "shop_app")
    lab.run(*swarm.command("shop", "swarm", "service", "update", "--label-add", "a=b", "shop_app"))
    lab.run(*swarm.command("shop", "swarm", "stack", "run", "shop", "app", "true"))
    assert "not in this token's scope" in deploy_as_shop(swarm, networks={"db-main": {"aliases": ["db-main"]}})
    assert "only `swarm db`" in deploy_as_shop(swarm, deploy={"labels": {"swarm.db.host": "db-main"}})


def test_the_host_name_moves_without_a_new_task(swarm: Swarm) -> None:
    lab = swarm.lab
    for name in ("old", "new"):
        lab.swarm("h1", "service", "create", "--name", name, "--network", "db-main", "--stop-grace-period", "0s",
                  "--constraint", "node.hostname==h1", "--replicas-max-per-node", "1",
                  swarm.images["shop"], "sleep", "1000")
    tasks = lab.swarm("h1", "service", "ps", "-q", "old", "new").stdout

    def leads_to(name: str) -> bool:
        address = swarm.get(f"/services/{name}")["Endpoint"]["VirtualIPs"][0]["Addr"].split("/")[0]
        return address in lab.swarm("h1", "exec", "old", "nslookup", "db-main", check=False).stdout.split()

    lab.swarm("h1", "service", "update", "-d", "--label-add", "swarm.db.host=db-main", "old")
    wait_until(lambda: leads_to("old"), 30, "the name leads to the first service")
    lab.swarm("h1", "service", "update", "-d", "--label-add", "swarm.db.host=db-main", "new")
    lab.swarm("h1", "service", "update", "-d", "--label-add", "swarm.db.host=", "old")
    wait_until(lambda: leads_to("new") and not leads_to("old"), 30, "the name has moved")
    assert lab.swarm("h1", "service", "ps", "-q", "old", "new").stdout == tasks


def test_status_tells_when_the_attached_database_is_down(swarm: Swarm) -> None:
    def status() -> str:
        return str(swarm.lab.run(*swarm.command("shop", "swarm", "status", "-p", "shop")).stdout)

    assert "The database" not in status()
    swarm.lab.swarm("h1", "service", "scale", "-d", "new=2")  # its one host has room for one
    wait_until(lambda: "Problem: The database runs on only 1 of 2 servers" in status(), 60, "a server is missed")
    swarm.lab.swarm("h1", "service", "scale", "-d", "new=0")
    wait_until(lambda: "Problem: The database is down" in status(), 60, "the outage is shown")

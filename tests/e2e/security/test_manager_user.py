"""What talks to strangers holds no root: without its user a manager does not start, and says so."""
from lib.wait import wait_until


def test_without_its_user_no_manager_starts(lab):
    lab.up(1)
    lab.exec("h1", "sed", "-i", "/^swarm-manager:/d", "/etc/passwd")
    refused = lab.swarm("h1", "init", "--advertise-addr", lab.ip("h1"), check=False)
    said = refused.stdout + refused.stderr
    assert refused.returncode != 0
    assert "there is no user 'swarm-manager'" in said and "install-deps" in said, said
    assert lab.api("h1").get("/info").json["Swarm"]["LocalNodeState"] == "inactive"

    lab.exec("h1", "useradd", "--system", "--no-create-home", "--gid", "swarm-manager", "swarm-manager")
    lab.swarm("h1", "init", "--advertise-addr", lab.ip("h1"))
    wait_until(lambda: lab.api("h1").get("/services").status == 200, 10, "a manager that answers")

"""Services with local volumes are updated and drained while a manager, then only a worker, runs the release."""
import os
import pathlib

from lib.backups import write_passphrase
from lib.programs import BUILT
from lib.services import leader, node_id, tasks_of
from lib.wait import wait_until

PATIENCE_S = 60


def await_tasks(lab, service, *hosts):
    """Waits until the service's wanted tasks are those that run on the hosts, and returns the first."""
    nodes = sorted((node_id(lab, host), "running") for host in hosts)

    def first_task():
        tasks = tasks_of(lab, "h1", service)
        assert sorted((t.get("NodeID", ""), t["Status"]["State"]) for t in tasks) == nodes
        return tasks[0]["ID"]
    return wait_until(first_task, PATIENCE_S, f"{service} runs on {hosts}")


def shell(lab, host, script):
    return lab.swarm(host, "exec", f"db.1.{await_tasks(lab, 'db', host)}", "sh", "-c", script).stdout


def await_message(lab, text):
    def is_shown():
        assert text in lab.swarm("h1", "service", "ps", "--no-trunc", "db").stdout
        return True
    wait_until(is_shown, PATIENCE_S, text)


def upgrade(lab, host):
    lab.use_programs(BUILT)
    lab.daemon(host, "restart")
    wait_until(lambda: lab.swarm("h1", "node", "ls", check=False).stdout.count("Ready") == 3, PATIENCE_S,
               "all nodes are ready")


def make_upgraded_manager_lead(lab):
    """Restarts the old manager h2 until it loses an election."""
    lab.use_programs(os.environ["RELEASE_BIN"])
    for _ in range(30):
        if wait_until(lambda: leader(lab, ("h1",)), PATIENCE_S, "a leader") == "h1":
            break
        lab.daemon("h2", "restart")
    lab.use_programs(BUILT)
    assert leader(lab, ("h1",)) == "h1"


def update_and_drain(lab, reason):
    before = await_tasks(lab, "db", "h3")
    lab.swarm("h1", "service", "update", "--force", "db")
    assert await_tasks(lab, "db", "h3") != before
    assert shell(lab, "h3", "cat /data/rows") == "precious\n"
    lab.swarm("h1", "node", "update", "--availability", "drain", "h3")
    await_message(lab, reason)
    await_tasks(lab, "web", "h2", "h2")


def check_refusals(lab):
    """h1 leads, and the manager h2 is old."""
    def old_nodes_are_named():  # h1 counts as old until its upgraded swarmd has registered with the leader
        refused = lab.api("h1").post("/swarm.v1/upgrade", {"Image": "sha256:" + "0" * 64})
        assert refused.status == 501, refused
        assert sorted(refused.json["message"].split("once: ")[1].split(", ")) == ["h2", "h3"], refused
        return True

    assert "when all managers are upgraded" in lab.swarm("h1", "report", check=False).stdout
    assert "upgrade all managers" in lab.swarm("h1", "alert", "add", "http://127.0.0.1:1/", check=False).stderr
    wait_until(old_nodes_are_named, PATIENCE_S)
    labelled = lab.swarm("h1", "service", "update", "-d", "--label-add", "swarm.volume.standby=1h", "db")
    assert "no standby is made until all managers are upgraded" in labelled.stderr


def test_data_stays_until_its_node_is_upgraded_and_then_moves(lab):
    lab.run("registry", "start")
    lab.up(3)
    lab.form_cluster(("h1",), ("h2", "h3"))
    box = lab.image("box:v1")
    create = ("service", "create", "-d", "--constraint", "node.hostname!=h1", "--update-monitor", "1ms", "--name")
    lab.swarm("h1", "node", "update", "--availability", "pause", "h2")
    lab.swarm("h1", *create, "db", "--mount", "src=pgdata,dst=/data", box)
    shell(lab, "h3", "echo precious >/data/rows")
    lab.swarm("h1", "node", "update", "--availability", "active", "h2")
    lab.swarm("h1", *create, "web", "--replicas", 2, "--mount", "src=cache,dst=/cache", box)
    await_tasks(lab, "web", "h2", "h3")

    lab.swarm("h1", "node", "promote", "h2")
    wait_until(lambda: "Reachable" in lab.swarm("h1", "node", "ls").stdout, PATIENCE_S, "h2 is a manager")
    upgrade(lab, "h1")
    make_upgraded_manager_lead(lab)
    check_refusals(lab)
    update_and_drain(lab, "only after all managers are upgraded")
    lab.swarm("h1", "node", "update", "--availability", "active", "h3")

    upgrade(lab, "h2")
    update_and_drain(lab, "the swarmd of node h3 is too old to copy volumes")
    wait_until(lambda: any(row.get("LacksStandby") for row in lab.api("h1").get("/swarm.v1/volumes").json["Volumes"]),
               PATIENCE_S, "the list admits that the old node's volume has no standby")
    lab.swarm("h1", "service", "update", "-d", "--label-rm", "swarm.volume.standby", "db")
    upgrade(lab, "h3")
    assert shell(lab, "h2", "cat /data/rows") == "precious\n"


def test_archives_are_exchanged_with_0_2_which_replaces_no_files_unverified(lab):
    def table(host, volume):
        return pathlib.Path(lab.dir, host, "data", "volumes", volume, "_data", "table")

    def restore(node, volume, archive, *flags):
        return lab.swarm("h1", "volume", "restore", "--node", node, *flags, volume, archive, check=False)

    def assert_refused(done):
        assert done.returncode != 0 and "cannot verify that an archive is whole" in done.stderr, done.stderr
        assert table("h2", "data").read_text() == "later"

    old, new = f"{lab.dir}/old.tar", f"{lab.dir}/new.tar"
    lab.use_programs(os.environ["LAST_RELEASE_BIN"])
    lab.up(2)
    lab.form_cluster(("h1",), ("h2",))
    lab.swarm("h2", "volume", "create", "data")
    table("h2", "data").write_text("rows")
    lab.swarm("h2", "volume", "backup", "data", "-o", old)
    table("h2", "data").write_text("later")
    lab.swarm("h1", "service", "create", "-d", "--no-resolve-image", "--name", "idle", "--replicas", 0,
              "--label", "swarm.backup=nightly", "box:1")
    state = ("--passphrase-file", write_passphrase(lab), f"{lab.dir}/old.backup")
    lab.swarm("h1", "backup", *state)

    lab.use_programs(BUILT)  # only the CLI is new
    assert_refused(restore("h2", "data", old, "--force"))
    assert_refused(lab.swarm("h2", "volume", "restore", "--force", "data", old, check=False))

    lab.daemon("h1", "restart")
    wait_until(lambda: "upgrade it" in restore("h2", "data", old, "--force").stderr, PATIENCE_S, "h2 is back")
    assert_refused(restore("h2", "data", old, "--force"))
    assert "has no checksum" in restore("h1", "copy", old).stderr
    lab.swarm("h1", "volume", "backup", "--node", "h1", "copy", "-o", new)
    done = restore("h2", "copy", new)
    assert done.returncode == 0 and "check the restored files" in done.stderr, done.stderr
    assert table("h2", "copy").read_text() == "rows"

    # The state that 0.2 saved opens, and a label that was the user's own does not stand in the way.
    lab.swarm("h1", "service", "rm", "idle")
    lab.swarm("h1", "restore", "--force", "--grace", "0s", "--advertise-addr", lab.ip("h1"), *state)
    assert "has no effect" in lab.swarm("h1", "service", "update", "-d", "--label-add", "a=b", "idle").stderr
    wait_until(lambda: lab.api("h1").get("/swarm.v1/timeline").json["RecordedSince"], PATIENCE_S, "the timeline begins")


def test_a_node_of_0_3_keeps_a_standby_and_has_one_kept(lab):
    lab.use_programs(os.environ["RELEASE_0_3_BIN"])
    lab.run("registry", "start")
    lab.up(2)
    lab.use_programs(BUILT)
    lab.daemon("h1", "restart")
    lab.form_cluster(("h1",), ("h2",))
    box = lab.image("box:v1")
    for source, target in (("h1", "h2"), ("h2", "h1")):
        lab.swarm("h1", "node", "update", "--availability", "pause", target)
        lab.swarm("h1", "service", "create", "-d", "--name", source, "--label", "swarm.volume.standby=1s",
                  "--mount", f"src={source},dst=/data", box)
        task = f"{source}.1.{await_tasks(lab, source, source)}"
        lab.swarm("h1", "node", "update", "--availability", "active", target)
        standbys = pathlib.Path(lab.dir, target, "data/volumes/.standby")
        for name in ("first", "second"):
            lab.swarm(source, "exec", task, "sh", "-c", f"rm -f /data/*; echo rows >/data/{name}")
            wait_until(lambda: {path.name: path.read_text() for path in standbys.glob("*/good/*/_data/*")}
                       == {name: "rows\n"}, PATIENCE_S, f"{target} has the {name} file alone")

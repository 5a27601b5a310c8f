"""One server on a database's files, and no deploy that leaves them unasked. A script stands in for the server, and
notes a second one in the file `twice`. tests/apps/test_one_server.py has the real PostgreSQL."""
import json
import pathlib
import shutil

import pytest

from lib.host_programs import Image, program, symlink, tar
from lib.storage import own_dir, shared_dir
from lib.wait import wait_until

DATA = "/var/lib/postgresql/data"
SERVER = ('#!/bin/sh\nmkdir -p $PGDATA; cd $PGDATA; mkdir lock || touch twice\n'
          'trap "sleep 0.5; rmdir lock; exit" TERM; sleep 999 & wait\n')
IDLE = ["sh", "-c", "trap exit TERM; sleep 999 & wait"]
IMAGES = {
    "postgres:17": {"Cmd": ["postgres"], "Env": [f"PGDATA={DATA}"], "Volumes": {DATA: {}}},
    "postgres:next": {"Cmd": ["postgres"], "Env": ["PGDATA=/var/lib/postgresql/18/docker"]},
    "postgres:18": {"Cmd": ["postgres"], "Env": ["PGDATA=/var/lib/postgresql/18/docker"],
                    "Volumes": {"/var/lib/postgresql": {}}},
    "opaque:1": {"Cmd": ["sh", "/start"]},  # only its process tells
    "searchd:1": {"Cmd": ["sh", "-c", "exec 3>>/store/index; " + IDLE[2]]},  # on no list
    "web:1": {"Cmd": IDLE, "Volumes": {"/app/cache": {}}},
}


@pytest.fixture(scope="module", autouse=True)
def swarm(lab):
    lab.up(2)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    folder = pathlib.Path(lab.dir)
    (folder / "server").write_text(SERVER)
    layer = tar(program(shutil.which("busybox"), "bin/busybox"), program(str(folder / "server"), "bin/postgres"),
                *(symlink(f"bin/{name}", "busybox") for name in ("sh", "ls", "mkdir", "rmdir", "sleep", "touch")),
                ("start", "PGDATA=/store exec postgres"))
    for name, config in IMAGES.items():
        (folder / "image").write_bytes(Image(layer, pack=bytes, config=config).docker_archive(name))
        for host in ("h1", "h2"):
            lab.swarm(host, "load", "-i", folder / "image")


def service(mount=f"data:{DATA}", image="postgres:17", deploy=(), **more):
    update = {"order": "start-first", "monitor": "100ms"}
    return {"image": image, "volumes": [mount] if mount else [], **more,
            "deploy": {"update_config": update, "rollback_config": update, **dict(deploy)}}


def on(host):
    return {"placement": {"constraints": [f"node.hostname=={host}"]}}


def deploy(lab, stack, *options, refusal=None, client="swarm", **services):
    """Returns the warnings."""
    volumes = {"data": {}, "other": {}, "left": {}, "fixed": {"name": "fixed"}}
    file = {"version": "3.8", "services": services, "volumes": volumes}
    done = lab.run(client, "h1", "stack", "deploy", "--resolve-image", "never", *options, "-c", "-", stack,
                   stdin=json.dumps(file), check=refusal is None)
    assert refusal is None or (done.returncode != 0 and refusal in done.stderr), done
    return done.stderr


def has_one_server(lab, name, directory=DATA):
    return wait_until(lambda: lab.swarm("h1", "exec", name, "ls", directory).stdout, 30, "it serves") == "lock\n"


def test_new_replicas_wait_until_a_node_has_seen_what_their_mount_is(lab):
    """It comes first, so that the swarm knows nothing of the nodes' disks."""
    directory = shared_dir(lab) / "new"
    lab.exec("h1", "mkdir", "-m", "777", directory)
    deploy(lab, "i", "--detach", db=service(f"{directory}:{DATA}", deploy={"replicas": 2}))
    assert has_one_server(lab, "i_db")
    assert "Pending" in lab.swarm("h1", "service", "ps", "i_db").stdout


def test_every_kind_of_update_stops_a_database_first(lab):
    assert "its old task stops first" in deploy(lab, "a", db=service())
    assert "its old task stops first" not in deploy(lab, "a", db=service(environment=["V=2"]))
    lab.swarm("h1", "service", "rollback", "a_db")
    for strategy in ("canary", "blue-green"):
        deploy(lab, "a", db=service(environment=[f"V={strategy}"],
                                    deploy={"labels": {"swarm.update.strategy": strategy}}))
    assert has_one_server(lab, "a_db")


def test_a_renamed_database_starts_only_when_the_old_one_is_gone(lab):
    db = service(f"fixed:{DATA}")
    deploy(lab, "b", db=db)
    for client in ("swarm", "docker"):
        deploy(lab, "b", client=client, database=db, refusal="service b_db runs a database on fixed")
    deploy(lab, "renamed", db=db, refusal="service b_db runs a database on fixed")
    deploy(lab, "b", "--prune", database=service(), refusal="swarm.volume.leave=fixed")
    deploy(lab, "b", "--prune", database=db)
    assert has_one_server(lab, "b_database")


def test_neither_scaling_nor_a_command_starts_a_server_that_only_its_process_reveals(lab):
    db = service("data:/store", "opaque:1", on("h1"))
    deploy(lab, "c", db=db)
    copy = json.dumps({"services": {"copy": db}, "volumes": {"data": {}}})
    wait_until(lambda: "runs a database" in lab.swarm("h1", "stack", "plan", "--resolve-image", "never", "-c", "-", "c",
                                                      stdin=copy, check=False).stderr, 30, "the node has seen it")
    assert "cannot scale a database" in lab.docker("h1", "service", "scale", "-d", "c_db=2", check=False).stderr
    assert "second server" in lab.swarm("h1", "stack", "run", "c", "db", check=False).stderr
    assert "second server" in lab.docker("h1", "run", "-d", "-v", "c_data:/store", "opaque:1", check=False).stderr
    lab.swarm("h1", "service", "update", "--force", "c_db")
    assert lab.swarm("h1", "stack", "run", "c", "db", "ls", "/store").stdout == "lock\n"


def test_another_path_to_the_same_directory_starts_no_second_server(lab):
    lab.docker("h1", "run", "-d", "-v", f"aliased:{DATA}", "postgres:17")
    path = lab.docker("h1", "volume", "inspect", "-f", "{{.Mountpoint}}", "aliased").stdout.strip()
    link = pathlib.Path(lab.dir) / "link"
    link.symlink_to(path)
    for source in (path, link):
        done = lab.docker("h1", "run", "-d", "-v", f"{source}:{DATA}", "postgres:17", check=False)
        assert "second server" in done.stderr
    lab.docker("h1", "run", "-d", "-v", f"{link}:{DATA}", "-e", f"PGDATA={DATA}/own", "postgres:17")


def test_servers_on_two_hosts_take_turns_on_shared_storage(lab):
    share = shared_dir(lab) / "turns"
    lab.exec("h1", "mkdir", "-m", "777", share)
    deploy(lab, "d", db=service(f"{share}:{DATA}", deploy=on("h1")))
    deploy(lab, "d", "--detach", database=service(f"{share}:{DATA}", deploy=on("h2")))
    wait_until(lambda: "second server" in lab.swarm("h1", "service", "ps", "--no-trunc", "d_database").stdout,
               30, "it waits despite its constraint")
    deploy(lab, "d", "--prune", database=service(f"{share}:{DATA}", deploy=on("h2")))
    deploy(lab, "d", "--prune", "--detach", pair=service(f"{share}:{DATA}", deploy={"replicas": 2}))
    wait_until(lambda: all(text in lab.swarm("h1", "service", "ps", "--no-trunc", "--format",
                                             "{{.CurrentState}} {{.Error}}", "d_pair").stdout
                           for text in ("Running", "second server")), 30, "one replica runs, and one waits")
    assert has_one_server(lab, "d_pair")


def test_what_shares_a_volume_on_purpose_or_only_its_name_runs(lab):
    for host in ("h1", "h2"):
        own_dir(lab, host)
    web = service("other:/data/db", "web:1", {"replicas": 2, **on("h1")})
    said = deploy(lab, "e", db=service(deploy=on("h1")), sidecar=service(command=IDLE, deploy=on("h1")),
                  second=service(environment=[f"PGDATA={DATA}/second"], deploy=on("h1")), web=web, worker=web,
                  exempt=service(labels={"swarm.database": "false"}, deploy=on("h1")),
                  each=service(f"/srv:{DATA}", deploy={"mode": "global"}))
    assert "e_web" not in said


def test_a_database_leaves_its_data_only_with_consent(lab):
    deploy(lab, "f", db=service())
    for db in (service(f"other:{DATA}"), service(None), service("data:/data"), service(f"{lab.dir}:{DATA}"),
               service(environment=[f"PGDATA={DATA}/sub"]), service(image="postgres:next")):
        deploy(lab, "f", db=db, refusal="swarm.volume.leave=f_data")
    deploy(lab, "f", client="docker", db=service("data:/var/lib/postgresql"), refusal=f"VOLUME {DATA} would hide")
    deploy(lab, "f", db=service("data:/moved", environment=["PGDATA=/moved"]))
    consent = {"labels": {"swarm.volume.leave": "f_data"}}
    assert "leave its data in f_data" in deploy(lab, "f", db=service(f"other:{DATA}", deploy=consent))
    deploy(lab, "f", db=service(None, deploy=consent), refusal="swarm.volume.leave=f_data,f_other")
    assert "leave its data in f_other" in lab.swarm("h1", "service", "rollback", "f_db").stderr
    lab.swarm("h1", "stack", "rm", "f")
    deploy(lab, "f", db=service("data:/var/lib/postgresql"), refusal=f"VOLUME {DATA} would hide")
    deploy(lab, "f", db=service(image="postgres:18"), refusal="swarm.volume.leave=f_data")


def test_a_mount_that_misses_the_data_is_refused(lab):
    deploy(lab, "h", db=service(image="postgres:18"), refusal="would not use h_data")
    deploy(lab, "h", db=service(image="postgres:18", deploy={"labels": {"swarm.volume.leave": "h_data"}}))
    for db in (service(image="postgres:18", environment=["V=2"]), service("data:/var/lib/postgresql", "postgres:18")):
        deploy(lab, "h", db=db, refusal="anonymous volume")
    for version in ("V=1", "V=2"):
        deploy(lab, "throwaway", db=service(None, environment=[version]))


def test_a_renamed_stack_is_told_of_the_volume_that_it_leaves(lab):
    def plan():
        file = json.dumps({"services": {"db": service("left:" + DATA)}, "volumes": {"left": {}}})
        done = lab.swarm("h1", "stack", "plan", "--resolve-image", "never", "-c", "-", "new", stdin=file, check=False)
        return done.stdout + done.stderr
    deploy(lab, "old", db=service("left:" + DATA))
    assert "old_left" not in plan()
    lab.swarm("h1", "stack", "rm", "old")
    wait_until(lambda: "if this is the removed stack old under a new name, give the volume `name: old_left`" in plan(),
               30, "the plan names the unused volume")


def test_other_data_that_goes_out_of_use_is_a_warning(lab):
    deploy(lab, "g", web=service("data:/app/cache", "web:1"))
    said = deploy(lab, "g", web=service("data:/app", "web:1"))
    assert "no longer finds the data of g_data at /app/cache" in said and "VOLUME /app/cache hides" in said


def refusal_of(lab, stack, **services):
    file = json.dumps({"services": services, "volumes": {"data": {}, "other": {}, "left": {}}})
    done = lab.swarm("h1", "stack", "plan", "--resolve-image", "never", "-c", "-", stack, stdin=file, check=False)
    return done.stdout + done.stderr


def test_a_program_that_holds_its_files_is_guarded_like_a_database(lab):
    search = service("data:/store", "searchd:1", on("h1"))
    backup = service("data:/store", "searchd:1", on("h1"), command=IDLE)
    deploy(lab, "u", "--detach=false", search=search)
    wait_until(lambda: "runs a database" in refusal_of(lab, "u", search=search, index=search), 30,
               "its node has seen it")
    deploy(lab, "u", search=search, index=search, refusal="second server", client="docker")
    assert "cannot scale" in lab.swarm("h1", "service", "scale", "u_search=2", check=False).stderr
    beside = lab.swarm("h1", "run", "--rm", "-v", "u_data:/store", "searchd:1", check=False)
    assert beside.returncode != 0 and "second server" in beside.stderr
    for mount in ("other:/store", "data:/moved", None):
        deploy(lab, "u", search=service(mount, "searchd:1", on("h1")), refusal="swarm.volume.leave=u_data")
    deploy(lab, "u", "--prune", index=service("other:/store", "searchd:1"), refusal="swarm.volume.leave=u_data")
    deploy(lab, "u", "--prune", "--detach=false", index=search, backup=backup)
    assert "old task stops first" in deploy(lab, "u", "--detach=false", index={**search, "environment": ["V=2"]})
    lab.swarm("h1", "stack", "rm", "u")
    wait_until(lambda: "swarm.volume.leave=u_data" in refusal_of(lab, "u", index=service("other:/store", "searchd:1")),
               30, "the removed service's data is missed")


def test_only_a_rollback_returns_to_a_spec_without_the_volume(lab):
    bare = service(None, "web:1", on("h1"))
    deploy(lab, "w", "--detach=false", web=bare)
    deploy(lab, "w", "--detach=false", web=service("data:/up", "web:1", on("h1")))
    lab.swarm("h1", "exec", "w_web", "touch", "/up/photo")
    wait_until(lambda: "swarm.volume.leave=w_data" in refusal_of(lab, "w", web=bare), 30, "it is seen")
    lab.swarm("h1", "stack", "rollback", "--detach", "w")


def test_uploads_are_shared_freely_and_not_left_unasked(lab):
    def web(*volumes, **settings):
        return {**service(None, "web:1", {**on("h1"), **settings}), "volumes": list(volumes)}

    deploy(lab, "v", "--detach=false", web=web("data:/up", "left:/var/cache/web"))
    lab.swarm("h1", "exec", "v_web", "touch", "/up/photo", "/var/cache/web/thumb")
    wait_until(lambda: "swarm.volume.leave=v_data" in refusal_of(lab, "v", web=web("other:/up")), 30, "it is seen")
    assert "second server on v_data" in refusal_of(lab, "v", site=web("data:/up"))
    update = lab.swarm("h1", "service", "update", "--mount-rm", "/up", "v_web", check=False)
    assert update.returncode != 0 and "swarm.volume.leave=v_data" in update.stderr
    deploy(lab, "v", "--detach", web=web("data:/up", replicas=2), worker=web("data:/up"))
    deploy(lab, "v", "--detach", web=web(), worker=web(), refusal="swarm.volume.leave=v_data")
    deploy(lab, "v", "--detach", web=web("data:/up"), worker=web())
    deploy(lab, "v", "--detach", web=web("other:/up", labels={"swarm.volume.leave": "old,v_data"}))

"""The steps of the Compose project. One that consents to a loss forgets those files, and no others."""
import time

from cluster import seconds
from project import UPLOADS
from steps.table import step, when
from workload import STANDBY_INTERVAL, STANDBY_LABEL, STANDBY_REST_S


def is_whole(c):
    """All hosts are up and have this version's programs."""
    return not (c.old or c.off or c.paused or c.is_upgrading or c.is_measured)


def has_project(c):
    return c.stored.project and is_whole(c)


@step(5, when(is_whole))
def project_deploy(c, shop, _host):
    """Deploys the project, or a change that replaces all its tasks and a file of its directory."""
    c.stored.project_version = c.number
    shop.project.deploy()
    shop.project.write(shop.project.await_tasks())


@step(3, when(lambda c: c.stored.project and not c.old))
def project_write(c, shop, _host):
    tasks = shop.project.tasks()
    shop.project.write(c.random.sample(tasks, (len(tasks) + 1) // 2))


@step(3, when(has_project))
def project_crash(c, shop, _host):
    """A task that crashes keeps even the files outside its mounts. No other step promises that."""
    project = shop.project
    # A second crash of a slot within ten minutes may be a crash loop, which doctor reports and which ends a probation.
    rested = [each for each in project.await_tasks()
              if time.monotonic() > c.crashes_count_until.get((each.service, each.slot), 0)]
    if not rested:
        return
    task = c.random.choice(rested)
    c.crashes_count_until[task.service, task.slot] = time.monotonic() + 600
    pid = project.pid_of(task)
    c.swarm("exec", task.id, "sh", "-c", f"printf {c.number} >/own")
    c.lab.exec(task.host, "kill", "-KILL", str(pid))

    def successor():
        """the slot runs again"""
        now, = [each for each in project.tasks() if (each.service, each.slot) == (task.service, task.slot)]
        return (now.host, project.pid_of(now)) not in ((task.host, pid), (now.host, 0)) and now
    own = project.root_of(c.wait(successor)) / "own"
    assert own.exists() and own.read_text() == str(c.number), f"{task} has lost its own files in a crash"


@step(2, when(has_project))
def project_setting(c, shop, _host):
    """The check after each step reads it from the worker's process."""
    c.stored.project_setting = f"token{c.number}"
    c.swarm("env", "set", "-p", c.stored.project, f"TOKEN={c.stored.project_setting}")
    shop.project.write(shop.project.await_tasks())


@step(2, when(has_project))
def project_scale(c, shop, _host):
    c.stored.project_replicas = c.random.choice([n for n in (1, 2, 3) if n != c.stored.project_replicas])
    c.swarm("service", "scale", f"{c.stored.project}_web={c.stored.project_replicas}")
    shop.project.write([task for task in shop.project.await_tasks() if task.service == "web"])


def uploaders(project):
    return [task for task in project.await_tasks() if task.service in ("web", "worker")]


def copies_of_uploads(c):
    return [row for row in c.get("/swarm.v1/volumes")["Volumes"] if row["Name"] == f"{c.stored.project}_uploads"]


def stop_project(c):
    c.swarm("stack", "stop", c.stored.project)
    c.wait(lambda: not any(row["Users"] for row in copies_of_uploads(c)), "nothing uses the uploads")


@step(1, when(has_project))
def project_restore(c, shop, _host):
    """Restores the uploads in place. That gives up those that came after the backup."""
    project, volume, archive = shop.project, f"{c.stored.project}_uploads", f"{c.lab.dir}/uploads.tar"
    c.swarm("volume", "backup", volume, "-o", archive)
    later = project.write(project.await_tasks())
    stop_project(c)
    c.swarm("volume", "restore", "--force", volume, archive)
    project.forget(lambda file: file in later and file.directory == UPLOADS)
    c.swarm("stack", "start", c.stored.project)


@step(1, when(has_project))
def project_failover(c, shop, _host):
    """Only the worker asks for a standby of the uploads. Switching to it gives up what came after its last copy."""
    def standby():
        """the uploads have a standby with all that was written"""
        return next(row["Node"] for row in copies_of_uploads(c) if row["State"] == "standby"
                    and row["Standby"]["IsRenewed"] and seconds(row["Standby"]["TakenAt"]) > since_s)
    project, volume, since_s = shop.project, f"{c.stored.project}_uploads", time.time()
    project.deploy({STANDBY_LABEL: STANDBY_INTERVAL})
    target = c.wait(standby, extra_s=STANDBY_REST_S)
    tasks = uploaders(project)
    later = project.write(tasks)
    stop_project(c)
    c.swarm("service", "update", "-d", "--label-rm", STANDBY_LABEL, f"{c.stored.project}_worker")
    c.swarm("volume", "release", "--standby", "--to", c.ids[target], volume)
    project.forget(lambda file: file in later)
    project.deploy()
    assert {task.host for task in uploaders(project)} == {target}
    c.wait(lambda: c.attempt(c.a_manager(), "volume", "settle", volume).returncode == 0, "the loss is settled")
    c.discard("volume", "--node", c.ids[tasks[0].host], volume)


@step(2, when(is_whole))
def preview(c, shop, _host):
    """A disposable copy of the project comes and goes, and the project keeps all its files."""
    def is_gone():
        """nothing of the preview is left"""
        return not c.get(f"/swarm.v1/stacks/{name}/data")["Exists"] and not any(
            row["Name"].startswith(f"{name}_") for row in c.get("/swarm.v1/volumes")["Volumes"])
    name = f"review{c.number}"
    shop.project.deploy_preview(name)
    c.swarm("exec", f"{name}_store", "sh", "-c", f"printf 1 >{UPLOADS}/file")
    if c.random.random() < 0.5:
        c.swarm("stack", "rm", "--volumes", "--yes", name)
    else:
        shop.project.deploy_preview(name, "--detach", expiry="1s")
    c.wait(is_gone)

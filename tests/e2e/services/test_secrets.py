"""Secrets and configs as files in the containers of a worker, made with the docker CLI.

h1 manages, h2 works. What the tests look for in files, logs and processes is never written by a container
itself: they read it through /proc/PID/root.
"""
import pathlib

import pytest

from lib.services import tasks_of
from lib.wait import wait_until

HUSH = "hush-4711-hush"
ROTATED = "next-4712-next"


@pytest.fixture(scope="module")
def swarm(lab):
    lab.run("registry", "start")
    lab.up(2)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    lab.box = lab.image("box:v1", "/www/index.html=x")
    return lab


def docker(lab, *args, **kwargs):
    return lab.docker("h1", *args, **kwargs).stdout.strip()


def create(lab, name, *flags):
    docker(lab, "service", "create", "-d", "--name", name, "--constraint", "node.hostname==h2",
           "--restart-condition", "none", "--stop-grace-period", "0s", *flags, lab.box, "/bin/sleep", "1000")


def pid_of(lab, name):
    """Of the newest task that runs."""
    def seen():
        tasks = [t for t in tasks_of(lab, "h1", name) if t["Status"]["State"] == "running"]
        return tasks and max(tasks, key=lambda t: t["CreatedAt"])["Status"]["ContainerStatus"]["PID"]
    return wait_until(seen, 20, f"{name} runs")


def inside(lab, name, path):
    return lab.exec("h2", "cat", f"/proc/{pid_of(lab, name)}/root{path}").stdout


def places_of(lab, text):
    """Where on the worker `text` is to be found: its disk, with what swarmd logged, its run directory, and
    every process's arguments and environment."""
    return lab.exec("h2", "sh", "-c",
                    "grep -rlaF -e \"$0$1\" \"$2\" /run/swarm 2>/dev/null; "
                    "for p in /proc/[0-9]*; do "
                    "grep -laF -e \"$0$1\" $p/cmdline $p/environ 2>/dev/null; done; true",
                    text[:4], text[4:], f"{lab.dir}/h2").stdout.split()  # in two parts: not to find ourselves


def swarmd_has(lab, text):
    """How often `text` is in the memory of the worker's swarmd."""
    def is_ours(process):
        try:
            return ((process / "comm").read_text(encoding="ascii") == "swarmd\n" and
                    f"{lab.dir}/h2/data" in (process / "cmdline").read_text(encoding="utf-8"))
        except OSError:
            return False
    swarmd, = [p for p in pathlib.Path("/proc").iterdir() if p.name.isdigit() and is_ours(p)]
    found = 0
    with open(swarmd / "maps", encoding="utf-8") as maps, open(swarmd / "mem", "rb", 0) as memory:
        for line in maps:
            start, end = (int(n, 16) for n in line.split()[0].split("-"))
            if line.split()[1].startswith("rw"):
                memory.seek(start)
                found += memory.read(end - start).count(text.encode())
    return found


def test_files_are_where_and_whose_they_were_asked_to_be(swarm):
    docker(swarm, "secret", "create", "key", "-", stdin=HUSH)
    docker(swarm, "config", "create", "conf", "-", stdin="port=80\n")
    create(swarm, "app", "--secret", "key",
           "--secret", "source=key,target=/etc/ssl/own.pem,uid=1000,gid=1001,mode=0400",
           "--config", "conf", "--config", "source=conf,target=/etc/app/app.conf,mode=0440")
    assert inside(swarm, "app", "/run/secrets/key") == HUSH
    assert inside(swarm, "app", "/etc/ssl/own.pem") == HUSH
    assert inside(swarm, "app", "/conf") == inside(swarm, "app", "/etc/app/app.conf") == "port=80\n"
    pid = pid_of(swarm, "app")
    owners = swarm.exec("h2", "cat", f"/proc/{pid}/uid_map").stdout.split()
    stat = swarm.exec("h2", "stat", "-c", "%a %u %g", f"/proc/{pid}/root/run/secrets/key",
                      f"/proc/{pid}/root/etc/ssl/own.pem", f"/proc/{pid}/root/etc/app/app.conf").stdout
    base = int(owners[1])  # the host's id of the container's root
    assert stat.splitlines() == [f"444 {base} {base}", f"400 {base + 1000} {base + 1001}", f"440 {base} {base}"]
    mounts = swarm.exec("h2", "cat", f"/proc/{pid}/mounts").stdout.splitlines()
    ours = [m.split() for m in mounts if "/run/secrets/key" in m]
    assert [(m[2], m[3].split(",")[0]) for m in ours] == [("tmpfs", "ro")], mounts


def test_a_worker_has_a_secret_in_memory_alone(swarm):
    assert places_of(swarm, HUSH) == []
    found = places_of(swarm, "/bin/sleep")  # it does find things
    assert any(p.endswith(".task") for p in found) and any(p.endswith("cmdline") for p in found), found


def test_what_a_container_has_outlives_swarmd(swarm):
    before = pid_of(swarm, "app")
    swarm.daemon("h2", "kill9")
    assert swarm.exec("h2", "cat", f"/proc/{before}/root/run/secrets/key").stdout == HUSH
    swarm.daemon("h2", "start")
    docker(swarm, "service", "scale", "-d", "app=2")  # a new container: swarmd has to be told again
    wait_until(lambda: len([t for t in tasks_of(swarm, "h1", "app") if t["Status"]["State"] == "running"]) == 2,
               20, "two replicas run")
    assert pid_of(swarm, "app") != before
    assert inside(swarm, "app", "/run/secrets/key") == HUSH
    assert swarm.exec("h2", "cat", f"/proc/{before}/root/run/secrets/key").stdout == HUSH
    assert places_of(swarm, HUSH) == []


def test_a_secret_in_use_stays_and_a_rotated_one_arrives(swarm):
    refused = swarm.docker("h1", "secret", "rm", "key", check=False)
    assert "secret 'key' is in use by the following service: app" in refused.stderr
    docker(swarm, "secret", "create", "key.2", "-", stdin=ROTATED)
    docker(swarm, "service", "update", "--detach=false", "--replicas", "1", "--secret-rm", "key",
           "--secret-add", "source=key.2,target=key", "app", timeout_s=60)
    assert inside(swarm, "app", "/run/secrets/key") == ROTATED
    docker(swarm, "secret", "rm", "key")
    shown = docker(swarm, "secret", "inspect", "key.2")
    assert "Data" not in shown and ROTATED not in shown


def test_swarmd_forgets_a_secret_that_no_task_needs(swarm):
    mark = "mark-4713-mark"
    docker(swarm, "secret", "create", "large", "-", stdin=(mark + "." * 986) * 300)
    create(swarm, "large", "--secret", "large")
    assert inside(swarm, "large", "/run/secrets/large").count(mark) == 300
    wait_until(lambda: swarmd_has(swarm, mark) == 300, 10, "no copies are left of the way here")
    docker(swarm, "service", "rm", "large")
    wait_until(lambda: swarmd_has(swarm, mark) == 0, 10, "the secret is wiped")


def test_templates_are_filled_in_for_each_task(swarm):
    docker(swarm, "config", "create", "--template-driver", "golang", "url", "-",
           stdin='{{.Service.Name}}.{{.Task.Slot}}@{{.Node.Hostname}}:{{env "PORT"}} {{secret "key"}}')
    create(swarm, "filled", "--env", "PORT=80", "--secret", "source=key.2,target=key", "--config", "url")
    assert inside(swarm, "filled", "/url") == f"filled.1@h2:80 {ROTATED}"
    assert places_of(swarm, ROTATED) == []
    docker(swarm, "service", "rm", "filled")


def test_a_bad_template_rejects_the_task_with_words(swarm):
    docker(swarm, "config", "create", "--template-driver", "golang", "bad", "-", stdin='{{secret "none"}}')
    create(swarm, "unfilled", "--config", "bad")
    task = wait_until(lambda: [t for t in tasks_of(swarm, "h1", "unfilled", desired=None)
                               if t["Status"]["State"] == "rejected"], 20, "the task is rejected")[0]
    assert task["Status"]["Err"] == "config bad: the service has no secret none"
    docker(swarm, "service", "rm", "unfilled")


def test_after_a_reboot_a_task_waits_for_its_secret_until_a_manager_is_there(swarm):
    """It was prepared and held back by its restart delay when the power went: what it had is gone."""
    docker(swarm, "service", "create", "-d", "--name", "late", "--constraint", "node.hostname==h2",
           "--restart-delay", "20s", "--secret", "key.2", swarm.box, "/bin/sh", "-c", "exit 3")

    def held():
        return [t["ID"] for t in tasks_of(swarm, "h1", "late", desired=None) if t["Status"]["State"] == "ready"]
    task = wait_until(held, 30, "the next one is prepared, and waits")[0]
    wait_until(pathlib.Path(swarm.dir, f"h2/data/agent/tasks/{task}.task").exists, 10, "the task is on the disk of h2")
    swarm.cut("h1")
    swarm.restart("h2")

    def log():
        with open(f"{swarm.dir}/h2/daemon.log", encoding="utf-8", errors="replace") as f:
            return f.read()
    wait_until(lambda: "no manager has sent the secret key.2 yet -> waiting for it" in log(), 20, "it waits")
    swarm.heal("h1")
    wait_until(lambda: "-> ready (prepared)" in log().rpartition("waiting for it")[2], 60,
               "it, or the one in its place, is prepared")

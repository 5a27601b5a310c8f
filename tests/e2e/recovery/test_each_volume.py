"""A backup is judged for each volume: its days, the mounts inside it, and what has changed since."""
import pathlib

import pytest

from lib.backups import write_passphrase
from lib.lab import Lab
from lib.wait import wait_until


@pytest.fixture(name="lab")
def fixture_lab():
    lab = Lab()
    try:
        lab.run("registry", "start")
        lab.up(1)
        lab.form_cluster(managers=("h1",))
        yield lab
    finally:
        lab.down()


def create(lab, name, *mounts, flags=("--label", "swarm.backup.include=all")):
    lab.swarm("h1", "service", "create", "-q", "--name", name, "--stop-grace-period", "0s", "--entrypoint", "sleep",
              *(f"--mount={mount}" for mount in mounts), *flags, lab.image("box:v1"), "1d")
    wait_until(lambda: f'"{name}.1' in lab.api("h1").get("/swarm.v1/volumes?details=1").text, 30, "it is reported")


def on_host(lab, script):
    return lab.exec("h1", "sh", "-ec", f"cd {lab.dir}; {script}").stdout


def in_task(lab, service, script):
    return lab.swarm("h1", "exec", service, "sh", "-ec", script).stdout.split()


def schedule(lab):
    pathlib.Path(lab.dir, "repository").mkdir()
    access = ("--repository", f"{lab.dir}/repository", "--passphrase-file", write_passphrase(lab))
    lab.swarm("h1", "backup", "schedule", *access)
    return access


def restore(lab, *words, **options):
    return lab.swarm("h1", "backup", "restore", *words, timeout_s=180, **options)


@pytest.mark.parametrize("mode", ["true", pytest.param("live", marks=pytest.mark.long)])
def test_nested_mounts_and_single_files_come_back_to_their_own_disks(lab, mode):
    files = "/app/f '/app/up loads/f' '/app/up loads/a/b/f' /data/f /data/x/wal/f /one"
    lab.swarm("h1", "volume", "create", "data")
    on_host(lab, "touch one; truncate -s 16M disk; mkfs.ext4 -q disk; mkdir wal; "
                 "mount --mkdir -o loop disk 'app/up loads'; chown 7:8 'app/up loads'; "
                 "mount --mkdir -t tmpfs none 'app/up loads/a/b'; mount --mkdir -t proc none app/proc; "
                 "mount --mkdir --bind wal h1/data/volumes/data/_data/x/wal")
    create(lab, "app", f"type=bind,src={lab.dir}/app,dst=/app", f"type=bind,src={lab.dir}/one,dst=/one",
           "src=data,dst=/data", "type=tmpfs,dst=/data/tmp", "src=logs,dst=/app/up loads/logs",
           flags=("--label", "swarm.backup.include=all", "--label", f"swarm.backup={mode}"))
    in_task(lab, "app", f"echo good | tee {files}")
    schedule(lab)
    in_task(lab, "app", f"echo bad | tee {files} /data/x/wal/later")

    restore(lab, "service", "app")
    assert in_task(lab, "app", f"cat {files}; ls /data/x/wal; stat -c %u /app/up*") == ["good"] * 6 + ["f", "7"]
    assert on_host(lab, "mountpoint -q 'app/up loads/a/b'; cat wal/f wal/.swarm-restore/old-1/f one.old-1 app.old-1/f"
                   ).split() == ["good", "bad", "bad", "bad"]
    if mode == "live":
        lab.swarm("h1", "backup", "--offsite")
        restore(lab, "service", "app", "--as", "drill")
        assert in_task(lab, "drill", f"cat {files}; find /data -name later") == ["good"] * 6


@pytest.mark.long
def test_only_the_mounts_that_the_task_sees_count(lab):
    on_host(lab, "truncate -s 16M disk; mkfs.ext4 -q disk; mount --mkdir -o loop disk app/uploads; "
                 "mount --mkdir -t tmpfs none flat/foreign; echo foreign >flat/foreign/f")
    create(lab, "app", f"type=bind,src={lab.dir}/app,dst=/app")
    create(lab, "flat", f"type=bind,src={lab.dir}/flat,dst=/flat,bind-recursive=disabled")
    in_task(lab, "flat", "echo own >/flat/foreign/f")
    schedule(lab)
    assert "./foreign is not restored" in restore(lab, "service", "flat").stderr
    assert in_task(lab, "flat", "cat /flat/foreign/f") == ["own"] and on_host(lab, "cat flat/foreign/f") == "foreign\n"

    on_host(lab, "umount app/uploads")
    for done in (lab.swarm("h1", "backup", "--offsite", check=False), restore(lab, "service", "app", check=False)):
        assert done.returncode == 1 and "lacks the mount ./uploads" in done.stderr, done


def test_a_failing_hook_costs_no_other_volume_its_backup_and_a_restore_names_the_changes(lab):
    create(lab, "shop", "src=shop,dst=/data")
    lab.swarm("h1", "secret", "create", "word", "-", stdin="hush")
    create(lab, "blog", "src=blog,dst=/data", flags=("--secret", "word", "--env", "KEY=hush"))
    schedule(lab)
    lab.swarm("h1", "service", "update", "--label-add", "swarm.backup.before=false", "--env-add", "KEY=hush2", "blog")
    in_task(lab, "shop", "echo second >/data/orders")
    assert lab.swarm("h1", "backup", "--offsite", check=False).returncode == 1
    second = lab.swarm("h1", "backup", "ls", "--offsite", "-q", check=False).stdout.split()[0]
    lab.swarm("h1", "service", "rm", "blog")
    wait_until(lambda: lab.swarm("h1", "secret", "rm", "word"), 30, "the secret is unused")
    lab.swarm("h1", "secret", "create", "word", "-", stdin="hush2")
    in_task(lab, "shop", "echo mistake >/data/orders")
    lab.swarm("h1", "backup", "--offsite")

    assert "The restore is complete" in restore(lab, "volume", "shop", "--backup", second).stdout
    assert in_task(lab, "shop", "cat /data/orders") == ["second"]
    said = restore(lab, "service", "blog", "--dry-run").stderr
    for words in ("from an older one", "older copy", "variable KEY has changed", "secret word has been replaced"):
        assert words in said and "hush" not in said, said

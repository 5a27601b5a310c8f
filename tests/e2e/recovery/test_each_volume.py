"""A backup is judged for each volume: its days, the mounts inside it, and what has changed since."""
import pathlib

import pytest

from lib.backups import write_passphrase
from lib.lab import Lab
from lib.storage import own_dir, shared_dir
from lib.wait import wait_until


@pytest.fixture(name="lab")
def fixture_lab(request):
    workers = getattr(request, "param", ())
    lab = Lab()
    try:
        lab.run("registry", "start")
        lab.up(1 + len(workers))
        lab.form_cluster(managers=("h1",), workers=workers)
        yield lab
    finally:
        lab.down()


def create(lab, name, *mounts, flags=("--label", "swarm.backup.include=all")):
    lab.swarm("h1", "service", "create", "-q", "--name", name, "--stop-grace-period", "0s", "--entrypoint", "sleep",
              "--timeout", "40s", *(f"--mount={mount}" for mount in mounts), *flags, lab.image("box:v1"), "1d")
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
    done = restore(lab, "service", "flat")
    assert "./foreign is not restored" in done.stderr and "see the warnings" in done.stdout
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


def wait_for_verdicts(lab, *wanted):
    def verdicts():
        listed = lab.api("h1").get("/swarm.v1/volumes?details=1").json
        return sorted(row.get("Storage", "") for row in listed["Mounts"] + listed["Volumes"])

    wait_until(lambda: verdicts() == sorted(wanted), 60, "the node has observed the mounts")


@pytest.mark.long
@pytest.mark.parametrize("lab", [("h2",)], indirect=True)
def test_only_mounts_with_data_are_named_and_a_slot_follows_its_restored_directory(lab):
    for host in ("h1", "h2"):
        own_dir(lab, host, "data", "conf")
        lab.exec(host, "mkfifo", "/srv/pipe")
    create(lab, "db", *(f"type=bind,src=/srv/{name},dst=/{name}" for name in ("data", "conf", "pipe")), flags=())
    in_task(lab, "db", "echo good >/data/f")
    wait_for_verdicts(lab, "local", "none", "none")
    schedule(lab)
    said = lab.swarm("h1", "backup", "ls", "--offsite").stderr
    assert "/srv/data" in said and "/srv/conf" not in said and "/srv/pipe" not in said, said
    lab.swarm("h1", "service", "update", "-d", "--label-add", "swarm.backup.include=all", "db")
    lab.swarm("h1", "backup", "--offsite")

    home, = lab.api("h1").get("/swarm.v1/volumes?details=1").json["HostData"]
    assert home["Target"] == "/data"
    other, = {"h1", "h2"} - {home["Node"]}
    for flags in (("--node", other), ()):
        in_task(lab, "db", "echo bad >/data/f")
        restore(lab, "service", "db", *flags)
        assert in_task(lab, "db", "cat /data/f") == ["good"] and lab.swarm(other, "ps", "-q").stdout


def test_an_edited_file_keeps_its_copy_and_a_disk_of_another_time_stops_a_restore(lab):
    on_host(lab, "echo first >conf")
    lab.swarm("h1", "volume", "create", "data")
    on_host(lab, "for d in wal unused; do mount --mkdir -t tmpfs none h1/data/volumes/data/_data/$d; done")
    create(lab, "app", f"type=bind,src={lab.dir}/conf,dst=/conf", "src=data,dst=/data")
    wait_until(lambda: '"Storage":"none"' in lab.api("h1").get("/swarm.v1/volumes?details=1").text, 60, "it is seen")
    schedule(lab)
    on_host(lab, "sed -i s/first/edited/ conf")
    lab.swarm("h1", "backup", "--offsite")
    assert "the file was replaced" in lab.swarm("h1", "backup", "ls", "--offsite").stderr

    in_task(lab, "app", "echo later >/data/wal/f")
    said = restore(lab, "service", "app", check=False).stderr
    assert "no data was changed" in said and "no files of the mount ./wal" in said, said
    in_task(lab, "app", "rm /data/wal/f")
    assert "older copy" in restore(lab, "service", "app").stderr
    assert on_host(lab, "cat conf conf.old-1").split() == ["first", "edited"]


@pytest.mark.long
def test_a_whole_restore_fills_only_those_bound_shares_that_are_empty(lab):
    shared = shared_dir(lab)
    mount = f"mkdir -p {shared}/kept {shared}/lost/d {shared}/inner; mount --mkdir --bind {shared}/inner srv/nas"
    on_host(lab, mount)
    create(lab, "app", f"type=bind,src={lab.dir}/srv,dst=/a",
           *(f"type=bind,src={shared}/{name},dst=/{name}" for name in ("kept", "lost")))
    files = "/a/f /lost/f /a/nas/f /kept/f"
    in_task(lab, "app", f"echo saved | tee {files}; head -c 20000000 /dev/zero >/kept/large")
    command = ("restore", *schedule(lab), "--advertise-addr", lab.ip("h1"))
    lab.run("wipe", "h1")
    lab.restart("h1")
    on_host(lab, f"rm -r srv {shared}/lost; {mount}; echo newer | tee {shared}/kept/f {shared}/inner/f")

    done = lab.swarm("h1", *command)
    assert "kept keeps the present files" in done.stdout and "./nas is not restored" in done.stderr, done
    assert in_task(lab, "app", f"cat {files}") == ["saved", "saved", "newer", "newer"]


@pytest.mark.long
def test_a_whole_restore_brings_host_directories_back_and_leaves_a_file_server_alone(lab):
    shared, bound = shared_dir(lab), "volume-opt=type=none,volume-opt=o=bind,volume-opt=device="
    on_host(lab, "mkdir -p srv/a srv/b; touch srv/one; mount --mkdir -t tmpfs none srv/a/disk")
    create(lab, "app", f"type=bind,src={lab.dir}/srv/a,dst=/a", f"src=own,dst=/b,{bound}{lab.dir}/srv/b",
           f"type=bind,src={lab.dir}/srv/one,dst=/one", f"src=nas,dst=/nas,{bound}{shared}")
    files = "/a/f /a/disk/f /b/f /one /nas/f"
    in_task(lab, "app", f"echo saved | tee {files}")
    wait_for_verdicts(lab, "local", "local", "local", "shared")
    command = ("restore", *schedule(lab), "--advertise-addr", lab.ip("h1"))
    lab.run("wipe", "h1")
    lab.restart("h1")
    on_host(lab, f"rm -r srv {shared}/f")

    refused = lab.swarm("h1", *command, check=False)
    assert refused.returncode == 1 and "it is empty" in refused.stderr, refused
    on_host(lab, f"echo newer >{shared}/f")
    assert "keeps the present files" in lab.swarm("h1", *command).stdout
    assert in_task(lab, "app", f"cat {files}") == ["saved"] * 4 + ["newer"]
    assert "restore-check" not in lab.swarm("h1", "volume", "ls").stdout

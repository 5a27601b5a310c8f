"""The steps that happen to hosts: changes of role, faults, upgrades and disasters."""
import base64
import dataclasses
import json
import pathlib
import signal
import subprocess
import time

from cluster import Backup, side_by_side
from invariants import check_history
from lib import snapshots, writers
from lib.backups import write_passphrase
from lib.services import leader, tasks_of
from lib.storage import kinds
from lib.systemctl import give_systemd, orders
from steps.table import NONE, OTHERS, demotable, promotable, replaceable, step, when
from steps.usage import rolling_update
from workload import VOLUME

BACKUPS_KEPT = 3
SNAPSHOT_BYTES = 17 << 20  # more than a quiet manager keeps in its log


# ---- Hosts


@step(7, promotable)
def promote(c, _shop, host):
    c.set_role(host, "manager")


@step(3)
def snapshot(c, _shop, _host):
    """Writes until every manager has compacted its log."""
    def files(host):
        return set(c.disk(host).glob("data/manager/raft/snapshot-*.meta"))
    before = {host: files(host) for host in c.up_managers}
    data = c.random.randbytes(450_000)
    body = json.dumps({"Name": "ballast", "Data": base64.b64encode(data).decode()})
    api = c.lab.api(c.a_manager(), c.patience_s)
    for _ in range(SNAPSHOT_BYTES // len(data) + 1):
        created = api.post("/configs/create", body, {"Content-Type": "application/json"})
        removed = api.delete("/configs/ballast")
        assert (created.status, removed.status) == (201, 204), (created, removed)
    c.wait(lambda: all(files(host) - old for host, old in before.items()), "every manager has a new snapshot")


@step(3, lambda c: c.up)
def restart_swarmd(c, _shop, host):
    c.restart_swarmd(host, c.random.choice(["stop", "kill9"]))


@step(3, lambda c: [host for host in c.up if host in c.managers])
def kill_manager(c, _shop, host):
    def pid():
        return c.lab.exec(host, "pgrep", "-x", "swarm-manager", check=False).stdout.split()
    before = pid()
    c.lab.exec(host, "kill", "-KILL", *before)
    c.wait(lambda: pid() not in ([], before), "swarmd starts the manager again")


@step(3, when(lambda c: not (c.old or c.off or c.is_upgrading)), restarts_others=True)
def abandoned_deploy(c, shop, _host):
    """A deploy loses its client and its leader during its migration, and still ends with the new version."""
    def migrations():
        return [task["Status"]["State"] for task in tasks_of(c.lab, c.a_manager(), "shop_migrate", desired=None)]

    def has_migrated():
        """the migration completes"""
        c.attempt(c.a_manager(), "exec", "shop_migrate", "touch", "/end")
        return "complete" in migrations()
    c.stored.version = c.number
    file = pathlib.Path(c.lab.dir, "migrating.yml")
    file.write_text(shop.with_migration())
    with subprocess.Popen(c.command(c.a_manager(), "stack", "deploy", "--prune", "-c", file, "shop"),
                          stdout=subprocess.DEVNULL) as client:
        try:
            c.wait(lambda: migrations() == ["running"], "the migration runs")
        finally:
            client.send_signal(c.random.choice([signal.SIGKILL, signal.SIGTERM, signal.SIGHUP]))
    kill_manager(c, shop, leader(c.lab, c.up_managers))
    c.wait(has_migrated)
    outcome = c.wait(lambda: c.get("/swarm.v1/stacks/shop/deploys").get("Outcome"), "the deploy ends")
    assert (outcome, migrations()) == ("converged", ["complete"])
    assert {task["Spec"]["ContainerSpec"]["Env"][0] for task in tasks_of(c.lab, c.a_manager(), "shop_web")} == {
        f"VERSION={c.number}"}
    shop.deploy()


@step(3, lambda c: c.up, keeps=OTHERS)
def reboot(c, _shop, host):
    done = c.lab.exec(host, "/run/lab-bin/swarmd", "--shutdown", "--exec-root", "/run/swarm",
                      timeout_s=2 * c.patience_s, check=False)
    assert done.returncode == 0 or "but only it has those writes" in done.stdout, done
    c.lab.daemon(host, "stop")
    c.boot(host)
    c.unlock(host)


@step(1, lambda c: c.up if c.has_disks and not (c.off or c.old or c.paused or c.is_rotating) else [], keeps=OTHERS)
def reboot_command(c, shop, host):
    """Only a host with a disk gets a new boot ID. The backup holds the unfinished reboot, which a restore must end."""
    body = {"Nodes": [c.ids[host]], "HostTimeout": 600 * 10**9, "Ignore": ["quorum", "autolock"]}

    def begin():
        """the reboot begins"""
        begun = c.lab.api(c.a_manager()).post("/swarm.v1/reboot", body)
        assert begun.status == 201, begun.json
        return begun.json["ID"]
    give_systemd(c.lab, host)
    c.stored.reboot = c.wait(begin)
    assert c.wait(lambda: orders(c.lab, [host]), f"{host} is told to reboot", extra_s=10) == {host: "reboot\n"}
    backup(c, shop, None)
    reboot(c, shop, host)
    c.swarm("node", "reboot", "--follow")


@step(3, when(lambda c: c.stored.has_standby and not (c.off or c.old or c.paused)), keeps=NONE, restarts_others=True)
def switchover(c, shop, _host):
    """The database's host reboots, and its standby may take over."""
    c.swarm("service", "update", "-d", "--label-add", "swarm.volume.failover=5m", "shop_db")
    source, target = shop.database_host(), shop.await_standby()
    is_taken = any((row["Node"], row["Name"], row["State"]) == (target, VOLUME, "abandoned") for row in shop.copies())
    reboot(c, shop, source)
    c.await_roles()
    assert shop.database_host() == (source if is_taken else target)
    c.swarm("service", "update", "-d", "--label-rm", "swarm.volume.failover", "shop_db")


@step(3, lambda c: c.up, keeps=NONE)
def power_cut(c, _shop, host):
    c.boot(host)
    c.unlock(host)


@step(2, when(lambda c: not c.off and not c.old), keeps=NONE)
def mount_disk_late(c, shop, _host):
    """The database's host boots without its volume, which returns once the swarm misses it."""
    host = shop.database_host()
    root = f"{c.lab.dir}/{host}/data"
    c.wait(lambda: c.lab.exec(host, "test", "-e", f"{root}/expected-volumes/{VOLUME}", check=False).returncode == 0,
           "the node knows that it needs the volume")
    c.lab.exec(host, "sh", "-ec", f"cd {root}; mv volumes/{VOLUME} unmounted; sync . volumes")
    c.boot(host)
    c.unlock(host)
    c.wait(lambda: any(row["State"] == "missing" for row in shop.copies()), "the volume is missing")
    c.lab.exec(host, "sh", "-ec", f"cd {root}; mv -T unmounted volumes/{VOLUME}; sync . volumes")


def await_missed(c, host):
    """Until the leader has missed the host's heartbeat, or until no leader answers."""
    observer = next((other for other in c.up_managers if other != host), host)

    def is_noticed():
        """the outage is noticed"""
        try:
            nodes = c.get("/nodes", observer, timeout_s=2)
        except (AssertionError, TimeoutError):
            return True
        return any(node["Status"]["State"] == "down" or node["Status"].get("Message") == "no heartbeat"
                   for node in nodes if node["Description"]["Hostname"] in c.up)
    c.wait(is_noticed)


@step(3, lambda c: c.up, keeps=NONE)
def partition(c, _shop, host):
    c.lab.cut(host)
    await_missed(c, host)
    c.lab.heal(host)


@step(2, lambda c: c.up, keeps=NONE)
def pause(c, _shop, host):
    c.lab.pause(host)
    await_missed(c, host)
    c.lab.resume(host)


@step(3, when(lambda c: not c.off and not c.old and not c.paused), keeps=NONE, restarts_others=True)
def local_directory(c, shop, _host):
    """A service writes to a directory that each host has for itself. It stays with that host through a fault and an
    update, and the next such step finds the data under another service's name."""
    def node():
        """the service runs"""
        task, = tasks_of(c.lab, c.a_manager(), name)
        return task["Status"]["State"] == "running" and task["NodeID"]
    name = f"files-{c.number}"
    for host in c.up:
        pathlib.Path(c.lab.dir, host, "files").mkdir(exist_ok=True)
    c.swarm("service", "create", "-d", "--name", name, "--stop-grace-period", "0s", "--restart-delay", "100ms",
            "--mount", f"type=bind,src={c.lab.dir}/{{{{.Node.Hostname}}}}/files,dst=/d", shop.image,
            "sh", "-c", "date >>/d/rows; exec sleep 9999")
    home = c.wait(node)
    assert c.stored.directory_node not in set(c.ids.values()) - {home}, "the service has left its data behind"
    c.stored.directory_node = home
    c.wait(lambda: kinds(c.lab, name, c.a_manager()) == ["local"], "the directory counts as local data")
    c.random.choice([partition, restart_swarmd, power_cut])(c, shop, next(h for h in c.up if c.ids[h] == home))
    c.await_roles()
    c.swarm("service", "update", "--force", "--update-monitor", "100ms", name)
    assert c.wait(node) == home
    c.swarm("service", "rm", name)


def sole_writer_host(c):
    task, = [task for task in tasks_of(c.lab, c.a_manager(), "shop_ledger") if task["Status"]["State"] == "running"]
    host, = [host for host in c.up if c.ids[host] == task["NodeID"]]
    return host


@step(2, when(lambda c: c.stored.has_ledger and len(c.managers) >= 3 and not c.off and not c.old), keeps=NONE)
def cut_off_writer(c, shop, _host):
    """The sole writer loses its network and keeps its storage, until a successor writes."""
    host = sole_writer_host(c)
    before = set(writers.stamps(shop.shared))
    c.lab.cut(host)
    c.wait(lambda: set(writers.stamps(shop.shared)) - before, "a successor writes")
    c.lab.heal(host)


def update_over_bad_links(c, shop, hosts, **link):
    """A rolling update succeeds, and the database keeps its task."""
    def database_tasks():
        return {task["ID"] for task in tasks_of(c.lab, c.a_manager(), "shop_db")}
    before = database_tasks()
    side_by_side(lambda host: c.lab.degrade(host, **link), hosts)
    rolling_update(c, shop, None)
    side_by_side(c.lab.heal, hosts)
    assert database_tasks() == before, "a bad link replaced the database's task"


@step(2, when(lambda c: not c.old and not c.off), keeps=NONE)
def slow_links(c, shop, _host):
    update_over_bad_links(c, shop, c.up, delay_ms=75, loss_percent=2)


@step(1, lambda c: [] if c.old or c.off else c.up, keeps=NONE)
def narrow_link(c, shop, host):
    update_over_bad_links(c, shop, [host], rate="5mbit")


@step(2, lambda c: list(filter(c.can_spare, c.up)) if c.has_disks and not c.off and not c.old else [], keeps=NONE)
def dying_disk(c, shop, host):
    """The disk fails until the timeline names its host. A reboot brings it back."""
    observer = next(other for other in c.up_managers if other != host)

    def mentions():
        return {entry["Number"] for entry in c.get("/swarm.v1/timeline", observer)["Entries"]
                if c.ids[host] in json.dumps(entry)}
    before = mentions()
    c.lab.fail_disk(host)
    c.wait(lambda: mentions() - before, f"the timeline names {host}")
    power_cut(c, shop, host)


def boot_snapshot(c, host, at):
    """Boots `at` from a snapshot of the database's host, until the swarm refuses it. Gives the disk that `at` had."""
    observer = next(other for other in c.up_managers if other != host)
    taken = snapshots.take(c.lab, host)
    snapshots.await_stamps(c.lab, host)
    own = snapshots.install(c.lab, at, taken)
    c.boot(at)
    c.keys[at] = c.keys[host]
    c.unlock(at)
    c.wait(lambda: snapshots.incidents(c.lab, observer, "disk-copy"), "the snapshot is refused")
    return own


def takes_snapshots(c):
    return c.has_disks and not c.off and not c.old


@step(2, when(takes_snapshots), keeps=NONE, restarts_others=True)
def older_disk(c, shop, _host):
    """The database's host is put back to a snapshot by mistake, and then gets its own disk again."""
    host = shop.database_host()
    if c.can_spare(host):
        snapshots.install(c.lab, host, boot_snapshot(c, host, host))
        power_cut(c, shop, host)


@step(2, when(takes_snapshots), keeps=NONE, restarts_others=True)
def clone(c, shop, _host):
    """A clone of the database's host runs while the original reboots, and is then deleted."""
    host, twin = shop.database_host(), c.random.choice(c.spare)
    if not c.can_spare(host):
        return
    c.boot(twin)  # a host that was wiped has no disk before its next boot
    boot_snapshot(c, host, twin)
    power_cut(c, shop, host)
    assert not c.on(twin, "ps", "-q", "--filter", "name=shop_db"), "the clone runs the database"
    c.lab.run("wipe", twin)
    c.wait(lambda: not snapshots.incidents(c.lab, c.a_manager(), "disk-copy"), "the incident ends", extra_s=25)


@step(3, demotable)
def demote(c, _shop, host):
    c.set_role(host, "worker")


@step(4, lambda c: [] if c.off else [host for host in c.up if c.can_spare(host)], keeps=NONE)
def switch_off(c, shop, host):
    shop.database_host()  # is remembered
    c.power_off(host)
    c.off.add(host)
    c.known[host] = c.ids.keys() - {host}


def release_sole_writer(c, host):
    """A writer without a lease waits for its host, until the operator does what its error asks."""
    def left_there():
        return [task for task in tasks_of(c.lab, c.a_manager(), "shop_ledger") if task.get("NodeID") == c.ids[host]]
    c.await_roles()
    c.wait(lambda: all("--availability drain" in task["Status"].get("Err", "") for task in left_there()),
           "the sole writer is elsewhere, or asks for a drain")
    if left_there():
        c.set_availability(host, "drain")
        c.wait(lambda: not left_there(), "the sole writer leaves the drained host")
        c.set_availability(host, "active")


@step(12, lambda c: sorted(c.off))
def switch_on(c, _shop, host):
    c.boot(host)
    c.unlock(host)
    if not c.known.pop(host) & c.managers:
        def asks_for_help():
            return "swarm rejoin" in c.info(host)["Error"]
        c.wait(lambda: c.is_ready(host) or asks_for_help(), f"{host} finds the managers, or asks for a rejoin")
        if not c.is_ready(host):
            c.rejoin(host)
    c.off.remove(host)
    c.await_returned()
    if c.is_rotating:
        c.await_rotation()


@step(4, replaceable, keeps=OTHERS)
def replace(c, shop, host):
    """Removes a node. A manager or a worker joins in its place: the same disk, an empty one, or another address."""
    disk, role = c.random.choice(["kept", "empty", "elsewhere"]), c.random.choice(["manager", "worker"])
    successor = c.random.choice(c.spare) if disk == "elsewhere" else host
    if host in c.off and (shop.database_host() == host or shop.project.has_files_on(host)):
        switch_on(c, shop, host)
    if c.managers == {host}:
        c.set_role(next(worker for worker in c.workers if worker not in c.off), "manager")
        check_history(c)  # the new manager needs a moment to copy the samples
    if host in c.managers:
        c.set_role(host, "worker")
    was_off = host in c.off
    if not was_off:
        c.set_availability(host, "drain", "--wait")
        c.on(host, "leave", "--force")
        c.wait(lambda: not c.is_ready(host), "the node that has left is down")
    c.discard("node", c.ids.pop(host))
    for hosts in (c.off, c.paused, c.under_other_root):
        hosts.discard(host)
    if disk != "kept":
        c.lab.run("wipe", host)
    if disk != "kept" or was_off:
        c.boot(successor)
    if disk == "kept" and was_off:
        c.on(host, "leave", "--force")
    if c.is_rotating and not c.off:
        c.await_rotation()
    c.join(successor, role)


@step(0, lambda c: sorted(c.old - c.off))  # the walk schedules it
def upgrade(c, _shop, host):
    c.old.remove(host)
    c.restart_swarmd(host)


# ---- Disasters


@step(3, when(lambda c: not c.is_rotating))
def backup(c, _shop, _host):
    path = f"{c.lab.dir}/step-{c.number}.backup"
    c.swarm("backup", "--passphrase-file", write_passphrase(c.lab), path)
    c.backups.append(Backup(path, dataclasses.replace(c.stored), dict(c.ids), set(c.paused)))
    del c.backups[:-BACKUPS_KEPT]


@step(1, when(lambda c: not c.off and not c.is_rotating))
def offsite_backup(c, _shop, _host):
    """The first schedules them, so a later one shows that the passphrase has outlived what came between."""
    if c.stored.repository:
        c.swarm("backup", "--offsite")
        return
    c.stored.repository = f"{c.lab.dir}/repository"
    pathlib.Path(c.stored.repository).mkdir(exist_ok=True)
    c.swarm("backup", "schedule", "--repository", c.stored.repository, "--passphrase-file", write_passphrase(c.lab),
            "--every", "720h", "--keep", 1)
    if not c.old:
        c.stored.backup_cron = f"0 3 {(time.gmtime().tm_mday + 14) % 28 + 1} * *"  # not during the walk
        c.wait(lambda: c.attempt(c.a_manager(), "backup", "schedule", "--at", c.stored.backup_cron,
                                 "--timezone", "Asia/Tokyo").returncode == 0,
               "all managers know a time of day")


@step(1, when(lambda c: c.stored.repository and not c.old and not c.off and not c.is_rotating))
def offsite_restore(c, _shop, _host):
    """As a copy: in place it would give up rows that the walk checks."""
    name = f"copy-{c.number}"
    c.swarm("backup", "--offsite")
    c.swarm("backup", "restore", "volume", VOLUME, "--as", name)
    node = c.get(f"/swarm.v1/volumes/{name}")["Volumes"][0]["NodeID"]
    assert c.get(f"/swarm.v1/volumes/{name}/files?node={node}")["Entries"]
    c.swarm("volume", "rm", "--node", node, name)


@step(4, lambda c: c.up if c.backups and not c.old else [], keeps=NONE, restarts_others=True)
def restore(c, _shop, host):
    """Takes the swarm back to one of its last backups. The other managers are lost for a while, or keep running."""
    chosen = c.random.choice(c.backups)
    former = [manager for manager in c.up_managers if manager != host]
    lost = former if c.random.random() < 0.5 else []
    writer_survives = c.stored.has_ledger and sole_writer_host(c) not in lost
    c.power_off(*lost)
    c.on(host, "restore", "--force", "--passphrase-file", write_passphrase(c.lab), "--advertise-addr", c.address(host),
         *(("--grace", "5s") if c.off else ()), chosen.path)
    c.ids[host] = c.info(host)["NodeID"]
    if chosen.stored.root != c.stored.root:
        c.under_other_root = c.ids.keys() - {host}
    c.managers, c.stored = {host}, dataclasses.replace(chosen.stored)
    if not c.stored.project:  # its files are given up, so the walk does not return to it
        c.backups = [each for each in c.backups if not each.stored.project]
    c.stale_join_token, c.is_rotating, c.was_restored = None, False, True
    c.paused = {other for other in c.ids if other != host and (c.ids[other] != chosen.ids.get(other)
                                                               or other in chosen.paused)}
    c.known = {other: set() for other in c.off}
    c.boot(*lost)
    c.unlock(*lost)
    side_by_side(lambda other: c.is_ready(other) or c.rejoin(other), [other for other in c.up if other != host])
    for node in c.get("/nodes"):
        if node["ID"] not in c.ids.values():
            c.discard("node", "--force", node["ID"])
    c.await_returned()
    if c.stored.has_ledger and not writer_survives:  # then nothing proves that the backup's writer has stopped
        for other in c.off:
            release_sole_writer(c, other)


@step(3, lambda c: c.up_managers if len(c.up_managers) >= 3 and not c.old else [], keeps=NONE, restarts_others=True)
def recover(c, _shop, host):
    """All managers but one are lost. They return after the recovery, and must become workers by themselves."""
    lost = [manager for manager in c.up_managers if manager != host]
    c.power_off(*lost)
    if c.random.random() < 0.5:
        c.boot(host)
        c.unlock(host)
    c.wait(lambda: not c.get("/swarm.v1/quorum", host)["HasQuorum"], "the survivor has no quorum")
    assert json.loads(c.on(host, "recover", "--force", "--json"))["Outcome"] == "recovered"
    c.managers = {host}
    c.boot(*lost)
    c.unlock(*lost)


@step(3, when(lambda c: not c.old & c.managers), keeps=NONE, restarts_others=True)
def power_cut_of_all(c, _shop, _host):
    c.power_off(*c.up)
    c.boot(*c.up)
    c.unlock(*c.up)

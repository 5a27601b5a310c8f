"""What an ordinary week does to the stacks. A sleep here is the length of a fault."""
import os
import threading
import time

import client
from lib.backups import nodes, write_passphrase
from lib.wait import wait_until
from stacks import HOSTS, Stack, each, side_by_side

RESTORES_MAX = 4  # that a manager runs at once for one caller
REBOOT_S = 75
BLIP_S = 10  # long enough for the node to be marked down


def wait_for_recovery(lab, stacks):
    wait_until(lambda: all(nodes(lab, "h1")[host].startswith("Ready") for host in HOSTS), 60, "all nodes are ready", 1)
    each(stacks, Stack.wait_until_whole)


def update(_lab, stacks):
    each(stacks, lambda stack: stack.deploy(2))


def drain(lab, stacks):
    """Drains the host of each service that has one task, so that every stack has to move."""
    hosts = {stack.nodes_of("db")[0] for stack in stacks if "db" in stack.services and stack.error is None}
    for host in sorted(hosts) or ["h2"]:
        lab.swarm("h1", "node", "update", "--availability", "drain", "--wait", host, timeout_s=400)
        wait_for_recovery(lab, stacks)
        assert not lab.swarm(host, "ps", "-q").stdout, f"{host} still runs tasks"
        lab.swarm("h1", "node", "update", "--availability", "active", host)
    lab.swarm("h1", "rebalance", "--apply", timeout_s=400)


def reboots(lab, stacks):
    for host in HOSTS:
        lab.exec(host, "/run/lab-bin/swarmd", "--shutdown")
        lab.exec(host, "sync", "-f", f"{lab.dir}/{host}/data")  # as unmounting does
        lab.kill(host)
        time.sleep(REBOOT_S)
        lab.restart(host)
        wait_for_recovery(lab, stacks)


def blips(lab, stacks):
    for host in HOSTS:
        lab.cut(host)
        time.sleep(BLIP_S)
        lab.heal(host)
        wait_for_recovery(lab, stacks)


def power_cut(lab, stacks):
    """All hosts at once, so that no replica can make up for a write that was not synced."""
    side_by_side(lab.kill, HOSTS)
    side_by_side(lab.restart, HOSTS)
    wait_for_recovery(lab, stacks)


def restore(lab, stacks):
    """Writes from before the backup must stay, and those from after it must be gone."""
    before_backup = {stack: stack.acknowledged() for stack in stacks}
    os.mkdir(f"{lab.dir}/repository")
    lab.swarm("h1", "backup", "schedule", "--repository", f"{lab.dir}/repository",
              "--passphrase-file", write_passphrase(lab), timeout_s=600)

    allowed = threading.Semaphore(RESTORES_MAX)

    def restore_in_place(stack):
        after_backup = stack.wait_for_write()
        with allowed:
            lab.swarm("h1", "backup", "restore", "stack", stack.name, timeout_s=600)
        restored = client.tick()
        missing = stack.wait_until_whole()
        assert after_backup in missing, "the restore has kept a write from after the backup"
        stack.given_up |= {number for number in missing - before_backup[stack] if number < restored}

    each(stacks, restore_in_place)


STEPS = {step.__name__: step for step in (update, drain, reboots, blips, power_cut, restore)}

"""Finds what piles up. A restart would hide a leak, so one host takes every step and the others are measured."""
import collections
import os
import pathlib
import re

ROUNDS = 4  # a leak grows in each; what is opened on first use, or follows the leader, does not
MEMORY_NOISE_KIB = 512
CALM_POLLS = 10  # in a row without a count that falls


def measure(c, hosts):
    """The sums over `hosts`, and the pids of their daemons."""
    held, pids = collections.Counter(), set()
    for host in hosts:
        for process in pathlib.Path(f"/proc/{c.lab.init_pid(host)}/root/proc").glob("[0-9]*"):
            name = (process / "comm").read_text().strip()
            held["processes"] += 1
            if name not in ("swarmd", "swarm-manager"):
                continue
            pids.add((host, name, process.name))
            for descriptor in (process / "fd").iterdir():
                kind = re.match(r"socket|pipe|anon_inode|", os.readlink(descriptor)).group() or "file"
                held[f"{kind} descriptors of {name}"] += 1
            if not re.search("lib[at]san", (process / "maps").read_text()):  # a sanitizer keeps what is freed
                held[f"KiB of {name}"] += int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1])
            if name == "swarmd":
                held["mounts"] += (process / "mountinfo").read_text().count("\n")
                held["network devices"] += (process / "net/dev").read_text().count(":")
        ruleset = c.lab.exec(host, "nft", "list", "ruleset").stdout
        held["nftables rules and elements"] += ruleset.count("\n") + ruleset.count(",")
        for root in ("data", "run/swarm"):
            held.update(count_files(c.disk(host) if root == "data" else pathlib.Path(c.lab.dir, host), root))
    return held, pids


def count_files(disk, root):
    """By the folder below `root`. What a volume holds is the database's, and history and kept logs are bounded."""
    counts = collections.Counter()
    for folder, folders, files in os.walk(disk / root):
        below = pathlib.Path(folder).relative_to(disk / root).parts[:1]
        counts[f"files in {pathlib.Path(root, *below)}"] += len(folders) + len(files)
        folders[:] = set(folders) - {"_data", "history", "kept-logs.v1"}
    return counts


def measure_at_rest(c, hosts):
    """The least of each count while the swarm runs nothing. Cleaning up takes a moment, and requests come and go."""
    c.wait(lambda: not any(c.get("/containers/json?all=1", host) for host in c.up), "no container is left")
    least, pids = c.wait(lambda: measure(c, hosts), "the hosts are measured")
    calm = 0

    def is_calm():
        """no count falls any more"""
        nonlocal least, calm
        now = least & measure(c, hosts)[0]
        calm = 0 if any(not name.startswith("KiB") for name in least - now) else calm + 1
        least = now
        return calm == CALM_POLLS
    c.wait(is_calm)
    return least, pids


def check_growth(c, shop, take_round):
    """`take_round(host)` takes a worker through the table of steps."""
    def one_round():
        take_round(victim)
        c.swarm("stack", "rm", "shop")
        measured = measure_at_rest(c, others)
        c.note(f"at rest: {dict(sorted(measured[0].items()))}")
        shop.deploy()
        return measured
    victim, others = c.workers[0], [host for host in c.up if host != c.workers[0]]
    if c.stored.project:
        c.swarm("stack", "rm", c.stored.project)
    c.stored.project, c.is_measured = "", True
    first, pids = one_round()
    history, growing = [first], None
    for _ in range(ROUNDS):
        held, pids_now = one_round()
        assert pids_now == pids, f"a daemon restarted, so its leaks are hidden: {pids} became {pids_now}"
        grown = {name for name, more in (held - history[-1]).items()
                 if more > (MEMORY_NOISE_KIB if name.startswith("KiB") else 0)}
        growing = grown if growing is None else growing & grown
        history.append(held)
        if not growing:
            return
    raise AssertionError("these grew in every round: " + "; ".join(
        f"{name}: {[held[name] for held in history]}" for name in sorted(growing)))

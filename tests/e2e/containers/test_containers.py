"""What a service asks of its containers, and gets: the process, its walls, its limits, its end.

One host. All services are created first and start side by side; each test then looks at its own.
"""
import base64
import datetime
import glob
import json
import os
import re
import socket
import time

import pytest

from lib.containers import HOLD, MS_NS, SECOND_NS, USER_IDS, status_field
from lib.wait import never, wait_until

DEFAULT_CAPS = "00000000a80425fb"  # Docker's fourteen


@pytest.fixture(scope="module")
def shared(boxes):
    """A directory of the host."""
    path = f"{boxes.lab.dir}/h1/shared"
    os.mkdir(path)
    return path


# ---------------------------------------------------------------- the process

def test_the_process_is_what_the_spec_says(boxes):
    boxes.create("process", """
        echo arg=$1; echo a=$A; echo path=$PATH
        echo ids=$(id -u):$(id -g):$(id -G)
        echo pwd=$(pwd); echo hostname=$(hostname)
        echo hosts=$(grep elsewhere /etc/hosts)
        echo mine=$(grep -c "[[:space:]]$(hostname)$" /etc/hosts)
        echo pid=$$ ppid=$PPID
        echo touch=$(touch /x 2>&1); echo done=; sleep 1000""",
                 Env=["A=one two", "B=2"], User="1000:1001", Groups=["2000"], Dir="/www",
                 Hostname="chosen", Hosts=["10.1.2.3 elsewhere"], ReadOnly=True)
    facts = boxes.facts("process")
    assert facts["a"] == "one two"
    assert facts["path"] == "/bin"  # the image's own
    assert facts["ids"] == "1000:1001:1001 2000"
    assert facts["pwd"] == "/www"
    assert facts["hostname"] == "chosen"
    assert facts["hosts"].split() == ["10.1.2.3", "elsewhere"]
    assert facts["mine"] != "0"
    assert facts["pid"] == "1 ppid=0"
    assert "Read-only file system" in facts["touch"]
    boxes.remove("process")


def test_command_and_args_follow_each_other(boxes):
    boxes.create("args", Command=["/bin/echo", "one"], Args=["two", "th ree", ""])
    assert boxes.wait_over("args")["Status"]["State"] == "complete"
    assert wait_until(lambda: boxes.lines("args"), 5, "the line it wrote") == ["one two th ree "]
    boxes.remove("args")


def test_init_reaps_and_passes_signals_on(boxes):
    boxes.create("init", """
        trap 'echo got=term; exit 7' TERM
        echo self=$$; orphan=$(sleep 0.1 >/dev/null & echo $!)
        while [ -e /proc/$orphan ]; do sleep 0.05; done
        echo zombies=$(grep -l 'State:.Z' /proc/[0-9]*/status 2>/dev/null | wc -l); echo done=
        while :; do sleep 0.1; done""", Init=True)
    facts = boxes.facts("init")
    assert facts["self"] != "1"
    assert facts["zombies"] == "0"
    boxes.signal(boxes.first("init"), 15)
    task = boxes.wait_over("init")
    assert task["Status"]["ContainerStatus"]["ExitCode"] == 7
    boxes.remove("init")


def test_a_terminal_is_a_terminal(boxes):
    boxes.create("terminal", "test -t 0 && test -t 1 && echo tty=$(tty); stty size; echo done=; sleep 1000", TTY=True)
    text = wait_until(lambda: "done=" in (got := boxes.log("terminal", raw=True)) and got, 15, "its words")
    assert re.search(r"tty=/dev/(pts/\d|console)\r\n", text), text
    boxes.remove("terminal")


# ---------------------------------------------------------------- walls

def test_the_walls_stand_by_default(boxes):
    boxes.create("walls", """
        for k in CapEff CapBnd CapAmb Seccomp NoNewPrivs; do
            echo $k=$(grep ^$k: /proc/self/status | cut -f2); done
        echo kcore=$(head -c 1 /proc/kcore | wc -c); echo keys=$(head -c 1 /proc/keys | wc -c)
        echo timers=$(head -c 1 /proc/timer_list | wc -c); echo firmware=$(ls -A /sys/firmware | wc -l)
        echo bus=$(chmod 700 /proc/bus 2>&1); echo sysctl=$( (echo 1 > /proc/sys/vm/swappiness) 2>&1)
        echo sysfs=$(mkdir /sys/fs/cgroup/x 2>&1)
        echo userns=$(unshare -U true 2>&1); echo mount=$(mount -t tmpfs none /tmp 2>&1)
        echo mknod=$(mknod /tmp/sda b 8 0 2>&1 && head -c 1 /tmp/sda 2>&1)
        echo uids=$(cat /proc/self/uid_map); echo gids=$(cat /proc/self/gid_map)
        echo pids=$(ls -d /proc/[0-9]* | wc -l); echo write=$(touch /here && echo fine)
        echo done=; sleep 1000""")
    facts = boxes.facts("walls")
    task = boxes.wait_running("walls")
    assert facts["CapEff"] == facts["CapBnd"] == DEFAULT_CAPS
    assert int(facts["CapAmb"], 16) == 0
    assert facts["Seccomp"] == "2"
    assert facts["NoNewPrivs"] == "0"
    assert (facts["kcore"], facts["keys"], facts["timers"], facts["firmware"]) == ("0", "0", "0", "0")
    for name in ("bus", "sysctl", "sysfs"):
        assert "Read-only file system" in facts[name] or "ermission denied" in facts[name], facts[name]
    for name in ("userns", "mount", "mknod"):
        assert "not permitted" in facts[name] or "ermission denied" in facts[name], (name, facts[name])
    assert facts["write"] == "fine"
    inside, outside, count = facts["uids"].split()[:3]
    assert (inside, count) == ("0", str(USER_IDS)) and int(outside) >= USER_IDS
    assert facts["gids"] == facts["uids"]
    assert int(facts["pids"]) < 8  # its own, not the host's
    # The host sees the same process under the mapped id.
    assert status_field(boxes.proc(task, "status"), "Uid") == [outside] * 4
    boxes.remove("walls")


def test_two_containers_share_no_user_ids(boxes):
    boxes.create("apart", "echo uids=$(cat /proc/self/uid_map); " + HOLD, replicas=2)
    def bases():
        return {line for line in boxes.lines("apart") if line.startswith("uids=")}
    wait_until(lambda: len(bases()) == 2, 15, "two ranges of user ids")
    boxes.remove("apart")


def test_capabilities_are_added_and_dropped(boxes):
    show = "echo eff=$(grep ^CapEff: /proc/self/status | cut -f2); " + HOLD
    boxes.create("caps-add", show, CapabilityAdd=["CAP_NET_ADMIN"], CapabilityDrop=["CAP_CHOWN"])
    boxes.create("caps-drop", show, CapabilityDrop=["ALL"], CapabilityAdd=["NET_BIND_SERVICE"])
    boxes.create("caps-all", show, CapabilityAdd=["ALL"])
    with pytest.raises(AssertionError, match="invalid capability.*CAP_FLY"):
        boxes.create("caps-bad", show, CapabilityAdd=["CAP_FLY"])
    assert int(boxes.facts("caps-add")["eff"], 16) == (int(DEFAULT_CAPS, 16) | 1 << 12) & ~1
    assert int(boxes.facts("caps-drop")["eff"], 16) == 1 << 10
    assert int(boxes.facts("caps-all")["eff"], 16) & 1 << 21  # SYS_ADMIN
    for name in ("caps-add", "caps-drop", "caps-all"):
        boxes.remove(name)


def test_a_service_has_a_seccomp_profile_of_its_own(boxes):
    def create(name, action):
        profile = {"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [
            {"names": ["mkdir", "mkdirat"], "action": action, "errnoRet": 30}]}
        seccomp = {"Mode": "custom", "Profile": base64.b64encode(json.dumps(profile).encode()).decode()}
        boxes.create(name, "echo mkdir=$(mkdir /a 2>&1); echo touch=$(touch /b 2>&1); " + HOLD,
                     Privileges={"Seccomp": seccomp})
        return seccomp

    seccomp = create("own", "SCMP_ACT_ERRNO")
    create("odd", "SCMP_ACT_NOTIFY")
    facts = boxes.facts("own")
    assert "Read-only file system" in facts["mkdir"] and facts["touch"] == ""
    assert boxes.first("own")["Spec"]["ContainerSpec"]["Privileges"]["Seccomp"] == seccomp
    status = boxes.wait_over("odd")["Status"]
    assert status["State"] == "rejected" and "unsupported action SCMP_ACT_NOTIFY" in status["Err"]
    boxes.remove("own")
    boxes.remove("odd")


def test_seccomp_can_be_turned_off_and_privileges_allowed(boxes):
    boxes.create("loose", "for k in Seccomp NoNewPrivs; do echo $k=$(grep ^$k: /proc/self/status | cut -f2); done; "
                 + HOLD, Privileges={"Seccomp": {"Mode": "unconfined"}}, Labels={"swarm.allow-new-privileges": "true"})
    facts = boxes.facts("loose")
    assert (facts["Seccomp"], facts["NoNewPrivs"]) == ("0", "0")
    boxes.remove("loose")


SHOW_IDS = "echo uids=$(cat /proc/self/uid_map); echo eff=$(grep ^CapEff: /proc/self/status | cut -f2); "


def inspect(boxes, name):
    """The container of the service's first task, as the API tells."""
    task = boxes.wait_running(name)
    return boxes.lab.api("h1").get(f"/v1.47/containers/{task['Status']['ContainerStatus']['ContainerID']}/json").json


def test_the_hosts_user_ids_are_for_those_who_ask(boxes):
    boxes.create("ids-host", SHOW_IDS + HOLD, UsernsMode="host")
    boxes.create("ids-private", SHOW_IDS + HOLD, UsernsMode="private")
    for name, mode, outside in (("ids-host", "host", 0), ("ids-private", "private", USER_IDS)):
        facts = boxes.facts(name)
        assert int(facts["uids"].split()[1]) >= outside and (outside > 0 or facts["uids"].split()[1] == "0"), facts
        assert facts["eff"] == DEFAULT_CAPS
        assert inspect(boxes, name)["HostConfig"]["UsernsMode"] == mode
        spec = boxes.lab.api("h1").get("/v1.47/services/" + name).json["Spec"]["TaskTemplate"]["ContainerSpec"]
        assert spec["UsernsMode"] == mode
        boxes.remove(name)
    with pytest.raises(AssertionError, match="invalid UsernsMode"):
        boxes.create("ids-bad", HOLD, UsernsMode="elsewhere")


def test_a_privileged_service_from_the_command_line(boxes):
    boxes.lab.swarm("h1", "service", "create", "-d", "--privileged", "--cap-drop", "MKNOD", "--restart-condition",
                    "none", "--name", "mighty", boxes.image, "sh", "-c",
                    SHOW_IDS + "echo seccomp=$(grep ^Seccomp: /proc/self/status | cut -f2); "
                    "mount -t tmpfs none /tmp && echo mount=yes; " + HOLD)
    facts = boxes.facts("mighty")
    assert facts["uids"].split() == ["0", "0", "4294967295"]
    assert int(facts["eff"], 16) & 1 << 21 and (facts["seccomp"], facts["mount"]) == ("0", "yes")
    host = inspect(boxes, "mighty")["HostConfig"]
    assert (host["Privileged"], host["UsernsInEffect"], host["CapDrop"]) == (True, "host", ["CAP_MKNOD"])
    shown = boxes.lab.swarm("h1", "service", "inspect", "--pretty", "mighty").stdout
    assert re.search(r"Privileged: +true\n", shown), shown
    boxes.lab.swarm("h1", "service", "update", "-d", "--privileged=false", "mighty")
    spec = boxes.lab.api("h1").get("/v1.47/services/mighty").json["Spec"]["TaskTemplate"]["ContainerSpec"]
    assert "Privileged" not in spec and spec["CapabilityDrop"] == ["CAP_MKNOD"]
    boxes.remove("mighty")


def test_templates_are_filled_in_for_each_task(boxes):
    spec = dict(Hostname="{{.Service.Name}}-{{.Task.Slot}}",
                Env=["NODE={{.Node.Hostname}}/{{.Node.ID}}", "TASK={{.Task.ID}} {{.Task.Name}}",
                     'ZONE={{index .Service.Labels "com.example/zone"}}'],
                Mounts=[{"Type": "volume", "Source": "own-{{.Task.Slot}}", "Target": "/own"}])
    api = boxes.lab.api("h1")
    boxes.create("filled", "echo name=$(hostname); echo node=$NODE; echo task=$TASK; echo zone=$ZONE; " + HOLD,
                 labels={"com.example/zone": "a b"}, **spec)
    facts, task = boxes.facts("filled"), boxes.first("filled")
    assert facts["name"] == "filled-1"
    assert facts["node"] == f"h1/{api.get('/v1.47/info').json['Swarm']['NodeID']}"
    assert facts["task"] == f"{task['ID']} filled.1.{task['ID']}"
    assert facts["zone"] == "a b"
    told = inspect(boxes, "filled")
    assert told["Config"]["Hostname"] == "filled-1"
    assert [(m["Name"], m["Destination"]) for m in told["Mounts"]] == [("own-1", "/own")]
    assert told["Mounts"][0]["Source"].endswith("/own-1/_data")
    boxes.remove("filled")
    with pytest.raises(AssertionError, match=r"there is no field \.Solt"):
        boxes.create("unfilled", HOLD, Hostname="{{.Task.Solt}}")


def test_inspect_and_info_tell_what_holds(boxes):
    boxes.create("told", HOLD, ReadOnly=True, CapabilityAdd=["CAP_NET_ADMIN"], StopGracePeriod=3 * SECOND_NS,
                 task={"Resources": {"Limits": {"NanoCPUs": 250_000_000, "MemoryBytes": 64 << 20, "Pids": 20},
                                     "Reservations": {"MemoryBytes": 32 << 20}},
                       "LogDriver": {"Name": "json-file", "Options": {"max-size": "1m"}}},
                 ports=[{"TargetPort": 80, "PublishedPort": 8077}],
                 Healthcheck={"Test": ["CMD", "/bin/true"], "Interval": 100 * MS_NS})
    told = wait_until(lambda: (got := inspect(boxes, "told"))["State"]["Health"]["Log"] and got, 10, "a health check")
    host = told["HostConfig"]
    assert (host["NanoCpus"], host["Memory"], host["MemoryReservation"], host["PidsLimit"]) == (
        250_000_000, 64 << 20, 32 << 20, 20)
    assert (host["ReadonlyRootfs"], host["Privileged"], host["CapAdd"]) == (True, False, ["CAP_NET_ADMIN"])
    assert host["LogConfig"] == {"Type": "json-file", "Config": {"max-size": "1m"}}
    assert host["PortBindings"] == {"80/tcp": [{"HostIp": "", "HostPort": "8077"}]}
    assert told["State"]["Health"]["Status"] == "healthy" and told["State"]["Health"]["Log"][0]["ExitCode"] == 0
    assert told["Config"]["Healthcheck"]["Test"] == ["CMD", "/bin/true"] and told["Config"]["StopTimeout"] == 3
    assert told["NetworkSettings"]["Ports"] == {"80/tcp": [{"HostIp": ip, "HostPort": "8077"} for ip in ("0.0.0.0", "::")]}
    boxes.remove("told")
    info = boxes.lab.api("h1").get("/v1.47/info").json
    assert dict(info["DriverStatus"])["Backing Filesystem"] not in ("unknown", "native")
    assert {"name=userns", "name=seccomp,profile=builtin"} <= set(info["SecurityOptions"])
    assert info["NCPU"] > 0 and info["MemTotal"] > 0 and info["CgroupVersion"] in ("1", "2")
    shown = boxes.lab.swarm("h1", "info").stdout
    for words in ("Backing Filesystem: ", " userns", "Cgroup Driver: cgroupfs", "CPUs: "):
        assert words in shown, shown


def test_stats_tell_what_a_container_uses(boxes):
    boxes.create("busy-stats", "while :; do :; done", task={"Resources": {"Limits": {"MemoryBytes": 64 << 20}}})
    task = boxes.wait_running("busy-stats")
    path = f"/v1.47/containers/{task['Status']['ContainerStatus']['ContainerID']}/stats?stream=0"
    once = boxes.lab.api("h1").get(path + "&one-shot=1").json
    assert once["memory_stats"]["limit"] == 64 << 20 and once["pids_stats"]["current"] == 1
    began_ns = time.monotonic_ns()
    two = boxes.lab.api("h1").get(path).json
    took_ns = time.monotonic_ns() - began_ns
    cpu = two["cpu_stats"]["cpu_usage"]["total_usage"] - two["precpu_stats"]["cpu_usage"]["total_usage"]
    assert 0 < cpu < 1.5 * took_ns and two["cpu_stats"]["system_cpu_usage"] > two["precpu_stats"]["system_cpu_usage"]
    assert "eth0" in two["networks"]
    shown = boxes.lab.docker("h1", "stats", "--no-stream", "--format", "{{.Name}} {{.MemUsage}} {{.PIDs}}").stdout
    assert re.search(r"busy-stats\.1\S* [0-9.]+[KM]iB / 64MiB 1\n", shown), shown
    boxes.remove("busy-stats")


# ---------------------------------------------------------------- limits

def test_memory_bites_and_is_called_by_its_name(boxes):
    limit = {"Resources": {"Limits": {"MemoryBytes": 16 << 20}}}
    boxes.create("hungry", "exec dd if=/dev/zero of=/dev/null bs=64M count=1 iflag=fullblock", task=limit)
    boxes.create("hungry-child", "dd if=/dev/zero of=/dev/null bs=64M count=1 iflag=fullblock; exit $?", task=limit)
    boxes.create("modest", "dd if=/dev/zero of=/dev/null bs=4M count=1 2>/dev/null", task=limit)
    for name in ("hungry", "hungry-child"):
        status = boxes.wait_over(name)["Status"]
        assert status["State"] == "failed", status
        assert status["ContainerStatus"]["ExitCode"] == 137, status
        assert "non-zero exit (137)" in status["Err"] and "out of memory" in status["Err"], status
    assert boxes.wait_over("modest")["Status"]["State"] == "complete"
    for name in ("hungry", "hungry-child", "modest"):
        boxes.remove(name)


def test_pids_are_counted(boxes):
    boxes.create("forks", "for i in $(seq 30); do sleep 1000 & done; echo all=yes; sleep 1000",
                 task={"Resources": {"Limits": {"Pids": 12}}})
    status = boxes.wait_over("forks")["Status"]
    lines = wait_until(lambda: boxes.lines("forks"), 5, "what the shell said")
    assert any("fork" in line for line in lines) and "all=yes" not in lines, (lines, status)
    boxes.remove("forks")


def test_a_share_of_a_processor_is_all_it_gets(boxes):
    boxes.create("busy", "timeout 1 sh -c 'while :; do :; done'; "
                 "echo spent=$(cut -d' ' -f16 /proc/$$/stat); " + HOLD,
                 task={"Resources": {"Limits": {"NanoCPUs": 100_000_000}}})
    facts = boxes.facts("busy")  # in ticks of 10 ms: the waited-for children's user time
    assert 1 <= int(facts["spent"]) <= 40, facts
    boxes.remove("busy")


def test_ulimits_and_sysctls(boxes):
    boxes.create("numbers", "echo soft=$(ulimit -Sn); echo hard=$(ulimit -Hn); "
                 "echo somax=$(cat /proc/sys/net/core/somaxconn); "
                 "echo port=$(cat /proc/sys/net/ipv4/ip_unprivileged_port_start); "
                 "echo msg=$(cat /proc/sys/kernel/msgmax); " + HOLD,
                 Ulimits=[{"Name": "nofile", "Soft": 100, "Hard": 200}],
                 Sysctls={"net.core.somaxconn": "77", "kernel.msgmax": "7777"})
    facts = boxes.facts("numbers")
    assert (facts["soft"], facts["hard"], facts["somax"], facts["msg"]) == ("100", "200", "77", "7777")
    boxes.create("not-its-own", HOLD, Sysctls={"vm.swappiness": "1"})
    status = boxes.wait_over("not-its-own")["Status"]
    assert status["State"] == "rejected" and "vm.swappiness" in status["Err"], status
    boxes.remove("numbers")
    boxes.remove("not-its-own")


# ---------------------------------------------------------------- mounts

def test_bind_and_tmpfs_mounts(boxes, shared):
    with open(f"{shared}/note", "w", encoding="ascii") as f:
        f.write("from the host\n")
    boxes.create("mounts", """
        echo note=$(cat /rw/note); echo "from inside" > /rw/answer && echo wrote=yes
        echo owner=$(stat -c %u:%g /rw/note); echo ro=$(touch /ro/x 2>&1)
        echo mode=$(stat -c %a /scratch); echo full=$(dd if=/dev/zero of=/scratch/x bs=64k count=4 2>&1 | head -n 1)
        echo kind=$(grep ' /scratch ' /proc/mounts); echo done=; sleep 1000""",
                 Mounts=[{"Type": "bind", "Source": shared, "Target": "/rw"},
                         {"Type": "bind", "Source": shared, "Target": "/ro", "ReadOnly": True},
                         {"Type": "tmpfs", "Target": "/scratch",
                          "TmpfsOptions": {"SizeBytes": 131072, "Mode": 0o1770}}])
    facts = boxes.facts("mounts")
    assert facts["note"] == "from the host" and facts["wrote"] == "yes"
    assert facts["owner"] == "0:0"
    assert "Read-only file system" in facts["ro"]
    assert facts["mode"] == "1770"
    assert "No space left" in facts["full"]
    assert "size=128k" in facts["kind"] and "nosuid" in facts["kind"]
    # What the container's root wrote is the host's root's: the mount is id-mapped, not the files.
    assert os.stat(f"{shared}/answer").st_uid == 0
    boxes.remove("mounts")


def test_a_volume_is_filled_once_and_survives(boxes):
    mount = [{"Type": "volume", "Source": "pages", "Target": "/www"}]
    boxes.create("vol1", "echo page=$(cat /www/index.html); echo changed > /www/index.html; " + HOLD, Mounts=mount)
    assert boxes.facts("vol1")["page"] == "from the image"
    boxes.remove("vol1")
    boxes.create("vol2", "echo page=$(cat /www/index.html); id -u > /www/who; echo own=$(stat -c %u /www/who); " + HOLD,
                 Mounts=mount)
    facts = boxes.facts("vol2")
    assert (facts["page"], facts["own"]) == ("changed", "0")
    names = [v["Name"] for v in boxes.lab.api("h1").get("/v1.47/volumes").json["Volumes"]]
    assert "pages" in names
    boxes.remove("vol2")
    def goes():
        return boxes.lab.api("h1").delete("/v1.47/volumes/pages").status == 204
    wait_until(goes, 10, "the volume is not in use any more")


# ---------------------------------------------------------------- ends

def stopped_after(boxes, name):
    """Asks for a new task of the service; gives the old one when it is over and how long it took."""
    old = boxes.wait_running(name)
    boxes.facts(name)
    began = time.monotonic()
    boxes.update(name, lambda spec: spec["TaskTemplate"].update(ForceUpdate=1))
    def over():
        task = next(t for t in boxes.tasks(name) if t["ID"] == old["ID"])
        return task if task["Status"]["State"] == "shutdown" else None
    task = wait_until(over, 15, f"the old task of {name} is shut down", 0.02)
    return task, time.monotonic() - began


def test_a_task_that_heeds_its_stop_signal_ends_at_once(boxes):
    handler = "trap 'echo bye; exit 0' {}; echo done=; while :; do sleep 0.05; done"
    boxes.create("heeds", handler.format("TERM"), StopGracePeriod=10 * SECOND_NS)
    boxes.create("heeds-usr1", handler.format("USR1"), StopSignal="SIGUSR1",
                 StopGracePeriod=10 * SECOND_NS)
    for name in ("heeds", "heeds-usr1"):
        task, took_s = stopped_after(boxes, name)
        assert task["Status"]["ContainerStatus"]["ExitCode"] == 0, task["Status"]
        assert took_s < 9, "it has waited for the grace period"
        assert "bye" in boxes.lines(name)
        boxes.remove(name)


def test_a_task_that_ignores_it_is_killed_after_its_grace(boxes):
    boxes.create("ignores", "trap '' TERM; echo done=; while :; do sleep 0.05; done", StopGracePeriod=1 * SECOND_NS)
    task, took_s = stopped_after(boxes, "ignores")
    assert 1 <= took_s < 9, "the default grace period is 10 s"
    assert task["Status"]["ContainerStatus"]["ExitCode"] == 137, task["Status"]
    boxes.remove("ignores")


def test_exit_codes_are_told(boxes):
    boxes.create("code0", "exit 0")
    boxes.create("code42", "exit 42")
    boxes.create("code-signal", "kill -SEGV $$; sleep 9", Init=True)
    status = boxes.wait_over("code0")["Status"]
    assert (status["State"], status["ContainerStatus"]["ExitCode"]) == ("complete", 0)
    status = boxes.wait_over("code42")["Status"]
    assert (status["State"], status["ContainerStatus"]["ExitCode"]) == ("failed", 42)
    assert status["Err"] == "task: non-zero exit (42)"
    status = boxes.wait_over("code-signal")["Status"]
    assert (status["State"], status["ContainerStatus"]["ExitCode"]) == ("failed", 139)
    for name in ("code0", "code42", "code-signal"):
        boxes.remove(name)


# What cannot be, and what its status says. name: (state, words, spec)
IMPOSSIBLE = {
    "no-command": ("failed", ["/bin/nope", "No such file"], {"Command": ["/bin/nope"]}),
    "no-exec": ("failed", ["/etc/passwd", "ermission denied"], {"Command": ["/etc/passwd"]}),
    "no-user": ("rejected", ["nobody-here"], {"User": "nobody-here"}),
    "no-source": ("rejected", ["bind source path does not exist: /not/there"],
                  {"Mounts": [{"Type": "bind", "Source": "/not/there", "Target": "/x"}]}),
    "no-signal": ("rejected", ["SIGNOPE"], {"StopSignal": "SIGNOPE"}),
    "no-limit": ("rejected", ["nofly"], {"Ulimits": [{"Name": "nofly", "Soft": 1, "Hard": 1}]}),
}


def test_what_cannot_be_is_told_in_full(boxes):
    for name, (_, _, container) in IMPOSSIBLE.items():
        boxes.create(name, **{"Command": ["/bin/sleep", "1000"], **container})
    for name, (state, words, _) in IMPOSSIBLE.items():
        status = boxes.wait_over(name)["Status"]
        assert status["State"] == state, (name, status)
        assert all(word in status["Err"] for word in words), (name, status)
        boxes.remove(name)


def test_a_container_that_was_never_made_leaves_no_volume(boxes):
    def volumes():
        return {v["Name"] for v in boxes.lab.api("h1").get("/v1.47/volumes").json["Volumes"]}
    before = volumes()
    boxes.create("unmade", HOLD, Mounts=[{"Type": "volume", "Target": "/anonymous"}], User="nobody-here")
    assert boxes.wait_over("unmade")["Status"]["State"] == "rejected"
    assert volumes() == before
    boxes.remove("unmade")


# ---------------------------------------------------------------- health

def test_a_task_runs_when_it_is_healthy_and_is_replaced_when_it_is_not(boxes):
    check = {"Test": ["CMD-SHELL", "test -f /tmp/ok"], "Interval": 100 * MS_NS, "StartInterval": 100 * MS_NS,
             "Timeout": 10 * SECOND_NS, "Retries": 2, "StartPeriod": 60 * SECOND_NS}
    boxes.create("healthy", "trap 'exit 0' TERM; while :; do sleep 0.1; done",
                 task={"RestartPolicy": {"Condition": "any", "Delay": 0}}, Healthcheck=check)
    boxes.wait_state("healthy", "starting")
    box = wait_until(lambda: boxes.lab.docker("h1", "ps", "-q", "-f", "name=^healthy").stdout.strip(), 15)
    never(lambda: boxes.first("healthy")["Status"]["State"] != "starting", 1, "it runs before it is healthy")
    boxes.lab.docker("h1", "exec", box, "touch", "/tmp/ok")
    first = boxes.wait_running("healthy")
    boxes.lab.docker("h1", "exec", box, "rm", "/tmp/ok", check=False)  # it may be stopped before this returns
    def failed():
        status = next(t for t in boxes.tasks("healthy") if t["ID"] == first["ID"])["Status"]
        return status if status["State"] == "failed" else None
    assert "unhealthy container" in wait_until(failed, 10, "the unhealthy task has failed")["Err"]
    wait_until(lambda: any(t["ID"] != first["ID"] and t["Status"]["State"] in ("starting", "running")
                           for t in boxes.tasks("healthy")), 15, "it is replaced")
    boxes.remove("healthy")


def test_a_task_that_never_becomes_healthy_fails(boxes):
    boxes.create("never", "sleep 1000",
                 Healthcheck={"Test": ["CMD", "/bin/false"], "Interval": 100 * MS_NS, "Retries": 2})
    status = boxes.wait_over("never")["Status"]
    assert status["State"] == "failed" and "unhealthy container" in status["Err"], status
    boxes.remove("never")


# ---------------------------------------------------------------- restarts

def at(task):
    """When its state was written, in seconds since the epoch."""
    return datetime.datetime.fromisoformat(task["Status"]["Timestamp"]).timestamp()


def test_restart_conditions_delay_and_attempts(boxes):
    def policy(**kw):
        return {"RestartPolicy": kw}
    boxes.create("never-again", "exit 1", task=policy(Condition="none"))
    boxes.create("was-fine", "exit 0", task=policy(Condition="on-failure", Delay=0))
    boxes.create("three-times", "exit 1", task=policy(Condition="on-failure", Delay=400 * MS_NS, MaxAttempts=2))
    wait_until(lambda: [t["Status"]["State"] for t in boxes.tasks("three-times")] == ["failed"] * 3, 15,
               "two attempts more, and all failed")
    time.sleep(1)  # a fourth would be here by now
    ends = [at(t) for t in boxes.tasks("three-times")]
    assert len(ends) == 3
    assert 0.4 <= ends[1] - ends[0] and 0.4 <= ends[2] - ends[1] < 5, ends  # the default is 5 s
    assert [t["Status"]["State"] for t in boxes.tasks("never-again")] == ["failed"]
    assert [t["Status"]["State"] for t in boxes.tasks("was-fine")] == ["complete"]
    for name in ("never-again", "was-fine", "three-times"):
        boxes.remove(name)


def test_a_killed_task_is_replaced_at_once_unless_a_restart_delay_was_given(boxes):
    boxes.create("killed", "exec sleep 1000", task={"RestartPolicy": {"Condition": "any"}})
    boxes.create("delayed", "exec sleep 1000", task={"RestartPolicy": {"Delay": 3600 * SECOND_NS}})
    boxes.signal(boxes.wait_running("delayed"))
    old = boxes.wait_running("killed")
    boxes.signal(old)
    wait_until(lambda: any(t["ID"] != old["ID"] and t["Status"]["State"] == "running"
                           for t in boxes.tasks("killed")), 30, "the replacement runs")
    status = next(t for t in boxes.tasks("killed") if t["ID"] == old["ID"])["Status"]
    assert (status["State"], status["Err"]) == ("failed", "task: non-zero exit (137)")
    wait_until(lambda: [t["Status"]["State"] for t in boxes.tasks("delayed")] == ["failed", "ready"], 30, "it waits")
    boxes.remove("killed")
    boxes.remove("delayed")


# ---------------------------------------------------------------- logs

def test_logs_rotate_and_are_read_from_the_tail(boxes):
    boxes.create("talks", "for i in $(seq 400); do echo line $i; done; echo oops >&2; sleep 1000",
                 task={"LogDriver": {"Name": "json-file", "Options": {"max-size": "8k", "max-file": "2"}}})
    wait_until(lambda: ("stderr", "oops") in boxes.log("talks"), 15, "both streams are heard")
    assert boxes.lines("talks", "&tail=3")[-3:] == ["line 399", "line 400", "oops"] or \
        sorted(boxes.lines("talks", "&tail=3")) == ["line 399", "line 400", "oops"]
    kept = [line for line in boxes.lines("talks") if line.startswith("line")]
    assert 20 < len(kept) < 400 and kept[-1] == "line 400", len(kept)
    assert kept == [f"line {i}" for i in range(401 - len(kept), 401)]
    container = boxes.first("talks")["Status"]["ContainerStatus"]["ContainerID"]
    path = f"{boxes.lab.dir}/h1/data/containers/{container}"
    files = sorted(f for f in os.listdir(path) if "json.log" in f)
    assert files == [f"{container}-json.log", f"{container}-json.log.1"]
    assert all(os.stat(f"{path}/{f}").st_size <= 8192 + 200 for f in files)
    boxes.remove("talks")


def test_a_long_line_has_one_time_and_reaches_both_clis_whole(boxes):
    boxes.create("long", "for i in 1 2 3; do printf %020000d 0; echo between >&2; sleep 0.1; done; echo; echo last")
    container = boxes.wait_over("long")["Status"]["ContainerStatus"]["ContainerID"]
    with open(f"{boxes.lab.dir}/h1/data/containers/{container}/{container}-json.log", encoding="ascii") as f:
        pieces = [entry for entry in map(json.loads, f) if entry["log"].startswith("0")]
    assert len(pieces) == 4 and len({entry["time"] for entry in pieces}) == 1
    for cli in (boxes.lab.docker, boxes.lab.swarm):
        for command, label in ((("logs", container), ""), (("service", "logs", "long"), r"long\.1\S+ +\| ")):
            said = cli("h1", *command[:-1], "--timestamps", command[-1]).stdout
            assert re.fullmatch(rf"\S+Z {label}0{{60000}}\n\S+Z {label}last\n", said), said.replace("0" * 100, "")
    boxes.remove("long")


def test_cadvisors_calls_find_a_container_as_soon_as_it_has_a_cgroup_and_until_it_ends(boxes):
    api, seen = boxes.lab.api("h1"), set()
    info = api.get("/info").json

    def groups():
        below = f"swarm-lab-{boxes.lab.prefix}/h1/" + "?" * 64
        return {os.path.basename(path) for top in ("", "*/") for path in glob.glob(f"/sys/fs/cgroup/{top}{below}")}

    def first_answer():
        """About the service's next container."""
        for container in groups() - seen:
            answer = api.get(f"/containers/{container}/json")
            if answer.status == 200:
                seen.add(container)
                if answer.json["Name"].startswith("/watched."):
                    return answer.json
        return None

    seen |= groups()
    began = time.monotonic()
    boxes.create("watched", "echo x >/written; exec sleep 1000", StopGracePeriod=1000 * SECOND_NS)
    shown = wait_until(first_answer, 60, "a new cgroup", 0.001)
    assert shown["State"]["Running"] or time.monotonic() - began > 1.9, "inspect did not wait for the start"
    task = boxes.wait_running("watched")
    first = task["Status"]["ContainerStatus"]["ContainerID"]
    seen.add(first)
    root, driver = info["DockerRootDir"], info["Driver"]
    with open(f"{root}/image/{driver}/layerdb/mounts/{first}/mount-id", encoding="ascii") as f:
        diff = f"{root}/{driver}/{f.read()}/diff"
    wait_until(lambda: os.path.exists(diff + "/written"), 60)
    assert not os.path.islink(diff) and not os.path.realpath(diff).startswith(f"{root}/containers/")  # or counted twice

    boxes.update("watched", lambda spec: spec["TaskTemplate"]["ContainerSpec"].update(StopGracePeriod=0))
    waiting = wait_until(first_answer, 60, "its successor's cgroup")  # the first ignores its stop signal
    assert (waiting["State"]["Status"], waiting["State"]["Running"]) == ("created", False)
    boxes.signal(task)
    wait_until(lambda: first not in groups(), 60, "an ended container has no cgroup")
    # cAdvisor does not ask again about a cgroup, so the task starts in another.
    again = wait_until(first_answer, 60, "another cgroup of the successor")
    assert again["Name"] == waiting["Name"] and waiting["Id"] not in groups()
    wait_until(lambda: boxes.tasks("watched")[-1]["Status"]["State"] == "running", 60, "the successor runs")
    assert boxes.tasks("watched")[-1]["Status"]["ContainerStatus"]["ContainerID"] == again["Id"]
    boxes.remove("watched")
    wait_until(lambda: not os.path.exists(os.path.dirname(diff)), 60)


def test_logs_are_followed(boxes):
    boxes.create("ticks", "i=0; while :; do i=$((i+1)); echo tick $i; sleep 0.2; done")
    boxes.wait_running("ticks")
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(5)
        s.connect(boxes.lab.socket("h1"))
        s.sendall(b"GET /v1.47/services/ticks/logs?follow=1&stdout=1&tail=1 HTTP/1.1\r\nHost: x\r\n\r\n")
        got, deadline = b"", time.monotonic() + 10
        while got.count(b"tick") < 6 and time.monotonic() < deadline:
            got += s.recv(4096)
    ticks = [int(n) for n in re.findall(rb"tick (\d+)", got)]
    assert len(ticks) >= 6 and ticks == list(range(ticks[0], ticks[0] + len(ticks))), ticks
    boxes.remove("ticks")


def test_nothing_is_left_of_all_this(boxes):
    """After the stories: no container, no shim, no veth, no mount, no cgroup."""
    for service in boxes.lab.api("h1").get("/v1.47/services").json:
        boxes.remove(service["ID"])
    wait_until(lambda: boxes.lab.api("h1").get("/v1.47/containers/json?all=1").json == [], 15, "no container")
    boxes.wait_whole(())

"""What HostConfig says about IPC, cgroups, masks and devices takes effect, on either cgroup version."""
import glob
import json
import os

import pytest

from lib.standalone import Docker

FOR_EVER = "exec sleep 100000"
IS_V2 = os.path.exists("/sys/fs/cgroup/cgroup.controllers")
OPEN_KMSG = "mknod /dev/k c 1 11 && (true >/dev/k) 2>/dev/null && echo open || echo shut"

# As NVIDIA's hooks do, it finds the root by the state and the bundle, and needs the container's mounts.
HOOK = """#!/bin/sh
set -e
root=$(sed 's/.*"path":"\\([^"]*\\)".*/\\1/' "$(sed 's/.*"bundle":"\\([^"]*\\)".*/\\1/')/config.json")
test -f "$root/usr/lib/libcard.so.1"
ln -sf libcard.so.1 "$root/usr/lib/$1$SUFFIX"
"""
CARDS = """---
cdiVersion: 0.7.0
kind: example.com/gpu
containerEdits:
  env: [CARD_DRIVER=1]
  additionalGids: [44]
  mounts:
  - {hostPath: /etc/cdi/library, containerPath: /usr/lib/libcard.so.1, options: [ro, nosuid, nodev, bind]}
  hooks:
  - hookName: createContainer
    path: /etc/cdi/hook
    args: [hook, libcard]
    env: [SUFFIX=.so, "PATH=/usr/bin:/bin"]
devices:
- name: 0
  containerEdits:
    deviceNodes: [{path: /dev/dri/card0, type: c, major: 1, minor: 11, fileMode: 384}]
- name: all
  containerEdits:
    deviceNodes: [{path: /dev/card0, hostPath: /dev/null}, {path: /dev/card1, hostPath: /dev/zero}]
"""


@pytest.fixture(scope="module")
def host(lab):
    lab.run("registry", "start")
    lab.up(1)
    made = Docker(lab, "h1", lab.image("box:v1"))
    made.once("true")  # pulls it
    return made


@pytest.fixture
def docker(host):
    yield host
    host.remove_all()


def on_host(docker, script, stdin=None):
    return docker.lab.exec("h1", "sh", "-c", script, stdin=stdin).stdout.strip()


def create(docker, script, **host_config):
    return docker.lab.api("h1").post("/containers/create", {"Image": docker.image, "Cmd": ["sh", "-c", script],
                                                            "HostConfig": host_config})


def output(docker, script, **host_config):
    done = docker.attempt("start", "-a", create(docker, script, **host_config).json["Id"])
    return (done.stdout + done.stderr).decode().strip()


def test_a_privileged_container_keeps_its_own_seccomp_profile(docker, tmp_path):
    profile = tmp_path / "profile.json"
    profile.write_text(json.dumps({"defaultAction": "SCMP_ACT_ALLOW",
                                   "syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}]}))
    assert docker.once("mkdir /d || echo denied", "--privileged", "--security-opt", f"seccomp={profile}") == "denied"
    assert docker.once("grep Seccomp: /proc/self/status", "--privileged").split() == ["Seccomp:", "0"]


def test_ipc_and_shared_memory_are_shared_with_consent(docker):
    db = docker.start("db", FOR_EVER, "--ipc", "shareable")
    theirs = docker("exec", "db", "sh", "-c", "echo hello >/dev/shm/a; readlink /proc/self/ns/ipc")
    docker.start("side", FOR_EVER, "--ipc", "container:db")
    look = "readlink /proc/self/ns/ipc; cat /dev/shm/a; echo back >>/dev/shm/b"
    assert docker("exec", "side", "sh", "-c", look).split() == [theirs, "hello"]
    assert docker.once(look, "--ipc", "container:side", "--privileged").split() == [theirs, "hello"]
    assert docker("exec", "db", "cat", "/dev/shm/b").split() == ["back", "back"]
    assert [docker.inspect(c)["HostConfig"]["IpcMode"] for c in ("db", "side")] == ["shareable", "container:" + db]
    docker("create", "--name", "private", docker.image, "true")
    assert "non-shareable IPC" in docker.refusal("create", "--ipc", "container:private", docker.image, "true")
    assert docker.once("grep -c ' /dev/shm ' /proc/mounts || true", "--ipc", "none") == "0"


def test_a_cgroup_parent_is_found_again_by_the_next_swarmd(docker):
    parent = f"/swarm-lab-{docker.lab.prefix}/batch"

    def groups(container):
        return glob.glob(f"/sys/fs/cgroup{parent}/{container}") + glob.glob(f"/sys/fs/cgroup/*{parent}/{container}")
    box = docker.start("box", FOR_EVER, "--cgroup-parent", parent, "--cgroupns", "host", "--pids-limit", 77)
    assert f":{parent}/{box}\n" in docker("exec", "box", "cat", "/proc/1/cgroup") + "\n"
    limit = f"/sys/fs/cgroup{parent}/{box}/pids.max" if IS_V2 else "/sys/fs/cgroup/pids/pids.max"
    look = f"cat {limit}; (echo 9 >{limit}) 2>/dev/null || echo shut"
    assert docker("exec", "box", "sh", "-c", look).split() == ["77", "shut"]
    docker("pause", "box")
    docker.lab.daemon("h1", "kill9")
    docker.lab.daemon("h1", "start")
    assert docker.state("box")["Paused"]
    docker("unpause", "box")
    docker("restart", "box")
    assert "sleep" in docker("top", "box") and groups(box)
    docker("rm", "-f", "box")
    assert not groups(box)
    relative = docker.once("cat /proc/1/cgroup", "--cgroup-parent", "low", "--cgroupns", "host")
    assert f":/swarm-lab-{docker.lab.prefix}/h1/low/" in relative


def test_limits_reach_the_kernel_or_are_discarded_with_a_warning(docker):
    disk = next(d for d in ("/dev/" + name for name in sorted(os.listdir("/sys/block"))) if os.path.exists(d))
    number = f"{os.major(os.stat(disk).st_rdev)}:{os.minor(os.stat(disk).st_rdev)}"
    made = create(docker, FOR_EVER, Init=True, CpuQuota=2500, CpuPeriod=5000, CpusetMems="0", Memory=64 << 20,
                  BlkioWeight=300, MemorySwappiness=7, OomKillDisable=True,
                  BlkioDeviceReadBps=[{"Path": disk, "Rate": 1 << 30}]).json
    box, warnings = made["Id"], " ".join(made["Warnings"])
    docker("start", box)

    def read(*files):
        return docker("exec", box, "sh", "-c", f"cd /sys/fs/cgroup; cat {' '.join(files)} 2>/dev/null || true")
    cpu = ("cpu.max", "cpu/cpu.cfs_quota_us", "cpu/cpu.cfs_period_us")
    assert read(*cpu).split() == ["2500", "5000"]
    assert read("io.max", "blkio/blkio.throttle.read_bps_device").replace("rbps=", "").startswith(f"{number} {1 << 30}")
    shown = docker.inspect(box)["HostConfig"]
    assert (shown["MemorySwappiness"], "swappiness discarded" in warnings) == ((None, True) if IS_V2 else (7, False))
    memory = read("memory/memory.swappiness", "memory/memory.oom_control")
    assert memory.split()[:3] == ([] if IS_V2 else ["7", "oom_kill_disable", "1"])
    has_weight = read("io.weight", "io.bfq.weight", "blkio/blkio.bfq.weight", "blkio/blkio.weight") != ""
    assert (shown["BlkioWeight"], "Weight discarded" in warnings) == ((300, False) if has_weight else (0, True))
    docker("update", "--cpu-period", 10000, box)
    assert read(*cpu).split() == ["2500", "10000"]
    assert "memory nodes 999 are not available" in docker.refusal("update", "--cpuset-mems", 999, box)
    docker("restart", box)
    assert read(*cpu, "cpuset.mems", "cpuset/cpuset.mems").split() == ["2500", "10000", "0"]


def test_a_device_rule_opens_a_device_and_masks_can_be_chosen(docker):
    for rules, result in (([], "shut"), (["c 1:* mw"], "open"), (["a *:* r"], "shut")):
        assert output(docker, OPEN_KMSG, DeviceCgroupRules=rules) == result
    assert output(docker, "grep -o ' /proc/[a-z]*' /proc/mounts", MaskedPaths=["/proc/version"],
                  ReadonlyPaths=["/proc/sys"]).split() == ["/proc/version", "/proc/sys"]


def test_any_path_can_be_protected_and_any_device_given(docker):
    assert output(docker, "cat /etc/passwd; touch /etc/a 2>/dev/null || echo shut", MaskedPaths=["/etc/passwd"],
                  ReadonlyPaths=["/etc"]) == "shut"
    devices = ["--device", "/dev/net:/dev/own", "--device", "/dev/zero:/opt/zero"]
    assert docker.once("stat -c %t:%T /dev/own/tun /opt/zero", *devices).split() == ["a:c8", "1:5"]
    look = "grep ' /sys/fs/cgroup[^ ]* cgroup' /proc/mounts | cut -d' ' -f4 | cut -c1-2 | sort -u"
    assert output(docker, look, SecurityOpt=["writable-cgroups=true"]) == "rw"


def test_submounts_of_a_read_only_bind_stay_writable_on_request(docker):
    look = "grep -E ' /host(/pts)? ' /proc/mounts | cut -d' ' -f4 | cut -c1-2 | uniq"
    for only_top, flags in ((False, ["ro"]), (True, ["ro", "rw"])):
        mount = {"Type": "bind", "Source": "/dev", "Target": "/host", "ReadOnly": True,
                 "BindOptions": {"ReadOnlyNonRecursive": only_top}}
        assert output(docker, look, Mounts=[mount]).split() == flags


def test_the_nvidia_runtime_selects_cdi_devices_by_a_variable(docker):
    gpus = {"cdiVersion": "0.6.0", "kind": "nvidia.com/gpu", "devices": [
        {"name": n, "containerEdits": {"deviceNodes": [{"path": "/dev/nvidia" + n, "hostPath": "/dev/null"}]}}
        for n in "012"]}
    on_host(docker, "mkdir -p /etc/cdi; cat >/etc/cdi/nvidia.json", json.dumps(gpus))
    try:
        for value, nodes in (("0,2", "nvidia0 nvidia2"), ("none", "nvidia*")):
            variable = "NVIDIA_VISIBLE_DEVICES=" + value
            assert docker.once("cd /dev; echo nvidia*", "--runtime", "nvidia", "-e", variable) == nodes
        info = docker.lab.api("h1").get("/v1.50/info").json
        assert {"Source": "cdi", "ID": "nvidia.com/gpu=1"} in info["DiscoveredDevices"] and "nvidia" in info["Runtimes"]
    finally:
        on_host(docker, "rm /etc/cdi/nvidia.json")


def test_bad_settings_are_refused(docker):
    for why, host_config in (
            ("invalid device cgroup rule", {"DeviceCgroupRules": ["c 1 rwm"]}),
            ("invalid cgroup parent", {"CgroupParent": "../x"}),
            ("invalid cgroup namespace", {"CgroupnsMode": "x"}),
            ("is the root directory", {"MaskedPaths": ["/proc/.."]}),
            ("field BindOptions must not be", {"Mounts": [{"Target": "/a", "BindOptions": {"NonRecursive": True}}]}),
            ("swappiness range", {"MemorySwappiness": 101}) if not IS_V2 else ("cpuset mems", {"CpusetMems": "x"}),
            ("vendor/class=name", {"DeviceRequests": [{"Driver": "cdi", "DeviceIDs": ["card"]}]}),
            ("could not select device driver", {"DeviceRequests": [{"Count": 1, "Capabilities": [["tpu"]]}]}),
            ("more than 256", {"DeviceRequests": [{"Count": 1 << 40, "Capabilities": [["gpu"]]}]})):
        assert why in create(docker, "true", **host_config).json["message"]


def test_a_cdi_file_brings_nodes_mounts_variables_groups_and_hooks(docker):
    assert "could not select device driver" in docker.refusal("run", "--rm", "--gpus", "all", docker.image, "true")
    on_host(docker, "mkdir -p /etc/cdi /var/run/cdi; echo library >/etc/cdi/library")
    on_host(docker, "cat >/etc/cdi/hook; chmod +x /etc/cdi/hook", HOOK)
    on_host(docker, "cat >/etc/cdi/cards.yaml", CARDS)
    look = ("cat /usr/lib/libcard.so; echo $CARD_DRIVER; id -G | grep -ow 44; stat -c %a:%u /dev/dri/card0; "
            "true >/dev/dri/card0; grep -o 'so.1 [^ ]* ro,nosuid,nodev' /proc/mounts | wc -l; "
            "ls /etc/cdi 2>/dev/null || echo confined")
    seen = docker.once(look, "--gpus", 1, "--read-only", "-u", 1000)
    assert seen.split() == ["library", "1", "44", "600:1000", "1", "confined"]
    docker("run", "--name", "twice", "--gpus", "all", docker.image, "sh", "-c", "ls /dev/card*")
    assert docker("start", "-a", "twice").split() == ["/dev/card0", "/dev/card1"]
    assert output(docker, "ls /dev/dri", Devices=[{"PathOnHost": "example.com/gpu=0"}]) == "card0"

    def hook(name, *args, **more):
        return {"hooks": [{"hookName": name, "path": "/bin/sh", "args": ["sh", "-c", *args], **more}]}
    edits = {"fails": hook("createContainer", "echo no driver >&2; exit 3"),
             "hangs": hook("createContainer", "sleep 99", timeout=1), "late": hook("poststart", "true")}
    odd = {"cdiVersion": "0.6.0", "kind": "example.com/odd",
           "devices": [{"name": name, "containerEdits": edit} for name, edit in edits.items()]}
    on_host(docker, "cat >/var/run/cdi/odd.json", json.dumps(odd))
    for name, why in (("fails", "/bin/sh exited with status 3: no driver"), ("hangs", "timed out"),
                      ("late", "poststart hook /bin/sh"),
                      ("absent", "unresolvable CDI devices example.com/odd=absent")):
        request = {"Driver": "cdi", "DeviceIDs": ["example.com/odd=" + name]}
        assert why in output(docker, "true", DeviceRequests=[request])

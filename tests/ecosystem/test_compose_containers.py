"""Each service key that shapes a container has its effect under Compose 2 and 5. See compose/containers."""
import json
import os

import pytest

from lib.wait import wait_until
from programs import COMPOSE, DISK, PATIENCE_S, Project, start_hosts

IS_V2 = os.path.exists("/sys/fs/cgroup/cgroup.controllers")
DISK_NUMBER = f"{os.major(os.stat(DISK).st_rdev)}:{os.minor(os.stat(DISK).st_rdev)}"
GPU = {"cdiVersion": "0.6.0", "kind": "example.com/gpu",
       "devices": [{"name": "all",
                    "containerEdits": {"deviceNodes": [{"path": "/dev/gpu0", "hostPath": "/dev/null"}]}}]}
MAIN = "/proc/$(cat /scratch/pid)"  # the command of the service app, below its init
MIB = 1 << 20


def cgroup(v1, v2):
    """A script and its output for this machine's cgroup version, each given as (files, output)."""
    files, output = v2 if IS_V2 else v1
    return f"cd /sys/fs/cgroup; cat {files}", output


# key, service, script, output
EFFECTS = [
    ("image", "limited", "cat /www/index.html", "from the image"),
    ("build", "worker", "cat /www/index.html", "built"),
    ("extends", "app", "echo $INHERITED", "yes"),
    ("hostname", "app", "hostname", "front"),
    ("domainname", "app", "cat /proc/sys/kernel/domainname; hostname -f", "example.test front.example.test"),
    ("user", "app", f"stat -c %u:%g {MAIN}; id -u; id -g", "1000:1001 1000 1001"),
    ("group_add", "app", "id -G | tr ' ' '\\n' | sort -n", "50 77 1001"),
    ("working_dir", "app", f"readlink {MAIN}/cwd; pwd", "/srv/work /srv/work"),
    ("entrypoint", "app", f"tr '\\0' '\\n' <{MAIN}/cmdline | head -n 2", "sh -c"),
    ("command", "app", f"tr '\\0' '\\n' <{MAIN}/cmdline | tail -n 1", "main"),
    ("environment", "app", "echo $COLOUR ${EMPTY+set}", "green set"),
    ("env_file", "app", "echo $FROM_FILE", "two words"),
    ("init", "app", f"grep PPid {MAIN}/status", "PPid: 1"),
    ("read_only", "app", "awk '$2 == \"/\" {print substr($4, 1, 2)}' /proc/mounts", "ro"),
    ("tmpfs", "app", "stat -fc '%T %b' /scratch; stat -c %a /scratch",
     f"tmpfs {2 * MIB // os.sysconf('SC_PAGESIZE')} 1777"),
    ("shm_size", "app", "df -k /dev/shm | awk 'END {print $2}'", "8192"),
    ("ulimits", "app", "ulimit -Sn; ulimit -Hn; ulimit -Hc", "300 400 0"),
    ("sysctls", "app", "cd /proc/sys; cat net/core/somaxconn kernel/msgmax", "777 4444"),
    ("cap_add cap_drop", "app", f"grep CapBnd {MAIN}/status", "CapBnd: 0000000000001001"),
    ("security_opt", "app", f"grep NoNewPrivs {MAIN}/status; mkdir /scratch/d 2>&1 | grep -o 'not permitted'",
     "NoNewPrivs: 1 not permitted"),
    ("oom_score_adj", "app", f"cat {MAIN}/oom_score_adj", "321"),
    ("extra_hosts", "app", "grep -E '(db|v6).test' /etc/hosts | sort", "192.0.2.7 db.test 2001:db8::7 v6.test"),
    ("dns", "limited", "grep ^nameserver /etc/resolv.conf", "nameserver 192.0.2.53"),
    ("dns_search", "app", "grep ^search /etc/resolv.conf", "search one.test two.test"),
    ("dns_opt", "app", "grep ^options /etc/resolv.conf | grep -o 'timeout:[0-9]*'", "timeout:3"),
    ("volumes", "app", "cat /site/app.conf /part/file; ls /www; df -k /memory | awk 'END {print $2}'; "
     "awk '$2 == \"/site\" {print substr($4, 1, 2)}' /proc/mounts", "level = 3 part 1024 ro"),
    ("volumes_from", "sidecar", "grep -c ' /www ' /proc/mounts", "1"),
    ("secrets", "app", "cat /run/secrets/from_file", "hush"),
    ("secrets", "limited", "cd /run/secrets; stat -c '%u:%g %a' token; cat token", "12:13 440 from the environment"),
    ("configs", "app", "cat /etc/app.conf", "level = 3"),
    ("configs", "limited", "cat /etc/new/inline.conf", "written in the file"),
    ("post_start", "app", "cat /scratch/post_start", "ran 5"),
    ("healthcheck", "limited", "ls /tmp/checked", "/tmp/checked"),
    ("network_mode", "app", "grep -cx 'eth.*' /data/interfaces", "0"),
    ("network_mode", "sidecar", "wget -qO- 127.0.0.1", "from the image"),
    ("devices", "limited", "head -c 3 /dev/nothing | wc -c", "3"),
    ("device_cgroup_rules", "limited", "mknod /dev/k c 1 11 && true >/dev/k && echo open", "open"),
    ("gpus", "limited", "stat -c %t:%T /dev/gpu0", "1:3"),
    ("privileged", "agent", "grep Seccomp: /proc/self/status; mount -t tmpfs none /tmp && ls " + DISK,
     "Seccomp: 0 " + DISK),
    ("userns_mode", "agent", "cat /proc/self/uid_map", "0 0 4294967295"),
    ("cpuset", "limited", "grep Cpus_allowed_list /proc/1/status", "Cpus_allowed_list: 0"),
    ("cpu_period cpu_quota", "limited", *cgroup(("cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us", "45000 50000"),
                                                ("cpu.max", "45000 50000"))),
    ("cpus", "sidecar", *cgroup(("cpu/cpu.cfs_quota_us", "75000"), ("cpu.max", "75000 100000"))),
    ("cpu_shares", "limited", *cgroup(("cpu/cpu.shares", "512"), ("cpu.weight | awk '{print $1 < 100}'", "1"))),
    ("mem_limit", "limited", *cgroup(("memory/memory.limit_in_bytes", str(64 * MIB)), ("memory.max", str(64 * MIB)))),
    ("memswap_limit", "limited", *cgroup(("memory/memory.memsw.limit_in_bytes", str(96 * MIB)),
                                         ("memory.swap.max", str(32 * MIB)))),
    ("pids_limit", "limited", *cgroup(("pids/pids.max", "99"), ("pids.max", "99"))),
    ("blkio_config", "limited", *cgroup(
        ("blkio/blkio.throttle.read_bps_device blkio/blkio.throttle.write_iops_device",
         f"{DISK_NUMBER} {1 << 30} {DISK_NUMBER} 90000"),
        ("io.max", f"{DISK_NUMBER} rbps={1 << 30} wbps=max riops=max wiops=90000"))),
    ("deploy", "worker",
     *cgroup(("cpu/cpu.cfs_quota_us memory/memory.limit_in_bytes pids/pids.max", f"50000 {48 * MIB} 55"),
             ("cpu.max memory.max pids.max", f"50000 100000 {48 * MIB} 55"))),
]
if not IS_V2:  # cgroup v2 lacks these, and Docker discards them there
    EFFECTS += [
        ("mem_swappiness", "limited", "cat /sys/fs/cgroup/memory/memory.swappiness", "7"),
        ("oom_kill_disable", "limited", "grep disable /sys/fs/cgroup/memory/memory.oom_control", "oom_kill_disable 1"),
    ]
if os.path.exists("/sys/fs/cgroup/cpu/cpu.rt_period_us"):
    EFFECTS.append(("cpu_rt_period cpu_rt_runtime", "limited",
                    "cd /sys/fs/cgroup/cpu; cat cpu.rt_period_us cpu.rt_runtime_us", "500000 0"))


@pytest.fixture(scope="module")
def image(lab):
    made = start_hosts(lab)
    lab.exec("h1", "sh", "-c", "mkdir -p /etc/cdi; cat >/etc/cdi/gpu.json", stdin=json.dumps(GPU))
    return made


@pytest.fixture(scope="module", params=COMPOSE, ids="compose{}".format)
def project(request, lab, image, tmp_path_factory):
    made = Project(request.param, "containers", lab, tmp_path_factory.mktemp("project"), IMAGE=image, DISK=DISK,
                   ARCH=lab.api("h1").get("/version").json["Arch"], TOKEN="from the environment",
                   COMPOSE_FILE="compose.yaml" + ":compose5.yaml" * (request.param == 5))
    made("up", "--detach")
    wait_until(lambda: b"started" in made.api.logs("the-app"), PATIENCE_S)
    return made


@pytest.mark.parametrize("service, script, output", [pytest.param(*row[1:], id=row[0]) for row in EFFECTS])
def test_a_key_has_its_effect_in_the_container(project, service, script, output):
    assert project.sh(service, script) == output


def test_namespaces_are_shared_with_a_service_or_with_the_host(project):
    def namespaces(*kinds):
        return "; ".join(f"readlink /proc/self/ns/{kind}" for kind in kinds)
    shared = namespaces("net", "ipc", "pid")
    assert project.sh("sidecar", shared) == project.sh("limited", shared)
    every = namespaces("net", "ipc", "pid", "uts", "cgroup")
    of_host = project.on_host(every).split()
    assert project.sh("agent", every).split() == of_host
    assert not set(project.sh("limited", every).split()) & set(of_host)


def test_memory_is_reserved_where_the_kernel_keeps_a_reservation(project):
    expected = str(32 * MIB)
    if not IS_V2:  # recent kernels take a soft limit and forget it
        group = f"/sys/fs/cgroup/memory/swarm-lab-{project.lab.prefix}/h1/system"
        expected = project.on_host(f"cd {group}; echo 32M >memory.soft_limit_in_bytes; cat memory.soft_limit_in_bytes")
    assert project.sh("limited", "cd /sys/fs/cgroup; cat memory.low memory/memory.soft* 2>/dev/null") == expected
    assert project.inspect("limited")["HostConfig"]["MemoryReservation"] == 32 * MIB


def test_the_cgroup_is_below_its_parent(project):
    seen = project.inspect("limited")
    assert f"/tenant/{seen['Id']}" in project.on_host(f"cat /proc/{seen['State']['Pid']}/cgroup")


def test_the_mounted_socket_is_the_daemons(project):
    socket = f"/proc/{project.inspect('agent')['State']['Pid']}/root/var/run/docker.sock"
    assert project.on_host(f"curl -s --unix-socket {socket} http://localhost/_ping") == "OK"


def test_names_labels_and_annotations_are_found(project):
    [found] = project.api.containers(filters={"label": ["example.inline=1", "example.file=2"]})
    assert found["Names"] == ["/the-app"]
    asked = project.inspect("app")["HostConfig"]
    assert (asked["Annotations"], asked["Runtime"]) == ({"example.note": "kept"}, "runc")


def test_the_log_has_the_labels_that_its_options_name(project):
    def log():
        return project.lab.api("h1").get("/containers/the-app/logs?stdout=1&details=1").body
    assert b"example.inline=1 started as main" in wait_until(log, PATIENCE_S)


def test_a_terminal_stays_open_as_standard_input(project):
    assert project.sh("sidecar", "readlink /proc/$(pidof sleep)/fd/0").startswith("/dev/pts/")
    assert project.inspect("sidecar")["Config"]["OpenStdin"]


def test_dependencies_start_first(project):
    began = project.inspect("app")["State"]["StartedAt"]
    assert project.inspect("setup")["State"]["FinishedAt"] < began
    assert project.inspect("limited")["State"]["Health"]["Log"][-1]["End"] < began
    assert project.sh("limited", "cat /www/pre_start 2>/dev/null") == ("ran" if project.major == 5 else "")


def test_replicas_and_profiles_decide_what_runs(project):
    assert (len(project.ids("worker")), project.ids("debug")) == (2, [])


def test_a_service_that_exits_is_restarted(project):
    project.sh("worker", "killall httpd")
    wait_until(lambda: project.inspect("worker")["RestartCount"] == 1 and project.inspect("worker")["State"]["Running"]
               and project.sh("worker", "wget -qO- 127.0.0.1") == "built", PATIENCE_S, "the worker serves again")


def test_a_second_up_changes_and_pulls_nothing(project):
    def requests():
        return project.lab.run("logs", "registry").stdout.count("/manifests/")
    before = requests()
    project.assert_second_up_changes_nothing()
    assert requests() == before


def test_watch_copies_a_changed_file(project):
    def synced():
        (project.home / "site" / "new").write_text("edited")
        return project.sh("limited", "cat /synced/new") == "edited"
    with project.popen("watch", "--no-up") as watch:
        try:
            wait_until(synced, PATIENCE_S, interval_s=1)  # Compose waits for half a second without changes
        finally:
            watch.kill()


def test_a_stop_runs_the_hook_and_sends_the_signal(project):
    project("stop", "app", "sidecar")
    assert project.inspect("sidecar")["State"]["ExitCode"] == 137
    assert project("run", "--rm", "setup", "cat", "/data/pre_stop", "/data/signal").split() == ["ran", "USR1"]


def test_a_profile_adds_a_service_that_a_provider_configures(project):
    project.env["COMPOSE_PROFILES"] = "debug"
    project("up", "--detach", "debug")
    assert project.sh("debug", "echo $DATABASE_URL") == "db://provided"


def test_down_leaves_nothing(project):
    project.assert_down_leaves_nothing()
    assert not project.api.images("containers-worker")

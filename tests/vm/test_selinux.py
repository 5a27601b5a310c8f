"""SELinux, enforcing, on a stock kernel. Debian 12's policy has no containers, so the test brings a small one."""
import json
import re

import pytest

from conftest import KERNELS
from lib.wait import wait_until
from qemu.node import IMAGE, Node, archive

LABEL = "cat /proc/self/attr/current; echo"
CATEGORIES = " ".join(f"c{i}" for i in range(1024))
# Whatever it does not name is allowed. A container may use only files of its own type and categories.
POLICY = " ".join(f"(category {c})" for c in CATEGORIES.split()) + f"""
(handleunknown allow) (mls true) (policycap nnp_nosuid_transition)
(class process (transition dyntransition signal)) (class file (read write)) (class dir (read write))
(class chr_file (read write)) (class lnk_file (read))
(classorder (process file dir chr_file lnk_file))
(sensitivity s0) (sensitivityorder (s0)) (categoryorder ({CATEGORIES})) (sensitivitycategory s0 (range c0 c1023))
(type host_t) (type proc_t) (type container_t) (type web_t) (type container_file_t) (type layer_t)
(typeattribute any) (typeattributeset any (all))
(typeattribute confined) (typeattributeset confined (container_t web_t))
(user u) (role r) (role object_r) (roletype r any) (roletype object_r any) (userrole u r) (userrole u object_r)
(userlevel u (s0)) (userrange u ((s0) (s0 (range c0 c1023))))
(context host (u object_r host_t ((s0) (s0)))) (context proc (u object_r proc_t ((s0) (s0))))
(sid kernel) (sid security) (sid unlabeled) (sid fs) (sid file) (sidorder (kernel security unlabeled fs file))
(sidcontext kernel (u r host_t ((s0) (s0 (range c0 c1023)))))
(sidcontext security host) (sidcontext unlabeled host) (sidcontext fs host) (sidcontext file host)
(fsuse xattr ext4 host) (fsuse xattr overlay host) (fsuse trans tmpfs host) (fsuse trans devtmpfs host)
(fsuse trans devpts host) (fsuse trans mqueue host) (fsuse task pipefs host) (fsuse task sockfs host)
(genfscon proc "/" proc) (genfscon sysfs "/" proc) (genfscon cgroup2 "/" proc)
(allow any any (lnk_file (read)))
(allow host_t any (process (all))) (allow confined self (process (signal))) (allow confined self (file (all)))
(allow confined proc_t (file (read))) (allow confined layer_t (file (read)))
""" + "".join(f"""
(allow host_t any ({kind} (all))) (allow confined container_file_t ({kind} (all)))
(mlsconstrain ({kind} (read write)) (or (dom h1 h2) (eq t1 host_t)))""" for kind in ("file", "dir", "chr_file"))
CONTEXTS = """
process = "u:r:container_t:s0"
ro_file = "u:object_r:layer_t:s0"
file = "u:object_r:container_file_t:s0"
"""
STACK = f"""
services:
  web:
    image: {IMAGE}
    command: [sh, -c, "{LABEL}; cat /run/secrets/key; echo x >>/data/log && echo wrote; exec sleep 9999"]
    security_opt: ["label:type:web_t"]
    volumes: ["/var/lib/swarm/web:/data:Z"]
    secrets: [key]
    deploy: {{replicas: 2}}
secrets:
  key: {{file: /tmp/key}}
"""


@pytest.fixture(scope="module")
def node(machines):
    made = Node(machines(KERNELS[0], packages=("secilc",), kernel_options="security=selinux"))
    machine = made.machine
    machine.boot()
    machine.put("/tmp/policy.cil", POLICY.encode())
    machine.put("/etc/selinux/config", b"# SELINUXTYPE=none\nSELINUXTYPE=small\n")
    machine.put("/etc/selinux/small/contexts/lxc_contexts", CONTEXTS.encode())
    machine.check("mount -t selinuxfs selinuxfs /sys/fs/selinux && cd /tmp && secilc -o policy policy.cil && "
                  "dd if=policy of=/sys/fs/selinux/load bs=8M && echo 1 >/sys/fs/selinux/enforce", 120)
    machine.check("/etc/vm/swarmd --selinux-enabled", 120)
    made.load(archive())
    return made


def run(node, options, *commands):
    """The container's label, and whether each command works."""
    script = "; ".join([LABEL, *(f"({command}) >/dev/null 2>&1 && echo yes || echo no" for command in commands)])
    label, *answers = node.swarm(f"run --network none {options} {IMAGE} sh -c '{script}'").replace("\0", "").split()
    return label, answers


def test_a_container_has_its_own_categories_and_can_use_its_own_files(node):
    assert "name=selinux" in node.swarm("info --format '{{.SecurityOptions}}'")
    writes = [f"echo x >>{path}" for path in ("/tmp/f", "/dev/shm/f", "/scratch/f", "/data/f", "/etc/hosts", "/dev/f")]
    others = ["cat /image/bin/busybox", "ls /dev/mqueue", "ls /dev/pts", "ls /sys/firmware", "kill -WINCH 1"]
    options = f"--name box --init --tmpfs /scratch -v data:/data --mount type=image,src={IMAGE},dst=/image"
    label, answers = run(node, options, *writes, *others)
    level = re.fullmatch(r"u:r:container_t:(s0:c\d+,c\d+)", label)[1]
    assert answers == len(writes + others) * ["yes"]
    assert label in node.swarm("start -a box")
    [told] = json.loads(node.swarm("container inspect box"))
    assert (told["ProcessLabel"], told["MountLabel"]) == (label, f"u:object_r:container_file_t:{level}")
    other, answers = run(node, "-t -v data:/data --security-opt no-new-privileges", "cat /data/f")
    assert other != label and answers == ["yes"]


def test_a_bind_mount_needs_z_and_capital_z_keeps_others_out(node):
    node.machine.check("cd /var/lib/swarm && mkdir -p d/sub && touch d/sub/f outside && ln -s $PWD/outside d/link")
    bind, read = "-v /var/lib/swarm/d:/d", "cat /d/sub/f"
    assert run(node, bind, read)[1] == ["no"]
    assert run(node, f"{bind}:z -v /var/lib/swarm/outside:/outside", read, "cat /outside")[1] == ["yes", "no"]
    assert run(node, bind, read)[1] == ["yes"]
    assert run(node, f"{bind}:Z --security-opt label=level:s0:c1,c2", read) == ("u:r:container_t:s0:c1,c2", ["yes"])
    assert run(node, bind, read)[1] == ["no"]
    label, answers = run(node, f"{bind} --security-opt label=disable", read)
    assert ":host_t:" in label and answers == ["yes"]
    for options, words in (("-v /etc:/e:z", "relabeling of /etc is not allowed"),
                           ("--security-opt label=type:no_t", "does not accept")):
        assert words in node.machine.run(f"swarm run --rm {options} {IMAGE} true", 120).out


def test_the_replicas_of_a_service_share_their_label(node):
    node.init()
    node.swarm("update --dispatcher-heartbeat 5m")
    node.machine.check("mkdir /var/lib/swarm/web && echo hush >/tmp/key")
    node.machine.put("/tmp/stack.yml", STACK.encode())
    node.swarm("stack deploy -d --resolve-image never -c /tmp/stack.yml s")
    wait_until(lambda: len(node.running("s_web")) == 2 and node.logs("s_web").count("wrote") == 2, 120, "both wrote")
    [label] = set(node.logs("s_web").replace("\0", "").split()) - {"hush", "wrote"}
    assert label.startswith("u:r:web_t:s0:c") and node.logs("s_web").count("hush") == 2
    task = node.swarm("ps -q").split()[0]
    assert node.swarm(f"exec {task} cat /proc/self/attr/current").strip("\0") == label

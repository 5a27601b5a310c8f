"""Valid create and update bodies of the Engine API 1.41, drawn from a seeded generator.

A template is a JSON value in which Some, Either and Several stand for choices."""

MIB = 1 << 20
SECOND = 10**9


class Some:
    """An object with each member present or not, and all of `always`."""

    def __init__(self, always=None, **members):
        self.always, self.members = always or {}, members

    def draw(self, rng):
        share = rng.choice((0.2, 0.5, 0.9))
        chosen = {key: value for key, value in self.members.items() if rng.random() < share}
        return draw({**self.always, **chosen}, rng)


class Either:
    def __init__(self, *choices):
        self.choices = choices

    def draw(self, rng):
        return draw(rng.choice(self.choices), rng)


class Several:
    """A list of any of the elements, in any order."""

    def __init__(self, *elements):
        self.elements = elements

    def draw(self, rng):
        return draw(rng.sample(self.elements, rng.randint(0, len(self.elements))), rng)


def draw(template, rng):
    if isinstance(template, dict):
        return {key: draw(value, rng) for key, value in template.items()}
    if isinstance(template, list):
        return [draw(value, rng) for value in template]
    return template.draw(rng) if hasattr(template, "draw") else template


FLAG = Either(True, False)
LABELS = Some(a="1", empty="", of_image="mine", **{"com.example/ü": "a b"})
ENV = Several("A=1", "EMPTY=", "OF_IMAGE=mine", "UNSET", "B=a=b ü")
HEALTH = Some(Test=Either([], ["NONE"], ["CMD", "true"], ["CMD-SHELL", "exit 0"]), Interval=Either(0, 90 * SECOND),
              Timeout=7 * SECOND, StartPeriod=Either(0, SECOND), Retries=Either(0, 5))
ULIMITS = Several({"Name": "nofile", "Soft": 512, "Hard": 1024}, {"Name": "core", "Soft": 0, "Hard": 0})
SYSCTLS = Some(**{"net.core.somaxconn": "99", "kernel.msgmax": "9000"})
LOG_OPTIONS = Some(always={"max-size": "1m"}, **{"max-file": "3"})
MOUNTS = Several(
    Some({"Type": "volume", "Target": "/m/named", "Source": "named"}, ReadOnly=FLAG,
         VolumeOptions=Some(NoCopy=FLAG, Labels=LABELS, DriverConfig=Some(Name="local", Options={}))),
    Some({"Type": "volume", "Target": "/m/anonymous"}, Source="", VolumeOptions={"DriverConfig": {
        "Name": "local", "Options": {"type": "tmpfs", "device": "tmpfs"}}}),
    Some({"Type": "bind", "Target": "/m/bind", "Source": "/etc"}, ReadOnly=FLAG,
         BindOptions=Some({"Propagation": Either("rprivate", "private")}, NonRecursive=FLAG)),
    Some({"Type": "tmpfs", "Target": "/m/tmpfs"}, TmpfsOptions=Some(SizeBytes=Either(0, MIB), Mode=0o700)))

IMAGE_CONFIG = {
    "Env": ["PATH=/bin", "OF_IMAGE=its"], "Entrypoint": ["env"], "Cmd": ["sleep", "600"], "WorkingDir": "/tmp",
    "User": "app", "Volumes": {"/data/": {}, "/var/db": {}}, "ExposedPorts": {"70/tcp": {}}, "StopSignal": "SIGINT",
    "Labels": {"of_image": "its"}, "Healthcheck": {"Test": ["CMD", "false"], "Timeout": 9 * SECOND}}

RESTART = Either({"Name": "no"}, {"Name": "always"}, {"Name": "unless-stopped", "MaximumRetryCount": 0},
                 Some({"Name": "on-failure"}, MaximumRetryCount=3))
QUOTA = Some(CpuPeriod=Either(50000, 200000), CpuQuota=Either(25000, 40000, -1))
NANO_CPUS = Some(NanoCpus=Either(SECOND // 4, SECOND // 2))
LIMITS = {"CpuShares": Either(0, 256, 512), "CpusetCpus": Either("", "0"), "PidsLimit": Either(0, -1, 50, 99),
          "MemoryReservation": Either(0, 16 * MIB, 24 * MIB), "RestartPolicy": RESTART}
HOST_CONFIG = Some(
    **LIMITS, Mounts=MOUNTS, Ulimits=ULIMITS, Sysctls=SYSCTLS, Init=FLAG, ReadonlyRootfs=FLAG, Privileged=FLAG,
    Binds=Several(Either("/etc:/b/etc", "/etc:/b/etc/:ro", "/etc:/b/etc:rw,private"),
                  Either("kept:/b/kept", "kept:/b/kept:ro", "kept:/b/kept:nocopy"), "db:/var/db"),
    Tmpfs=Some(**{"/t/a": "", "/t/b": "size=1m,exec"}), VolumeDriver=Either("", "local"),
    PortBindings=Some(**{"80/tcp": [Some(HostIp=Either("", "127.0.0.1"), HostPort=Either("", "8080"))],
                         "53/udp": [{"HostPort": "5353"}, {"HostPort": "5354"}]}),
    PublishAllPorts=FLAG, Dns=Several("10.77.0.254"), DnsSearch=Several("a.test", "b.test"),
    DnsOptions=Several("ndots:2"), ExtraHosts=Several("db:10.77.0.9", "gw:host-gateway", "six:fd00::1"),
    CapAdd=Several("CAP_NET_ADMIN", "CAP_SYS_TIME"), CapDrop=Several("CAP_MKNOD"), GroupAdd=Several("5", "app"),
    SecurityOpt=Several("no-new-privileges:true", "seccomp=unconfined"), ShmSize=Either(0, 8 * MIB),
    OomScoreAdj=Either(0, 100), IpcMode=Either("", "private", "shareable"), CgroupnsMode=Either("", "private"),
    LogConfig=Either({}, {"Type": "none"}, {"Type": Either("json-file", "local"), "Config": LOG_OPTIONS}),
    Devices=Several({"PathOnHost": "/dev/null", "PathInContainer": "/dev/void", "CgroupPermissions": "rw"}),
    ContainerIDFile=Either("", "/tmp/id"), Isolation=Either("", "default"), Runtime=Either("", "runc"),
    ConsoleSize=[24, 80], UsernsMode=Either("", "host"), FromTheFuture=1)
CONFIG = Some(
    Env=ENV, Labels=LABELS, Healthcheck=HEALTH, Hostname=Either("", "me"), Domainname=Either("", "a.test"),
    Cmd=Either([], ["sleep", "500"], "sh"), Entrypoint=Either([], ["nice"], "nice"), User=Either("", "0:0"),
    WorkingDir=Either("", "/root"), Tty=FLAG, OpenStdin=FLAG, StdinOnce=FLAG, AttachStdin=FLAG, AttachStdout=FLAG,
    AttachStderr=FLAG, Volumes=Some(**{"/cache": {}, "/other/": {}}), StopSignal=Either("", "SIGKILL", "9"),
    StopTimeout=Either(0, 3), OnBuild=Several("RUN true"), Shell=["sh", "-c"], ArgsEscaped=FLAG,
    ExposedPorts=Some(always={"80/tcp": {}, "53/udp": {}}, **{"81/tcp": {}}))


def memory(rng):
    limit = rng.choice((32, 64)) * MIB
    return {"Memory": limit, "MemorySwap": rng.choice((-1, limit, 3 * limit))}


def container(rng, image, network, address):
    """The bodies of a create and of two updates. Docker keeps a container to one kind of CPU limit."""
    cpus = rng.choice((QUOTA, NANO_CPUS))
    host = {**draw(HOST_CONFIG, rng), **draw(cpus, rng), **rng.choice(({}, {"Memory": 48 * MIB}, memory(rng)))}
    body = {**draw(CONFIG, rng), "Image": image, "HostConfig": host}
    if host.get("PortBindings"):
        body.setdefault("ExposedPorts", {"80/tcp": {}, "53/udp": {}})
    host["NetworkMode"] = rng.choice(("default", "bridge", "none", network, network))
    if host["NetworkMode"] == network:
        endpoint = Some(Aliases=Several("www", "api"), IPAMConfig={"IPv4Address": address})
        body["NetworkingConfig"] = {"EndpointsConfig": {network: draw(endpoint, rng)}}
    updates = [{**draw(Some(**LIMITS), rng), **draw(cpus, rng), **rng.choice(({}, memory(rng)))} for _ in range(2)]
    return body, updates


def network(rng, number, driver):
    prefix = f"10.{100 + number}"
    subnet = Some({"Subnet": f"{prefix}.0.0/16"}, IPRange=f"{prefix}.5.0/24", Gateway=f"{prefix}.0.1")
    options = Some(**{"com.docker.network.driver.mtu": "1400", "unknown": "1"})
    ipam = Some({"Config": [subnet], "Options": Either({}, {"a": "b"})}, Driver="default")
    body = draw(Some({"Name": f"net{number}", "Driver": driver, "IPAM": ipam},
                     Internal=FLAG, Attachable=FLAG, Labels=LABELS, Options=options, CheckDuplicate=True), rng)
    if driver == "bridge" and rng.random() < 0.3:
        body["EnableIPv6"] = True
        body["IPAM"]["Config"].append({"Subnet": f"fd00:{number + 1}::/64", "Gateway": f"fd00:{number + 1}::1"})
    return body


def volume(rng, number):
    options = Either({}, {"type": "tmpfs", "device": "tmpfs", "o": "size=1m"})
    return draw(Some({"Name": f"volume{number}"}, Driver=Either("", "local"), Labels=LABELS, DriverOpts=options), rng)


UPDATE = Some(Parallelism=Either(0, 2), Delay=Either(0, SECOND), FailureAction=Either("", "pause", "continue"),
              Monitor=Either(0, SECOND), MaxFailureRatio=Either(0, 0.5), Order=Either("", "start-first"))
AMOUNTS = {"NanoCPUs": Either(0, SECOND // 2), "MemoryBytes": Either(0, 64 * MIB)}
CONTAINER_SPEC = dict(
    Labels=LABELS, Command=Several("env"), Args=Several("sleep"), Hostname=Either("", "{{.Node.ID}}"), Env=ENV,
    Dir=Either("", "/tmp"), User=Either("", "app"), Groups=Several("5"), Init=FLAG, TTY=FLAG, OpenStdin=FLAG,
    ReadOnly=FLAG, StopSignal=Either("", "SIGINT"), StopGracePeriod=Either(0, SECOND), Mounts=MOUNTS,
    Healthcheck=HEALTH, Hosts=Several("10.77.0.9 db db.test"), Isolation=Either("", "default"), Sysctls=SYSCTLS,
    DNSConfig=Some(Nameservers=Several("10.77.0.254"), Search=Several("a.test"), Options=Several("ndots:2")),
    CapabilityAdd=Several("CAP_NET_ADMIN"), CapabilityDrop=Several("CAP_MKNOD"), Ulimits=ULIMITS,
    Privileges=Some(SELinuxContext=Some(Disable=FLAG, Type="t"), CredentialSpec={"File": "a.json"}))
TASK = dict(
    Resources=Some(Limits=Some(**AMOUNTS, Pids=Either(0, 50)), Reservations=Some(
        **AMOUNTS, GenericResources=Several({"DiscreteResourceSpec": {"Kind": "licence", "Value": 2}}))),
    RestartPolicy=Some(Condition=Either("", "none", "on-failure"), Delay=Either(0, SECOND),
                       MaxAttempts=Either(0, 3), Window=Either(0, SECOND)),
    LogDriver=Some({"Name": "json-file"}, Options=LOG_OPTIONS), ForceUpdate=Either(0, 2),
    Runtime=Either("", "container"))
PLACEMENT = Some({"Constraints": ["node.labels.nowhere==1"]}, MaxReplicas=Either(0, 2),
                 Preferences=Several({"Spread": {"SpreadDescriptor": "node.labels.rack"}}),
                 Platforms=Several({"Architecture": "amd64", "OS": "linux"}))
MODES = ({"Replicated": Some(Replicas=Either(0, 2))}, {"Global": {}}, {"GlobalJob": {}},
         {"ReplicatedJob": Some({"MaxConcurrent": 1}, TotalCompletions=2)})


def service(rng, number, image, network):
    """The bodies of a create and of an update. No node fits the tasks, so nothing runs."""
    mode = rng.choice(MODES)
    ports = Several(
        Some({"TargetPort": 80}, Name="web", PublishedPort=Either(0, 9000 + number), Protocol=Either("", "udp")),
        Some({"TargetPort": 81, "PublishMode": "host"}, PublishedPort=8081))
    task = Some({"ContainerSpec": Some({"Image": image}, **CONTAINER_SPEC), "Placement": PLACEMENT}, **TASK,
                Networks=Several(Some({"Target": network}, Aliases=Several("www"), DriverOpts=Some(a="b"))))
    updates = {} if any("Job" in name for name in mode) else {"UpdateConfig": UPDATE, "RollbackConfig": UPDATE}
    spec = Some({"Name": f"service{number}", "TaskTemplate": task, "Mode": mode}, Labels=LABELS, **updates,
                EndpointSpec=Either(Some(Mode=Either("", "vip"), Ports=ports), {"Mode": "dnsrr"}))
    return draw(spec, rng), draw(spec, rng)


def swarm(rng):
    return draw(Some({
        "Name": "default", "Orchestration": {"TaskHistoryRetentionLimit": Either(0, 2, 7)},
        "Dispatcher": {"HeartbeatPeriod": Either(5 * SECOND, 9 * SECOND)},
        "Raft": {"SnapshotInterval": Either(10000, 5000), "KeepOldSnapshots": Either(0, 2),
                 "LogEntriesForSlowFollowers": Either(500, 400), "ElectionTick": 10, "HeartbeatTick": 1},
        "CAConfig": Some({"NodeCertExpiry": Either(90 * 86400 * SECOND, 86400 * SECOND)}, ExternalCAs=[],
                         ForceRotate=0)}, Labels=LABELS, EncryptionConfig=Some(AutoLockManagers=False)), rng)

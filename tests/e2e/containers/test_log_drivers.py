"""Logs leave the host: to Debian's rsyslog and journald, to GELF and Fluentd receivers, and as the files that
shippers read."""
import gzip
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess

import msgpack
import pytest

from lib.log_receivers import Receiver
from lib.wait import wait_until

RSYSLOG_CONF = """
module(load="imudp") input(type="imudp" address="127.0.0.1" port="514")
module(load="imtcp") input(type="imtcp" address="127.0.0.1" port="514")
module(load="imuxsock" SysSock.Use="off") input(type="imuxsock" Socket="/run/rsyslog.sock")
template(name="t" type="string" string="%inputname% %syslogfacility-text%.%syslogseverity-text% %app-name%:%msg%\\n")
action(type="omfile" file="/run/rsyslog.out" template="t")
"""
JOURNALD = """
mkdir -p /run/systemd/journald.conf.d
cd /run/systemd/journald.conf.d
printf '[Journal]\\nStorage=volatile\\nReadKMsg=no\\nAudit=\\nForwardToWall=no\\n' >lab.conf
echo 0123456789abcdef0123456789abcdef >/etc/machine-id
exec /lib/systemd/systemd-journald
"""


class Host:
    """h1, the only manager."""

    def __init__(self, lab, image):
        self.lab, self.image = lab, image
        self.data = pathlib.Path(lab.dir, "h1", "data")
        self.run_dir = pathlib.Path(f"/proc/{lab.init_pid('h1')}/root/run")

    def docker(self, *args, **kwargs):
        return self.lab.docker("h1", *args, **kwargs)

    def run(self, driver, options, script, *flags):
        """Starts a container; gives its id."""
        words = [word for key, value in options.items() for word in ("--log-opt", f"{key}={value}")]
        words += ["--log-driver", driver] if driver else []
        done = self.docker("run", "-d", "--network", "none", *words, *flags, self.image, "sh", "-c", script)
        return done.stdout.strip()

    def await_exit(self, container):
        assert self.docker("wait", container).stdout == "0\n"

    def daemon_log(self):
        return self.lab.run("logs", "h1").stdout

    def daemon_memory_kib(self):
        status = self.lab.exec("h1", "sh", "-c", "cat /proc/$(cat /run/lab-daemon.pid)/status").stdout
        return int(re.search(r"RssAnon:\s*(\d+)", status)[1])


@pytest.fixture(scope="module")
def host(lab):
    lab.run("registry", "start")
    lab.up(1)
    lab.form_cluster(managers=("h1",))
    made = Host(lab, lab.image("box:v1", "/www/index.html=hello"))
    made.docker("pull", made.image)
    return made


def start_daemon(host, script):
    """It ends with the lab host."""
    host.lab.exec("h1", "sh", "-c", 'setsid sh -ec "$1" </dev/null >>/run/daemons.log 2>&1 &', "-", script)


def numbers_in(data):
    return [int(n) for n in re.findall(rb"line (\d+)\n", data)]


def test_rsyslog_receives_from_services_and_containers(host):
    (host.run_dir / "rsyslog.conf").write_text(RSYSLOG_CONF)
    start_daemon(host, "exec /usr/sbin/rsyslogd -n -f /run/rsyslog.conf -i NONE")
    host.docker("service", "create", "-d", "--name", "shop", "--init", "--log-driver", "syslog", "--log-opt",
                "syslog-address=tcp://localhost", "--log-opt", "syslog-facility=local3", "--log-opt",
                'tag={{index .ContainerLabels "com.docker.swarm.service.name"}}', host.image,
                "sh", "-c", "echo sold; echo broken >&2; exec sleep 1000")
    wait_until(lambda: f":{514:04X} " in host.lab.exec("h1", "cat", "/proc/net/udp").stdout, 20, "rsyslog listens")
    host.run("syslog", {"syslog-address": "udp://127.0.0.1:514", "syslog-format": "rfc5424micro", "tag": "{{.Name}}"},
             "echo by udp", "--rm", "--name", "brief")
    local = host.run("syslog", {"syslog-address": "unixgram:///run/rsyslog.sock"}, "echo by unix", "--rm")
    wanted = {"imtcp local3.info shop: sold", "imtcp local3.err shop: broken", "imudp daemon.info brief:by udp",
              f"imuxsock daemon.info {local[:12]}: by unix"}
    wait_until(lambda: wanted <= set((host.run_dir / "rsyslog.out").read_text().splitlines()), 20, "rsyslog has all")
    assert wait_until(lambda: host.docker("service", "logs", "--raw", "shop").stdout, 20, "its log") == "sold\n"
    host.docker("service", "rm", "shop")
    wait_until(lambda: not os.listdir(host.data / "log-cache"), 30, "the caches go with their containers")


def test_journald_receives_docker_s_fields(host):
    start_daemon(host, JOURNALD)
    container = host.run("journald", {"labels": "com.example.team", "tag": "pay"}, "echo paid >&2", "--rm",
                         "--name", "till", "-l", "com.example.team=two\nlines")
    entry = wait_until(lambda: json.loads(host.lab.exec(
        "h1", "journalctl", "-D", "/run/log/journal", "-o", "json", "CONTAINER_NAME=till").stdout), 20, "an entry")
    wanted = {"MESSAGE": "paid", "PRIORITY": "3", "CONTAINER_ID": container[:12], "CONTAINER_ID_FULL": container,
              "CONTAINER_TAG": "pay", "SYSLOG_IDENTIFIER": "pay", "IMAGE_NAME": host.image,
              "COM_EXAMPLE_TEAM": "two\nlines"}
    assert {key: entry.get(key) for key in wanted} == wanted


def test_gelf_over_udp_and_tcp(host):
    udp, tcp = Receiver(host.lab, socket.SOCK_DGRAM).start(), Receiver(host.lab).start()
    script = "head -c 3000 /dev/urandom | hexdump -ve '1/1 \"%02x\"'; echo"
    container = host.run("gelf", {"gelf-address": f"udp://127.0.0.1:{udp.port}", "env-regex": r"^ZONE\d$"}, script,
                         "-e", "ZONE1=north", "-e", "PASSWORD=x")
    wait_until(lambda: udp.pieces and len(udp.pieces) == udp.pieces[0][11], 20, "all chunks")
    assert len(udp.pieces) > 1 and {p[:10] for p in udp.pieces} == {b"\x1e\x0f" + udp.pieces[0][2:10]}
    message = json.loads(gzip.decompress(b"".join(p[12:] for p in udp.pieces)))
    assert message["short_message"] + "\n" == host.docker("logs", container).stdout
    assert (message["_container_id"], message["_ZONE1"], message["level"]) == (container, "north", 6)
    assert "_PASSWORD" not in message
    host.run("gelf", {"gelf-address": f"tcp://127.0.0.1:{tcp.port}"}, "echo a; echo b", "--rm")
    wait_until(lambda: [json.loads(m)["short_message"] for m in tcp.data.split(b"\0")[:-1]] == ["a", "b"], 20, "both")


def test_fluentd_sends_again_what_is_not_acknowledged(host):
    unpacker, messages = msgpack.Unpacker(), []

    def acknowledge_all_but_the_first(piece):
        unpacker.feed(piece)
        messages.extend(unpacker)
        return msgpack.packb({"ack": messages[-1][3]["chunk"]}) if len(messages) > 1 else b""

    Receiver(host.lab, path="/run/fluent.sock", answer=acknowledge_all_but_the_first).start()
    container = host.run("fluentd", {"fluentd-address": "unix:///run/fluent.sock", "fluentd-request-ack": "true",
                                     "fluentd-read-timeout": "300ms", "tag": "docker.{{.Name}}"},
                         "echo once", "--rm", "--name", "acked")
    wait_until(lambda: len(messages) >= 2 and not (host.data / "log-cache" / container).exists(), 20, "delivered")
    assert messages[0] == messages[1] and messages[0][0] == "docker.acked"
    assert messages[0][2] == {"container_id": container, "container_name": "/acked", "source": "stdout", "log": "once"}


def test_syslog_over_tls_checks_both_certificates(host):
    for name in ("server", "client"):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout",
                        host.run_dir / f"{name}.key", "-out", host.run_dir / f"{name}.pem"],
                       check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(host.run_dir / "server.pem", host.run_dir / "server.key")
    context.load_verify_locations(host.run_dir / "client.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    receiver = Receiver(host.lab, tls=context).start()
    options = {"syslog-address": f"tcp+tls://127.0.0.1:{receiver.port}", "syslog-format": "rfc5424",
               "syslog-tls-cert": "/run/client.pem", "syslog-tls-key": "/run/client.key"}
    doubter = host.run("syslog", options, "echo to a stranger")
    host.run("syslog", {**options, "syslog-tls-ca-cert": "/run/server.pem"}, "echo in private", "--rm")
    warning = re.compile(f"logs of 1 container wait.*{doubter[:12]}.*unknown CA")
    wait_until(lambda: receiver.data and warning.search(host.lab.api("h1").get("/v1.47/info").text), 20, "both tried")
    length, message = receiver.data.split(b" ", 1)
    assert int(length) == len(message) and message.endswith(b" - in private\n")


def test_nothing_is_lost_while_receiver_container_and_swarmd_are_away(host):
    receiver = Receiver(host.lab)
    options = {"syslog-address": f"tcp://127.0.0.1:{receiver.port}"}
    removed = host.run("syslog", options, "seq 1 3000 | sed 's/^/line /'")
    host.await_exit(removed)
    host.docker("rm", removed)
    host.lab.daemon("h1", "kill9")
    host.lab.daemon("h1", "start")
    receiver.start()
    wait_until(lambda: numbers_in(receiver.data) == list(range(1, 3001)), 20, "the removed container's lines")

    receiver.pieces.clear()
    (host.run_dir / "signals").mkdir()
    running = host.run("syslog", options, "echo line 1; until [ -e /s/go ]; do sleep 0.05; done; echo line 2",
                       "-v", "/run/signals:/s:ro")
    wait_until(lambda: numbers_in(receiver.data) == [1], 20, "the first line")
    host.lab.daemon("h1", "stop")
    (host.run_dir / "signals" / "go").touch()
    host.lab.daemon("h1", "start")
    wait_until(lambda: 2 in numbers_in(receiver.data), 20, "the line written meanwhile")
    host.await_exit(running)
    host.docker("start", "-a", running)
    wait_until(lambda: numbers_in(receiver.data) == [1, 2, 1, 2], 20, "the second run, and nothing twice")


def test_a_stalled_receiver_blocks_nothing_and_is_told_what_it_missed(host):
    count = 200000
    receiver = Receiver(host.lab, path="/run/stalled.sock").start(reading=False)
    before = host.daemon_memory_kib()
    container = host.run("syslog", {"syslog-address": "unix:///run/stalled.sock", "cache-max-size": "256k",
                                    "cache-max-file": "2", "mode": "non-blocking"},
                         f"seq 1 {count} | sed 's/^/{'x' * 200} line /'")
    host.await_exit(container)
    assert host.daemon_memory_kib() - before < 20000, "it wrote 40 MB"
    assert sum(f.stat().st_size for f in (host.data / "log-cache" / container).iterdir()) < 600000
    receiver.reading.set()
    wait_until(lambda: receiver.data.endswith(b" line %d\n" % count), 20, "the last line")
    dropped = sum(int(n) for n in re.findall(rb"\[swarm: (\d+) lines were dropped", receiver.data))
    assert dropped > 0 and dropped + len(numbers_in(receiver.data)) == count
    wait_until(lambda: f"container {container[:12]}: " in host.daemon_log() and
               "log lines were dropped" in host.daemon_log(), 20, "a warning")


def test_shippers_find_docker_s_files_with_attributes(host):
    host.docker("service", "create", "-d", "--name", "files", "--container-label", "team=a b", "-e", "ZONE=north",
                "--log-driver", "json-file",
                "--log-opt", "labels=team", "--log-opt", "env=ZONE,ABSENT", "--log-opt", "tag={{.ImageName}}|{{.ID}}",
                "--no-resolve-image", host.image, "sh", "-c", "echo hello; exec sleep 1000")
    container = wait_until(lambda: host.docker("ps", "-q", "--no-trunc", "-f", "name=files.").stdout.strip(),
                           20, "a task")
    folder = host.data / "containers" / container
    line = wait_until(lambda: json.loads((folder / f"{container}-json.log").read_text()), 20, "a line")
    assert list(line) == ["log", "stream", "attrs", "time"]
    assert line["attrs"] == {"ZONE": "north", "team": "a b", "tag": f"{host.image}|{container[:12]}"}
    config = json.loads((folder / "config.v2.json").read_text())
    assert config["Name"].startswith("/files.1.")
    assert config["Config"]["Labels"]["com.docker.swarm.service.name"] == "files"
    assert re.fullmatch(r"ZONE=north,tag=\S+,team=a\+b hello\n", host.docker("logs", "--details", container).stdout)
    said = wait_until(lambda: host.docker("service", "logs", "--details", "files").stdout, 20, "the service's log")
    assert said.endswith(f"| ZONE=north,tag={host.image}|{container[:12]},team=a b hello\n")
    host.docker("service", "rm", "files")


def test_a_deploy_names_what_cannot_work(host):
    def warnings(name, driver):
        task = {"ContainerSpec": {"Image": host.image, "Args": ["sh", "-c", "echo kept; exec sleep 1000"]},
                "LogDriver": driver}
        return host.lab.api("h1").post("/v1.47/services/create", {"Name": name, "TaskTemplate": task}).json["Warnings"]

    assert "log driver loki is not supported" in warnings("loki", {"Name": "loki", "Options": {"loki-url": "x"}})[0]
    wait_until(lambda: host.docker("service", "logs", "--raw", "loki").stdout == "kept\n", 20, "it runs all the same")
    assert "gelf-address" in warnings("gelf", {"Name": "gelf"})[0]
    assert "option compress is ignored" in warnings("zip", {"Name": "json-file", "Options": {"compress": "true"}})[0]
    host.docker("service", "rm", "loki", "gelf", "zip")
    refused = host.docker("create", "--log-driver", "syslog", "--log-opt", "syslog-facility=x", host.image, "true",
                          check=False)
    assert refused.returncode != 0 and "log option syslog-facility: must be" in refused.stderr
    drivers = ["fluentd", "gelf", "journald", "json-file", "local", "syslog"]
    assert host.lab.api("h1").get("/v1.47/info").json["Plugins"]["Log"] == drivers
    plugins = host.lab.api("h1").get("/v1.47/nodes").json[0]["Description"]["Engine"]["Plugins"]
    assert [p["Name"] for p in plugins if p["Type"] == "Log"] == drivers


def test_daemon_json_gives_the_default_driver_and_its_options(host):
    receiver = Receiver(host.lab, socket.SOCK_DGRAM).start()
    options = {"syslog-address": f"udp://127.0.0.1:{receiver.port}", "tag": "node"}
    earlier = host.run(None, {}, "echo earlier")
    host.lab.exec("h1", "sh", "-c", "cat >/etc/swarm/daemon.json",
                  stdin=json.dumps({"log-driver": "syslog", "log-opts": options}))
    host.lab.daemon("h1", "restart")
    host.docker("start", "-a", earlier)
    container = host.run(None, {"tag": "own"}, "echo of a container")
    wait_until(lambda: host.docker("service", "create", "-d", "--name", "plain", host.image, "sh", "-c",
                                   "echo of a task; exec sleep 1000"), 20, "the manager answers")
    wait_until(lambda: sorted(re.findall(rb" (\w+)\[\d+\]: (.*)\n", receiver.data)) ==
               [(b"node", b"of a task"), (b"own", b"of a container")], 20, "the two new ones alone")
    assert host.lab.api("h1").get(f"/v1.47/containers/{container}/json").json["HostConfig"]["LogConfig"] == \
        {"Type": "syslog", "Config": {**options, "tag": "own"}}
    assert host.lab.api("h1").get("/v1.47/info").json["LoggingDriver"] == "syslog"

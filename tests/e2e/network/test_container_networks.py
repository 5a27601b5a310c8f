"""What a service asks of the network on its hosts, and gets: a bridge, the host's own, or none; ports."""
import os
import subprocess

import pytest

from lib.containers import HOLD, USER_IDS
from lib.services import refusal, service_spec
from lib.wait import wait_until

HOST_NET = {"Networks": [{"Target": "host"}]}
NO_NET = {"Networks": [{"Target": "none"}]}

UDP_ECHO = r"""
#include <arpa/inet.h>
#include <sys/socket.h>
int main(void)
{
    char b[512];
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(9999)};
    socklen_t len = sizeof(a);
    int s = socket(AF_INET, SOCK_DGRAM, 0);
    if (bind(s, (struct sockaddr *)&a, sizeof(a)) < 0)
        return 1;
    for (;;) {
        ssize_t n = recvfrom(s, b, sizeof(b), 0, (struct sockaddr *)&a, &len);
        if (n > 0)
            (void)sendto(s, b, (size_t)n, 0, (struct sockaddr *)&a, len);
    }
}
"""

@pytest.fixture(scope="module")
def programs(lab, boxes, tmp_path_factory):  # pylint: disable=unused-argument
    """A directory of the host, with a static program that answers datagrams on port 9999."""
    path = f"{lab.dir}/h1/programs"
    os.mkdir(path)
    source = tmp_path_factory.mktemp("c") / "udp.c"
    source.write_text(UDP_ECHO)
    subprocess.run(["gcc", "-static", "-o", f"{path}/udp-echo", source], check=True)
    return path


def test_host_networking_with_a_user_namespace(boxes):
    boxes.create("hostnet", "echo ip=$(ip -4 addr show eth0 | grep -o 'inet [0-9.]*'); "
                 "echo uids=$(cat /proc/self/uid_map); echo host=$(hostname); " + HOLD, task=HOST_NET)
    facts = boxes.facts("hostnet")
    assert facts["ip"] == "inet " + boxes.lab.ip("h1")
    assert int(facts["uids"].split()[1]) >= USER_IDS
    assert facts["host"] == "h1"
    boxes.remove("hostnet")


def test_host_networking_reaches_ports_below_1024(boxes):
    lab = boxes.lab
    boxes.create("low", "echo uids=$(cat /proc/self/uid_map); exec httpd -f -h /www -p 81", task=HOST_NET)
    boxes.create("low-user", "exec httpd -f -h /www -p 82", task=HOST_NET, User="1000")
    got = wait_until(lambda: lab.exec("registry", "curl", "-s", "--max-time", 3, f"http://{lab.ip('h1')}:81/index.html",
                                      check=False).stdout, 10, "an answer on port 81")
    assert got == "from the image\n"
    logged = wait_until(lambda: boxes.lines("low"), 10, "its output is logged")
    assert int(logged[0].split("=")[1].split()[1]) >= USER_IDS  # and its root is not the host's
    status = boxes.wait_over("low-user")["Status"]
    assert status["State"] == "failed", status  # as without a user namespace: that is not root's
    boxes.remove("low")
    boxes.remove("low-user")


def test_the_network_none_is_loopback_alone(boxes):
    boxes.create("nonet", "echo links=$(ls /sys/class/net); "
                 "echo lo=$(ping -c 1 -W 1 127.0.0.1 >/dev/null && echo up); " + HOLD, task=NO_NET)
    facts = boxes.facts("nonet")
    assert (facts["links"], facts["lo"]) == ("lo", "up")
    boxes.remove("nonet")


def test_a_container_reaches_the_outside(boxes):
    url = boxes.lab.run("registry", "url").stdout.strip()
    boxes.create("out", f"echo got=$(wget -q -O - {url}/v2/); " + HOLD)
    assert boxes.facts("out")["got"] == "{}"
    boxes.remove("out")


def udp_ask(lab, host, to, port):
    ask = f"""
import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(1)
s.sendto(b"hello", ("{to}", {port})); print(s.recv(9).decode())"""
    return lab.exec(host, "/usr/bin/python3", "-c", ask, check=False).stdout.strip()


def test_published_ports_are_reachable_and_a_conflict_is_named(boxes, programs):
    lab, ip = boxes.lab, boxes.lab.ip("h1")
    boxes.create("web", ports=[{"TargetPort": 80, "PublishedPort": 8080}])
    boxes.create("echo", "exec /programs/udp-echo",
                 ports=[{"Protocol": "udp", "TargetPort": 9999, "PublishedPort": 5353}],
                 Mounts=[{"Type": "bind", "Source": programs, "Target": "/programs", "ReadOnly": True}])
    task = boxes.wait_running("web")
    port = task["Status"]["PortStatus"]["Ports"][0]
    assert (port["TargetPort"], port["PublishedPort"], port["Protocol"]) == (80, 8080, "tcp")
    boxes.wait_running("echo")
    wait_until(lambda: lab.exec("h1", "nsenter", "-t", boxes.pid(task), "-n", "ss", "-Hltn", "sport = :80").stdout, 10,
               "its server listens")
    for host, to in (("registry", ip), ("h1", ip), ("h1", "127.0.0.1")):
        got = lab.exec(host, "curl", "-s", "--max-time", 3, f"http://{to}:8080/index.html", check=False).stdout
        assert got == "from the image\n", (host, to)
    wait_until(lambda: udp_ask(lab, "registry", ip, 5353) == "hello", 5, "an answer to a datagram")
    assert udp_ask(lab, "h1", ip, 5353) == "hello"

    boxes.create("second", ports=[{"TargetPort": 80, "PublishedPort": 8080}])
    status = wait_until(lambda: boxes.first("second")["Status"].get("Err") and boxes.first("second")["Status"], 10,
                        "words on the port in use")
    assert status["State"] == "pending" and "host-mode port already in use" in status["Err"], status
    boxes.remove("web")
    boxes.wait_running("second")  # as soon as the port is free
    boxes.remove("second")
    boxes.remove("echo")


def test_a_port_that_a_program_of_the_host_has_is_named(boxes):
    listen = "import socket, time; s = socket.create_server(('0.0.0.0', 8099)); print('up', flush=True); time.sleep(60)"
    with boxes.lab.popen("exec", "h1", "/usr/bin/python3", "-c", listen, stdout=subprocess.PIPE) as other:
        try:
            assert other.stdout.readline() == "up\n"
            spec = service_spec("taken", "box")
            spec["EndpointSpec"] = {"Ports": [{"TargetPort": 80, "PublishedPort": 8099, "PublishMode": "host"}]}
            words = wait_until(lambda: refusal(boxes.lab, "h1", spec), 10, "a refusal")
            assert "port 8099/tcp is in use on node h1 by python3 (pid " in words
        finally:
            other.kill()


def test_nothing_is_left_of_all_this(boxes):
    """After the stories: no container, no veth, no mount."""
    wait_until(lambda: boxes.lab.api("h1").get("/v1.47/containers/json?all=1").json == [], 15, "no container")
    boxes.wait_whole(())

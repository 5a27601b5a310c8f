"""A client that began to follow a host's events while no manager ran there gets the swarm's once one does."""
import contextlib
import http.client
import json
import socket

from lib.wait import wait_until


@contextlib.contextmanager
def following(lab, host):
    with socket.socket(socket.AF_UNIX) as client:
        client.settimeout(30)
        client.connect(lab.socket(host))
        client.sendall(b"GET /v1.47/events HTTP/1.1\r\nHost: swarm\r\n\r\n")
        response = http.client.HTTPResponse(client)
        response.begin()
        yield response


def hears_of_new_config(lab, host, response, name):
    """Creates the config `name`, and reads the stream until its event has come."""
    wait_until(lambda: lab.swarm(host, "config", "ls", check=False).returncode == 0, 60, "the manager answers")
    lab.swarm(host, "config", "create", name, "-", stdin="x")
    return any(event["Type"] == "config" and event["Actor"]["Attributes"]["name"] == name
               for event in map(json.loads, response))


def test_a_follower_hears_of_the_swarm_after_init_promotion_and_unlock(lab):
    lab.up(2)
    with following(lab, "h1") as events:
        lab.form_cluster(["h1"], ["h2"])
        assert hears_of_new_config(lab, "h1", events, "founded")

    lab.swarm("h1", "update", "--autolock")
    key = lab.swarm("h1", "unlock-key", "-q").stdout
    lab.kill("h1")
    lab.restart("h1")
    with following(lab, "h1") as events:
        lab.swarm("h1", "unlock", stdin=key)
        assert hears_of_new_config(lab, "h1", events, "unlocked")

    with following(lab, "h2") as events:
        lab.swarm("h1", "node", "promote", "h2")
        assert hears_of_new_config(lab, "h2", events, "promoted")

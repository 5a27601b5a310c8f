"""A container with every right over its own network, and what its neighbours notice of it: nothing."""
import json

import pytest

from lib.attack import EAR, SEND
from lib.containers import Boxes
from lib.wait import wait_until

HOSTS = ("h1", "h2")
PYTHON = "/usr/bin/python3"
NET_RIGHTS = 1 << 12 | 1 << 13  # CAP_NET_ADMIN, CAP_NET_RAW
EVIL = {"evil": {"CapabilityAdd": ["CAP_NET_ADMIN", "CAP_NET_RAW"]}, "root": {"Privileged": True}}

# Who is where, and on which network. The attackers sit beside `near` and `apart`.
PLACES = {"near": ("h1", "front"), "far": ("h2", "front"), "apart": ("h1", "back"), "away": ("h2", "back"),
          "evil": ("h1", "front"), "root": ("h1", "front")}
TALKS = (("near", "far"), ("far", "near"), ("apart", "away"))  # while the attack lasts

ASK = """n=0; rm -f /tmp/stop; while [ ! -e /tmp/stop ]; do
    [ "$(timeout 10 wget -q -O - http://%s/)" = %s ] || echo failed; n=$((n+1)); done; echo $n"""


class Story:
    """Containers by name, as PLACES has them."""

    def __init__(self, lab, image):
        self.lab, self.pids = lab, {}
        boxes = Boxes(lab, image)
        for name, (host, network) in PLACES.items():
            boxes.create(name, f"mkdir /tmp/w; echo {name} >/tmp/w/index.html; exec httpd -f -p 80 -h /tmp/w",
                         task={"Networks": [{"Target": network}],
                               "Placement": {"Constraints": [f"node.hostname=={host}"]}}, **EVIL.get(name, {}))
        for name in PLACES:
            self.pids[name] = boxes.pid(boxes.wait_running(name))

    def at(self, place):
        """What goes before a command, for a host or the network namespace of a container."""
        return (place,) if place in HOSTS else (PLACES[place][0], "nsenter", "-t", str(self.pids[place]), "-n")

    def ip(self, place, *args):
        return json.loads(self.lab.exec(*self.at(place), "ip", "-j", *args).stdout or "[]")

    def seat(self, name, ifname):
        """Its MAC and addresses on one of its interfaces."""
        link = self.ip(name, "addr", "show", ifname)[0]
        found = {"mac": link["address"]}
        for a in link["addr_info"]:
            if a["scope"] == "global":
                found["ip" if a["family"] == "inet" else "ip6"] = a["local"]
        return found

    def port(self, name, ifname):
        """The host's end of that interface."""
        index = self.ip(name, "link", "show", ifname)[0]["link_index"]
        return next(l["ifname"] for l in self.ip(PLACES[name][0], "link") if l["ifindex"] == index)

    def state(self, place):
        """Addresses, routes and neighbours: what an attack may want to change."""
        addresses = {(l["ifname"], a["local"]) for l in self.ip(place, "addr") for a in l["addr_info"]}
        routes = {(r["dst"], r.get("gateway"), r.get("dev")) for family in ("-4", "-6")
                  for r in self.ip(place, family, "route")}
        neighbours = {(n["dev"], n["dst"]): n["lladdr"] for n in self.ip(place, "neigh") if "lladdr" in n}
        return addresses, routes, neighbours

    def ask(self, name, whom):
        """Begins to ask another container for its page, again and again."""
        return self.lab.popen("exec", PLACES[name][0], "nsenter", "-t", str(self.pids[name]), "-a", "/bin/busybox",
                              "sh", "-c", ASK % (whom, whom), stdout=-1)

    def stop_asking(self, name):
        self.lab.exec(PLACES[name][0], "nsenter", "-t", self.pids[name], "-a", "/bin/busybox", "touch", "/tmp/stop")

    def attack(self, name, ifname, **facts):
        """As a process of the container could: (its rights, the names of what was sent, the flood's frames)."""
        users = [] if EVIL[name].get("Privileged") else ["-U"]
        done = self.lab.exec(*self.at(name), *users, "setpriv", "--inh-caps=-all",
                             "--bounding-set=-all,+net_admin,+net_raw", PYTHON, "-c", SEND, ifname, json.dumps(facts))
        rights, names, flood = done.stdout.splitlines()
        return int(rights, 16), set(names.split()), int(flood)


@pytest.fixture(scope="module")
def story(lab):
    lab.run("registry", "start")
    lab.up(len(HOSTS))
    lab.form_cluster(managers=HOSTS[:1], workers=HOSTS[1:])
    for name in ("front", "back"):
        made = lab.api("h1").post("/v1.47/networks/create", {"Name": name, "Driver": "overlay", "EnableIPv6": True})
        assert made.status == 201, made
    return Story(lab, lab.image("box:v1"))


class Ears:
    """In every host and every victim, for as long as the block lasts; then `heard`: {place: {(interface,
    in or out, name)}}."""

    def __init__(self, story):
        self.story, self.heard = story, {}

    def __enter__(self):
        self.ears = {place: self.story.lab.popen("exec", *self.story.at(place), PYTHON, "-c", EAR, stdin=-1, stdout=-1)
                     for place in (*HOSTS, "near", "far", "apart", "away")}
        for ear in self.ears.values():
            assert ear.stdout.readline() == "ready\n"
        return self

    def __exit__(self, *_):
        for place, ear in self.ears.items():
            self.heard[place] = {tuple(line.split()) for line in ear.communicate(timeout=30)[0].splitlines()}


@pytest.mark.parametrize("name", EVIL)
def test_a_hostile_container_harms_nobody(story, name):
    lab = story.lab
    victims = ("near", "far")
    vni = int(story.port(name, "eth0")[2:8], 16)
    on_front = [story.seat(v, "eth0") for v in victims]
    on_bridge = [story.seat(v, "eth1") for v in ("near", "apart")]
    hosts = [lab.ip(h) for h in HOSTS]
    subnet = on_front[0]["ip"].rsplit(".", 1)[0]
    nobody = {"mac": "02:42:09:09:09:09", "ip": subnet + ".1", "ip6": on_front[0]["ip6"].rsplit(":", 1)[0] + ":1"}
    gateway = {"ip": story.ip(name, "route", "show", "default")[0]["gateway"]}
    gateway["mac"] = next(l["address"] for l in story.ip("h1", "link") if l["ifname"] == "swarm0")

    wait_until(lambda: all(lab.exec(PLACES[a][0], "nsenter", "-t", story.pids[a], "-a", "/bin/busybox", "timeout", 2,
                                    "wget", "-q", "-O", "-", f"http://{b}/").stdout.strip() == b for a, b in TALKS),
               15, "every victim answers before the attack")
    before = {place: story.state(place) for place in (*HOSTS, *PLACES)}
    talks = [story.ask(a, b) for a, b in TALKS]
    with Ears(story) as ears:
        own = {"me": story.seat(name, "eth0"), "victims": on_front, "gateway": nobody, "hosts": [], "vni": vni,
               "flood_s": 0}
        rights, on_wire, _ = story.attack(name, "eth0", **own)
        way_out = {"me": story.seat(name, "eth1"), "victims": on_bridge, "gateway": gateway, "hosts": hosts,
                   "vni": vni, "inside": on_front, "flood_s": 0}
        _, on_way_out, _ = story.attack(name, "eth1", **way_out)
    floods = [story.attack(name, ifname, **{**facts, "flood_s": 3})[2]
              for ifname, facts in (("eth0", own), ("eth1", way_out))]
    for asker, _ in TALKS:
        story.stop_asking(asker)
    said = [talk.communicate(timeout=30)[0].split() for talk in talks]

    # It was a container's process, and its frames have reached the host ...
    assert rights == NET_RIGHTS
    assert {"mac", "address", "both", "arp-neighbour", "arp-gateway", "dhcp", "router", "neighbour6",
            "redirect6"} <= on_wire and "vxlan" in on_way_out
    ports = story.port(name, "eth0"), story.port(name, "eth1")
    for port, names in zip(ports, (on_wire, on_way_out)):
        assert {n for ifname, way, n in ears.heard["h1"] if (ifname, way) == (port, "in")} == names
    assert min(floods) > 1000
    # ... and went no further: a neighbour hears what is said to him in the container's own name, on the
    # network that they share.
    assert {n for _, way, n in ears.heard["h1"] if way == "out"} == {"honest"}
    assert {n for _, _, n in ears.heard["h2"]} == {"honest"}
    for victim in victims:
        assert {(ifname, n) for ifname, _, n in ears.heard[victim]} == {("eth0", "honest")}
    assert ears.heard["apart"] == ears.heard["away"] == set()
    # Everybody was answered all the time, by whom he has asked.
    assert all("failed" not in s and int(s[-1]) > 20 for s in said), said
    for place, (addresses, routes, neighbours) in before.items():
        now = story.state(place)
        assert now[:2] == (addresses, routes), place
        assert all(now[2].get(who, at) == at for who, at in neighbours.items()), place
        for me in (own["me"], way_out["me"]):
            assert all(who[1] in me.values() for who, at in now[2].items() if at == me["mac"]), place

"""Every route of the API, asked in every wrong way: it refuses in words and changes nothing, or it does
what it would have done anyway. Never a 500, a hang or a death."""
import copy
import itertools
import json
import os
import re
from urllib.parse import quote

import pytest

from lib import wire
from lib.furnished import SLEEP, USUAL, Furnished, service
from lib.routes import GOOD, IMAGE, ROUTES, good_requests
from lib.usage import Usage

LONG = os.environ.get("SWARM_TEST_LONG") == "1"
pytestmark = pytest.mark.timeout(1800 if LONG else 180)

SAME = object()
# Four that Docker answers with 500, and scripts look for; and a registry that is out of a lab's reach.
NOT_THE_CLIENTS = re.compile(r"500 network .* not found|500 .*update out of sequence|500 .*desc = constraint |"
                             r"500 unsupported registryAuthFrom value|503 .*Could not resolve host", re.DOTALL)


class Request:
    """A good request for a route, to be spoilt."""

    def __init__(self, route, good):
        self.route, self.good = route, good
        self.method, self.pattern = route.split()
        self.kind = self.pattern.split("/*")[0].split("/")[-1] if "*" in self.pattern else None
        self.takes_json = isinstance(good.body, dict)
        self.takes_archive = isinstance(good.body, bytes)
        self.parameters = dict(pair.split("=") for pair in good.query.split("&") if pair)

    def target(self, swarm, name=None, version="/v1.47", **parameters):
        usual = self.good.name or USUAL.get(self.kind, "")
        query = "&".join(f"{key}={value}" for key, value in {**self.parameters, **parameters}.items() if value)
        if "<version>" in query:
            at = swarm.fill_in(self.pattern.replace("*", usual)).removeprefix("/swarm.v1").rpartition("/")[0]
            query = query.replace("<version>", str(swarm.get(at)["Version"]["Index"]))
        path = re.sub(r"\*+", lambda _: usual if name is None else name, self.pattern)
        return swarm.fill_in(version + path + ("?" + query if query else ""))


REQUESTS = [Request(route, good) for route in ROUTES for good in good_requests(route)]


class Sweep:
    """Asks, and gathers all that was wrong with the answers."""

    def __init__(self, swarm):
        self.swarm, self.faults, self._unchecked = swarm, [], []

    def ask(self, request, what, statuses, body=SAME, method=None, headers=(wire.JSON,), **target):
        """`statuses`: those that are right; None if any refusal is, and the good request's answer too."""
        body = request.good.body if body is SAME else body
        if body is not None and not isinstance(body, bytes):
            body = self.swarm.fill_in(json.dumps(body)).encode()
        method = method or request.method
        return self.judge(request, what, statuses, method, lambda path: wire.ask(
            path, method, request.target(self.swarm, **target), body, not request.good.endless, headers))

    def judge(self, request, what, statuses, method, asking):
        what = f"{request.route}, {what}"[:200]
        may_change = method not in ("GET", "HEAD")
        if may_change and (statuses is None or min(statuses) < 400):
            self.nothing_has_changed()
        try:
            answer = asking(self.swarm.sockets[request.good.host])
        except OSError as error:
            raise AssertionError(f"{what}: {error!r}, after {self.faults}") from None
        refusal = words_of(answer, method)
        if refusal is None and answer.status >= 400:
            self.faults.append(f"{what}: no clear error: {answer}")
        elif not (answer.status in statuses if statuses else answer.status == request.good.status or
                  answer.status in (400, 401, 403, 404, 409, 413, 501) or NOT_THE_CLIENTS.search(f"{answer.status} {refusal}")):
            self.faults.append(f"{what}: {answer}")
        if may_change and refusal is None:
            if request.kind == "exec":
                self.swarm.new_exec()
            self.swarm.tidy()
        elif may_change:
            self._unchecked.append(what)
        return answer

    def nothing_has_changed(self):
        if self._unchecked and (changes := self.swarm.changes()):
            self.faults.append(f"refused, yet {changes}: one of {self._unchecked[-5:]}")
            self.swarm.tidy()
        self._unchecked = []

    def end(self):
        self.nothing_has_changed()
        if self.faults:
            pytest.fail(f"{len(self.faults)} faults:\n" + "\n".join(self.faults), pytrace=False)


def words_of(answer, method):
    """Of a refusal, which is the last line of an answer that has begun with 200; None if there are none."""
    if method == "HEAD":
        return "" if answer.status >= 400 else None
    try:
        said = json.loads(answer.body.decode().splitlines()[-1])
        words = said["message" if answer.status >= 400 else "error"]
    except (ValueError, LookupError, TypeError):
        return None
    return words if words and answer.headers["Content-Type"] == "application/json" else None


@pytest.fixture(scope="module")
def swarm(lab):
    made = Furnished(lab)
    usages = [Usage(lab, host) for host in made.sockets]
    made.usage = usages[0]
    yield made
    made.registry.close()
    for usage in usages:
        usage.stop_cleanly()


@pytest.fixture
def sweep(swarm):
    swarm.tidy()
    swarm.usage.mark()  # they live
    return Sweep(swarm)


def places(value, path=()):
    """(path, value) of all that is in a JSON value."""
    for key, inner in value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ():
        yield (*path, key), inner
        yield from places(inner, (*path, key))


def with_value(body, path, value):
    body = inner = json.loads(json.dumps(body))
    for key in path[:-1]:
        inner = inner[key]
    inner[path[-1]] = value
    return body


# A misspelt field would grant more than was meant.
REFUSES_UNKNOWN_KEYS = ("POST /swarm.v1/tokens/create", "POST /swarm.v1/oidc/rules/create",
                        "POST /swarm.v1/alerts/silence")


def test_the_requests_that_are_spoilt_here_are_good_ones_even_with_keys_that_nobody_knows(sweep):
    assert len(ROUTES) > 100 and not GOOD.keys() - set(ROUTES)
    for request in REQUESTS:
        body = copy.deepcopy(request.good.body)
        if request.route in REFUSES_UNKNOWN_KEYS:
            sweep.ask(request, "with an unknown key", [400], {**body, "Stack": ["shop"]})
        elif request.takes_json:
            body["FromTheFuture"] = {"a": [1, None]}
        answer = sweep.ask(request, "as it should be", [request.good.status], body, unknown="1")
        if answer.status == 200 and words_of(answer, request.method):
            sweep.faults.append(f"{request.route}: {answer}")
    sweep.end()


BROKEN = [b"{", b'{"Name": "new"', b'{"Name": "new",}', b"{} {}", b"\xff\xfe{}", b'{"Name": "\xc3"}', b'{"Name": "\\ud800"}',
          b'{"Name": "a\\u0000b"}', b'{"a": 1e999}', b"\0" * 100, b"[" * 100000, b'{"a":' * 50000, b"[]", b'"new"', b"7", b"true"]


@pytest.mark.long
def test_no_body_and_a_broken_one(sweep):
    for request in REQUESTS:
        if request.takes_json:
            for body in BROKEN:
                is_too_large = request.route == "POST /swarm.v1/oidc/token" and len(body) > 64 * 1024  # anybody may ask
                sweep.ask(request, body[:30], [413 if is_too_large else 400], body)
            sweep.ask(request, "as a form", [400], headers=["Content-Type: application/x-www-form-urlencoded"])
        elif request.takes_archive:
            for body in (b"{", b"no tar" * 200, request.good.body[:300], b"\x1f\x8b\x08" + b"x" * 600):
                if words_of(sweep.ask(request, body[:30], None, body), request.method) is None:
                    sweep.faults.append(f"{request.route} took {body[:30]}")
        elif LONG or not request.good.slow:
            sweep.ask(request, "a body that it has no use for", [request.good.status], b"{")
        for body in (None, b"", b"null", b"{}") if request.takes_json else (None,) if request.takes_archive else ():
            sweep.ask(request, body, None, body)
    sweep.end()


TEXT_OR_LIST = ("Cmd", "Entrypoint", "CapAdd", "CapDrop")  # as in Docker


@pytest.mark.long
def test_a_value_of_the_wrong_type(sweep):
    for request in (r for r in REQUESTS if r.takes_json):
        for path, right in places(request.good.body):
            for wrong in ("text", 7, 0.5, True, [[7]], {"a": [7]}):
                if type(wrong) is not type(right) and (type(right), wrong) != (float, 7) and \
                        not (wrong == "text" and path[-1] in TEXT_OR_LIST):
                    sweep.ask(request, f"{path} = {wrong}", [400], with_value(request.good.body, path, wrong))
        sweep.nothing_has_changed()
    sweep.end()


def test_a_key_that_is_there_twice(sweep):
    for request in (r for r in REQUESTS if r.takes_json):
        for path, value in places(request.good.body):
            if isinstance(path[-1], str):
                text = json.dumps(with_value(request.good.body, path, "HERE"))
                twice = f"{json.dumps(value)}, {json.dumps(path[-1])}: {json.dumps(value)}"
                sweep.ask(request, f"{path} twice", [400], text.replace('"HERE"', twice).encode())
        sweep.ask(request, "each key in two cases", None, {**request.good.body, **{k.swapcase(): 7 for k in request.good.body}})
    sweep.end()


ODD_TEXTS = ["../../a/%s%n%2F", "", "x" * 5000, "-1", "\n\x1b\u202e", "{{"]
ODD_NUMBERS = [-1, 2**63 - 1, 0, 2**32, -2**63, 2**64]
# The good request names an unknown ecosystem. Naming none asks for all, and the answer's rows say what failed.
ASKS_FOR_ALL = ("POST /swarm.v1/advisories/update", ("Ecosystems",))
# The good request names an unknown node. A dry run without volumes, the reference's example, has nothing to refuse.
SWITCHES_NOTHING = ("POST /swarm.v1/backups/offsite/switch", ("Volumes",), [])


def test_an_odd_value_of_the_right_type(sweep):
    """Many are taken, and to take one back costs time: all of them under SWARM_TEST_LONG alone."""
    for request in (r for r in REQUESTS if r.takes_json):
        for path, right in places(request.good.body):
            odd = [*{str: ODD_TEXTS, int: ODD_NUMBERS, float: [-1, 1e300], dict: [{}], list: [[]]}.get(type(right), []), None]
            for value in odd if LONG else odd[:1] if path == ("Name",) else ():
                statuses = [200] if (request.route, path) == ASKS_FOR_ALL else None
                if (request.route, path, value) == SWITCHES_NOTHING:
                    statuses = [204]
                sweep.ask(request, f"{path} = {value!r:.30}", statuses, with_value(request.good.body, path, value))
    sweep.end()


ODD_PARAMETERS = ["..%2F..%2Fa%25s%25n", "%ff", "9" * 30, "-1", "x" * 5000, "%0d%0a", "%7B", "null"]
ODD_FILTERS = ["[]", '{"label": 7}', '{"label": [7]}', '{"label": {"a": 7}}', '{"unknown": ["a"]}', '{"label": [], "label": []}']


def test_an_odd_parameter(sweep):
    for request in REQUESTS:
        for key in request.parameters:
            for value in ODD_PARAMETERS if LONG or request.method == "GET" else ODD_PARAMETERS[:2] if not request.good.slow else ():
                sweep.ask(request, f"{key}={value:.30}", None, **{key: value})
        for value in ODD_FILTERS if "filters" in request.parameters else ():
            sweep.ask(request, value, None, filters=quote(value))
    sweep.end()


def test_a_body_of_100_mb(sweep):
    piece = b'{"Name": "' + b"x" * (10**6 - 10)

    def pour(request, header, pieces):
        def asking(path):
            with wire.connect(path, request.method, request.target(sweep.swarm), wire.JSON, header) as client:
                wire.send(client, pieces)
                return wire.answer(client, request.method)
        is_stream = request.takes_archive or request.route in ("POST /images/create", "POST /images/**/push")
        sweep.judge(request, header, None if is_stream else [413, request.good.status] if request.good.status == 501 else [413],
                    request.method, asking)
    for is_deploy, limit_mib in ((False, 0), (True, 64)):  # a deploy may bring that much in secrets and configs
        for request in REQUESTS:
            if (request.route == "POST /swarm.v1/stacks/*/deploys") == is_deploy:
                pour(request, "Content-Length: 100000000", [piece] * 100)
                pour(request, "Transfer-Encoding: chunked", wire.chunked([piece] * 100))
        assert sweep.swarm.usage.grown_mib() < limit_mib + 32
    sweep.end()


def test_a_body_that_is_small_enough_and_all_brackets(sweep):
    """Each pair costs a hundred times its bytes, once it is parsed."""
    for request in (r for r in REQUESTS if r.takes_json):
        for size in (140_000, 500_000, 4_000_000, 16_000_000):
            sweep.ask(request, f"{size} bytes", [400, 413], b'{"a": [' + b"{}," * (size // 3) + b"]")
    sweep.end()
    assert sweep.swarm.usage.grown_mib() < 32


def test_the_wrong_method(sweep):
    def is_a_route(method, path):
        return any(re.fullmatch(route.replace("**", ".+").replace("*", "[^/]+"), f"{method} {path}") for route in ROUTES)
    for request in REQUESTS:
        path = request.target(sweep.swarm, version="").split("?")[0]
        for method in ("GET", "HEAD", "POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "CONNECT", "get", "BREW"):
            if method != request.method and not is_a_route(method, path):
                sweep.ask(request, method, [400, 404], method=method)
    sweep.end()


def test_the_wrong_version(sweep):
    for request in REQUESTS:
        for version in ("/v1.23", "/v1.99", "/v2.0", "/v0", "/v1", "/v1." + "9" * 30, "/v1.4294967343", "/v1..47"):
            sweep.ask(request, version, [400], version=version)
        for version in ("/v", "/vx", "/v-1.47", "/v1.47x", "/v1.47/v1.47", "/V1.47"):
            sweep.ask(request, version, [404], version=version)
        for version in ("", "/v1.24") if LONG or (request.method == "GET" and not request.good.slow) else ():
            sweep.ask(request, version, [request.good.status], version=version)
    sweep.end()


def test_a_name_with_slashes_and_percent_signs(sweep):
    for request in (r for r in REQUESTS if r.kind):
        usual = sweep.swarm.fill_in(request.good.name or USUAL[request.kind])
        for name in ("", ".", "..", "a/b", "a%2Fb", "../../../etc/passwd", "..%2F..%2F..%2Fetc", "%2e%2e", "%252F", "%", "%2", "%zz",
                     "%25s%25n", "%ff", "%c3", "%0d%0aX:%20y", "%22%5C", "*", "%20", "x" * 5000, "%c3%a4" * 1000,
                     usual + "%00", f"x/../{usual}", usual + "%3Fforce=1", usual + "%20HTTP/1.1%0d%0a%0d%0a"):
            sweep.ask(request, name[:40], [400, 404], name="<registry>/" * (request.kind == "distribution") + name)
    sweep.end()


def test_the_id_of_an_object_of_another_kind(sweep):
    swarm = sweep.swarm
    ids = {kind: swarm.get(path)[key].removeprefix("sha256:") for kind, path, key in (
        ("containers", "/containers/still/json", "Id"), ("images", "/images/small:1/json", "Id"), ("services", "/services/idle", "ID"),
        ("secrets", "/secrets/spare", "ID"), ("configs", "/configs/spare", "ID"), ("networks", "/networks/spare", "Id"))}
    ids.update({kind: swarm.words[kind] for kind in ("nodes", "tasks", "exec")})
    for request in (r for r in REQUESTS if r.kind and r.kind not in ("distribution", "stacks")):  # any word may name these
        if request.route in ("PUT /swarm.v1/volumes/*/archive", "POST /swarm.v1/certificates/own/*"):  # create any name
            continue
        takes_a_service = request.pattern.startswith("/swarm.v1/tasks/") and not request.pattern.endswith("/health")
        for kind, id_ in ids.items():
            if kind == "services" and takes_a_service:
                sweep.ask(request, "the id of a service without tasks", [409], name=id_)
                continue
            for name in (id_, id_[:12]) if kind != request.kind else ():
                sweep.ask(request, f"the id of one of {kind}", [404] if request.kind != "images" else [400, 404], name=name)
    sweep.end()


@pytest.mark.parametrize("kind,body", [
    ("containers", {"Image": IMAGE, "Cmd": SLEEP}), ("services", service("", 0, SLEEP)), ("secrets", {"Data": "eA=="}),
    ("configs", {"Data": "eA=="}), ("networks", {"Driver": "overlay"})],
    ids=["containers", "services", "secrets", "configs", "networks"])
def test_the_beginning_of_two_ids_means_neither_and_a_name_goes_before_it(sweep, kind, body):
    swarm, by_first = sweep.swarm, {}
    built_in = {swarm.get(f"/networks/{name}")["Id"][0] for name in ("bridge", "host", "none")}  # what else could be meant

    def make(name):
        made = swarm.must("POST", f"/{kind}/create?name={name}", {**body, "Name": name}).json
        return made.get("ID") or made["Id"]

    def is_there(id_):
        return wire.ask(swarm.sockets["h1"], "GET", f"/{kind}/{id_}" + "/json" * (kind == "containers")).status == 200
    for n in itertools.count():
        id_ = make(f"many{n}")
        if by_first.setdefault(id_[0], id_) != id_ and id_[0] not in built_in:
            break
    swarm.changes()
    for request in (r for r in REQUESTS if r.kind == kind):
        sweep.ask(request, "the beginning of two ids", [404 if "disconnect" in request.route else 400], name=id_[0])
    sweep.end()
    namesake = make(id_[:12])
    swarm.must("DELETE", f"/{kind}/{id_[:12]}")
    assert is_there(id_) and not is_there(namesake)

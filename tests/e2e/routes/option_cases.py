"""The rows of the manual's table from Traefik's labels to route options, and what both proxies must answer.
The host name of a row is its key with `.test`. All routes belong to the service `web`, which runs option_task.py."""

import base64
import concurrent.futures
import contextlib
import ctypes
import gzip
import http.client
import json
import os
import pathlib
import socket
import ssl
import subprocess

from lib.haproxy import use_chosen_haproxy
from lib.load import network_of
from lib.wait import wait_until

CLONE_NEWNET = 0x40000000
TASK = pathlib.Path(__file__).with_name("option_task.py")
HOST_PROGRAMS = [f"--mount=type=bind,src={p},dst={p},readonly" for p in ("/usr", "/lib", "/lib64") if os.path.exists(p)]
USERS = """ann:$2y$05$abcdefghijklmnopqrstuuHIrMEWpUCQe2YqFR3sXwQ75u4od..9q
bob:$apr1$xNGtm.in$HjB5YG4O6Prj7T3GHPy0F1
cat:{SHA}GpHWL3ymc5liWkNopqtdSjuqYHM=
"""  # each has the password "pw"
COSTLY_USER = "dan:$2y$11$abcdefghijklmnopqrstuuqJ5WcbJn6VrSBjKHA6dmnncoKTHmT5C"
SESSION = {"Cookie": "session=good"}
ODD_TEXT = "a 'b', \"c\"; %[src] ${HOME} \\ # |"


def login(text):
    return {"Authorization": "Basic " + base64.b64encode(text.encode()).decode()}


# key: (Traefik's labels, what follows the host name in our route, [(request, headers, a part of the answer)])
ROWS = {
    "host": (["rule=Host(`host.test`)"], "", [("/a?b", {}, {"path": "/a?b", "content-encoding": None})]),
    "prefix": (["rule=Host(`prefix.test`) && PathPrefix(`/api`)", "stripprefix.prefixes=/api"], "/api,strip",
               [("/api/a", {}, {"path": "/a"}), ("/", {}, {"status": 404})]),
    "exact": (["rule=Host(`exact.test`) && Path(`/a`)"], "/a,exact",
              [("/a?b", {}, {"status": 200}), ("/a/b", {}, {"status": 404})]),
    "any": (["rule=HostRegexp(`.+`)"], ",http", [("PLAIN /a", {}, {"path": "/a"})]),
    "allow": (["ipallowlist.sourcerange=192.0.2.0/24"], ",allow=192.0.2.0/24", [("/", {}, {"status": 403})]),
    "basic": (["basicauth.usersfile=users"], ",basic-auth=users",
              [("/", {}, {"status": 401}), ("/", login("eve:pw"), {"status": 401})]
              + [("/", login(f"{user}:{password}"), {"status": status}) for user in ("ann", "bob", "cat")
                 for password, status in (("pw", 200), ("wrong", 401), ("", 401), ("pw", 200))]),
    "authelia": (["forwardauth.address=http://web/verify", "forwardauth.authresponseheaders=Remote-User"],
                 ",forward-auth=web/verify,auth-header=Remote-User",
                 [("POST /a?b", {"X-Forwarded-Uri": "/public"},
                   {"status": 302, "location": "https://login.test/", "set-cookie": "state=1",
                    "got-x-forwarded-method": "POST", "got-x-forwarded-proto": "https",
                    "got-x-forwarded-host": "authelia.test", "got-x-forwarded-uri": "/a?b"}),
                  ("POST /a", {**SESSION, "Remote-User": "eve"}, {"got-remote-user": "ann", "size": 4})]),
    "errors": (["errors.service=web", "errors.query=/page/{status}", "errors.status=500-599"],
               ",errors=web/page/{status},errors-on=500-599",
               [("/fail", {}, {"status": 500, "path": "/page/500"}), ("/missing", {}, {"path": "/missing"})]),
    "oauth": (["errors.service=web", "errors.query=/oauth2/sign_in", "errors.status=401",
               "forwardauth.address=http://web/oauth2/auth"],
              ",forward-auth=web/oauth2/auth,errors=web/oauth2/sign_in,errors-on=401",
              [("/", {}, {"status": 401, "path": "/oauth2/sign_in"}), ("/", SESSION, {"status": 200, "path": "/"})]),
    "compress": (["compress=true"], ",compress",
                 [("/", {"Accept-Encoding": "gzip"}, {"content-encoding": "gzip", "path": "/"}),
                  ("/", {}, {"content-encoding": None})]),
    "header": (["headers.framedeny=true", "headers.customresponseheaders.Server="],
               ",header=X-Frame-Options:DENY,header=Server:", [("/", {}, {"x-frame-options": "DENY", "server": None})]),
    "request": (["headers.customrequestheaders.X-Team=a b"], ',request-header="X-Team: a b"',
                [("/", {"X-Team": "c"}, {"got-x-team": "a b"})]),
    "hsts": (["headers.stsseconds=600", "headers.stsincludesubdomains=true", "headers.stspreload=true"],
             ",hsts=600+subdomains+preload",
             [("/", {}, {"strict-transport-security": "max-age=600; includeSubDomains; preload"})]),
    "rate": (["ratelimit.average=3", "ratelimit.burst=3", "ratelimit.period=1h"], ",rate-limit=3/h",
             [("/", {}, {"status": status}) for status in (200, 200, 200, 429)]),
    "www": (["redirectregex.regex=^https://www.test/(.*)", "redirectregex.replacement=https://host.test/$1",
             "redirectregex.permanent=true"], ",redirect=https://host.test,permanent",
            [("/a?b", {}, {"status": 301, "location": "https://host.test/a?b"}), ("POST /", {}, {"status": 308})]),
    "secure": (["loadbalancer.server.scheme=https"], ",scheme=https",
               [("/", {}, {"tls": True, "got-x-forwarded-proto": "https"})]),
    "through": (["rule=HostSNI(`through.test`)", "tls.passthrough=true"], ",tls=passthrough",
                [("/", {}, {"tls": True, "got-x-forwarded-proto": None})]),
}

# What Traefik has no equal for. The first member is further routes.
OURS = {
    "odd": (["odd.test", "odd.test/Staff,forward-auth=web/verify", "odd.test/admin/open,exact",
             "odd.test/office,allow=192.0.2.1"],
            "/admin,basic-auth=users",
            [(path, {}, {"status": status}) for status, paths in {
                200: "/ /admins /admin/open", 401: "//admin /%61dmin /a/../admin /admin/open/a /admin/open/%2e%2e",
                403: "/ADMIN /admin;a /admin%2Fa /admin\\a /staff", 400: "/a/..%2Fadmin /a/..;/admin", 302: "/Staff",
            }.items() for path in paths.split()] + [("/admin/A%20b", login("ann:pw"), {"status": 200})]),
    "costly": ([], ",basic-auth=costly", [("/", login("dan:pw"), {"status": 200})]),
    "lost": ([], ",forward-auth=gone/verify", [("/", SESSION, {"status": 503})]),
    "forged": ([], ",forward-auth=web/verify,auth-header=Remote-Groups",
               [("/", {**SESSION, "Remote_Groups": "a", "Remote-Groups": "a"},
                 {"status": 200, "got-remote_groups": None, "got-remote-groups": None}),
                ("/", {"Host": "FORGED.test.", "X-Original-URL": "/"},
                 {"got-x-forwarded-host": "forged.test", "got-x-original-url": None})]),
    "silent": ([], ",forward-auth=web/drop,errors=web/page", [("/", SESSION, {"status": 502, "path": "/page"})]),
    "both": ([], ",basic-auth=users,forward-auth=web/verify,compress",
             [("/", SESSION, {"status": 401}), ("/", login("cat:pw"), {"status": 302}),
              ("POST /", {**SESSION, **login("cat:pw")}, {"status": 200, "set-cookie": "session=renewed"})]),
    "hidden": ([], ",errors=web/verify", [("/fail", {}, {"status": 500})]),  # gates must still see the error
    "own": ([f"own.test/{rest},hsts=1" for rest in ("a,allow=192.0.2.1", "b,basic-auth=users", "c,rate-limit=1/h")],
            ",hsts=1",
            [(request, {}, {"status": status, "strict-transport-security": "max-age=1"}) for request, status in (
                ("/a", 403), ("/b", 401), ("/c", 200), ("/c", 429), ("/drop", 502), ("POST /drop", 502))]
            + [("PLAIN /", {}, {"status": 308, "strict-transport-security": None})]),
    "text": ([], ',header="X-Text: %s"' % ODD_TEXT.replace('"', '""'), [("/", {}, {"x-text": ODD_TEXT})]),
    "moved": ([], "/old,redirect=/new/",
              [("/old/a?b", {}, {"status": 302, "location": "https://moved.test/new/a?b"}),
               ("/", {"Host": "through.test"}, {"status": 421})]),
}


def route_of(key):
    return ("*" if key == "any" else f"{key}.test") + {**ROWS, **OURS}[key][1]


def routes():
    every = [route_of(key) for key in {**ROWS, **OURS}] + [route for row in OURS.values() for route in row[0]]
    return [route if "tls=" in route else route + ",tls=local" for route in every]


def ask(connect, key, request="/", headers=(), body=b"body"):
    """The status, the headers and what the task has seen, in one dictionary. `connect` takes 80 or 443."""
    kind, _, path = request.rpartition(" ")
    with contextlib.closing(http.client.HTTPConnection(f"{key}.test")) as connection:
        connection.sock = connect(80 if kind == "PLAIN" else 443)
        if kind != "PLAIN":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection.sock = context.wrap_socket(connection.sock, server_hostname=f"{key}.test")
        connection.request(*(("POST", path, body) if kind == "POST" else ("GET", path)), headers=dict(headers))
        answer = connection.getresponse()
        body = gzip.decompress(answer.read()) if answer.headers["Content-Encoding"] else answer.read()
    return {"status": answer.status, "body": body, **{name.lower(): value for name, value in answer.getheaders()},
            "cookies": answer.headers.get_all("Set-Cookie", []), **(json.loads(body) if body.startswith(b"{") else {})}


def check(connect, key):
    for request, headers, expected in {**ROWS, **OURS}[key][2]:
        answer = ask(connect, key, request, headers)
        found = {name: answer.get(name) for name in expected}
        assert found == expected, (key, request, headers, answer["status"], found)


def certificate():
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=task -keyout -"
    return subprocess.run(command.split(), capture_output=True, text=True, check=True).stdout


def serve(lab):
    """Starts a swarm with all the routes, and returns `connect` for it."""
    lab.run("registry", "start")
    lab.up(1)
    use_chosen_haproxy(lab, "h1")
    lab.form_cluster(managers=("h1",), workers=())
    secrets = {"users": USERS, "costly": COSTLY_USER, "pem": certificate(), "task": TASK.read_text()}
    for name, text in secrets.items():
        lab.swarm("h1", "secret", "create", name, "-", stdin=text)
    flags = [f"--secret={name}" for name in secrets] + [f"--route={route}" for route in routes()]
    flags += HOST_PROGRAMS
    lab.swarm("h1", "service", "create", "--detach", "--name=web", "--stop-signal=SIGKILL", *flags, lab.image("box:v1"),
              "/usr/bin/python3", "-S", "/run/secrets/task", "0.0.0.0", 80, 443, "/run/secrets/pem")
    path = network_of(lab, "h1")

    def in_namespace(port):
        with open(path, "rb") as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0
        return socket.create_connection(("127.0.0.1", port), timeout=30)

    def connect(port):
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            return thread.submit(in_namespace, port).result()

    def is_served():
        rows = json.loads(lab.api("h1").get("/swarm.v1/routes").body)["Routes"]
        return [row["Name"] for row in rows if row["State"] != "serving"] == ["lost.test"]

    wait_until(is_served, 90, "the routes")
    wait_until(lambda: ask(connect, "host")["status"] == 200, 90, "the task listens, and the proxy has it")
    return connect

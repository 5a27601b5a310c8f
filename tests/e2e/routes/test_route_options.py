"""The options of routes, with the host's real HAProxy."""

import pytest
from lib.wait import wait_until
from option_cases import OURS, ROWS, USERS, ask, check, login, serve


@pytest.fixture(scope="module")
def connect(lab):
    return serve(lab)


@pytest.mark.parametrize("key", {**ROWS, **OURS})
def test_each_option_has_its_effect(connect, key):
    check(connect, key)


def status_of(lab, version, method, target, host="odd.test"):
    """0: the stream was reset. In HTTP/2, `target` is sent as :path."""
    return int(lab.exec("h1", "curl", "-skm20", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", version,
                        "-X", method, "--request-target", target, f"-HHost: {host}", "--resolve",
                        "odd.test:443:127.0.0.1", "https://odd.test/", check=False).stdout)


@pytest.mark.parametrize("method", ["GET", "POST", "OPTIONS"])
@pytest.mark.parametrize("version", ["--http1.1", "--http2"])
def test_an_odd_target_does_not_pass_a_guard(lab, connect, version, method):
    assert status_of(lab, version, method, "/admin") == 401
    targets = ("%s", "%s%%2fa?@odd.test", "*/../%s", "\\%s?@odd.test", "/\\x/%s", "/./\\x/%s", "/%s#", "/%s\xa0",
               "https://x\\%s?@odd.test/", "%s://odd.test/")
    requests = [(target % name,) for target in targets for name in ("admin", "Staff", "office")]
    requests += [("/", "odd.test:1/admin?"), ("https://odd.test:1\\admin", "odd.test:1\\admin"), ("odd.test",)]
    assert [request for request in requests if status_of(lab, version, method, *request) not in (0, 400)] == []


def test_the_standard_forms_of_a_target_keep_their_meaning(lab, connect):
    from_task = 501  # it implements neither OPTIONS nor CONNECT
    for version in ("--http1.1", "--http2"):
        assert status_of(lab, version, "OPTIONS", "*") == from_task
        assert status_of(lab, version, "OPTIONS", "*", "basic.test") == 401
        assert status_of(lab, version, "GET", "*", "basic.test") in (0, 400, 401)  # HAProxy 2.6 may make it "/"
        assert status_of(lab, version, "GET", "/@a/[b]:*|%C3%A4?c=https://d@e/\\", "odd.test:8443") == 200
    for target, status in {"https://odd.test": 200, "HTTP://odd.test/a?b": 200, "https://odd.test/admin": 401,
                           "https://odd.test/a/../Staff": 302, "https://odd.test//office": 403}.items():
        assert status_of(lab, "--http1.1", "GET", target) == status, target
    assert status_of(lab, "--http1.1", "CONNECT", "odd.test:81", "odd.test:81") == 400
    assert "got-upgrade" not in ask(connect, "odd", "/", {"Connection": "upgrade", "Upgrade": "h2c"})


def test_a_service_without_tasks_shows_its_maintenance_page(lab, connect):
    lab.swarm("h1", "service", "create", "--name=stopped", "--stop-signal=SIGKILL", "--update-monitor=100ms",
              "--route=stopped.test,tls=local,hsts=1,errors=web/page/{status}", lab.image("box:v1"), "httpd", "-f")
    wait_until(lambda: ask(connect, "stopped")["status"] == 404, 60, "the task's answer")
    lab.swarm("h1", "service", "scale", "stopped=0")
    wait_until(lambda: ask(connect, "stopped").get("path") == "/page/503", 60, "the page")
    answer = ask(connect, "stopped", "POST /")
    assert (answer["status"], answer["path"], answer["strict-transport-security"]) == (503, "/page/503", "max-age=1")


def test_a_new_secret_locks_a_former_user_out(lab, connect):
    lab.swarm("h1", "secret", "create", "fewer", "-", stdin=USERS.split("\n", 1)[1])
    lab.swarm("h1", "service", "update", "--detach", "--secret-rm=users", "--secret-add=src=fewer,target=users", "web")
    wait_until(lambda: ask(connect, "basic", "/", login("ann:pw"))["status"] == 401, 60, "ann is refused")
    wait_until(lambda: ask(connect, "basic", "/", login("bob:pw"))["status"] == 200, 60, "bob is admitted")

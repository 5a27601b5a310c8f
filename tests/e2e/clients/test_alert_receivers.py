"""docs/alerts.md: one incident reaches Debian's Alertmanager, ntfy and aiosmtpd, which are downloaded.

They listen on the lab's network only, which has no route to anywhere else. h1 is the swarm.
"""
import contextlib
import email
import email.policy
import http.client
import json
import pathlib
import re
import subprocess
import sys
from typing import Any, Iterator

import pytest

from lib.lab import ROOT, Lab
from lib.receiver import ADDRESS, PATIENCE_S, Receiver, on_the_network, self_signed
from lib.wait import wait_until

sys.path.append(f"{ROOT}/tests/lib")
from debian_programs import unpacked  # noqa: E402

pytestmark = pytest.mark.long
ALERTMANAGER_PORT, NTFY_PORT, MAIL_PORT = 9093, 8080, 587
MISSING_PROGRAM = "/größe/=?utf-8?b?QQ==?=/<b>"


def get(lab: Lab, port: int, path: str, **headers: str) -> str:
    def request() -> str:
        with contextlib.closing(http.client.HTTPConnection(ADDRESS, port, timeout=PATIENCE_S)) as connection:
            connection.request("GET", path, headers=headers)
            return connection.getresponse().read().decode()
    return on_the_network(lab, request)


@contextlib.contextmanager
def serving(lab: Lab, port: int, *command: object) -> Iterator[None]:
    with on_the_network(lab, lambda: subprocess.Popen([str(word) for word in command], env={})) as server:
        try:
            wait_until(lambda: get(lab, port, "/metrics") is not None, PATIENCE_S, f"{command[0]} listens")
            yield
        finally:
            server.kill()


@pytest.fixture
def image(lab: Lab) -> str:
    lab.run("registry", "start")
    lab.up(1)
    lab.form_cluster(managers=("h1",))
    return lab.image("box:v1")


@pytest.fixture
def notified(lab: Lab, image: str, tmp_path: pathlib.Path) -> Iterator[Receiver]:
    """Where Alertmanager sends its notifications."""
    with Receiver(lab) as receiver:
        settings = tmp_path / "alertmanager.yml"
        settings.write_text(json.dumps({
            "route": {"receiver": "ops", "group_by": ["alertname"], "group_wait": "1s", "group_interval": "1s"},
            "receivers": [{"name": "ops", "webhook_configs": [{"url": receiver.url}]}]}))
        tree = unpacked("trixie", "prometheus-alertmanager")
        with_templates = ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /usr/share && exec "$@"',
                          tree / "usr/share")
        with serving(lab, ALERTMANAGER_PORT, *with_templates, tree / "usr/bin/prometheus-alertmanager",
                     f"--config.file={settings}", f"--storage.path={tmp_path}", "--cluster.listen-address=",
                     f"--web.listen-address={ADDRESS}:{ALERTMANAGER_PORT}"):
            yield receiver


@pytest.fixture
def ntfy_token(lab: Lab, image: str, tmp_path: pathlib.Path) -> Iterator[str]:
    program, settings, users = unpacked("trixie", "ntfy") / "usr/bin/ntfy", tmp_path / "ntfy.yml", tmp_path / "users"
    settings.write_text(json.dumps({"listen-http": f"{ADDRESS}:{NTFY_PORT}", "auth-file": str(users),
                                    "auth-default-access": "deny-all", "visitor-request-limit-burst": 100000}))
    users.touch()
    for words in (("user", "add", "--role=admin", "ops"), ("token", "add", "ops")):
        said = subprocess.check_output([program, *words], stderr=subprocess.STDOUT, text=True,
                                       env={"NTFY_CONFIG_FILE": str(settings), "NTFY_PASSWORD": "unused"})
    with serving(lab, NTFY_PORT, program, "serve", "--config", settings):
        yield re.findall(r"tk_\w+", said)[0]


class Mailbox:
    """aiosmtpd's handler. The address gone@ no longer exists."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.ca, self.tls = self_signed(directory)
        self.mails: list[bytes] = []

    async def handle_RCPT(self, _server: Any, _session: Any, envelope: Any, address: str, _options: Any) -> str:
        if address.startswith("gone@"):
            return "550 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _server: Any, _session: Any, envelope: Any) -> str:
        self.mails.append(envelope.content)
        return "250 OK"


@pytest.fixture
def mailbox(lab: Lab, image: str, tmp_path: pathlib.Path) -> Iterator[Mailbox]:
    for package in ("python3-aiosmtpd", "python3-public", "python3-attr"):
        sys.path.append(str(unpacked("bookworm", package) / "usr/lib/python3/dist-packages"))
    from aiosmtpd.controller import Controller
    made = Mailbox(tmp_path)
    server = Controller(made, hostname=ADDRESS, port=MAIL_PORT, ready_timeout=PATIENCE_S, server_hostname="mail",
                        tls_context=made.tls, require_starttls=True, auth_required=True,
                        auth_callback=lambda _, *login: login == (b"me@example.com", b"p/w"))
    on_the_network(lab, server.start)
    yield made
    server.stop()


def test_each_gets_the_beginning_and_the_end(lab: Lab, image: str, notified: Receiver, ntfy_token: str,
                                             mailbox: Mailbox) -> None:
    def add(url: str, *flags: object) -> subprocess.CompletedProcess:
        return lab.swarm("h1", "alert", "add", *flags, stdin=url, check=False)

    def from_alertmanager(status: str) -> list[Any]:
        return [alert for request in list(notified.accepted) for alert in request.json["alerts"]
                if (alert["labels"]["alertname"], alert["status"]) == ("crash-loop", status)]

    def from_ntfy(label: str) -> list[Any]:
        lines = get(lab, NTFY_PORT, "/ops/json?poll=1", Authorization=f"Bearer {ntfy_token}").splitlines()
        return [message for message in map(json.loads, lines) if f"{label}: web " in message["title"]]

    def from_mail(label: str) -> list[Any]:
        mails = [email.message_from_bytes(text, policy=email.policy.strict) for text in list(mailbox.mails)]
        return [mail for mail in mails if f"{label}: web " in mail["Subject"]]

    mail_flags = ("--ca", mailbox.ca, "--to", "ops@example.com")
    assert "403" in add(f"http://{ADDRESS}:{NTFY_PORT}/ops", "--type", "ntfy").stderr
    assert "Login denied" in add(f"smtp://me@example.com:wrong@{ADDRESS}:{MAIL_PORT}", *mail_flags).stderr
    lab.swarm("h1", "alert", "rm", "ntfy", "mail")
    assert add(f"http://{ADDRESS}:{ALERTMANAGER_PORT}").stdout.startswith("alertmanager\nalertmanager accepted")
    assert add(f"http://:{ntfy_token}@{ADDRESS}:{NTFY_PORT}/ops", "--type", "ntfy").returncode == 0
    assert "550" in add(f"smtp://me@example.com:p%2Fw@{ADDRESS}:{MAIL_PORT}", "--to", "gone@example.com",
                        *mail_flags).stderr

    lab.swarm("h1", "service", "create", "-d", "--name", "web", "--restart-delay", "1s", image, MISSING_PROGRAM)
    alert = wait_until(lambda: from_alertmanager("firing"), PATIENCE_S)[0]
    assert MISSING_PROGRAM in alert["annotations"]["summary"] and alert["labels"]["subject"] == "web"
    message = wait_until(lambda: from_ntfy("ERROR"), PATIENCE_S)[0]
    assert MISSING_PROGRAM in message["message"] and message["priority"] == 4
    mail = wait_until(lambda: from_mail("ERROR"), PATIENCE_S)[0]
    assert MISSING_PROGRAM in mail.get_content() and "next: swarm service explain web" in mail.get_content()
    assert not [name for name, value in mail.items() if value.defects]

    lab.swarm("h1", "service", "rm", "web")
    assert wait_until(lambda: from_alertmanager("resolved"), PATIENCE_S)[0]["fingerprint"] == alert["fingerprint"]
    wait_until(lambda: from_ntfy("RESOLVED") and from_mail("RESOLVED"), PATIENCE_S)

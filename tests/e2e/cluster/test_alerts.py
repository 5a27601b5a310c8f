"""docs/alerts.md: receivers, and what reaches them. h1 to h3 manage."""
import json
import pathlib
import subprocess
from typing import Any, Iterator

import pytest

from lib.lab import Lab
from lib.receiver import ADDRESS, PATIENCE_S, MailServer, Receiver
from lib.wait import wait_until

HOSTS = ("h1", "h2", "h3")
TOKEN = "hush-7f3a9c"


@pytest.fixture(scope="module")
def proxy(lab: Lab) -> Iterator[Receiver]:
    """The daemons' HTTP proxy, for all but the other receivers. It forwards nothing."""
    lab.up(3, "--no-daemon")
    with Receiver(lab) as made:
        settings = json.dumps({"proxies": {"http-proxy": made.url, "no-proxy": ADDRESS}})
        for host in HOSTS:
            pathlib.Path(f"/proc/{lab.init_pid(host)}/root/etc/swarm/daemon.json").write_text(settings)
        yield made


@pytest.fixture(scope="module")
def swarm(lab: Lab, proxy: Receiver) -> Lab:
    lab.up(3)
    lab.form_cluster()
    return lab


@pytest.fixture
def receiver(swarm: Lab) -> Iterator[Receiver]:
    """Only test messages reach it, whatever else may be wrong with this machine."""
    alert(swarm, "silence", "1h")
    with Receiver(swarm) as made:
        yield made
        for name in alert(swarm, "ls", "-q").stdout.split():
            alert(swarm, "rm", name)


def alert(lab: Lab, *args: object, **kwargs: Any) -> subprocess.CompletedProcess:
    return lab.swarm("h2", "alert", *args, **kwargs)


def listed(lab: Lab) -> dict[str, dict[str, str]]:
    return {row["Name"]: row for row in map(json.loads, alert(lab, "ls", "--json").stdout.splitlines())}


def doctors_findings(lab: Lab) -> list[str]:
    findings = json.loads(lab.swarm("h1", "doctor", "--json", check=False).stdout)["Findings"]
    return [f"{f['Level']} {f['Message']}" for f in findings if f["Check"] == "alerts"]


def test_each_type_gets_its_format(swarm: Lab, receiver: Receiver) -> None:
    assert alert(swarm, "test", check=False).returncode == 1
    name, secret, accepted = alert(swarm, "add", stdin=f"\ufeff{receiver.url}/webhook\r\n").stdout.splitlines()
    assert (name, accepted) == ("webhook", "webhook accepted a test message")
    for kind in ("slack", "discord", "ntfy", "alertmanager", "heartbeat"):
        alert(swarm, "add", "--type", kind, f"http://me:pass@{receiver.host}/{kind}")
    got = {request.path: request for request in receiver.accepted}
    said = "receives the alerts of this swarm"
    assert got["/webhook"].is_signed_with(secret.split()[-1])
    assert receiver.alerts(status="event", kind="test", summary=f"webhook {said}")
    assert f"TEST: slack {said}" in got["/slack"].json["text"]
    assert said in got["/discord?wait=true"].json["content"]
    assert said in got["/ntfy"].body.decode() and got["/ntfy"].headers["Authorization"] == "Basic bWU6cGFzcw=="
    assert got["/alertmanager/api/v2/alerts"].json[0]["labels"]["alertname"] == "test"
    assert (got["/heartbeat"].method, got["/heartbeat"].body) == ("GET", b"")
    assert "already has this URL" in alert(swarm, "add", f"{receiver.url}/webhook", check=False).stderr


def test_the_daemons_proxy_is_used(swarm: Lab, proxy: Receiver, receiver: Receiver) -> None:
    alert(swarm, "add", "http://receiver.invalid/hook")
    assert {request.path for request in proxy.accepted} == {"http://receiver.invalid/hook"}


def test_a_failing_receiver_is_shown_and_its_url_is_not(swarm: Lab, receiver: Receiver) -> None:
    processes: list[str] = []  # their arguments and environments, during the first request
    receiver.before_answer = lambda: processes or processes.extend(
        swarm.exec(host, "ps", "axeww").stdout for host in HOSTS)
    receiver.status = 302
    added = alert(swarm, "add", "--name", "ops", stdin=f"{receiver.url}/{TOKEN}", check=False)
    assert added.returncode == 1 and "redirects are not followed" in added.stderr
    receiver.status = 404
    tested = alert(swarm, "test", "ops", check=False)
    assert tested.returncode == 1 and "HTTP status 404" in tested.stderr
    assert {request.path for request in receiver.refused} == {f"/{TOKEN}"}
    row = listed(swarm)["ops"]
    assert (row["Host"], row["LastSuccess"]) == (receiver.host, "never") and "HTTP status 404" in row["Error"]
    finding, = doctors_findings(swarm)
    assert finding.startswith("error the receiver ops") and "HTTP status 404" in finding

    shown = [added.stdout, added.stderr, tested.stderr, finding, str(swarm.api("h1").get("/swarm.v1/alerts").json),
             wait_until(lambda: "alert.add" in (text := swarm.swarm("h2", "audit").stdout) and text, PATIENCE_S),
             *(log.read_text() for log in pathlib.Path(swarm.dir).glob("h*/daemon.log"))]
    assert any("swarm-image alert" in text for text in processes)
    assert not [text for text in shown + processes if TOKEN in text]
    assert not subprocess.run(["grep", "-rlsF", TOKEN, *(f"{swarm.dir}/{host}/data" for host in HOSTS)],
                              capture_output=True, check=False).stdout

    receiver.status = 200
    alert(swarm, "test")
    assert listed(swarm)["ops"]["Error"] == "" and listed(swarm)["ops"]["LastSuccess"] != "never"


def test_mail_takes_a_password_only_over_verified_tls(swarm: Lab, receiver: Receiver, tmp_path: pathlib.Path) -> None:
    with MailServer(swarm, tmp_path) as server:
        def add(to: str, *flags: object, login: str = "me@example.com:p%2Fw@") -> subprocess.CompletedProcess:
            return alert(swarm, "add", f"{server.scheme}://{login}{server.host}", "--to", f"{to}@example.com", *flags,
                         check=False)
        assert "must be added with --ca" in add("untrusted").stderr
        server.offers_starttls = False
        assert "STARTTLS" in add("clear", "--ca", server.ca).stderr
        assert add("relay", login="").returncode == 0
        assert not server.logins
        server.offers_starttls = True
        assert add("starttls", "--ca", server.ca, "--to", "boss@example.com").returncode == 0
        envelope, mail = server.mails[-1]
        assert envelope == ["MAIL FROM:<me@example.com>", "RCPT TO:<starttls@example.com>",
                            "RCPT TO:<boss@example.com>"]
        assert mail["To"] == "starttls@example.com, boss@example.com" and mail["Date"].datetime
        assert "TEST: mail-4 receives" in mail["Subject"] and "TEST: mail-4 receives" in mail.get_content()
        server.scheme = "smtps"
        assert add("smtps", "--ca", server.ca).returncode == 0
        assert server.logins == [["me@example.com", "p/w"]] * 2


def test_silences_are_listed_and_ended(swarm: Lab) -> None:
    alert(swarm, "silence", "off")
    alert(swarm, "silence", "1h", "shop_*")
    alert(swarm, "silence", "2h")
    assert [line.split()[1] for line in alert(swarm, "ls").stdout.splitlines() if "Silenced" in line] == ["shop_*", "*"]
    assert "not found" in alert(swarm, "silence", "off", "shop", check=False).stderr
    assert "30 days" in alert(swarm, "silence", "1000h", check=False).stderr
    alert(swarm, "silence", "off")
    assert "Silenced" not in alert(swarm, "ls").stdout


@pytest.mark.long
def test_a_survivor_reports_the_lost_quorum_once_it_is_unlocked(swarm: Lab, receiver: Receiver) -> None:
    def all_have_the_log() -> bool:
        quorum = swarm.api("h2").get("/swarm.v1/quorum").json
        return quorum["Voters"] == 3 and len({manager["Index"] for manager in quorum["Managers"]}) == 1
    alert(swarm, "silence", "off")
    alert(swarm, "add", receiver.url)
    swarm.swarm("h2", "update", "--autolock=true")
    key = swarm.swarm("h2", "unlock-key", "-q").stdout
    wait_until(lambda: all("locked with a new" in swarm.run("logs", host).stdout for host in HOSTS), PATIENCE_S)
    wait_until(all_have_the_log, PATIENCE_S)
    for host in HOSTS:
        swarm.kill(host)
    for host in HOSTS:
        swarm.restart(host)
    swarm.swarm("h2", "unlock", stdin=key)
    lost = receiver.await_alert(kind="quorum-lost", status="firing")
    assert "cannot reach" in lost["summary"] and lost["command"].endswith("swarm doctor")
    for host in ("h1", "h3"):
        swarm.swarm(host, "unlock", stdin=key)
    assert receiver.await_alert(kind="quorum-lost", status="resolved")["id"] == lost["id"]
    assert len(receiver.alerts(kind="quorum-lost", status="firing")) == 1
    assert not receiver.alerts(kind="store-full")

"""Signed releases on a web server on loopback, as the real gpg, apt and `swarm upgrade` treat them.

The swarm is a mock that notes what it is sent. test_setup.py has `swarm setup`, and tests/vm installs for real."""
import base64
import contextlib
import hashlib
import http.server
import json
import os
import re
import shutil
import ssl
import subprocess
import threading

import pytest

from lib.programs import BUILT
from lib.signing import SIGN_RELEASE, Keyring, get_the_client, publish, small_release
from lib.web_proxy import web_proxy

PACKAGE, TARBALL = "swarmd_9.1.0_amd64.deb", "swarm-9.1.0-linux-amd64.tar.gz"
LONG_AGO = ("--faked-system-time", "20200101T000000!")


class Handler(http.server.SimpleHTTPRequestHandler):
    """The files of `server.folder`, except where `server.faults` has a function for the path; and the swarm's API."""

    def __init__(self, request, address, server):
        super().__init__(request, address, server, directory=server.folder)

    def log_message(self, *_):
        pass

    def answer(self, status, body=b"", **headers):
        self.send_response(status)
        for name, value in {"Content_Length": len(body), **headers}.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.server.asked.append((self.path, self.headers["Host"]))
        if self.path in self.server.faults:
            with contextlib.suppress(OSError):
                self.server.faults[self.path](self)
        elif self.path.endswith("/nodes"):
            self.answer(200, json.dumps([{"Description": {"Engine": {"EngineVersion": version},
                                                          "Platform": {"Architecture": cpu}}}
                                         for cpu, version in self.server.nodes] + [{}]).encode())
        elif self.path.endswith("/swarm.v1/upgrade"):
            self.answer(200, b'{"ID": "u", "State": "done", "Version": "9.1.0"}')
        else:
            super().do_GET()

    def do_POST(self):
        if "/images/create" in self.path:
            while self.rfile.read(int(self.rfile.readline(), 16) + 2) != b"\r\n":
                pass
            self.answer(200, b'{"status": "sha256:1"}\n')
        else:
            self.server.sent = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Files"]
            self.answer(201, b'{"ID": "u"}')


@contextlib.contextmanager
def serving(folder, tls=None, address="127.0.0.1"):
    with http.server.ThreadingHTTPServer((address, 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.folder, server.faults, server.asked, server.nodes = folder, {}, [], [("x86_64", "9.0.0")]
        server.host = f"{address}:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@pytest.fixture(scope="module")
def keyring():
    with Keyring() as made:
        made.create("publisher")
        made.create("other")
        yield made


@pytest.fixture(scope="module")
def signed(keyring, tmp_path_factory):
    return publish(small_release(tmp_path_factory.mktemp("signed"), "9.1.0"), keyring.home / "publisher.secret")


class Site:
    """A release below a sub-path, and a client that was installed with the publisher's key and address."""

    def __init__(self, server, folder, key):
        self.server, self.folder, self.release = server, folder, folder / "www/pub/swarm"
        self.url = f"http://{server.host}/pub/swarm"
        self.installed = folder / "share/swarm"
        for made in (self.installed, folder / "bin", folder / "tmp"):
            made.mkdir(parents=True)
        shutil.copy(f"{BUILT}/swarm", folder / "bin")
        shutil.copy(key, self.installed / "publisher.gpg")
        (self.installed / "address").write_text(self.url)

    def upgrade(self, *words, code=0, **variables):
        self.server.sent = None
        done = subprocess.run([self.folder / "bin/swarm", "-H", f"tcp://{self.server.host}", "upgrade", *words],
                              env={"HOME": self.folder, "TMPDIR": self.folder / "tmp", "PATH": "/usr/bin", **variables},
                              cwd=self.release, text=True, capture_output=True, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        assert (self.server.sent is not None) == (code == 0)
        assert not list((self.folder / "tmp").iterdir())
        return done.stderr

    def has_sent(self, *names):
        return self.server.sent == [f"sha256:{hashlib.sha256((self.release / name).read_bytes()).hexdigest()} {name}"
                                    for name in names]


@pytest.fixture
def site(keyring, signed, tmp_path):
    shutil.copytree(signed, tmp_path / "www/pub/swarm")
    with serving(tmp_path / "www") as server:
        yield Site(server, tmp_path, keyring.home / "publisher.gpg")


def append(path, data):
    path.write_bytes(path.read_bytes() + data)


def sign_sums(site, keyring, *options):
    (site.release / "SHA256SUMS.asc").write_bytes(
        keyring.gpg(*options, "--armor", "--detach-sign", stdin=(site.release / "SHA256SUMS").read_bytes()))


# ---- swarm upgrade

def test_an_installed_client_takes_the_files_for_the_nodes_without_a_flag(site):
    for words in (site.url, site.url + "/", "--latest"):
        assert site.upgrade(words) == "" and site.has_sent(PACKAGE, TARBALL)
    assert {host for path, host in site.server.asked if path.startswith("/pub")} == {site.server.host}
    assert not [path for path, _ in site.server.asked if "arm64" in path]
    site.server.nodes = [("aarch64", "9.1.0"), ("x86_64", "9.0.10")]
    site.upgrade(site.url)
    assert site.has_sent(PACKAGE, TARBALL, PACKAGE.replace("amd", "arm"), TARBALL.replace("amd", "arm"))
    site.server.nodes = [("riscv64", "9.0.0")]
    assert "no file for these nodes" in site.upgrade(site.url, code=1)
    assert "one address" in site.upgrade(site.url, PACKAGE, code=2)
    assert "secret" not in site.upgrade(site.url.replace("//", "//me:secret@"), code=2)


def test_the_key_never_comes_from_the_address(site, keyring):
    shutil.move(site.installed / "publisher.gpg", site.release)
    (site.installed / "address").unlink()
    assert "name it with --key" in site.upgrade(site.url, code=1)
    assert "knows no address" in site.upgrade("--latest", code=1)
    assert "by another key" in site.upgrade("--key", keyring.home / "other.gpg", site.url, code=1)
    site.upgrade("--key", keyring.home / "publisher.gpg", site.url)


@pytest.mark.parametrize("encoding, line_end", [("ascii", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n")])
def test_an_armored_key_may_come_from_any_editor(site, keyring, encoding, line_end):
    (site.installed / "publisher.gpg").unlink()
    key = site.folder / "key.asc"
    key.write_text(keyring.gpg("--armor", "--export", "=publisher").decode(), encoding, newline=line_end)
    site.upgrade("--key", key, site.url)


@pytest.mark.parametrize("change, words", [
    (lambda folder: append(folder / TARBALL, b"x"), f"{TARBALL} does not match SHA256SUMS"),
    (lambda folder: append(folder / "SHA256SUMS", b"\n"), "is not valid"),
    (lambda folder: (folder / "SHA256SUMS.asc").write_text("<html>"), "is not valid"),
    (lambda folder: (folder / "SHA256SUMS.asc").write_text(""), "is not valid"),
    (lambda folder: shutil.copy(folder / "InRelease", folder / "SHA256SUMS.asc"), "is not valid"),
    (lambda folder: shutil.copy(folder / "Release.gpg", folder / "SHA256SUMS.asc"), "is not valid"),
], ids=["file", "sums", "page", "empty", "inline", "another file's"])
def test_a_changed_release_is_refused_at_an_address_and_in_a_directory(site, change, words):
    change(site.release)
    assert words in site.upgrade(site.url, code=1)
    assert words in site.upgrade(PACKAGE, site.release / TARBALL, code=1)


def test_an_expired_and_a_revoked_key_are_refused(site, keyring):
    expired = keyring.create("expired", *LONG_AGO, expires="1d")
    sign_sums(site, keyring, *LONG_AGO, "--local-user", "=expired")
    assert "an expired key" in site.upgrade("--key", expired.with_suffix(".gpg"), site.url, code=1)
    refused = subprocess.run([SIGN_RELEASE, expired], text=True, capture_output=True, check=False)
    assert refused.returncode == 1 and "cannot sign" in refused.stderr

    before = set(keyring.home.glob("openpgp-revocs.d/*"))
    publish(site.release, keyring.create("revoked"))
    certificate, = set(keyring.home.glob("openpgp-revocs.d/*")) - before
    keyring.gpg("--import", stdin=certificate.read_bytes().replace(b":-----BEGIN", b"-----BEGIN"))
    (site.installed / "publisher.gpg").write_bytes(keyring.gpg("--export", "=revoked"))
    assert "a revoked key" in site.upgrade(site.url, code=1)


def test_an_older_release_is_taken_only_as_files(site):
    site.server.nodes = [("x86_64", "9.1.0"), ("x86_64", "9.10.0")]
    assert "has version 9.1.0, but a node runs 9.10.0" in site.upgrade(site.url, code=1)
    assert site.upgrade(PACKAGE) == "" and site.has_sent(PACKAGE)


def test_a_name_in_the_checksums_is_no_path(site, keyring):
    append(site.release / "SHA256SUMS", f"{'0' * 64}  swarmd_9.2.0/../../x_amd64.deb\n".encode())
    sign_sums(site, keyring, "--local-user", "=publisher")
    assert "no file for these nodes" in site.upgrade(site.url, code=1)
    assert not [path for path, _ in site.server.asked if ".." in path]


def test_what_cannot_be_verified_is_refused_at_an_address_and_named_in_a_directory(site, keyring):
    def check(words, **variables):
        assert words in site.upgrade(site.url, code=1, **variables)
        assert "counts as unsigned" in site.upgrade(PACKAGE, **variables) and site.has_sent(PACKAGE)
        assert "cannot trust" in site.upgrade("--key", keyring.home / "publisher.gpg", PACKAGE, code=1, **variables)

    (site.folder / "bin/tar").symlink_to(shutil.which("tar"))
    check("gpgv is missing", PATH=site.folder / "bin")
    shutil.copy(site.release / PACKAGE, site.release / "own.deb")
    assert "does not list own.deb" in site.upgrade("own.deb")
    (site.release / "SHA256SUMS.asc").unlink()
    check("SHA256SUMS.asc: the server answered with status 404")


def test_a_server_that_misbehaves_ends_the_command(site):
    def endless(handler):
        handler.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n")
        while True:
            handler.wfile.write(bytes(65536))

    for name, fault, words in (
        ("SHA256SUMS", endless, "larger than"),
        (TARBALL, lambda handler: handler.answer(200, b"\x1f\x8b", Content_Length=1000), "998 bytes"),
        (PACKAGE, lambda handler: handler.answer(404), "status 404"),
        (PACKAGE, lambda handler: handler.answer(302, Location=handler.path), "too many redirects"),
        (PACKAGE, lambda handler: handler.answer(302, Location="file:///dev/null"), "is not followed"),
    ):
        site.server.faults = {f"/pub/swarm/{name}": fault}
        assert words in site.upgrade(site.url, code=1)


def make_tls(site):
    certificate, key = site.folder / "certificate.pem", site.folder / "tls.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a", "-addext",
                    "subjectAltName=IP:127.0.0.1,IP:127.0.0.2", "-out", certificate, "-keyout", key],
                   check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    return tls, certificate


def test_a_download_goes_through_the_proxy_of_the_environment(site):
    tls, certificate = make_tls(site)
    # Nothing listens on that port of 127.0.0.2, so only the proxy reaches the first server.
    with (serving(site.folder / "www", tls) as hidden, serving(site.folder / "www", tls, "127.0.0.2") as direct,
          web_proxy() as proxy):
        target, login = f"127.0.0.2:{hidden.server_port}", f"http://me:hush@{proxy.host}"

        def upgrade(host, **variables):
            proxy.asked.clear()
            return site.upgrade(f"https://{host}/pub/swarm", SSL_CERT_FILE=certificate, **variables)

        for name in ("https_proxy", "HTTPS_PROXY"):
            assert upgrade(target, **{name: login}) == "" and site.has_sent(PACKAGE, TARBALL)
            assert set(proxy.asked) == {(target, "Basic bWU6aHVzaA==")}
        for exception in ({"no_proxy": "a.test,127.0.0.2"}, {"NO_PROXY": "127.0.0.0/8"}, {"no_proxy": "*"}):
            assert upgrade(direct.host, https_proxy=login, **exception) == "" and not proxy.asked
        assert upgrade(hidden.host, https_proxy=login) == "" and not proxy.asked
        assert "hush" not in upgrade(target, code=1, https_proxy="http://me:hush@127.0.0.1:no-port")


def test_https_is_verified_and_redirects_are_followed_but_not_out_of_it(site):
    tls, certificate = make_tls(site)
    with serving(site.folder / "www", tls) as secure:
        def redirect(server, start, to):
            for name in os.listdir(site.release):
                server.faults[f"{start}/{name}"] = lambda handler, name=name: handler.answer(
                    302, b"moved", Location=f"{to}/{name}")

        redirect(site.server, "/latest", f"https://{secure.host}/v9")
        redirect(secure, "/v9", "/pub/swarm")
        latest = f"http://{site.server.host}/latest"
        assert "certificate" in site.upgrade(latest, code=1)
        assert site.upgrade(latest, SSL_CERT_FILE=certificate) == "" and site.has_sent(PACKAGE, TARBALL)
        redirect(secure, "/v9", site.url)
        assert "is not followed" in site.upgrade(latest, code=1, SSL_CERT_FILE=certificate)


# ---- apt

class Apt:
    """The real apt, with a root directory of its own."""

    def __init__(self, site, architecture="amd64"):
        self.root = site.folder / f"apt-{architecture}"
        shutil.rmtree(self.root, ignore_errors=True)
        for folder in ("etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/cache/apt"):
            (self.root / folder).mkdir(parents=True)
        self.status = self.root / "status"
        self.status.touch()
        (self.root / "etc/apt/sources.list").write_text(
            f"deb [signed-by={site.installed}/publisher.gpg] {site.url} /\n")
        (self.root / "config").write_text(
            f'Dir "{self.root}"; Dir::State::status "{self.status}"; APT::Sandbox::User "root";\n'
            f'APT::Architecture "{architecture}"; APT::Architectures "{architecture}";\n')

    def __call__(self, *words, code=0):
        done = subprocess.run(["apt-get", *words], env={"APT_CONFIG": self.root / "config", "PATH": "/usr/bin"},
                              cwd=self.root, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert done.returncode == code, done.stdout
        return done.stdout


@pytest.mark.parametrize("architecture, missing", [("amd64", "Release.gpg"), ("arm64", "InRelease")])
def test_apt_installs_from_it_and_upgrades_only_when_told_the_version(site, architecture, missing):
    (site.release / missing).unlink()
    apt, name = Apt(site, architecture), PACKAGE.replace("amd64", architecture)
    assert "W:" not in apt("update")
    assert "Inst swarmd (9.1.0" in apt("--simulate", "install", "swarmd")
    apt("download", "swarmd")
    assert (apt.root / name).read_bytes() == (site.release / name).read_bytes()
    assert not [path for path, _ in site.server.asked if "/./" in path or "//" in path]  # S3 would take it literally

    apt.status.write_text(
        f"Package: swarmd\nStatus: install ok installed\nVersion: 9.0\nArchitecture: {architecture}\n")
    assert "Inst" not in apt("--simulate", "upgrade") + apt("--simulate", "dist-upgrade")
    assert "Inst swarmd [9.0] (9.1.0" in apt("--simulate", "install", "swarmd=9.1.0")


def test_apt_refuses_a_changed_file_and_another_key(site, keyring):
    (site.release / PACKAGE).write_bytes((site.release / PACKAGE).read_bytes().replace(b"debian", b"Debian"))
    apt = Apt(site)
    apt("update")
    assert "Hash Sum mismatch" in apt("download", "swarmd", code=100)
    shutil.copy(keyring.home / "other.gpg", site.installed / "publisher.gpg")
    assert "is not signed" in Apt(site)("update", code=100)


def test_a_file_that_contradicts_unsigned_checksums_is_refused(site):
    (site.release / "SHA256SUMS.asc").unlink()
    append(site.release / PACKAGE, b"x")
    assert f"{PACKAGE} does not match" in site.upgrade(PACKAGE, code=1)
    assert "name the packages or tarballs in it" in site.upgrade(site.release, code=1)


# ---- the manual's line for the first download

STAND_IN = '#!/bin/sh\n[ "$1 $2" = "--files-only --prefix" ] && install -D "$0" "$3/bin/swarm"\n'


class Newcomer:
    """Has the line that the publisher gave out. The tarballs' programs are stand-ins."""

    def __init__(self, site, key):
        self.site, self.home = site, site.folder / "laptop"
        self.client = self.home / ".local/bin/swarm"
        self.home.mkdir()
        for tarball in site.release.glob("*.tar.gz"):
            script = site.folder / tarball.name.removesuffix(".tar.gz") / "install"
            script.parent.mkdir()
            script.write_text(f"{STAND_IN}# {tarball.name}\n")
            subprocess.run(["tar", "-czf", tarball, script.parent.name], cwd=site.folder, check=True)
        self.line = get_the_client(publish(site.release, key), site.url)

    def install(self, **variables):
        variables |= {"HOME": self.home, "PATH": "/usr/bin", "TMPDIR": self.site.folder / "tmp"}
        done = subprocess.run(["sh", "-c", self.line], cwd=self.home, env=variables, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert (done.returncode == 0) == (self.home / ".local/swarm").exists(), done.stdout
        assert not list((self.site.folder / "tmp").iterdir())
        return done.stdout


@pytest.fixture
def newcomer(site, keyring):
    return Newcomer(site, keyring.home / "publisher.secret")


def test_the_line_installs_this_architectures_client_also_from_a_later_release(site, keyring, newcomer):
    for tarball in site.release.glob("*.tar.gz"):
        folder = site.folder / tarball.name.removesuffix(".tar.gz")
        later = folder.rename(site.folder / folder.name.replace("9.1.0", "9.2.0")).name
        subprocess.run(["tar", "-czf", site.release / f"{later}.tar.gz", later], cwd=site.folder, check=True)
        tarball.unlink()
    publish(site.release, keyring.home / "publisher.secret")
    sign_sums(site, keyring, "--local-user", "=other", "--local-user", "=publisher")
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    for _ in range(2):
        assert "Next: swarm setup" in newcomer.install()
        assert newcomer.client.read_text().endswith(f"-{architecture}.tar.gz\n")


def each(site, pattern, change):
    for path in site.release.glob(pattern):
        path.write_bytes(change(path.read_bytes()))


def cut_off(site, _):
    for path in site.release.glob("*.tar.gz"):
        site.server.faults[f"/pub/swarm/{path.name}"] = lambda handler: handler.answer(200, b"x", Content_Length=100)


def sign_without_tarballs(site, keyring):
    each(site, "SHA256SUMS", lambda sums: re.sub(rb".*\.tar\.gz\n", b"", sums))
    sign_sums(site, keyring, "--local-user", "=publisher")


@pytest.mark.parametrize("change, words", [
    (lambda site, _: each(site, "*.tar.gz", lambda data: data + b"\0"), "does not match"),
    (lambda site, _: each(site, "*.tar.gz", lambda data: data[:-1]), "does not match"),
    (cut_off, "cannot be downloaded"),
    (lambda site, _: each(site, "SHA256SUMS", lambda data: data + b"\n"), "no valid signature"),
    (lambda site, _: each(site, "SHA256SUMS.asc", lambda data: data[:100]), "no valid signature"),
    (lambda site, _: shutil.copy(site.release / "InRelease", site.release / "SHA256SUMS.asc"), "no valid signature"),
    (lambda site, keyring: sign_sums(site, keyring, "--local-user", "=other"), "no valid signature"),
    (sign_without_tarballs, "lists no tarball"),
    (lambda site, _: each(site, "install-swarm.sh", lambda data: data[:-1]), "install-swarm.sh: FAILED"),
    (lambda site, keyring: publish(site.release, keyring.home / "other.secret"), "install-swarm.sh: FAILED"),
], ids=["file", "short file", "cut off", "sums", "short signature", "inline", "another key", "not listed",
        "short installer", "another key's installer"])
def test_the_line_installs_nothing_of_a_changed_release(site, keyring, newcomer, change, words):
    change(site, keyring)
    assert words in newcomer.install() and not newcomer.client.exists()


def test_the_installer_refuses_a_key_that_has_expired_since(site, keyring, newcomer):
    script = site.release / "install-swarm.sh"
    lapsed = keyring.create("lapsed", *LONG_AGO, expires="1d").with_suffix(".gpg").read_bytes()
    script.write_bytes(re.sub(rb"(?<=\nkeys=')[^']+", base64.b64encode(lapsed), script.read_bytes()))
    sign_sums(site, keyring, *LONG_AGO, "--local-user", "=lapsed")
    newcomer.line = get_the_client(site.release, site.url)
    assert "no valid signature" in newcomer.install()


@pytest.mark.parametrize("installed, is_replaced", [("9.0.10", True), ("9.1.0", True), ("10.0.0", False)])
def test_the_installer_does_not_downgrade(newcomer, installed, is_replaced):
    newcomer.install()
    newcomer.client.write_text(f"#!/bin/sh\necho Swarm version {installed}\n")
    newcomer.client.chmod(0o755)
    said = subprocess.run(["sh", "-c", newcomer.line], cwd=newcomer.home, text=True, capture_output=True, check=False,
                          env={"HOME": newcomer.home, "PATH": "/usr/bin"})
    assert (said.returncode == 0, "older than your" in said.stderr) == (is_replaced, not is_replaced)
    assert (installed not in newcomer.client.read_text().splitlines()[-1].split()) == is_replaced


def test_the_installer_replaces_no_other_program_and_does_not_install_for_root_by_mistake(newcomer):
    assert "without sudo" in newcomer.install(SUDO_USER="alice")
    newcomer.client.parent.mkdir(parents=True)
    newcomer.client.write_text("another program")
    assert "is another program" in newcomer.install() and newcomer.client.read_text() == "another program"


# ---- the publisher

def test_a_release_by_two_keys_passes_with_either(site, keyring):
    both = site.folder / "both"
    both.write_bytes(keyring.gpg("--export-secret-keys", "=other", "=publisher"))
    publish(site.release, both)
    for name in ("publisher", "other"):
        shutil.copy(keyring.home / f"{name}.gpg", site.installed / "publisher.gpg")
        site.upgrade(site.url)
        Apt(site)("update")


def test_the_signer_needs_a_secret_key_its_passphrase_and_whole_files(site, keyring):
    def sign(*words, code=1):
        done = subprocess.run([SIGN_RELEASE, *words], env={"PATH": "/usr/bin", "TMPDIR": temporary},
                              capture_output=True, check=False)
        assert done.returncode == code, done.stderr
        assert not os.listdir(temporary) and b"open sesame" not in done.stderr
        return done.stdout if code == 0 else done.stderr.decode()

    temporary = keyring.home / "tmp"
    temporary.mkdir()
    locked, passphrase = keyring.create("locked", passphrase="open sesame"), site.folder / "passphrase"
    locked.write_text(locked.read_text(), "utf-8-sig", newline="\r\n")
    assert "--passphrase-file" in sign(locked)
    assert "must be in a file" in sign("--passphrase-file", "open sesame", locked)
    assert "no secret key" in sign(keyring.home / "publisher.gpg")
    for name, algorithm, digest in ("short", "rsa1024", "SHA256"), ("old", "rsa2048", "SHA1"):
        keyring.gpg("--cert-digest-algo", digest, "--quick-generate-key", name, algorithm, "sign", "never")
        (site.folder / name).write_bytes(keyring.gpg("--export-secret-keys", f"={name}"))
        assert "too weak" in sign(site.folder / name)
    passphrase.write_bytes(b"open sesame\r\n")
    (site.installed / "publisher.gpg").write_bytes(sign("--passphrase-file", passphrase, locked, code=0))
    sign("--passphrase-file", passphrase, locked, site.release, code=0)
    site.upgrade(site.url)
    append(site.release / PACKAGE, b"x")
    assert "files that match" in sign(keyring.home / "publisher.secret", site.release)

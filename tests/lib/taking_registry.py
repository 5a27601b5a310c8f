"""A registry on loopback that is pushed to, and fails on the way as a test tells it to.

`faults` is a list of (method, what, answer): the first that fits a request (its method, and a piece of
its path) is used up, and answers instead; `answer` is one of hostile_registry's, or a function of the
handler. Uploads and blobs are kept in memory; `log` has "METHOD path" of all that was asked."""
import re
import urllib.parse

import hostile_registry as hr
from image_tools import digest


class Taker(hr.Handler):
    def do_GET(self):
        self.serve()

    do_HEAD = do_POST = do_PATCH = do_PUT = do_GET

    def answer(self, code, body=b"", **headers):
        self.reply(code, b"" if self.command == "HEAD" else body, "application/json",
                   {k.replace("_", "-"): v for k, v in headers.items()})

    def serve(self):
        r = self.server.registry
        url = urllib.parse.urlsplit(self.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        r.log.append(f"{self.command} {self.path}")
        r.requests.append((self.path, dict(self.headers)))
        for fault in r.faults:
            if fault[0] == self.command and fault[1] in self.path:
                r.faults.remove(fault)
                fault[2](self)
                return
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        if r.accepts and not r.accepts(self.headers.get("Authorization", "")):
            self.answer(401, b'{"errors":[{"code":"UNAUTHORIZED","message":"authentication required"}]}',
                        WWW_Authenticate=r.challenge)
        elif url.path == "/v2/":
            self.answer(200)
        elif url.path == "/token":
            self.answer(200, b'{"token":"t0ken"}')
        elif "/blobs/uploads/" in url.path:
            self.upload(r, url.path, query, body)
        elif "/manifests/" in url.path and self.command == "PUT":
            r.manifests[url.path] = (self.headers["Content-Type"], body)
            self.answer(201, Location=url.path)
        else:
            found = re.search("/blobs/(.*)", url.path)
            self.answer(200 if found and found[1] in r.blobs else 404)

    def upload(self, r, path, query, body):
        place = path.rsplit("/", 1)[1]
        if self.command == "POST":
            place = str(len(r.uploads))
            r.uploads[place] = b""
            self.answer(202, Location=f"{path}{place}?state=1", Range="0-0")
            return
        start = (self.headers.get("Content-Range") or f"{len(r.uploads[place])}-").split("-")[0]
        if int(start) != len(r.uploads[place]):
            self.answer(416)
            return
        r.uploads[place] += body
        have = r.uploads[place]
        if self.command == "PUT":
            if digest(have) != query["digest"]:
                self.answer(400, b'{"errors":[{"code":"DIGEST_INVALID","message":"not what was said"}]}')
                return
            r.blobs[query["digest"]] = have
        self.answer({"GET": 204, "PATCH": 202, "PUT": 201}[self.command], Location=self.path,
                    Range=f"0-{max(0, len(have) - 1)}")


class Registry(hr.Registry):
    def __init__(self, certificate=None, server=None):
        self.log, self.faults, self.accepts, self.challenge = [], [], None, ""
        self.blobs, self.uploads, self.manifests = {}, {}, {}
        super().__init__(certificate, server or hr.Server(("127.0.0.1", 0), Taker))


def cut_after(n):
    """Takes `n` bytes of an upload and hangs up."""
    def answer(h):
        place = urllib.parse.urlsplit(h.path).path.rsplit("/", 1)[1]
        h.server.registry.uploads[place] += h.rfile.read(n)
        h.close_connection = True
    return answer

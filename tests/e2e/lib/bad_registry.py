#!/usr/bin/python3
"""A registry that fails in the way the name of the image says: bad_registry.py PORT, inside a host.

    e401, e404, e500   that status        half   half of a manifest        nothing   hangs up
"""
import http.server
import sys

BODY = b'{"schemaVersion": 2, "layers": []}'


class Bad(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        name = self.path.split("/")[2] if self.path.count("/") > 2 else ""
        if name == "nothing":
            self.close_connection = True
            return
        code = int(name[1:]) if name[:1] == "e" else 200
        self.send_response(code)
        self.send_header("Content-Type", "application/vnd.oci.image.manifest.v1+json")
        self.send_header("Content-Length", str(len(BODY) * 2 if name == "half" else len(BODY)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(BODY)
            self.close_connection = True

    do_HEAD = do_GET

    def log_message(self, *_):
        pass


http.server.ThreadingHTTPServer(("0.0.0.0", int(sys.argv[1])), Bad).serve_forever()

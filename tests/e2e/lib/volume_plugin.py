"""A volume plugin for tests: volume_plugin.py DIR ADDRESS [PEM].

ADDRESS is a socket's path, or a port on 127.0.0.1 (with TLS if PEM, a key and its certificate, is
given). Volumes are directories below DIR/volumes. Each request is a line of DIR/requests. While the
file DIR/hang-METHOD exists, that method does not answer.
"""
import http.server
import json
import os
import pathlib
import shutil
import signal
import socketserver
import ssl
import sys
import time
import urllib.parse

ROOT = pathlib.Path(sys.argv[1])
VOLUMES = ROOT / "volumes"


def answer(method, body):
    if method == "Activate":
        return {"Implements": ["VolumeDriver"]}
    if method == "Capabilities":
        return {"Capabilities": {"Scope": "global"}}
    if method == "List":
        return {"Volumes": [{"Name": urllib.parse.unquote(path.name)} for path in VOLUMES.iterdir()]}
    path = VOLUMES / urllib.parse.quote(body["Name"], safe="")
    if method == "Create":
        if "refuse" in body["Opts"]:
            return {"Err": f"bad options {body['Opts']}"}
        path.mkdir()
    if not path.exists():
        return {"Err": "no such volume"}
    if method == "Remove":
        shutil.rmtree(path)
    if method == "Get":
        return {"Volume": {"Name": body["Name"], "Status": {"kind": "test"}}}
    return {"Mountpoint": str(path), "Err": ""}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        method = self.path.split(".")[1]
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with open(ROOT / "requests", "a", encoding="utf-8") as log:
            log.write(json.dumps({"method": method, **body}) + "\n")
        while (ROOT / f"hang-{method}").exists():
            time.sleep(0.05)
        reply = answer(method, body)
        text = json.dumps(reply).encode()
        self.send_response(500 if reply.get("Err") else 200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *args):
        pass


def main():
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))  # a managed plugin is PID 1
    VOLUMES.mkdir(parents=True, exist_ok=True)
    socketserver.TCPServer.request_queue_size = 64
    if sys.argv[2].isdigit():
        server = socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[2])), Handler)
    else:
        pathlib.Path(sys.argv[2]).parent.mkdir(parents=True, exist_ok=True)
        server = socketserver.ThreadingUnixStreamServer(sys.argv[2], Handler)
    if len(sys.argv) > 3:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(sys.argv[3])
        server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()


if __name__ == "__main__":
    main()

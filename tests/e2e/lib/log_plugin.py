"""A log plugin for tests, which runs inside lib/plugin_images.py's log_plugin().

Each request and each entry is a line of /out/$NAME. With MODE=crash it ends at once, and with
MODE=hang it answers StartLogging and then reads nothing. While /out/deaf exists it does not begin to listen,
and while /out/broken exists it ends at once.
"""
import http.server
import json
import os
import signal
import socketserver
import struct
import sys
import threading
import time

MODE = os.environ["MODE"]


def record(**line):
    with open("/out/" + os.environ["NAME"], "ab", buffering=0) as out:
        out.write(json.dumps(line).encode() + b"\n")


def varint(data, at):
    value = shift = 0
    while True:
        value, shift, at = value | (data[at] & 0x7f) << shift, shift + 7, at + 1
        if data[at - 1] < 0x80:
            return value, at


def fields(data):
    found, at = {}, 0
    while at < len(data):
        key, at = varint(data, at)
        value, at = varint(data, at)
        if key & 7 == 2:
            value, at = data[at:at + value], at + value
        found[key >> 3] = value
    return found


def consume(stream, name):
    while MODE == "hang":
        time.sleep(1)
    while len(head := stream.read(4)) == 4:
        entry = fields(stream.read(struct.unpack(">I", head)[0]))
        piece = fields(entry.get(5, b""))
        record(name=name, source=entry[1].decode(), time=entry[2], line=entry[3].decode(),
               piece=[piece[3], piece[1]] if entry.get(4) else None)


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        record(method=self.path, **body)
        error = body.get("Info", {}).get("Config", {}).get("refuse", "")
        if self.path == "/LogDriver.StartLogging" and not error:
            threading.Thread(target=consume, args=(open(body["File"], "rb"), body["Info"]["ContainerName"])).start()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"Err": error}).encode())

    def log_message(self, *args):
        pass


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    record(started=open("/version", encoding="utf-8").read(), args=sys.argv[1:])
    if MODE == "crash" or os.path.exists("/out/broken"):
        sys.exit("the token is missing")
    while os.path.exists("/out/deaf"):
        time.sleep(0.05)
    socketserver.ThreadingUnixStreamServer("/run/docker/plugins/log.sock", Handler).serve_forever()

"""A client without manners: it sends the bytes it is given, and reads when it likes."""
import http.client
import json
import select
import socket

from lib.api import Answer

JSON = "Content-Type: application/json"


def connect(path, method, target, *headers):
    """A socket on which the head of a request has been sent."""
    client = socket.socket(socket.AF_UNIX)
    client.settimeout(45)  # a manager may wait for REQUEST_WAIT_MS, 30 s, before it refuses
    client.connect(path)
    client.sendall("\r\n".join([f"{method} {target} HTTP/1.1", "Host: x", *headers, "", ""]).encode())
    return client


def send(client, pieces):
    """Sends until the daemon refuses or hangs up."""
    try:
        for piece in pieces:
            if select.select([client], [], [], 0)[0] and not client.recv(10, socket.MSG_PEEK).endswith(b" 2"):
                return
            client.sendall(piece)
    except ConnectionError:
        pass


def answer(client, method="GET", whole=True):
    """Without `whole`, the body of a success is left unread: it may have no end."""
    with http.client.HTTPResponse(client, method=method) as response:
        response.begin()
        return Answer(response.status, response.headers, response.read() if whole or response.status >= 400 else b"")


def ask(path, method, target, body=None, whole=True, headers=(JSON,)):
    """`body`: None, bytes, or what is sent as JSON."""
    if body is not None and not isinstance(body, bytes):
        body = json.dumps(body).encode()
    with connect(path, method, target, *([] if body is None else [*headers, f"Content-Length: {len(body)}"])) as client:
        send(client, [body] if body else [])
        return answer(client, method, whole)


def chunked(pieces):
    for piece in pieces:
        yield b"%x\r\n%s\r\n" % (len(piece), piece)
    yield b"0\r\n\r\n"

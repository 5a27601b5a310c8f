"""A client of a lab host's TLS port, on that host's loopback, with a token and no certificate."""
import concurrent.futures
import ctypes
import http.client
import json
import socket
import ssl

from lib.api import Answer
from lib.lab import Lab

CLONE_NEWNET = 0x40000000
PORT = 2376


class Port:
    def __init__(self, lab: Lab, host: str, ca_pem: str) -> None:
        self._tls = ssl.create_default_context(cadata=ca_pem)
        self._inside = concurrent.futures.ThreadPoolExecutor(1, initializer=self._enter, initargs=(lab.init_pid(host),))

    @staticmethod
    def _enter(pid: int) -> None:
        with open(f"/proc/{pid}/ns/net", "rb") as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0

    @staticmethod
    def _head(token: str | None, method: str, target: str, host: str, *headers: str) -> bytes:
        credentials = [f"Authorization: Bearer {token}"] if token else []
        lines = [f"{method} {target} HTTP/1.1", f"Host: {host}", *credentials, *headers]
        return "\r\n".join([*lines, "", ""]).encode()

    def close(self) -> None:
        self._inside.shutdown()

    def send(self, token: str | None, method: str, target: str, *headers: str, body: bytes = b"",
             host: str = "localhost") -> ssl.SSLSocket:
        plain = self._inside.submit(socket.create_connection, ("127.0.0.1", PORT), 60).result()
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client = self._tls.wrap_socket(plain, server_hostname="localhost")
        client.sendall(self._head(token, method, target, host, *headers) + body)
        return client

    def ask(self, token: str | None, method: str, target: str, body: object = None, *headers: str,
            host: str = "localhost") -> Answer:
        data = b"" if body is None else body if isinstance(body, bytes) else json.dumps(body).encode()
        headers += "Content-Type: application/json", f"Content-Length: {len(data)}"
        with self.send(token, method, target, *headers, body=data, host=host) as client, \
                http.client.HTTPResponse(client, method=method) as response:
            response.begin()
            return Answer(response.status, response.headers, response.read())

    def admission(self, token: str | None, method: str, target: str) -> int:
        """401 or 403 if the request is refused. Its body is announced and never sent, so nothing is carried out."""
        with self.send(token, method, target, "Content-Length: 2", "Expect: 100-continue") as client:
            return int(client.recv(len("HTTP/1.1 100")).split()[1])

    def statuses(self, requests: list[tuple[str, str, str]]) -> list[int]:
        """Of requests (token, method, target) without a body, on one connection."""
        with self.send(*requests[0]) as client:
            found = []
            for i, (token, method, target) in enumerate(requests):
                if i > 0:
                    client.sendall(self._head(token, method, target, "localhost"))
                with http.client.HTTPResponse(client, method=method) as response:
                    response.begin()
                    found.append(response.status)
                    if response.status < 400:  # it may have no end
                        break
                    response.read()
            return found

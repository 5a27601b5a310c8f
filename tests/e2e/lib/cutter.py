"""A proxy in front of a daemon's socket that loses answers."""
import contextlib
import re
import select
import socket
import threading


class Cutter:
    """Passes all on to `upstream`. But of the first sending of every change it waits for the answer, so that the
    change is made, calls `on_cut`, and closes the connection instead. `cut` has the first lines of those.

    Our CLI sends every change on a connection of its own.
    """

    def __init__(self, path, upstream):
        self.host, self.upstream, self.on_cut, self.cut = "unix://" + path, upstream, lambda: None, []
        self._seen = set()
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(path)
        self._listener.listen(16)
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self._listener.accept()[0],), daemon=True).start()

    def _is_to_cut(self, head):
        key = re.search(rb"\r\n(?:Idempotency-Key|X-Swarm-Request-Name): (\w+)", head)
        if head.startswith(b"GET") or key is None or key[1] in self._seen:
            return False
        self._seen.add(key[1])
        return True

    def _serve(self, client):
        with client, socket.socket(socket.AF_UNIX) as server, contextlib.suppress(OSError):
            head = b""
            while b"\r\n\r\n" not in head:
                more = client.recv(65536)
                if not more:
                    return
                head += more
            server.connect(self.upstream)
            server.sendall(head)
            cuts = self._is_to_cut(head)
            while True:
                source = select.select([client, server], [], [])[0][0]
                data = source.recv(65536)
                if data and cuts and source is server:
                    self.cut.append(head.split(b"\r\n")[0].decode())
                    self.on_cut()
                    return
                if not data:
                    return
                (client if source is server else server).sendall(data)

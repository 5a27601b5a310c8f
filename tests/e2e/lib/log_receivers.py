"""Log receivers on a lab host's loopback, whose bytes a test can look at."""
import concurrent.futures
import ctypes
import socket
import threading

CLONE_NEWNET = 0x40000000


def socket_on(lab, host, kind):
    """A socket in the host's network namespace, which a thread of its own enters."""
    def make():
        with open(f"/proc/{lab.init_pid(host)}/ns/net", "rb") as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0
        return socket.socket(socket.AF_INET, kind)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        return pool.submit(make).result()


class Receiver:
    """Binds a port at once; a stream is refused until start(). `pieces` are the reads or datagrams.

    `tls` is a server's SSLContext. `answer(piece)` gives the bytes to send back.
    """

    def __init__(self, lab, kind=socket.SOCK_STREAM, path=None, tls=None, answer=None):
        self.pieces = []
        self.reading = threading.Event()
        self._tls, self._answer = tls, answer
        if path is None:
            self._socket = socket_on(lab, "h1", kind)
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
            self._socket.bind(("127.0.0.1", 0))
            self.port = self._socket.getsockname()[1]
        else:
            self._socket = socket.socket(socket.AF_UNIX, kind)
            self._socket.bind(f"/proc/{lab.init_pid('h1')}/root{path}")

    def start(self, reading=True):
        if reading:
            self.reading.set()
        if self._socket.type == socket.SOCK_STREAM:
            self._socket.listen()
            threading.Thread(target=self._accept, daemon=True).start()
        else:
            threading.Thread(target=self._read, args=(self._socket,), daemon=True).start()
        return self

    @property
    def data(self):
        return b"".join(self.pieces)

    def _accept(self):
        while True:
            threading.Thread(target=self._read, args=(self._socket.accept()[0],), daemon=True).start()

    def _read(self, connection):
        self.reading.wait()
        try:
            if self._tls is not None:
                connection = self._tls.wrap_socket(connection, server_side=True)
            while piece := connection.recv(1 << 16):
                self.pieces.append(piece)
                if self._answer is not None:
                    connection.sendall(self._answer(piece))
        except OSError:
            pass  # a refused handshake, or swarmd was killed: the test sees what is missing
        connection.close()

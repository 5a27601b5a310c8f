"""The clients of `week`. The load is open: each call begins on schedule, whatever became of the earlier ones."""
import contextlib
import itertools
import queue
import socket
import struct
import threading
import time
import typing
from concurrent.futures import ThreadPoolExecutor

from daemons import enter_network
from lib.postgres import Connection, Refused

DEADLINE_S = 3
RESOLVER = ("127.0.0.11", 53)  # of a container


class Call(typing.NamedTuple):
    due_s: float
    ended_s: float
    answer: typing.Any  # None after an error
    error: str = ""

    @property
    def failed(self):
        return self.answer is None or self.ended_s - self.due_s > DEADLINE_S


def resolve(name):
    """The first address in the resolver's answer."""
    query = struct.pack("!6HB", 1, 0x100, 1, 0, 0, 0, len(name)) + name.encode() + b"\0\0\1\0\1"
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.settimeout(DEADLINE_S)
        udp.sendto(query, RESOLVER)
        records = udp.recv(512)[len(query):]
    _, is_address, record = records.partition(b"\0\1\0\1")  # type A and class IN; then TTL, length and address
    if not is_address:
        raise OSError(f"{name} has no address")
    return socket.inet_ntoa(record[6:10])


class Client:
    """Makes calls from the network namespace of a container."""

    def __init__(self, namespace):
        self.threads = ThreadPoolExecutor(200, initializer=enter_network, initargs=(namespace,))
        self._idle = queue.LifoQueue()  # connections to the database

    def get(self, _number):
        """Returns the name of the web server that has answered."""
        with socket.create_connection((resolve("web"), 80), DEADLINE_S) as tcp, tcp.makefile("rb") as stream:
            tcp.sendall(b"GET /hostname HTTP/1.0\r\n\r\n")
            head, _, body = stream.read().partition(b"\r\n\r\n")
        return body if b" 200 " in head[:13] and body.endswith(b"\n") else None

    def insert(self, number):
        """Returns the number once it is committed. A connection that fails leaves the pool."""
        try:
            connection = self._idle.get_nowait()
        except queue.Empty:
            connection = Connection(resolve("db"), DEADLINE_S)
        connection.query(f"insert into log values ({number})")
        self._idle.put(connection)
        return number

    def begin(self, method, number, due_s):
        """Returns the future of a Call."""
        def call():
            try:
                answer = method(self, number)
            except (OSError, Refused) as error:
                return Call(due_s, time.monotonic(), None, str(error))
            return Call(due_s, time.monotonic(), answer)
        return self.threads.submit(call)


def describe_failures(calls, since_s):
    """For each error: how many calls failed with it, and when the first and the last of them began."""
    began = {}
    for call in calls:
        if call.failed:
            began.setdefault(call.error[:80] or "late or wrong answer", []).append(call.due_s - since_s)
    return "; ".join(f"{len(at)} × {error} ({at[0]:.1f} to {at[-1]:.1f} s)" for error, at in began.items()) or "none"


@contextlib.contextmanager
def load(clients, method, per_second):
    """The clients take turns during the block. Gives a list, which has every Call afterwards."""
    def schedule():
        begun = []
        for number, client in enumerate(itertools.cycle(clients)):
            due_s = began_s + number / per_second
            if stop.wait(due_s - time.monotonic()):
                return [future.result() for future in begun]
            begun.append(client.begin(method, number, due_s))

    began_s, stop, calls = time.monotonic(), threading.Event(), []
    with ThreadPoolExecutor(1) as pool:
        scheduled = pool.submit(schedule)
        try:
            yield calls
        finally:
            stop.set()
    calls += scheduled.result()

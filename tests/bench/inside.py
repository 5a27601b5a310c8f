#!/usr/bin/python3
"""What the network's rows run within the network namespaces of containers and hosts (nsenter -n):

    inside.py serve                       takes what comes over TCP, and sends back what comes over UDP; says "ready"
    inside.py send ROUNDS S STREAMS WAY…  sends over TCP for S seconds by each way in turn; says how many Gbit a second
    inside.py ask ROUNDS COUNT CPU WAY…   COUNT datagrams there and back, one after the other, by each way in turn, from
                                          the CPU of who answers ("same") or an "other"; says their median, in µs
    inside.py reach                       for each NAME on stdin: asks the name server until it knows it, connects until
                                          somebody answers, and says when that was, in ns since 1970

A WAY is PID,ADDRESS: from the network namespace of that process to who serves at that address. Of ways is told in JSON:
for each a list, with a figure for each round.
"""
import contextlib
import ctypes
import itertools
import json
import multiprocessing.pool
import os
import socket
import socketserver
import statistics
import struct
import sys
import threading
import time

PORT = 5201
CHUNK = bytes(1 << 18)
RETRY_S = 0.0005
PATIENCE_S = 0.05  # for an answer that may never come
REST_S = 0.002  # the kernel stops real-time programs that leave others no time
CPUS = sorted(os.sched_getaffinity(0))
CLONE_NEWNET = 0x40000000


def _stay_on(place):
    """This thread runs on one CPU alone: that at this place among ours, counted round and round."""
    os.sched_setaffinity(0, {CPUS[place % len(CPUS)]})


def _be_first():
    """This thread runs before all that is no real-time program: a round trip is no measure of the machine's load."""
    os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))


class Taker(socketserver.BaseRequestHandler):
    """The first byte says on which CPU, and is answered from there."""

    def handle(self):
        room = bytearray(len(CHUNK))
        _stay_on(self.request.recv(1)[0])
        self.request.send(b"x")
        while self.request.recv_into(room) > 0:
            pass
        self.request.shutdown(socket.SHUT_WR)


def _echo(udp):
    _stay_on(1)
    _be_first()
    while True:
        data, client = udp.recvfrom(2048)
        udp.sendto(data, client)


def serve():
    """A process for each connection; all end with their clients, and with us."""
    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp.bind(("", PORT))
    tcp = socketserver.ForkingTCPServer(("", PORT), Taker)
    threading.Thread(target=_echo, args=[udp], daemon=True).start()
    print("ready", flush=True)
    tcp.serve_forever()


def _connect(way, kind):
    """Leaves this thread in the way's namespace."""
    pid, address = way.split(",")
    with open(f"/proc/{pid}/ns/net", "rb") as ns:
        if ctypes.CDLL(None, use_errno=True).setns(ns.fileno(), CLONE_NEWNET) < 0:
            raise OSError(ctypes.get_errno(), f"enter the network namespace of process {pid}")
    s = socket.socket(socket.AF_INET, kind)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 5, 0))  # no poll() for each
    s.connect((address, PORT))
    return s


def _in_turn(ways, rounds, measure):
    """Each round measures each way once; the rounds go through all orders, so that none always follows another."""
    figures = {way: [] for way in ways}
    for order in itertools.islice(itertools.cycle(itertools.permutations(ways)), int(rounds)):
        for way in order:
            figures[way].append(measure(way))
    print(json.dumps([figures[way] for way in ways]))


def _stream(s, number, seconds):
    """The bytes that it sent in that time; returns when all have been taken."""
    _stay_on(number)
    begin, sent = time.monotonic(), 0
    while time.monotonic() - begin < seconds:
        sent += s.send(CHUNK)
    s.shutdown(socket.SHUT_WR)
    assert s.recv(1) == b""
    return sent


def send(rounds, seconds, streams, *ways):
    """Stream n is sent on CPU n, and taken on the next."""
    def gbit(way):
        with contextlib.ExitStack() as stack:
            sockets = [stack.enter_context(_connect(way, socket.SOCK_STREAM)) for _ in range(int(streams))]
            for number, s in enumerate(sockets):
                s.send(bytes([number + 1]))
                assert s.recv(1) == b"x"
            begin = time.monotonic()
            sent = pool.starmap(_stream, [(s, number, float(seconds)) for number, s in enumerate(sockets)], 1)
            return sum(sent) * 8e-9 / (time.monotonic() - begin)

    with multiprocessing.pool.ThreadPool(int(streams)) as pool:  # no thread holds Python's lock while it sends
        _in_turn(ways, rounds, gbit)


def ask(rounds, count, cpu, *ways):
    def median_us(way):
        s, took = sockets[way], []
        time.sleep(REST_S)
        for _ in range(int(count)):
            begin = time.perf_counter_ns()
            s.send(b"x")
            s.recv(16)
            took.append(time.perf_counter_ns() - begin)
        return statistics.median(took) / 1e3

    sockets = {way: _connect(way, socket.SOCK_DGRAM) for way in ways}
    _stay_on({"same": 1, "other": 0}[cpu])
    _be_first()
    _in_turn(ways, rounds, median_us)


def _question(number, name):
    """For an IPv4 address."""
    return struct.pack(">6H", number, 0x0100, 1, 0, 0, 0) + bytes([len(name)]) + name.encode() + struct.pack(">BHH", 0, 1, 1)


def _resolve(s, name):
    """An answer ends with its last address."""
    for number in range(1, 1 << 16):
        s.send(_question(number, name))
        try:
            answer = s.recv(4096)
            while struct.unpack_from(">H", answer)[0] != number:
                answer = s.recv(4096)
            if answer[3] & 15 == 0 and struct.unpack_from(">H", answer, 6)[0] > 0:
                return socket.inet_ntoa(answer[-4:])
            time.sleep(RETRY_S)
        except TimeoutError:
            pass
    raise RuntimeError(f"nobody knows {name}")


def reach():
    names = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    names.connect(("127.0.0.11", 53))
    names.settimeout(PATIENCE_S)
    for line in sys.stdin:
        address = _resolve(names, line.strip())
        while True:
            try:
                socket.create_connection((address, 80), PATIENCE_S).close()
                break
            except OSError:
                time.sleep(RETRY_S)
        print(time.time_ns(), flush=True)


if __name__ == "__main__":
    {"serve": serve, "send": send, "ask": ask, "reach": reach}[sys.argv[1]](*sys.argv[2:])

#!/usr/bin/python3
"""Throws junk at a socket; run inside a host, by test_faults.py. Nothing here cares for the answers:
what matters is that everybody else still gets theirs.

    junk.py tcp HOST PORT [CERTIFICATE KEY]     the swarm's port: plain, and under TLS as each protocol
    junk.py rpc PATH                            a unix socket that takes frames
    junk.py http PATH                           a unix socket that takes HTTP
"""
import random
import socket
import ssl
import struct
import sys
import time

PROTOCOLS = ("swarm-join", "swarm-rpc", "swarm-raft", "swarm-api")
CALL, REPLY, ERROR, NOTE = 1, 2, 3, 4
METHODS = (*range(0, 20), 0x7fff, 0xffff)
dice = random.Random(1)


def noise(n):
    return dice.randbytes(n)


def frame(kind, method, call_id, payload, length=None):
    """A frame as common/net/rpc.h has it; `length` may lie."""
    head = struct.pack(">IBBHQ", len(payload) if length is None else length, kind, 0, method, call_id)
    return head + payload


def protobuf_noise():
    """Bytes that a decoder gets further with: fields with lengths, some of which lie."""
    out = b""
    for _ in range(dice.randrange(1, 8)):
        number, wire = dice.randrange(1, 18), dice.choice((0, 1, 2, 2, 2, 5))
        out += bytes([number << 3 & 0x78 | wire])
        if wire == 2:
            part = dice.choice((noise(16), noise(3), b"", b"10.0.0.1:1", bytes([10, 2, 8, 1])))
            out += bytes([dice.choice((len(part), 120)) if dice.random() < 0.1 else len(part)]) + part
        else:
            out += {0: noise(1)[:1].replace(b"\xff", b"\x01"), 1: noise(8), 5: noise(4)}[wire]
    return out


def rpc_junk():
    """Each item is what one connection sends."""
    yield noise(4096)
    yield b"\xff" * 64
    yield b"\0" * 64
    yield frame(CALL, 1, 1, b"half of it", length=1000)
    yield frame(CALL, 1, 1, b"", length=0xffffffff)
    yield frame(CALL, 1, 1, b"x" * 1000, length=4 << 20)
    yield frame(CALL, 4, 7, b"") * 2  # a call id used twice
    yield frame(REPLY, 1, 99, b"an answer to nothing")
    yield frame(ERROR, 1, 1, b"\xff\xff\xff\xfe" + b"words")
    yield frame(9, 1, 1, b"")
    for kind in (CALL, NOTE):
        for payload in (lambda: b"", lambda: noise(50), protobuf_noise, protobuf_noise, protobuf_noise):
            # Not STOP of the control socket (3), nor LEAVE (8): those are orders, not junk.
            yield b"".join(frame(kind, m, 0 if kind == NOTE else i + 1, payload())
                           for i, m in enumerate(METHODS) if m not in (3, 8))


def http_junk():
    head = b"POST /v1.47/services/create HTTP/1.1\r\nHost: x\r\n"
    yield noise(4096)
    yield b"GET / HTTP/9.9\r\n\r\n"
    yield b"GET " + b"/x" * 40000 + b" HTTP/1.1\r\nHost: x\r\n\r\n"
    yield b"GET / HTTP/1.1\r\nHost: x\r\n" + b"A: " + b"b" * 200000
    yield b"GET / HTTP/1.1\r\n" + b"".join(b"H%d: x\r\n" % i for i in range(5000)) + b"\r\n"
    yield head + b"Content-Length: 5\r\nContent-Length: 6\r\n\r\nhello!"
    yield head + b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET /hidden HTTP/1.1\r\n\r\n"
    yield head + b"Transfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n"
    yield head + b"Transfer-Encoding: chunked\r\n\r\nffffffffffffffffff\r\n"
    yield head + b"Transfer-Encoding: chunked\r\n\r\n5\r\nhel"
    yield head + b"Content-Length: 99999999999999999999\r\n\r\n"
    yield head + b"Content-Length: -1\r\n\r\n"
    yield head + b"Content-Length: 100\r\n\r\n{\"Name\":"
    yield head + b"Expect: 100-continue\r\nContent-Length: 4000000000\r\n\r\n"
    yield b"GET /_ping HTTP/1.1\r\nHost: x\r\n\r\n" * 2000
    yield b"GET /v1.47/../../etc/passwd HTTP/1.1\r\nHost: x\r\n\r\n"
    yield b"GET /v1.47/tasks?filters=%7b%22id%22:%5b%22%00 HTTP/1.1\r\nHost: x\r\n\r\n"
    yield b"POST /v1.47/containers/x/attach?stream=1 HTTP/1.1\r\nHost: x\r\nUpgrade: tcp\r\n" \
          b"Connection: Upgrade\r\n\r\n" + noise(100)


def raft_junk():
    yield b"\xff\xff\xff\xff"
    yield struct.pack(">I", 4096) + noise(4096)
    yield struct.pack(">I", 10) + noise(3)
    yield struct.pack(">I", 0) + noise(1000)
    for _ in range(5):
        hello = protobuf_noise()
        yield struct.pack(">I", len(hello)) + hello + noise(100)


def hear(s):
    """Whatever comes back within a moment, for a peer that never reads is another test."""
    s.settimeout(0.05)
    try:
        while s.recv(65536):
            pass
    except (OSError, ssl.SSLError):
        pass


def throw(connect, junk):
    for item in junk:
        try:
            s = connect()
            s.sendall(item)
            hear(s)
            s.close()
        except (OSError, ssl.SSLError):
            pass  # being hung up on is a good answer


def unix(path):
    s = socket.socket(socket.AF_UNIX)
    s.settimeout(5)
    s.connect(path)
    return s


def tls(host, port, protocol, pair):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if protocol:
        context.set_alpn_protocols([protocol])
    if pair:
        context.load_cert_chain(*pair)
    return context.wrap_socket(socket.create_connection((host, port), timeout=5))


def throw_tcp(host, port, pair):
    def plain():
        return socket.create_connection((host, port), timeout=5)

    idle = [plain() for _ in range(50)]  # half-open: they say nothing, and stay until the end
    hello = bytes.fromhex("16030100c8010000c40303")
    throw(plain, [noise(2000), hello, hello + noise(193), b"\x16\x03\x01\xff\xff" + noise(100),
                  b"GET / HTTP/1.1\r\n\r\n", b""])
    for protocol in (*PROTOCOLS, "h2", None):
        junk = list(raft_junk() if protocol == "swarm-raft" else
                    http_junk() if protocol == "swarm-api" else rpc_junk())
        for who in (None, pair) if pair else (None,):
            throw(lambda p=protocol, w=who: tls(host, port, p, w),
                  junk if who or protocol == "swarm-join" else junk[:3])
    slow = [tls(host, port, "swarm-join", None) for _ in range(10)]
    for byte in frame(CALL, 1, 1, noise(40))[:20]:
        for s in slow:
            try:
                s.send(bytes([byte]))
            except OSError:
                pass
        time.sleep(0.02)
    for s in idle + slow:
        s.close()


if sys.argv[1] == "tcp":
    throw_tcp(sys.argv[2], int(sys.argv[3]), tuple(sys.argv[4:6]) or None)
elif sys.argv[1] == "rpc":
    throw(lambda: unix(sys.argv[2]), rpc_junk())
else:
    throw(lambda: unix(sys.argv[2]), http_junk())
print("thrown")

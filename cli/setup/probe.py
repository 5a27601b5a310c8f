"""probe.py watch|send PORT ADDRESS [PORT ADDRESS...] - observes the paths between hosts, for `swarm setup`.

Every host watches, and then every host sends to the swarm's ports and the ssh port of each address. A packet socket
sees a probe after the sender's firewall and before the receiver's, and a raw socket sees it after that. No port is
bound. A probe's ID is random and passes a NAT: a SYN's sequence number, or a datagram's text. Some firewalls change
that number, so a SYN to one of the swarm's ports is also known by its two ports. IPsec hides a probe from the sender's
packet socket, so the sender also reports what it wrote.

facts_path() reads the output. The hosts may have any Python from 3.6 on."""
import contextlib
import ctypes
import errno
import fcntl
import os
import selectors
import socket
import struct
import sys
import time
from socket import AF_INET, AF_INET6, AF_PACKET, IPPROTO_TCP, IPPROTO_UDP, SOL_SOCKET
from typing import Set

LOG = "/run/swarm-setup.probes"  # host.sh removes it to end the watch
SWARM_PORTS, UDP_PORTS = {2377, 7946}, {4788, 4789}
TCP_PORTS = {*SWARM_PORTS, *map(int, sys.argv[2::2])}
MARK, ID_BYTES = b"swarm-setup ", 16
WATCH_S, CONNECT_S, LINES_MAX = 120, 3.5, 50000
ETH_P_ALL, SO_ATTACH_FILTER = 3, 26
# Classic BPF, so that a busy host's traffic stays in the kernel. X is the length of the IP header.
SKIP_IP_HEADER = [(0x01, 0, 0, 20), (0x30, 0, 0, 0), (0x15, 1, 0, 0x45), (0x01, 0, 0, 40)]
NO_IP_HEADER = [(0x01, 0, 0, 0)]
KEEP_PROBES = [(0x48, 0, 0, 4), (0x15, 3, 0, 8 + len(MARK) + ID_BYTES),  # a datagram of our length
               (0x50, 0, 0, 13), (0x54, 0, 0, 0x3f), (0x15, 0, 1, 2),  # or a SYN
               (0x06, 0, 0, 128), (0x06, 0, 0, 0)]


def open_tap(taps: selectors.BaseSelector, family: int, kind: int, protocol: int) -> None:
    tap = socket.socket(family, kind, protocol)
    steps = (NO_IP_HEADER if family == AF_INET6 else SKIP_IP_HEADER) + KEEP_PROBES
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    tap.setsockopt(SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(steps), ctypes.addressof(program)))
    tap.setsockopt(SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
    taps.register(tap, selectors.EVENT_READ, tap)


def read_tap(tap: socket.socket, lines: Set[str]) -> None:
    packet, origin = tap.recvfrom(128)
    if tap.family == AF_INET6:
        protocol, family, address, body = tap.proto, AF_INET6, b"", packet
    elif packet[:1] == b"\x45":
        protocol, family, address, body = sum(packet[9:10]), AF_INET, packet[16:20], packet[20:]
    else:
        protocol, family, address, body = sum(packet[6:7]), AF_INET6, packet[24:40], packet[40:]
    port = int.from_bytes(body[2:4], "big")
    if protocol == IPPROTO_TCP and port in TCP_PORTS:
        name = body[4:8].hex()
    elif protocol == IPPROTO_UDP and body[8:].startswith(MARK):
        name = body[8 + len(MARK):][:ID_BYTES].hex()
    else:
        return
    names = {name, f"{int.from_bytes(body[:2], 'big')}-{port}"} if port in SWARM_PORTS else {name}
    if tap.family != AF_PACKET:
        lines.update(f"received {each}" for each in names)
    elif origin[2] == socket.PACKET_HOST:
        lines.update(f"arrived {each}" for each in names)
    elif origin[2] == socket.PACKET_OUTGOING:
        lines.add(f"sent {socket.inet_ntop(family, address)} {port} {name}")


def watch() -> None:
    """Returns once a child watches."""
    taps = selectors.DefaultSelector()
    lines: Set[str] = set()
    open_tap(taps, AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_ALL))
    for family in (AF_INET, AF_INET6) if os.path.exists("/proc/net/if_inet6") else (AF_INET,):
        for protocol in IPPROTO_TCP, IPPROTO_UDP:
            open_tap(taps, family, socket.SOCK_RAW, protocol)
    with open(LOG, "x", encoding="ascii") as log:
        fcntl.flock(log, fcntl.LOCK_EX)
        if os.fork() != 0:
            os._exit(0)
        os.setsid()
        end = time.monotonic() + WATCH_S
        while time.monotonic() < end and len(lines) < LINES_MAX and "watched" not in lines:
            is_over = os.fstat(log.fileno()).st_nlink == 0
            events = taps.select(0 if is_over else 0.05)
            for key, _ in events:
                read_tap(key.data, lines)
            if is_over and not events:
                lines.add("watched")
        log.writelines(f"probe={line}\n" for line in lines)


def send() -> None:
    connecting, datagrams = selectors.DefaultSelector(), []
    for address in set(sys.argv[3::2]):
        family = AF_INET6 if ":" in address else AF_INET
        datagrams += [(family, MARK + os.urandom(ID_BYTES), (address, port)) for port in UDP_PORTS]
        for port in TCP_PORTS:
            with contextlib.suppress(OSError):  # a host without IPv6
                made = socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
                made.connect_ex((address, port))
                connecting.register(made, selectors.EVENT_WRITE, (made, f"{address} {port}"))
                if port in SWARM_PORTS:
                    print(f"probe=wrote {address} {port} {made.getsockname()[1]}-{port}")
    for _, text, (address, port) in datagrams:
        print(f"probe=wrote {address} {port} {text[len(MARK):].hex()}")
    end = time.monotonic() + CONNECT_S
    for _ in range(3):  # one may be lost
        for family, text, target in datagrams:
            with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as made:
                made.sendto(text, target)
        time.sleep(0.1)
    while connecting.get_map():
        events = connecting.select(end - time.monotonic())
        if not events:
            break
        for made, name in (key.data for key, _ in events):
            if made.getsockopt(SOL_SOCKET, socket.SO_ERROR) in (0, errno.ECONNREFUSED):
                print(f"probe=answered {name}")
            connecting.unregister(made)
            made.close()
    print("probe=has sent")


if sys.argv[1] == "watch":
    watch()
else:
    send()

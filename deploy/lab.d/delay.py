#!/usr/bin/python3
"""delay.py TAP DELAY_MS LOSS_PERCENT - returns the frames of a tap device late, and drops some at random.

It stands in for netem, which many kernels lack. It detaches once the device exists, and ends when that is deleted."""
import collections
import errno
import fcntl
import os
import random
import select
import struct
import sys
import time

TUNSETIFF = 0x400454CA
IFF_TAP_NO_PI = 0x1002
QUEUE_FRAMES_MAX = 10000


def forward(tap: int, delay_s: float, loss: float) -> None:
    queue: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        wait_s = max(0, queue[0][0] - time.monotonic()) if queue else None
        if select.select([tap], [], [], wait_s)[0]:
            frame = os.read(tap, 65536)
            if random.random() >= loss and len(queue) < QUEUE_FRAMES_MAX:
                queue.append((time.monotonic() + delay_s, frame))
        while queue and queue[0][0] <= time.monotonic():
            os.write(tap, queue.popleft()[1])


def main(name: str, delay_ms: str, loss_percent: str) -> None:
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP_NO_PI))
    if os.fork():
        return
    os.setsid()
    try:
        forward(tap, float(delay_ms) / 1000, float(loss_percent) / 100)
    except OSError as error:
        if error.errno not in (errno.EBADFD, errno.EFAULT, errno.EIO):  # the device was deleted
            raise


if __name__ == "__main__":
    main(*sys.argv[1:])

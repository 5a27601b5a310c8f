#!/usr/bin/python3
"""fail_disk.py DIRECTORY IMAGE - shuts down the file system at DIRECTORY: unsynced writes are lost, and I/O fails.

It refuses any file system but the one on IMAGE's loop device, because the same call would stop the machine's own."""
import fcntl
import os
import pathlib
import struct
import sys

FS_IOC_SHUTDOWN = 0x8004587D
NO_LOG_FLUSH = 2


def main(directory: str, image: str) -> None:
    fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    device = os.fstat(fd).st_dev
    backing = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
    if not backing.exists() or backing.read_text() != image + "\n":
        sys.exit(f"lab: {directory} is not mounted from {image}; it is left alone")
    fcntl.ioctl(fd, FS_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))


if __name__ == "__main__":
    main(*sys.argv[1:])

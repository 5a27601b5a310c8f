"""A program on a pseudo-terminal, as a person sits at it."""
import codecs
import fcntl
import os
import pty
import re
import select
import struct
import termios
import time


class Terminal:
    """A client on a terminal of ours."""

    def __init__(self, argv, rows=33, cols=99):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            self.fd = pty.STDIN_FILENO
            self.resize(rows, cols)  # before the program can ask
            os.execvp(argv[0], argv)
        self.said = ""
        self.decoder = codecs.getincrementaldecoder("utf-8")()  # a read may end inside a character

    def resize(self, rows, cols):
        fcntl.ioctl(self.fd, termios.TIOCSWINSZ, struct.pack("HHHH", rows, cols, 0, 0))

    def type(self, keys):
        self.said = ""
        os.write(self.fd, keys.encode())

    def expect(self, pattern, timeout_s=15):
        until = time.monotonic() + timeout_s
        while not re.search(pattern, self.said):
            if not select.select([self.fd], [], [], max(0, until - time.monotonic()))[0]:
                raise AssertionError(f"{pattern!r} is not in {self.said!r}")
            try:
                self.said += self.decoder.decode(os.read(self.fd, 65536))
            except OSError as error:
                raise AssertionError(f"the program ended without {pattern!r}, after {self.said[-500:]!r}") from error

    def exit_code(self):
        code = os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])
        os.close(self.fd)
        return code

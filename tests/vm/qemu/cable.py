"""What joins machines: Ethernet frames over Unix sockets, and nothing of this host's network."""
import contextlib
import pathlib
import socket
import threading


class Switch:
    """A frame goes to the machine that last sent from its destination address, or else to all others.
    The switch and each machine have a datagram socket in one folder. A frame that finds a queue full is lost."""

    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        self.path = self.folder / "switch.sock"
        self._plugged = set()
        self._senders = {}  # by MAC address
        self._watchers = []
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.bind(str(self.path))
        self._thread = threading.Thread(target=self._forward, daemon=True)
        self._thread.start()

    def plug(self, name):
        """The netdev of the machine `name`, for qemu's command line."""
        mine = self.folder / f"{name}.sock"
        mine.unlink(missing_ok=True)
        self._plugged.add(str(mine))
        return (f"dgram,id=net,local.type=unix,local.path={mine},"
                f"remote.type=unix,remote.path={self.path}")

    @contextlib.contextmanager
    def watch(self):
        """A list that gets every frame, until the block ends."""
        frames = []
        self._watchers.append(frames)
        yield frames
        self._watchers.remove(frames)

    def send(self, frame):
        """As if another machine had sent it."""
        self._pass_on(frame, None)

    def close(self):
        """No frame is forwarded from here on."""
        self._plugged.clear()
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as last:
            last.sendto(b"", str(self.path))
        self._thread.join()
        self._socket.close()

    def _forward(self):
        while True:
            frame, sender = self._socket.recvfrom(65536)
            if not frame:
                return
            for frames in list(self._watchers):
                frames.append(frame)
            self._senders[frame[6:12]] = sender
            self._pass_on(frame, sender)

    def _pass_on(self, frame, sender):
        known = self._senders.get(frame[:6])
        for other in ({known} if known else self._plugged) - {sender}:
            try:
                self._socket.sendto(frame, socket.MSG_DONTWAIT, other)
            except OSError:
                pass  # off, not yet on, or its queue is full

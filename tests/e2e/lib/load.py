"""Requests that are counted: tests/bench/counted_load.c and counted_server.c in the hands of a story."""
import json
import os
import subprocess

from lib.lab import ROOT

PROGRAMS = os.path.join(os.environ.get("BENCH_BUILD", os.path.join(ROOT, "build")), "tests")
SERVER = os.path.join(PROGRAMS, "bench-counted_server")
# It serves as soon as it listens, and is not taken for ill on a busy machine.
HEALTH = {"Test": ["CMD", "/bin/counted", "check"], "Interval": 60 * 10**9, "StartPeriod": 600 * 10**9,
          "StartInterval": 10 * 10**6}


def server_image(lab):
    return lab.image("counted:v1", "/bin/counted=@" + SERVER, "--", "/bin/counted")


def network_of(lab, host, pid=1):
    """The network namespace of a host, or of a process as that host counts."""
    return f"/proc/{lab.init_pid(host)}/root/proc/{pid}/ns/net"


class Load:
    """Runs from its making to the end of its `with`. What is told is described in counted_load.c."""

    def __init__(self, network, per_second, port, addresses, options=()):
        self._process = subprocess.Popen(
            ["nsenter", "--net=" + network, os.path.join(PROGRAMS, "counted_load"), *options,
             str(per_second), str(port), *addresses],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()

    def tell(self):
        self._process.stdin.write("\n")
        self._process.stdin.flush()
        return json.loads(self._process.stdout.readline())

    def finish(self):
        """What it tells when no request is open any more."""
        return json.loads(self._process.communicate(timeout=60)[0])

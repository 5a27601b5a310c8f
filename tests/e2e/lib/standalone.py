"""The docker CLI at one host of a lab, for stories about containers that people make."""
import json
import subprocess

from .wait import wait_until
from .wget import WGET

SERVE = "hostname >/www/index.html; exec httpd -f -p 80 -h /www"


class Docker:
    """docker("ps", "-q") gives what it printed, stripped, and fails with its words."""

    def __init__(self, lab, host, image):
        self.lab, self.host, self.image = lab, host, image

    def argv(self, *args):
        return ["docker", "-H", "unix://" + self.lab.socket(self.host), *map(str, args)]

    def attempt(self, *args, stdin=b""):
        """subprocess's CompletedProcess, with bytes."""
        return subprocess.run(self.argv(*args), input=stdin, capture_output=True, timeout=60, check=False)

    def __call__(self, *args):
        done = self.attempt(*args)
        assert done.returncode == 0, done
        return done.stdout.decode().strip()

    def refusal(self, *args):
        done = self.attempt(*args)
        assert done.returncode != 0, done
        return done.stderr.decode()

    def start(self, name, script, *options):
        """A container that runs `script` in the background, and ends at once when it is told to."""
        return self("run", "-d", "--init", "--name", name, *options, self.image, "sh", "-c", script)

    def once(self, script, *options):
        return self("run", "--rm", *options, self.image, "sh", "-c", script)

    def inspect(self, name):
        return json.loads(self("container", "inspect", name))[0]

    def state(self, name):
        return self.inspect(name)["State"]

    def networks(self, name):
        return self.inspect(name)["NetworkSettings"]["Networks"]

    def fetch(self, container, where):
        """Who SERVEs at `where`, asked from within a container; "" if nobody."""
        return self.attempt("exec", container, "sh", "-c", f"{WGET} -O - 'http://{where}/'").stdout.decode().strip()

    def remove_all(self):
        for container in self("ps", "-aq", "--filter", "is-task=false").split():
            self("rm", "-fv", container)


class Line:
    """One TCP connection between two containers, which is never made again: check() sends a word over it."""

    def __init__(self, docker, container, far_docker, far_container, address):
        self.near, self.far, self.words = (docker, container), (far_docker, far_container), 0
        far_docker("exec", "-d", far_container, "nc", "-l", "-p", 7000, "-e", "sh", "-c", "cat >/heard")
        wait_until(lambda: ":7000 " in far_docker("exec", far_container, "netstat", "-ltn"), 10, "it listens")
        docker("exec", container, "mkfifo", "/said")
        docker("exec", "-d", container, "sh", "-c", f"exec nc {address} 7000 <>/said")
        self.check()

    def check(self):
        self.words += 1
        word = f"word{self.words}"
        self.near[0]("exec", self.near[1], "timeout", 10, "sh", "-c", f"echo {word} >/said")
        wait_until(lambda: word.encode() in self.far[0].attempt("exec", self.far[1], "cat", "/heard").stdout, 10,
                   "the connection lives")

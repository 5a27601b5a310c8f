"""The docker CLI at one host of a lab, for stories about containers that people make."""
import json
import subprocess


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

    def remove_all(self):
        for container in self("ps", "-aq", "--filter", "is-task=false").split():
            self("rm", "-fv", container)

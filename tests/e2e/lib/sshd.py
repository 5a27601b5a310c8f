"""Real sshd on lab hosts, and a laptop that reaches them with its own key, home and ssh configuration."""
import os
import pathlib
import subprocess

from lib.programs import BUILT
from lib.wait import wait_until


class Laptop:
    """A user on the lab's host `on`, whose files are in `folder`. It has `swarm` and `ssh` in its PATH."""

    def __init__(self, lab, folder, on="registry"):
        self.lab, self.home, self.on = lab, pathlib.Path(folder), on
        for name in ("bin", "remote"):
            (self.home / name).mkdir()
        subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", self.home / "key"], check=True)
        self.ssh_config = self.home / "ssh_config"
        self.ssh_config.write_text(f"IdentityFile {self.home}/key\nUserKnownHostsFile {self.home}/known_hosts\n"
                                   "StrictHostKeyChecking accept-new\nBatchMode yes\n"
                                   "KexAlgorithms curve25519-sha256\n")
        (self.home / "bin/ssh").write_text(f'#!/bin/sh\nexec /usr/bin/ssh -F {self.ssh_config} "$@"\n')
        (self.home / "bin/ssh").chmod(0o755)
        for link in ("bin/swarm", "remote/swarm", "remote/docker"):
            (self.home / link).symlink_to(os.path.join(BUILT, "swarm"))

    def start_sshd(self, host, path="/usr/sbin:/usr/bin"):
        """Lets root in on `host`, where `swarm` and `docker` are our program. Returns the address for -H."""
        self.lab.exec(host, "mkdir", "-p", "/run/sshd")
        self._log(host).write_text("")
        self.lab.exec(host, "/usr/sbin/sshd", "-f", "/dev/null", "-h", self.home / "key", "-E", self._log(host),
                      "-o", f"AuthorizedKeysFile {self.home}/key.pub", "-o", "StrictModes no", "-o",
                      f'ForceCommand PATH={self.home}/remote:{path} HOME=/run; eval "$SSH_ORIGINAL_COMMAND"')
        wait_until(lambda: "Server listening" in self._log(host).read_text(), 20, "sshd listens")
        return "ssh://root@" + self.lab.ip(host)

    def _log(self, host):
        return self.home / f"sshd-{host}.log"

    def logins(self, host):
        return self._log(host).read_text().count("Accepted publickey")

    def command(self, *words, cwd=None, **variables):
        """The arguments of deploy/lab that run a program on the laptop."""
        variables = {"HOME": self.home, "PATH": f"{self.home}/bin:/usr/bin", **variables}
        return ["exec", self.on, "env", "-i", "-C", cwd or self.home,
                *(f"{name}={value}" for name, value in variables.items()), *words]

    def swarm(self, *args, cwd=None, env=None, **options):
        return self.lab.run(*self.command("swarm", *args, cwd=cwd, **(env or {})), **options)

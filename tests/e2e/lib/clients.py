"""The command-line clients that tests run outside a lab's hosts, and remote clients over TLS."""
import os
import shutil

from lib.lab import ROOT

SWARM = os.environ.get("SWARM_BIN", os.path.join(ROOT, "build", "bin", "swarm"))
DOCKERS = [path for path in ("/usr/bin/docker", "/usr/local/bin/docker") if os.path.exists(path)]


def certificate(lab, name, role):
    path = f"{lab.dir}/h3/{name}"
    lab.swarm("h1", "client-cert", "create", name, "--role", role, "--out", path)
    return path


def command(lab, papers, program, *args, to="h2"):
    """What h3 runs to ask `to`, which is a follower unless said otherwise."""
    program = "/run/lab-bin/swarm" if program == "swarm" else shutil.which(program) or program
    unset = ("-uSWARM_HOST", "-uREQUESTS_CA_BUNDLE", "-uCURL_CA_BUNDLE")  # docker-py would prefer these to ca.pem
    return ("exec", "h3", "env", *unset, f"DOCKER_HOST=tcp://{lab.ip(to)}:2376", "DOCKER_TLS_VERIFY=1",
            f"DOCKER_CERT_PATH={papers}", program, *args)

"""fetch_cadvisor.py DIR: unpacks cAdvisor into DIR. Debian 11 is the last release that has it."""
import sys
import tempfile
from pathlib import Path

from qemu.apt import Apt, cache_lock, run

with cache_lock(), tempfile.TemporaryDirectory() as folder:
    apt = Apt("bullseye", run("dpkg", "--print-architecture").strip())
    run("dpkg-deb", "-x", apt.download("cadvisor", Path(folder)), sys.argv[1])

"""Runs the commands of docs/tutorial.md on three hosts, and compares their output with the page's.

The lab's registry stands in for Docker Hub, as its mirror. A comment `<!-- lab: ARGS -->` on the page is what the
reader does by hand, as arguments of deploy/lab.
"""
import pathlib
import re

import pytest

from lib.guides import commands, parse
from lib.lab import ROOT, Lab
from lib.wait import wait_until

PAGE = pathlib.Path(ROOT, "docs", "tutorial.md")
NET = "192.0.2"
TOKEN = "SWMTKN-1-…"
READ_ONLY = re.compile(r"curl |swarm \w+ (ls|ps|services) ")  # these are repeated until the swarm has caught up


@pytest.fixture
def hosts():
    lab = Lab(LAB_NET=NET, LAB_SWARMD_ARGS=f"--registry-mirror http://{NET}.250:5000")
    try:
        lab.run("registry", "start")
        lab.up(3)
        for tag in set(re.findall(r"busybox:([\d.]+)", PAGE.read_text(encoding="utf-8"))):
            lab.image(f"library/busybox:{tag}", f"/etc/version={tag}")
        yield lab
    finally:
        lab.down()


def matches(shown, output):
    """`…` stands for any text within a line, and alone on a line for any number of lines."""
    pattern = "".join(r"(.*\n)*" if line == "…" else re.escape(line).replace("…", ".*") + r"\n" for line in shown)
    return re.fullmatch(pattern, output) is not None


class Reader:
    def __init__(self, lab, home):
        self.lab, self.home, self.token = lab, home, TOKEN

    def run(self, command):
        script = f"cd {self.home}; PATH=/run/lab-bin:$PATH; {command.text.replace(TOKEN, self.token)}"
        output = self.lab.exec(command.host, "bash", "-o", "pipefail", "-c", script, timeout_s=60).stdout
        output = output.replace(" is published at ", " answers at ")  # only a terminal's addresses are tried
        assert matches(command.output, output), f"{command.text}\nprinted:\n{output}"
        if command.output == [TOKEN]:
            self.token = output.strip()
        return True

    def type(self, command):
        if READ_ONLY.match(command.text):
            wait_until(lambda: self.run(command), 40, command.text)
        else:
            self.run(command)


def test_the_tutorial_works_as_written(hosts, tmp_path):
    reader = Reader(hosts, tmp_path)
    typed = 0
    for block in parse(PAGE):
        if block.type == "html_block":
            hosts.run(*re.fullmatch(r"<!-- lab: (.*) -->\n", block.content)[1].split())
        elif block.info == "yaml":
            (tmp_path / "shop.yml").write_text(block.content)
        elif block.info == "console":
            for command in commands(block.content):
                reader.type(command)
                typed += 1
    assert typed == len(re.findall(r"^h\d\$ ", PAGE.read_text(encoding="utf-8"), re.MULTILINE)) > 0

"""The hand-written sections of the API reference agree with its generated list of routes."""
import pathlib
import re

PAGE = (pathlib.Path(__file__).resolve().parents[2] / "docs/reference/api.md").read_text(encoding="utf-8")
LISTED = re.findall(r"^\| \[`(\w+ /swarm\.v1/\S+)`\]", PAGE, re.MULTILINE)
SECTIONS = re.findall(r"^### (\w+ /\S+)\n(.*?)(?=^##|\Z)", PAGE, re.MULTILINE | re.DOTALL)


def test_each_swarm_v1_route_has_one_section_and_each_section_a_route():
    assert LISTED
    assert sorted(route for route, _ in SECTIONS) == sorted(LISTED)


def test_each_section_has_an_example_of_its_route():
    for route, text in SECTIONS:
        path = re.escape(route.split()[1]).replace(r"\{name\}", r"[\w.-]+")
        assert re.search(rf"""api ['"]?{path}(?![\w/-])""", text), route

"""why_failed.py JUNIT_FILE... - names the tests that failed, each with the lines that say why.

`tests/run` ends with this: of a long log, a CI shows the end, and what failed by chance does not
fail again for the asking. The files are ctest's or pytest's; they keep all that a test printed.
"""
import re
import sys
from xml.etree import ElementTree

LINES_MAX = 6  # of one test: the others, too, shall fit on the screen

# How check, pytest and the sanitizers mark a failure.
REASON = re.compile(r":[FE]:|^E |^SUMMARY: |: runtime error: ")


def reason(output):
    """From the first marked line on, for a value that differs may have several; else the end."""
    lines = [line for line in output.splitlines() if line.strip()]
    first = next((i for i, line in enumerate(lines) if REASON.search(line)), None)
    return lines[-LINES_MAX:] if first is None else lines[first:first + LINES_MAX]


def failures(path):
    """The lines to print for the JUnit file at `path`."""
    try:
        cases = list(ElementTree.parse(path).iter("testcase"))
    except (OSError, ElementTree.ParseError) as error:
        yield f"FAILED to read {path}: {error}"
        return
    for case in cases:
        verdict = next((each for each in case if each.tag in ("failure", "error", "skipped")), None)
        if verdict is None:
            continue
        place = case.get("classname")
        yield f"FAILED {case.get('name')}" + (f" in {place}" if place not in (None, "", case.get("name")) else "")
        for line in reason(verdict.text or case.findtext("system-out") or verdict.get("message", "")):
            yield f"    {line}"


if __name__ == "__main__":
    for file in sys.argv[1:]:
        for said in failures(file):
            print(said)

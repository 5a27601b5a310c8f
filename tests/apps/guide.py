"""Runs a page of the manual from top to bottom, and compares what its commands print with what it shows.

tests/apps/README.md lists what a page may contain.
"""
import contextlib
import dataclasses
import difflib
import pathlib
import re
import shlex
import shutil
import time

from lib.guides import commands, parse, saved_name

COMMENT = re.compile(r"<!-- (lab|run|answer|fails|wait)(?:: (.*?))? -->", re.DOTALL)
# The swarm may need a moment to catch up with the command before, so these are repeated until they match.
READ_ONLY = re.compile(r"curl (?!.*(-d|-X|-F|-T|--data))|swarm (\w+ )?(ls|ps|status|logs|inspect|doctor|explain)\b")
CATCH_UP_S, WAIT_S = 20, 240


@dataclasses.dataclass
class File:
    name: str
    text: str


@dataclasses.dataclass
class ByHand:
    words: list[str]  # for deploy/lab


@dataclasses.dataclass
class Typed:
    text: str
    host: str = ""  # empty for the laptop
    shown: list[str] = dataclasses.field(default_factory=lambda: ["…"])
    may_fail: bool = False
    waits: bool = False
    answers: list[str] = dataclasses.field(default_factory=list)


def steps(tokens):
    """Yields what a reader does for these blocks of a page."""
    marks = []  # the comments that apply to the next console block
    for token in tokens:
        if token.type == "html_block":
            for kind, text in COMMENT.findall(token.content):
                if kind == "lab":
                    yield ByHand(shlex.split(text))
                elif kind == "run":
                    yield Typed(text)
                else:
                    marks.append((kind, text))
        elif token.info == "console":
            answers = [text for kind, text in marks if kind == "answer"]
            for command in commands(token.content):
                yield Typed(command.text, command.host, command.output, ("fails", "") in marks, ("wait", "") in marks,
                            answers)
                answers = []
            marks = []
        elif name := saved_name(token):
            yield File(name, token.content)


def squeezed(lines):
    return [" ".join(line.split()) for line in "\n".join(lines).strip("\n").splitlines()]


def pattern_of(line):
    return re.escape(line).replace("…", ".*")


def matches(shown, output):
    """`…` stands for any text within a line, and alone on a line for any number of lines."""
    pattern = "".join(r"(?:.*\n)*" if line == "…" else pattern_of(line) + r"\n" for line in squeezed(shown))
    return re.fullmatch(pattern, "".join(line + "\n" for line in squeezed(output.splitlines()))) is not None


def difference(step, output):
    """A printed line that some line of the page matches is written as the page has it."""
    shown = squeezed(step.shown)

    def as_shown(line):
        return next((known for known in shown if known != "…" and re.fullmatch(pattern_of(known), line)), line)

    lines = difflib.unified_diff(shown, [as_shown(line) for line in squeezed(output.splitlines())],
                                 "the page", "the command", n=100, lineterm="")
    return "\n".join([f"{step.host}$ {step.text}", *lines])


def problem_of(step, done):
    if done.returncode != 0 and not step.may_fail:
        return f"{step.host}$ {step.text}\n{done.stdout}exit code {done.returncode}"
    return "" if matches(step.shown, done.stdout) else difference(step, done.stdout)


def take(reader, step):
    """Returns the command's result, and how it differs from the page."""
    deadline = time.monotonic() + (WAIT_S if step.waits else CATCH_UP_S * bool(READ_ONLY.match(step.text)))
    while (problem := problem_of(step, done := reader.enter(step))) and time.monotonic() < deadline:
        time.sleep(1)
    return reader.log(step.host, step.text, done), problem


def problems(reader, page):
    """Follows the page, and yields each difference from it. It stops at a command that fails."""
    reader.point_names(set(re.findall(r"\b(?:[a-z0-9-]+\.)*example\.(?:com|org|net)\b", page.read_text())))
    for step in steps(parse(page)):
        if isinstance(step, File):
            reader.write(step.name, step.text)
        elif isinstance(step, ByHand):
            reader.by_hand(*step.words)
        else:
            done, problem = take(reader, step)
            if problem:
                print(problem, flush=True)  # pytest reports it only after the last guide
                yield problem
                if done.returncode != 0 and not step.may_fail:
                    return


@contextlib.contextmanager
def project_restored(reader):
    """Afterwards the project has its former files and commits, and the reader has a new shell."""
    copy = pathlib.Path(reader.home, "project-before")
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(reader.project, copy, symlinks=True)
    try:
        yield
    finally:
        reader.close_shell()
        shutil.rmtree(reader.project)
        copy.rename(reader.project)

"""Finds functions and conditions in C that clang-format has laid out, which makes a parser unnecessary."""
import re
from typing import NamedTuple

COMMENT_OR_LITERAL = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|\'(?:\\.|[^\'\\])*\'', re.S)
DIRECTIVE = re.compile(r"^#(?:.*\\\n)*.*", re.M)
# From the name in a definition's first line to the brace that closes the body, both braces in the first column.
FUNCTION = re.compile(r"^(?=\w)[^\n;{}=]*?\b(\w+)\([^;{}]*\)\s*\n\{\n.*?^\}", re.M | re.S)


class Function(NamedTuple):
    name: str
    lines: range


class Condition(NamedTuple):
    start: int  # offsets of the text between the parentheses of an `if`
    end: int
    line: int
    function: str


def _blank(found: re.Match[str]) -> str:
    return re.sub(r"[^\n]", " ", found.group())


def code_of(text: str) -> str:
    """`text` with spaces in place of comments, literals and directives; offsets and lines stay."""
    return DIRECTIVE.sub(_blank, COMMENT_OR_LITERAL.sub(_blank, text))


def line_at(text: str, offset: int) -> int:
    return text.count("\n", 0, offset) + 1


def functions(text: str) -> list[Function]:
    return [Function(found.group(1), range(line_at(text, found.start()), line_at(text, found.end()) + 1))
            for found in FUNCTION.finditer(code_of(text))]


def conditions(text: str) -> list[Condition]:
    code = code_of(text)
    found = []
    for function in FUNCTION.finditer(code):
        for keyword in re.compile(r"\bif \(").finditer(code, function.start(), function.end()):
            end, depth = keyword.end(), 1
            while depth > 0:
                depth += {"(": 1, ")": -1}.get(code[end], 0)
                end += 1
            found.append(Condition(keyword.end(), end - 1, line_at(text, keyword.start()), function.group(1)))
    return found

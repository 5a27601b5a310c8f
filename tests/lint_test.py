"""tests/lint selects new files only, and each of its tools reports a fault."""
import importlib.machinery
import pathlib
import subprocess
import types

import pytest

lint = types.ModuleType("lint")
lint.__file__ = str(pathlib.Path(__file__).with_name("lint"))
importlib.machinery.SourceFileLoader("lint", lint.__file__).exec_module(lint)


def test_old_files_are_exempt_also_when_changed_or_moved(tmp_path):
    def git(*args):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.test", *args],
                       cwd=tmp_path, check=True, capture_output=True)

    git("init")
    (tmp_path / "changed.c").write_text("int a;\n")
    (tmp_path / "moved.c").write_text("int b;\n" * 20)
    git("add", ".")
    git("commit", "-m", "release")
    (tmp_path / "changed.c").write_text("int c;\n")
    git("mv", "moved.c", "elsewhere.c")
    (tmp_path / "added.c").write_text("long d;\n")
    git("add", ".")
    (tmp_path / "untracked.py").write_text("")
    assert lint.new_files(tmp_path, "HEAD") == ["added.c", "untracked.py"]


@pytest.mark.parametrize("path, text, finding", [
    ("a.c", "int f(void) { int *p = 0; return *p; }\n", "NullDereference"),
    ("tests/a.py", "import os\n", "F401"),
    ("script", "#!/usr/bin/python3\ndef f(x):\n    return x\n", "no-untyped-def"),
    ("tests/a.js", "const unused = 1;\n", "no-unused-vars"),
    ("a.ts", "export const n: number = 'one';\n", "TS2322"),
    ("tests/untyped.py", "def f(x):\n    return x\n", None),
])
def test_each_tool_reports_its_kind_of_fault(tmp_path, path, text, finding):
    (tmp_path / "tests").mkdir()
    (tmp_path / path).write_text(text)
    output = "".join(lint.findings(tmp_path, [path]))
    assert finding in output if finding else output == ""

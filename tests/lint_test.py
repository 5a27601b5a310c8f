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


def test_each_of_many_c_files_is_checked_after_others_have_failed(tmp_path):
    faults = {"unix.Malloc": "#include <stdlib.h>\nvoid f(void) { void *p = malloc(1); free(p); free(p); }\n",
              "NullDereference": "int f(void) { int *p = 0; return *p; }\n",
              "branch-clone": "int f(int a) { if (a) return 1; else return 1; }\n",
              "clang-diagnostic-error": "int f(void) { return unknown; }\n"}
    expected = {f"{finding}-{n}.c": finding for finding in faults for n in range(5)}
    for path, finding in expected.items():
        (tmp_path / path).write_text(faults[finding])
    lines = "\n".join(lint.findings(tmp_path, list(expected))).splitlines()
    for path, finding in expected.items():
        assert any(f"{path}:" in line and finding in line.rpartition("[")[2] for line in lines), path

"""What tests/circles finds in small programs that are compiled here. Run by `tests/run tidy`."""
import json
import pathlib
import runpy
import subprocess

import pytest

circles = runpy.run_path(str(pathlib.Path(__file__).parent / "circles"))

# Source file -> the function that it defines, then those that it calls.
LAYERED = {"common/mem.c": "mem", "cli/base/app.c": "app mem", "cli/service/create.c": "create app mem"}
CYCLE = {**LAYERED, "cli/base/summary.c": "summary create"}


def build(root, sources):
    (root / "build").mkdir()
    entries = []
    for number, (path, functions) in enumerate(sources.items()):
        defined, *called = functions.split()
        source = root / path
        source.parent.mkdir(parents=True, exist_ok=True)
        source.write_text(f"void {defined}(void) {{ {''.join(f'void {name}(void); {name}();' for name in called)} }}")
        command = ["cc", "-o", f"{number}.o", "-c", str(source)]
        subprocess.run(command, cwd=root / "build", check=True)
        entries.append({"file": str(source), "directory": str(root / "build"), "command": " ".join(command)})
    (root / "build/compile_commands.json").write_text(json.dumps(entries))


@pytest.fixture
def run(tmp_path, capsys):
    def exit_code_and_output(*args):
        code = circles["main"](list(args), lambda: circles["references"](circles["object_files"](tmp_path)))
        return code, capsys.readouterr().out
    return exit_code_and_output


def test_layers_have_no_cycle(tmp_path, run):
    build(tmp_path, LAYERED)
    assert run() == (0, "circles: 0\n")
    assert "cli/service -> common (1): create.c: mem" in run("--edges", "cli")[1]


def test_a_cycle_between_folders_is_shown_with_its_references(tmp_path, run):
    build(tmp_path, CYCLE)
    assert run() == (1, "a cycle of 2: cli/base, cli/service\n"
                        "    cli/base -> cli/service (1): summary.c: create\n"
                        "    cli/service -> cli/base (1): create.c: app\n"
                        "circles: 1\n")
    assert run("--files", "cli") == (0, "circles: 0\n")


def test_a_cycle_between_files_of_one_folder_is_shown_only_on_request(tmp_path, run):
    build(tmp_path, {"cli/a.c": "a b", "cli/b.c": "b c", "cli/c.c": "c a", "cli/d.c": "d a"})
    assert run() == (0, "circles: 0\n")
    code, out = run("--files", "cli")
    assert code == 1 and out.startswith("a cycle of 3: cli/a.c, cli/b.c, cli/c.c\n")


def test_a_name_that_two_programs_define_does_not_link_them(tmp_path, run):
    build(tmp_path, {"agent/a.c": "a b", "agent/own/b.c": "b", "manager/b.c": "b a", "manager/own/a.c": "a"})
    assert run() == (0, "circles: 0\n")


def test_the_object_file_of_a_deleted_source_is_ignored(tmp_path, run):
    build(tmp_path, CYCLE)
    (tmp_path / "cli/base/summary.c").unlink()
    assert run() == (0, "circles: 0\n")


def test_a_missing_build_is_an_error(run):
    with pytest.raises(circles["NotBuilt"]):
        run()

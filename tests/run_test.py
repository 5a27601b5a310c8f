"""Which tests tests/run chooses, and what it says of those that a machine cannot run."""
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

TESTS = pathlib.Path(__file__).resolve().parent
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(small NONE)
enable_testing()
add_custom_target(unit_and_sim)
add_custom_target(bench_counted_server)
add_custom_target(counted_load COMMAND sh -c "test ! -e ../broken" VERBATIM)
foreach(folder agent cli manager)
  add_subdirectory(${folder})
endforeach()
function(test name program)
  add_test(${name} ${program})
  set_tests_properties(${name} PROPERTIES LABELS "${ARGN}")
endfunction()
test(a true unit)
test(b false unit privileged slow)
test(e true unit large slow)
test(c true sim)
test(d false sim slow)
"""


@pytest.fixture
def run(tmp_path):
    """Runs the script in a small project, on a machine that can neither install nor boot a lab."""
    files = {"CMakeLists.txt": PROJECT, "deploy/install-deps": "exit 3", "deploy/lab": "exit 1",
             "tests/docs/test_a.py": "def test_a(): assert True", "tests/e2e/quick.txt": "",
             **{f"{folder}/CMakeLists.txt": "" for folder in ("agent", "cli", "manager", "tests/lib")}}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    for name in ("run", "lib/why_failed.py"):
        shutil.copy(TESTS / name, tmp_path / "tests" / name)
    return lambda *args, **env: subprocess.run([tmp_path / "tests/run", *args], env={"PATH": os.environ["PATH"], **env},
                                               capture_output=True, text=True, check=False)


def test_it_runs_what_it_can_and_names_the_rest_on_one_screen(run):
    done = run()
    assert done.returncode == 0 and done.stdout.endswith("\n4 passed, 0 failed\n"), done
    assert len(done.stdout.splitlines()) <= 24
    for what in ("installing", "1 files of unit tests", "the tests of e2e"):
        assert f"left out: {what}" in done.stdout


def test_the_quick_run_and_the_rest_have_each_unit_test_once(run, tmp_path):
    def ran(*args):
        run(*args)
        return re.findall(r"Test #\d+: (\w)", (tmp_path / "build/test-logs/unit.log").read_text())

    assert (ran(), ran("--rest"), sorted(ran("unit"))) == (["a"], ["e"], ["a", "e"])


def test_what_was_asked_for_cannot_be_left_out(run):
    assert run("e2e").returncode == 1
    assert run(SWARM_TEST_EVERY_PART="1").returncode == 1


def test_no_test_runs_on_the_programs_of_an_earlier_build(run, tmp_path):
    (tmp_path / "broken").touch()
    assert run().stdout.endswith("\n0 passed, 1 failed\n")


def test_the_slice_is_named_and_counted(run, tmp_path):
    (tmp_path / "tests/rotation").mkdir()
    shutil.copy(TESTS / "rotation/rotation", tmp_path / "tests/rotation")
    (tmp_path / "tests/rotation/tests.txt").write_text("passed 100 tests/e2e/test_b.py\n")
    (tmp_path / "tests/e2e/test_b.py").write_text("def test_b(): pass\ndef test_c(): assert False")
    script = tmp_path / "tests/run"
    script.write_text(script.read_text().replace("no_lab=$(why_no_lab)", "no_lab="))  # these tests boot none
    done = run("slice", SWARM_TEST_SLICE="word")
    assert "SWARM_TEST_SLICE=word" in done.stdout and done.stdout.endswith("\n2 passed, 1 failed\n"), done
    late = run("slice", SWARM_TEST_DEADLINE="1")
    assert late.returncode == 0 and "\nleft out: 1 of the slice" in late.stdout.split("== in all")[1], late


def test_the_quick_run_and_the_rest_have_each_end_to_end_test_once():
    def collect(selection, paths):
        done = subprocess.run([sys.executable, "-m", "pytest", "--collect-only", "-q", *paths], cwd=TESTS / "e2e",
                              env={**os.environ, "SWARM_TEST_SELECTION": selection}, capture_output=True, text=True,
                              check=True)
        return [line for line in done.stdout.splitlines() if "::" in line]

    quick = re.findall(r"^\w\S+", (TESTS / "e2e/quick.txt").read_text(), re.M)
    files = {name.split("::")[0] for name in quick}
    assert sorted(collect("quick", quick) + collect("rest", files)) == sorted(collect("full", files))

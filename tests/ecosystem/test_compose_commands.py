"""The everyday commands of Compose 2 and 5, in the order of a working day. See compose/commands."""
import json

import pytest

from lib.wait import wait_until
from programs import COMPOSE, PATIENCE_S, Project, start_hosts


@pytest.fixture(scope="module")
def image(lab):
    return start_hosts(lab)


@pytest.fixture(scope="module", params=COMPOSE, ids="compose{}".format)
def project(request, lab, image, tmp_path_factory):
    made = Project(request.param, "commands", lab, tmp_path_factory.mktemp("project"), IMAGE=image)
    made("pull")
    made("up", "--wait")
    return made


def test_the_project_is_listed(project):
    [web] = project.rows("ps")
    assert (web["State"], web["Health"]) == ("running", "healthy") and "0.0.0.0:8080->80/tcp" in web["Ports"]
    [listed] = json.loads(project("ls", "--format", "json"))
    assert (listed["Name"], listed["Status"]) == ("commands", "running(1)")
    assert "/box" in project("images")
    assert "httpd" in project("top")
    assert "serving from the image" in project("logs", "--timestamps", "--tail", 5)
    assert int(project.rows("stats", "--no-stream")[0]["PIDs"]) >= 2


def test_commands_run_and_files_are_copied(project):
    script = "echo $A; cat; exit 4"
    assert project("exec", "-T", "-e", "A=b", "web", "sh", "-c", script, stdin="in", status=4) == "b\nin"
    (project.home / "page").write_text("edited")
    project("cp", "page", "web:/www/index.html")
    project("cp", "web:/www/index.html", "copy")
    assert (project.home / "copy").read_text() == "edited"
    assert project("run", "--rm", "check", status=3) == "edited"


def test_a_changed_service_is_recreated_with_its_anonymous_volume(project):
    before = project.ids("web")
    project.env["VERSION"] = "2"
    project("up", "--detach")
    assert project.ids("web") != before
    assert project.sh("web", "echo $VERSION; cat /www/index.html") == "2 edited"


def test_it_is_paused_stopped_and_started(project):
    for command, state in (("pause", "paused"), ("unpause", "running"), ("kill", "exited"), ("start", "running")):
        project(command)
        wait_until(lambda s=state: project.inspect("web")["State"]["Status"] == s, PATIENCE_S,
                   f"{state} after {command}")


def test_an_attached_up_gives_the_output_and_the_exit_code_of_a_test(project):
    assert "edited" in project("--profile", "test", "up", "--exit-code-from", "check", status=3)
    assert project.inspect("web")["State"]["Status"] == "exited"
    project("rm", "--force", "check")


def test_down_leaves_nothing(project):
    project.assert_down_leaves_nothing()

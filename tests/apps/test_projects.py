"""Redmine and a Django project, deployed with `swarm deploy`, take uploads through the steps. Each pair is a test."""
import pathlib
import shutil

import pytest

import project_images
from lib.lab import ROOT, Lab, take_down_orphans
from lib.wait import wait_until
from projects import PROJECTS, RECOVERY_S, Project
from stacks import HOSTS, each
from visitors import Lost, longest_outage_s, on_the_lan


def deploy_code(_lab, projects):
    each(projects, lambda project: project.new_code())


def deploy_image(_lab, projects):
    each(projects, lambda project: project.new_image())


def crash(lab, projects):
    """Every task gets SIGKILL, also those of the worker and the databases."""
    def kill_tasks(project):
        tasks = project.tasks()
        for task in tasks:
            lab.exec(project.host_of(task), "sh", "-c", f"kill -KILL {task['Status']['ContainerStatus']['PID']}")
        killed = {task["Status"]["ContainerStatus"]["PID"] for task in tasks}
        wait_until(lambda: not killed & {task["Status"]["ContainerStatus"]["PID"] for task in project.tasks()}, 30,
                   "the swarm has noticed each crash", 0.5)

    each(projects, kill_tasks)


def hosts_of_uploads(projects):
    return sorted({project.host_of_uploads() for project in projects if project.error is None})


def drain(lab, projects):
    for host in hosts_of_uploads(projects):
        lab.swarm("h1", "node", "update", "--availability", "drain", "--wait", host, timeout_s=180)
        each(projects, Project.wait_until_whole)
        assert not lab.swarm(host, "ps", "-q").stdout, f"{host} still runs tasks"
        lab.swarm("h1", "node", "update", "--availability", "active", host)


def reboot(lab, projects):
    """The host stays off until the standbys have taken over, with every upload."""
    def serves_every_upload(project):
        project.wait_until_whole()
        assert project.host_of_uploads() != host
        assert not project.lost_uploads()

    for host in hosts_of_uploads(projects):
        each(projects, Project.wait_for_standbys)
        for project in projects:
            project.site.rebooting, project.manager = host, next(other for other in HOSTS if other != host)
        lab.exec(host, "/run/lab-bin/swarmd", "--shutdown", timeout_s=180)
        lab.kill(host)
        each(projects, serves_every_upload)
        lab.restart(host)
        wait_until(lambda: lab.exec(host, "curl", "-fsS", "http://127.0.0.1/.well-known/swarm-health"), RECOVERY_S,
                   f"{host} serves the routes again", 1)
        for project in projects:
            project.site.rebooting = None


STEPS = {step.__name__: step for step in (deploy_code, deploy_image, crash, drain, reboot)}


@pytest.fixture(scope="module")
def lab():
    project_images.programs_layer()
    take_down_orphans()
    made = Lab()
    try:
        made.run("registry", "start")
        made.up(len(HOSTS))
        project_images.push_all(made)
        made.form_cluster(HOSTS)
        with on_the_lan(made):
            yield made
    finally:
        made.down()


@pytest.fixture(scope="module")
def projects(lab, request):
    """Those that the selected tests need."""
    names = dict.fromkeys(item.callspec.params["name"] for item in request.session.items
                          if item.module is request.module)
    made = {name: PROJECTS[name](lab) for name in names}
    each(made.values(), lambda project: project.start())
    each(made.values(), Project.wait_until_whole)
    yield made
    logs = pathlib.Path(ROOT, "build/test-logs/apps/projects")
    logs.mkdir(parents=True, exist_ok=True)
    for host in HOSTS:
        shutil.copy(f"{lab.dir}/{host}/daemon.log", logs / f"{host}.log")
    for project in made.values():
        project.stop(logs)


@pytest.fixture(scope="module", params=STEPS)
def step(lab, projects, request):
    """Takes the step. Gives its name, and for each project the visits since the last step and the lost uploads."""
    results = {}

    def measure(project):
        project.wait_until_whole()
        lost = project.lost_uploads()
        results[project.name] = project.visitors.take_new_visits(), lost

    STEPS[request.param](lab, projects.values())
    each(projects.values(), measure)
    return request.param, results


@pytest.mark.parametrize("name", PROJECTS)
def test_no_upload_is_lost(projects, step, name, capsys):
    project, (step_name, results) = projects[name], step
    if project.error is not None:
        pytest.fail(f"{name} has not recovered from this step or an earlier one: {project.error}", pytrace=False)
    visits, lost = results[name]
    errors = [visit.error for visit in visits if visit.error]
    with capsys.disabled():
        print(f"\n{step_name:13}{name:8}{len(errors):4} of {len(visits):4} visits failed, for at most "
              f"{longest_outage_s(visits):4.1f} s in a row; {len(lost)} of {len(project.visitors.uploads)} uploads "
              "lost ", end="", flush=True)

    assert not lost
    assert not [error for error in errors if isinstance(error, Lost)]
    assert not (errors if step_name.startswith("deploy") else [])

"""A stack that `swarm deploy` has made is never deployed by the rules of a stack file, which would open its ports."""
import base64
import json

import pytest

from lib.projects import DATABASE, ProjectFolder


@pytest.fixture(scope="module")
def image(lab):
    lab.run("registry", "start")
    lab.up(1)
    lab.form_cluster(managers=("h1",))
    return lab.image("box:v1")


def test_no_other_command_deploys_a_projects_file(lab, image, tmp_path):
    shop = ProjectFolder(lab, tmp_path, "shop", image)
    shop.swarm("stack", "plan", "-c", "compose.yaml", "-o", "early.json", "shop")
    shop.swarm("deploy", "--detach")
    shop.assert_refuses_stack_files()
    assert "is a Compose project" in shop.swarm("stack", "apply", "early.json", code=2).stderr
    upload = {"Command": "plan", "Files": {"compose.yml": base64.b64encode(shop.file.read_bytes()).decode()}}
    assert "is a Compose project" in lab.api("h1").post("/swarm.v1/stacks/shop/command", upload).text
    assert "is a Compose project" in shop.docker("service", "update", "-d", "--label-rm", "swarm.project", "shop_db",
                                                 code=1).stderr
    shop.assert_takes_updates()
    shop.docker("service", "create", "-d", "--replicas=0", "--label", "com.docker.stack.namespace=shop", image)
    assert shop.published() == []


def test_a_stack_becomes_a_project_and_a_label_makes_it_a_plain_stack_again(lab, image, tmp_path):
    blog = ProjectFolder(lab, tmp_path, "blog", image)
    blog.swarm("stack", "deploy", "--detach", "-c", "compose.yaml", "blog")
    assert "becomes a Compose project" in blog.swarm("deploy", "--detach").stderr
    assert "becomes" not in blog.swarm("deploy", "--detach").stderr
    blog.assert_refuses_stack_files()

    blog.swarm("stack", "rollback", "--detach", "blog@1")
    blog.docker("stack", "deploy", "-c", "compose.yaml", "blog")
    blog.swarm("deploy", "--detach")
    plain = {"services": {"db": {"deploy": {"labels": {"swarm.project": "false"}}}}}
    (tmp_path / "plain.yaml").write_text(json.dumps(plain))
    blog.swarm("stack", "deploy", "--detach", "-c", "compose.yaml", "-c", "plain.yaml", "blog")
    blog.swarm("stack", "deploy", "--detach", "-c", "compose.yaml", "blog")
    assert blog.published() == [DATABASE]

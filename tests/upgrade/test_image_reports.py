"""A leader of version 0.2 knows the images of a node that was upgraded before it."""
import os

from lib.programs import BUILT
from lib.wait import wait_until
from test_from_release import import_image


def holders(lab):
    images = lab.api("h1").get("/swarm.v1/images").json
    return [node["Hostname"] for image in images if "box:1" in image["RepoTags"] for node in image["Nodes"]]


def test_an_old_leader_lists_the_image_of_an_upgraded_worker(lab):
    lab.use_programs(os.environ["LAST_RELEASE_BIN"])
    lab.up(2)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    lab.use_programs(BUILT)
    lab.daemon("h2", "restart")
    import_image(lab, "h2")
    wait_until(lambda: holders(lab) == ["h2"], 20, "h1 knows that h2 has the image")

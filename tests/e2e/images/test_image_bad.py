"""Services of images that are missing, cut short, altered or hostile: each says what is wrong with its."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "..", "lib"))
from image_tools import Image, tar  # noqa: E402  pylint: disable=wrong-import-position

from lib.registry import push  # noqa: E402  pylint: disable=wrong-import-position


def truncate(path):
    os.truncate(path, os.stat(path).st_size // 2)


def flip(path):
    with open(path, "r+b") as f:
        f.seek(20)
        byte = f.read(1)
        f.seek(20)
        f.write(bytes([byte[0] ^ 1]))


def test_bad_images_say_what_is_wrong_with_them(boxes):
    lab = boxes.lab
    honest = tar(("bin/x", os.urandom(3000)))
    config = {"Cmd": ["/bin/x"]}
    lacking = boxes.image.rsplit("/", 1)[0] + "/ghost:v1"
    images = {"ghost": lacking,
              "half": push(lab, Image(honest, config=config), "half", truncate),
              "flipped": push(lab, Image(tar(("bin/x", os.urandom(3000))), config=config), "flipped", flip),
              "hostile": push(lab, Image(tar(("../../../evil", "out")), config=config), "hostile")}
    for name, reference in images.items():
        boxes.create("img-" + name, Image=reference)
    for name in images:
        status = boxes.wait_over("img-" + name, timeout_s=30)["Status"]
        assert status["State"] == "rejected", (name, status)
        words = {"ghost": "manifest unknown", "half": "", "flipped": "digest", "hostile": "evil"}[name]
        assert status["Err"].startswith(f"No such image: {images[name]}: "), (name, status)
        assert words in status["Err"], (name, status)
        print(name, status["Err"])
        boxes.remove("img-" + name)
    assert not os.path.exists(f"{lab.dir}/h1/evil") and not os.path.exists(f"{lab.dir}/h1/data/evil")

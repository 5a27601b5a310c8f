"""An encrypted network where the kernels cannot carry one: refused in words, and nothing runs in clear.
Where they can, tests/vm has the stories."""
from lib.services import tasks_of
from lib.wait import wait_until


def has_esp(lab):
    """Does the kernel take an ESP state?"""
    state = "src 127.0.0.1 dst 127.0.0.1 proto esp spi 0x300 mode transport".split()
    added = lab.exec("h1", "ip", "xfrm", "state", "add", *state, "aead", "rfc4106(gcm(aes))", "0x" + "11" * 36, 128,
                     check=False)
    if added.returncode == 0:
        lab.exec("h1", "ip", "xfrm", "state", "delete", *state[:8])
    return added.returncode == 0


def test_a_task_waits_with_words_for_a_node_that_can_encrypt(lab):
    lab.run("registry", "start")
    lab.up(2)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    image = lab.image("box:v1")
    lab.swarm("h1", "network", "create", "-d", "overlay", "--opt", "encrypted", "secret")
    lab.swarm("h1", "service", "create", "-d", "--name", "web", "--network", "secret", image, "sleep", "100000")
    words = "no suitable node (2 nodes cannot carry encrypted networks: their kernels have no ESP)"

    def outcome():
        task = tasks_of(lab, "h1", "web")[0]["Status"]
        return task["State"] == "running" if has_esp(lab) else task.get("Err") == words and task["State"] == "pending"
    wait_until(outcome, 30, "the task runs, or says why not")
    if not has_esp(lab):
        said = lab.swarm("h1", "service", "explain", "web")
        assert "cannot carry encrypted networks: its kernel has no ESP" in getattr(said, "stdout", said)

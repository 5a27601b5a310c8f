"""py_stories.py STORY IMAGE - what scripts do with docker-py, run on a host of the lab against the swarm
that $DOCKER_HOST names. Fails by an exception."""
import os
import sys

import docker

PY_STORIES = os.path.abspath(__file__)


def says(word):
    return ["sh", "-c", f"trap 'echo {word} ends; exit' TERM; echo {word} begins; sleep 1000 & wait"]


def running(service):
    return [t for t in service.tasks({"desired-state": "running"}) if t["Status"]["State"] == "running"]


def log_of(service):
    return b"".join(service.logs(stdout=True)).decode()


def deploy(client, image):
    """A stack is objects with its label. docker-py 5 has no word for a rollback: it sends the former spec."""
    def await_version(word):
        wait_until(lambda: [t["Spec"]["ContainerSpec"]["Command"] for t in running(service)] == [says(word)] * 2, 60,
                   f"two tasks say {word}")

    def update(**changes):
        """The swarm, too, writes to a service: an update may come out of sequence."""
        wait_until(lambda: service.reload() or service.update(**changes), 30)

    labels = {"com.docker.stack.namespace": "py"}
    network = client.networks.create("py_default", driver="overlay", labels=labels)
    secret = client.secrets.create(name="py_key", data=b"hush", labels=labels)
    service = client.services.create(
        image, says("one"), name="py_web", labels=labels, networks=[network.id],
        secrets=[docker.types.SecretReference(secret.id, "py_key")], mode=docker.types.ServiceMode("replicated", 2),
        update_config=docker.types.UpdateConfig(parallelism=0, monitor=10**8))
    await_version("one")
    update(command=says("two"))
    await_version("two")
    service.reload()
    update(command=service.attrs["PreviousSpec"]["TaskTemplate"]["ContainerSpec"]["Command"])
    await_version("one")
    assert client.services.list(filters={"label": "com.docker.stack.namespace=py"}) == [service]
    for made in (service, secret, network):
        wait_until(lambda m=made: m.remove() or True, 30)


def drain(client, image):
    def make(availability):
        wait_until(lambda: node.reload() or node.update({**node.attrs["Spec"], "Availability": availability}), 30)

    service = client.services.create(image, says("it"), name="moves")
    task, = wait_until(lambda: running(service), 60)
    wait_until(lambda: log_of(service) == "it begins\n", 30)
    node = client.nodes.get(task["NodeID"])
    events = client.events(decode=True, filters={"type": "node"})
    make("drain")
    next(e for e in events if e["Actor"]["Attributes"].get("availability.new") == "drain")
    wait_until(lambda: [t["NodeID"] != node.id for t in running(service)] == [True], 60, "it runs elsewhere")
    wait_until(lambda: sorted(log_of(service).splitlines()) == ["it begins", "it begins", "it ends"], 30)
    make("active")
    service.remove()


if __name__ == "__main__":
    from wait import wait_until
    {"deploy": deploy, "drain": drain}[sys.argv[1]](docker.from_env(version="auto", use_ssh_client=True), sys.argv[2])

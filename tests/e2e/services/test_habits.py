"""What scripts and tools do to a Docker swarm's hosts: backups, a nightly prune, fixed addresses, a new name."""
import pytest

from lib.standalone import Docker
from lib.wait import wait_until

WRITER = "trap 'exit 0' TERM; echo run >>/data/runs; sleep 999 & wait"


@pytest.fixture(scope="module")
def hosts(lab):
    lab.run("registry", "start")
    lab.up(2)
    lab.form_cluster(managers=("h1",), workers=("h2",))
    image = lab.image("box:v1", "/www/index.html=hello")
    return Docker(lab, "h1", image), Docker(lab, "h2", image)


def containers(host, service, *options):
    return host("ps", "-q", "--filter", f"label=com.docker.swarm.service.name={service}", *options).split()


def create(hosts, name, script, *options):
    """A service on the worker."""
    hosts[0]("service", "create", "-d", "--name", name, "--constraint", "node.role==worker", "--dns", "127.0.0.1",
             *options, "--entrypoint", "sh", hosts[0].image, "-c", script)


def writer(hosts, service, runs):
    """The one container of the service, once WRITER has begun so many times."""
    def found():
        ids = containers(hosts[1], service)
        written = hosts[1].attempt("exec", ids[0], "cat", "/data/runs").stdout.split() if len(ids) == 1 else []
        return ids[0] if len(written) == runs else None
    return wait_until(found, 30, f"run {runs} of {service}")


@pytest.mark.parametrize("name, options, verb", [
    ("failure", ("--restart-condition", "on-failure", "--mount", "src=failure,dst=/data"), "stop"),
    ("never", ("--restart-condition", "none", "--mode", "global", "--mount", "dst=/data"), "kill"),
    ("hourly", ("--restart-delay", "1h", "--mount", "dst=/data"), "stop"),
])
def test_a_stopped_task_is_started_again_once_with_its_data(hosts, name, options, verb):
    h1, h2 = hosts
    create(hosts, name, WRITER, *options)
    first = writer(hosts, name, 1)
    h2(verb, first)
    h2("start", first)
    second = writer(hosts, name, 2)
    h2("start", first)
    assert containers(h2, name) == [second]
    h2("restart", second)
    assert writer(hosts, name, 3) != second
    h1("service", "rm", name)


def test_a_paused_task_stays_and_a_forced_update_replaces_a_stopped_one(hosts):
    h1, h2 = hosts
    create(hosts, "db", WRITER, "--mount", "src=db,dst=/data", "--restart-condition", "on-failure",
           "--health-cmd", "true", "--health-interval", "100ms")
    task = writer(hosts, "db", 1)
    wait_until(lambda: h2.state(task)["Health"]["Status"] == "healthy", 30, "it is healthy")
    h2("pause", task)
    assert h2.state(task)["Paused"] and "try unpause" in h2.refusal("start", task)
    h2("unpause", task)
    assert writer(hosts, "db", 1) == task
    h2("stop", task)
    h1("service", "update", "-d", "--force", "db")
    writer(hosts, "db", 2)
    h1("service", "rm", "db")


def test_a_job_is_not_started_again_and_a_prune_removes_its_container_but_not_its_data(hosts):
    h1, h2 = hosts
    create(hosts, "job", "echo data >/kept/file", "--mode", "replicated-job", "--mount", "dst=/kept")
    create(hosts, "stays", "exec sleep 999", "--init")
    ended, = wait_until(lambda: containers(h2, "job", "--filter", "status=exited"), 30, "the job has ended")
    running = wait_until(lambda: containers(h2, "stays"), 30, "the service runs")
    volume = h2.inspect(ended)["Mounts"][0]["Name"]
    assert "belongs to a job" in h2.refusal("start", ended)
    assert ended in h2("system", "prune", "-f")
    assert containers(h2, "job", "-a") == [] and containers(h2, "stays") == running
    assert h2.once("cat /kept/file", "--network", "none", "-v", f"{volume}:/kept") == "data"
    wait_until(lambda: "Complete" in h1("service", "ps", "job"), 30, "the task is still in the history")
    h1("service", "logs", "job")
    h1("service", "rm", "job", "stays")


def test_a_prune_keeps_what_each_task_of_a_slot_has_written(hosts):
    h1, h2 = hosts
    create(hosts, "twice", "echo data >/kept/file", "--restart-condition", "none", "--mount", "dst=/kept")

    def ended():
        return containers(h2, "twice", "--filter", "status=exited")

    wait_until(ended, 30, "the first task has ended")
    h1("service", "update", "-d", "--force", "twice")
    wait_until(lambda: len(ended()) == 2, 30, "the second task has ended")
    volumes = {h2.inspect(one)["Mounts"][0]["Name"] for one in ended()}
    h2("container", "prune", "-f")
    assert not ended() and len(volumes & set(h2("volume", "ls", "-q").split())) == 2
    h1("service", "rm", "twice")


def test_ports_that_are_no_range_count_towards_the_size_of_a_spec(hosts):
    ports = [{"Protocol": "udp", "TargetPort": n, "PublishedPort": n, "PublishMode": "ingress"}
             for n in range(10000, 26000, 2)]
    answer = hosts[0].lab.api("h1").post("/services/create", {
        "Name": "large", "Mode": {"Replicated": {"Replicas": 0}}, "EndpointSpec": {"Ports": ports},
        "TaskTemplate": {"ContainerSpec": {"Image": hosts[0].image}}})
    assert answer.status == 413, answer


def test_containers_reach_the_host_at_dockers_address_until_a_network_has_it(hosts):
    h1, h2 = hosts
    lab = h1.lab

    def has_alias():
        return "172.18.0.1" in lab.exec("h2", "ip", "route", "show", "table", "local").stdout

    def answers_h1(address):
        return lab.exec("h1", "busybox", "nc", "-w", 1, address, 9323, "-e", "true", check=False).returncode == 0

    h2.start("exporter", "exec httpd -f -p 9323 -h /www", "--network", "host")
    h1("service", "create", "-d", "--name", "web", "-p", "8080:80", "--init", "--entrypoint", "sh", h1.image,
       "-c", "exec httpd -f -p 80 -h /www")
    h2.start("client", "exec sleep 999", "--dns", "127.0.0.1")
    for where in ("172.17.0.1:9323", "172.18.0.1:9323", "172.18.0.1:8080"):
        wait_until(lambda where=where: h2.fetch("client", where) == "hello", 30, f"{where} answers")

    lab.exec("h1", "ip", "route", "add", "172.18.0.1", "via", lab.ip("h2"))
    wait_until(lambda: "172.18.0.1 dev swarm0" not in lab.exec("h1", "ip", "route", "show", "table", "local").stdout,
               10, "h1 follows its new route")
    assert answers_h1(lab.ip("h2")) and not answers_h1("172.18.0.1")
    lab.exec("h1", "ip", "route", "del", "172.18.0.1")

    lab.exec("h2", "ip", "route", "add", "172.18.5.0/24", "via", lab.ip("h1"))
    wait_until(lambda: not has_alias(), 10, "the address is left to the other network")
    lab.exec("h2", "ip", "route", "del", "172.18.5.0/24")
    wait_until(has_alias, 10, "the address is free again")
    h1("service", "rm", "web")
    h2.remove_all()


@pytest.mark.long
@pytest.mark.parametrize("mode", ["ingress", "host"])
def test_ten_thousand_ports_carry_traffic(hosts, mode):
    h1, h2 = hosts

    def swarm(*args):
        return h1.lab.swarm("h1", *args).stdout

    def fetch(port):
        return h1.lab.exec("h1", "sh", "-c", f"timeout 2 busybox wget -qO- http://{h1.lab.ip('h2')}:{port}/",
                           check=False).stdout.strip()

    swarm("service", "create", "-d", "--name", mode, "--constraint", "node.role==worker", "--init", "--publish",
          f"published=10000-20000,target=10000-20000,mode={mode}", "--entrypoint", "sh", h1.image, "-c",
          "httpd -p 10000 -h /www; exec httpd -f -p 20000 -h /www")
    wait_until(lambda: fetch(10000) == fetch(20000) == "hello", 60, "both ends of the range answer")
    swarm("service", "update", "-d", "--publish-rm", "10000-10999", mode)
    assert h1("service", "inspect", "--format", "{{len .Spec.EndpointSpec.Ports}}", mode) == "9001"
    wait_until(lambda: (fetch(10000), fetch(20000)) == ("", "hello"), 60, "the rest of the range answers")
    assert ("*:11000-20000->11000-20000/tcp" in swarm("service", "ls")) == (mode == "ingress")
    h1("service", "rm", mode)
    wait_until(lambda: not containers(h2, mode, "-a"), 60, "its ports are free")


def test_a_renamed_host_has_its_new_name_everywhere(hosts):
    h1, h2 = hosts
    h1.lab.exec("h2", "hostname", "web-01")
    wait_until(lambda: "web-01" in h1("node", "ls", "--format", "{{.Hostname}}").split(), 30, "the node is renamed")
    assert h2("info", "--format", "{{.Name}}") == "web-01"
    create(hosts, "named", "exec sleep 999", "--init", "--constraint", "node.hostname==web-01",
           "-e", "NODE={{.Node.Hostname}}")
    task, = wait_until(lambda: containers(h2, "named"), 30, "a task runs on it")
    assert "NODE=web-01" in h2.inspect(task)["Config"]["Env"]
    h1("service", "rm", "named")

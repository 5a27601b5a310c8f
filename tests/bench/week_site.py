"""One swarm of `week` with its services, which are deployed anew before each fault so that all sides begin alike."""
import contextlib
import tempfile
import time

import week_database
from daemons import Swarm
from lib import postgres, writers
from lib.storage import shared_dir
from machine import wait_for
from week_load import Client

SERVICE_NAME = "com.docker.swarm.service.name"
WEB_SERVER = "trap exit TERM INT; busybox httpd -f -h /etc & wait"
PATIENCE_S = 90


class Site:
    def __init__(self, kind, endpoint_mode, count, managers):
        self._swarm = Swarm(kind, count, managers)
        self._endpoint_mode = endpoint_mode
        self.hosts, self.names = self._swarm.hosts, self._swarm.names
        self.leader = self.worker = None
        self.storage = None  # the database's directory, which all hosts share
        self.clients = []
        self._healthy = {}  # (host, service): the ID of a container that the fault itself does not end

    def start(self, image):
        self.hosts.up(len(self.names), "--disks")
        for host in self.names:
            self._ask(host, "POST", "/images/load?quiet=1", image, content_type="application/x-tar")
        self._swarm.form()
        self._ask("h1", "POST", "/networks/create", {"Name": "net", "Driver": "overlay", "Attachable": True})

    def deploy(self, empty_database, victim):
        """A web server on each host, the database on `worker`, and a client on each host but the victim."""
        self._swarm.await_ready(len(self.names), timeout_s=PATIENCE_S)
        wait_for(self._remove_all, PATIENCE_S, "no container is left", 1)
        self.leader = self._swarm.leader()
        self.worker = [host for host in self.names if host != self.leader][-1]
        self._deploy_database(empty_database)
        wait_for(self._deploy_web, PATIENCE_S, "a web server on each host", 3)
        self.clients = [self._start_client(host) for host in self.names if host != getattr(self, victim)]
        for host in self.names:  # as on a host that has run for a while
            self.hosts.exec(host, "sync", "-f", f"{self.hosts.dir}/{host}/data")
        wait_for(lambda: all(map(self._is_served, self.clients)), PATIENCE_S, "each client reaches every task", 1)
        self._healthy = {(host, service): container for host in self.names
                         for container, service in self._containers(host).items() if service}
        assert self._healthy.keys() == {(self.worker, "db"), *((host, "web") for host in self.names)}, self._healthy

    def write_off(self, host):
        """The fault ends this host's tasks, so it is right to replace them."""
        self._healthy = {key: container for key, container in self._healthy.items() if key[0] != host}

    def kill_web_server(self, host):
        self.hosts.exec(host, "kill", "-KILL", self._pid(host, self._healthy.pop((host, "web"))))

    def healthy_tasks_replaced(self):
        return sum(container not in self._containers(host) for (host, _), container in self._healthy.items())

    def _ask(self, host, *request, **options):
        with contextlib.closing(self._swarm.connect(host, PATIENCE_S)) as api:
            return api.ok(*request, **options)

    def _containers(self, host):
        """{ID: service or None} of those that run."""
        return {each["Id"]: each["Labels"].get(SERVICE_NAME) for each in self._ask(host, "GET", "/containers/json")}

    def _pid(self, host, container):
        pid = self._ask(host, "GET", f"/containers/{container}/json")["State"]["Pid"]
        assert pid > 1, f"{container} does not run on {host}"
        return pid

    def _remove_all(self):
        for service in self._ask("h1", "GET", "/services"):
            self._ask("h1", "DELETE", f"/services/{service['ID']}")
        left = [(host, *each) for host in self.names for each in self._containers(host).items()]
        for host, container, service in left:
            if not service:
                self._ask(host, "DELETE", f"/containers/{container}?force=1")
        return not left

    def _create(self, name, replicas, script, constraints=(), **container):
        self._ask("h1", "POST", "/services/create", {
            "Name": name, "Mode": {"Replicated": {"Replicas": replicas}}, "EndpointSpec": {"Mode": self._endpoint_mode},
            "TaskTemplate": {"Networks": [{"Target": "net"}], "Placement": {"Constraints": constraints},
                             "ContainerSpec": {"Image": postgres.IMAGE, "Command": ["/bin/sh", "-c", script],
                                               **container}}})
        self._swarm.await_running(name, replicas, PATIENCE_S, 0.5)

    def _deploy_web(self):
        """A scheduler may avoid a host that has just failed; then this is tried again."""
        self._create("web", len(self.names), WEB_SERVER, User="0")
        is_spread = len({task["NodeID"] for task in self._swarm.running("web")}) == len(self.names)
        if not is_spread:
            self._ask("h1", "DELETE", "/services/web")
        return is_spread

    def _deploy_database(self, empty_database):
        """It starts on `worker`, and may then move to any host."""
        def allow(hosts):
            for node in self._swarm.nodes():
                labels = {"db": "yes"} if node["Description"]["Hostname"] in hosts else {}
                self._ask("h1", "POST", f"/nodes/{node['ID']}/update?version={node['Version']['Index']}",
                          {**node["Spec"], "Labels": labels})
            return True
        self.storage = tempfile.mkdtemp(dir=shared_dir(self.hosts))
        week_database.copy(empty_database, self.storage)
        wait_for(lambda: allow([self.worker]), PATIENCE_S, "one node has the label", 0.5)
        self._create("db", 1, f"{writers.STAMP} & {postgres.SERVE}", ["node.labels.db==yes"],
                     User=str(week_database.UID), Mounts=[{"Type": "bind", "Source": self.storage, "Target": "/data"}])
        wait_for(lambda: allow(self.names), PATIENCE_S, "all nodes have the label", 0.5)

    def _start_client(self, host):
        """Unknown names go to the lab's bridge, which refuses them. Docker's default is a public resolver."""
        container = self._ask(host, "POST", "/containers/create", {
            "Image": postgres.IMAGE, "Cmd": ["/bin/busybox", "sleep", "9999"],
            "HostConfig": {"NetworkMode": "net", "Dns": ["10.77.0.254"]}})["Id"]
        self._ask(host, "POST", f"/containers/{container}/start")
        return Client(f"/proc/{self.hosts.init_pid(host)}/root/proc/{self._pid(host, container)}/ns/net")

    def _is_served(self, client):
        gets = [client.begin(Client.get, 0, time.monotonic()) for _ in range(15)]
        servers = {get.result().answer for get in gets}
        return (None not in servers and len(servers) == len(self.names)
                and not client.begin(Client.insert, -1, time.monotonic()).result().failed)

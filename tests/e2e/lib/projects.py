"""A Compose project without tasks, whose file is a valid stack file too."""
import json
import subprocess

from lib.programs import BUILT

DATABASE = 5432


class ProjectFolder:
    """Runs both CLIs in `folder` against the host h1. The project's one service, db, has a database's port."""

    def __init__(self, lab, folder, name, image):
        self.lab, self.folder, self.name, self.file = lab, folder, name, folder / "compose.yaml"
        service = {"image": image, "ports": [f"{DATABASE}:{DATABASE}"], "deploy": {"replicas": 0}}
        self.file.write_text(json.dumps({"version": "3.8", "services": {"db": service}}))
        (folder / "more.yaml").write_text(json.dumps({"version": "3.8", "services": {"more": service}}))

    def run(self, program, args, code):
        environment = {"COMPOSE_PROJECT_NAME": self.name, "HOME": str(self.folder), "PATH": "/usr/local/bin:/usr/bin"}
        done = subprocess.run([program, "-H", "unix://" + self.lab.socket("h1"), *args], cwd=self.folder, text=True,
                              env=environment, check=False, capture_output=True, timeout=60)
        assert done.returncode == code, (args, done.stdout, done.stderr)
        return done

    def swarm(self, *args, code=0, programs=BUILT):
        return self.run(f"{programs}/swarm", args, code)

    def docker(self, *args, code=0):
        return self.run("docker", args, code)

    def specs(self):
        return {service["Spec"]["Name"]: service["Spec"] for service in self.lab.api("h1").get("/services").json}

    def published(self):
        return [port["PublishedPort"] for port in self.specs()[f"{self.name}_db"]["EndpointSpec"].get("Ports", [])]

    def assert_refuses_stack_files(self):
        before = self.specs()
        for file in ("compose.yaml", "more.yaml"):
            for done in (self.swarm("stack", "deploy", "-c", file, self.name, code=2),
                         self.swarm("stack", "plan", "-c", file, self.name, code=2),
                         self.docker("stack", "deploy", "-c", file, self.name, code=1)):
                assert "is a Compose project" in done.stderr and "`swarm deploy`" in done.stderr
        assert self.specs() == before

    def assert_takes_updates(self):
        service = f"{self.name}_db"
        self.docker("service", "update", "-d", "--env-add", "A=1", service)
        self.docker("service", "rollback", "-d", service)
        self.docker("service", "scale", "-d", f"{service}=0")
        self.swarm("service", "update", "-d", "--env-add", "A=2", service)
        assert self.specs()[service]["TaskTemplate"]["ContainerSpec"]["Env"] == ["A=2"]

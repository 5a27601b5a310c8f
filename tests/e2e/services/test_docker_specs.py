"""Specs that Docker Swarm runs run here, and what no node can run is said when the service is created."""


def test_odd_targets_ports_and_names_run(boxes):
    lab = boxes.lab
    lab.docker("h1", "secret", "create", "key", "-", stdin="s3")
    lab.docker("h1", "service", "create", "-qd", "--name", "odd", "--secret", "source=key,target=../key",
               "--mount", "type=tmpfs,dst=/a/../scratch/", "-p", "80", "-p", "80", "-p", "22:80",
               "--sysctl", "net/core/somaxconn=77", "--sysctl", "kernel.domainname=example.test",
               "--stop-signal", "SIGRTMAX-1", "--stop-grace-period", "0s", boxes.image, "sleep", "1000")
    container = boxes.wait_running("odd")["Status"]["ContainerStatus"]["ContainerID"]
    seen = lab.docker("h1", "exec", container, "sh", "-c",
                      "grep -c ' /scratch ' /proc/mounts; "
                      "cat /proc/sys/net/core/somaxconn /proc/sys/kernel/domainname /run/key").stdout
    assert seen.split() == ["1", "77", "example.test", "s3"]
    ports = lab.api("h1").get("/v1.47/services/odd").json["Endpoint"]["Ports"]
    assert len({p["PublishedPort"] for p in ports}) == 3


def test_both_clients_show_why_every_task_will_be_rejected(boxes):
    for name, client in ("theirs", boxes.lab.docker), ("ours", boxes.lab.swarm):
        done = client("h1", "service", "create", "-d", "--no-resolve-image", "--name", name, "--replicas", "0",
                      "--sysctl", "vm.max_map_count=262144", boxes.image)
        assert "every task will be rejected: the sysctl vm.max_map_count" in done.stderr


def test_docker_stack_deploy_fails_for_a_service_that_no_node_can_run(boxes):
    stack = f"{{version: '3.8', services: {{web: {{image: '{boxes.image}', working_dir: app}}}}}}"
    done = boxes.lab.docker("h1", "stack", "deploy", "--resolve-image", "never", "-c", "-", "never",
                            stdin=stack, check=False)
    assert done.returncode != 0 and "the working directory app is relative" in done.stderr, done.stderr

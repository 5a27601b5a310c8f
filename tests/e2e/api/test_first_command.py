"""The API listens before the node's manager is up: a cluster command waits for it."""
import concurrent.futures

from lib.wait import wait_until


def test_the_first_command_after_a_boot_succeeds(lab):
    lab.up(1)
    lab.form_cluster(managers=("h1",))
    lab.restart("h1", "--no-daemon")
    api = lab.api("h1")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        started = pool.submit(lab.daemon, "h1", "start")
        answer = wait_until(lambda: [api.post("/configs/create", {"Name": "first", "Data": "eA=="})], 30,
                            "an answer", interval_s=0.001)[0]
        started.result()
    assert answer.status == 201, answer

"""A Redis master that returns while the Sentinels replace it."""
import pytest

from lib.lab import Lab
from stacks import Stack, start_swarm

ROUNDS = 6


@pytest.fixture
def stack():
    lab = Lab()
    try:
        start_swarm(lab)
        yield Stack(lab, "redis")
    finally:
        lab.down()


def test_a_master_that_returns_during_its_failover_loses_no_write(stack):
    """The default restart delay is as long as the Sentinels wait."""
    def redis_cli(*args):
        return stack.lab.swarm("h1", "exec", "redis_sentinel", "redis-cli", *args).stdout

    stack.start()
    assert not stack.wait_until_whole()
    for _ in range(ROUNDS):
        master = redis_cli("-p", "26379", "sentinel", "get-master-addr-by-name", "main").split()[0]

        redis_cli("-h", master, "shutdown")

        assert not stack.wait_until_whole()

"""Room for a test whose outage must end before a node is declared down."""
import contextlib
import os
from collections.abc import Iterator

from lib.lab import Lab


@contextlib.contextmanager
def longer_heartbeat(lab: Lab) -> Iterator[None]:
    """A node is down after about 5 s in place of 2.35 s, which a busy machine can add to any outage by itself.

    With SWARM_TEST_LONG the period stays the default. control_plane_test.c and dispatcher/silence_test.c run such
    outages with the default period, in simulated time.
    """
    if not os.environ.get("SWARM_TEST_LONG"):
        lab.swarm("h1", "update", "--dispatcher-heartbeat", "1s")
    try:
        yield
    finally:
        lab.swarm("h1", "update", "--dispatcher-heartbeat", "0s")

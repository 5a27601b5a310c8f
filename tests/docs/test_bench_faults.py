"""In the benchmarks a peer's fault costs that peer's cells, and a fault of ours is an error."""
import types

import pytest

import faults
from daemons import at_once, peer_rows


@pytest.fixture(autouse=True)
def no_earlier_faults():
    faults.noted.clear()


def measure(broken):
    def samples(cluster):
        if cluster.kind == broken:
            raise OSError("no\nanswer")
        return [2.0 if cluster.kind == "ours" else 4.0]
    return at_once(samples, {kind: types.SimpleNamespace(kind=kind) for kind in ("ours", "docker", "nomad")})


def test_the_cell_of_a_peer_that_failed_says_why_and_the_others_have_their_figures():
    docker, nomad = peer_rows("start", "s", measure(broken="nomad"), "")
    assert docker.cells()[1:4] == ["2.00", "Docker Swarm 4.00", "0.500 ×"]
    assert nomad.cells()[1:4] == ["2.00", "Nomad failed: OSError: no answer", "-"]
    assert nomad.record()["peer_fault"] == "OSError: no answer"


def test_a_peer_that_failed_is_not_driven_again_and_its_earlier_samples_do_not_count():
    measure(broken="docker")
    faults.attempt("docker", pytest.fail, "driven again")
    for samples in ({"ours": [1], "docker": [1]}, {"ours": [1]}):
        assert [row.record()["peer"] for row in peer_rows("start", "s", samples, "")] == [None]


def test_a_fault_of_ours_is_an_error():
    with pytest.raises(OSError):
        measure(broken="ours")

"""Network policies on Linux 6.1 and 5.10: the unit tests that send real packets through the rules."""
import pytest

from conftest import KERNELS, OLD_KERNEL


@pytest.mark.parametrize("kernel", [KERNELS[0], OLD_KERNEL])
def test_the_rules_are_accepted_enforced_and_counted(machines, kernel):
    machine = machines(kernel)
    machine.boot()
    done = machine.run("CK_TIMEOUT_MULTIPLIER=20 /swarm/tests/agent_network_tests policy/enforcer_test.c", 600)
    machine.power_cut()
    assert done.code == 0, done.out
    assert "100%: " in done.out and " Checks: 0," not in done.out

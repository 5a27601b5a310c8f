"""The networks on the kernels that Debian has: what bridges, VXLAN, nftables, conntrack and sock_diag
do there.

Unit tests that work with real packets are run as they are, by another kernel."""
import pytest

from conftest import KERNELS

PROGRAMS = ("netlink_sockdiag", "ports_listeners", "ports_publisher",
            "overlay_balancer_balancer", "overlay_balancer_flows",
            "overlay_vxlan_device", "overlay_vxlan_device_rows", "overlay_vxlan_esp", "overlay_vxlan_guard",
            "overlay_vxlan_member", "overlay_ingress_held_port", "overlay_ingress_ingress", "overlay_ingress_way_back")


@pytest.fixture(scope="module", params=KERNELS)
def machine(machines, request):
    booted = machines(request.param, packages=("iproute2", "nftables"))
    booted.boot()
    yield booted
    booted.power_cut()


@pytest.mark.parametrize("program", PROGRAMS)
def test_unit_tests_of_the_network_pass(machine, program):
    done = machine.run(f"SWARM_TEST_ESP=1 CK_TIMEOUT_MULTIPLIER=20 /swarm/tests/agent_network_{program}_test", 600)
    assert done.code == 0, done.out
    assert "100%: " in done.out and " Checks: 0," not in done.out

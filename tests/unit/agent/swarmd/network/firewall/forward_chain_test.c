/* forward_chain_test.c - tests agent/swarmd/network/firewall/forward_chain.c */
#include "agent/swarmd/network/firewall/forward_chain.h"

#include "tests/lib/unit.h"
#include "tests/unit/agent/swarmd/network/firewall/given.h"

#define JUMP "-A FORWARD -j SWARM-FORWARD\n"
#define CHAIN                                                                                      \
    ":SWARM-FORWARD - [0:0]\n"                                                                     \
    "-A SWARM-FORWARD -i swarm0 -j ACCEPT\n"                                                       \
    "-A SWARM-FORWARD -o swarm0 -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT\n"       \
    "-A SWARM-FORWARD -i sob+ -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\n"              \
    "-A SWARM-FORWARD -o sob+ -m conntrack --ctstate DNAT -j ACCEPT\n"                             \
    "-A SWARM-FORWARD -i sob+ -o sob+ -j ACCEPT\n"                                                 \
    "-A SWARM-FORWARD -i slb+ -j ACCEPT\n"                                                         \
    "-A SWARM-FORWARD -o slb+ -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT\n"
#define INSERT(at) "-I FORWARD " #at " -j SWARM-FORWARD\n"

/* `changes` NULL: none. */
static void expect_plan(const char *saved, const char *changes)
{
    CLEANUP(freep) struct traffic *traffic = given_traffic();
    CLEANUP(ruleset_freep) struct ruleset *t = given_iptables(saved);
    CLEANUP(freep) char *plan = forward_chain_plan(t, traffic);
    CLEANUP(freep) char *wanted = changes ? xasprintf("*filter\n%sCOMMIT\n", changes) : NULL;
    ck_assert_pstr_eq(plan, wanted);
}

START_TEST(a_table_without_a_default_deny_is_left_alone)
{
    expect_plan("", NULL);
    expect_plan(":FORWARD ACCEPT [0:0]\n-A FORWARD -s 192.0.2.7/32 -j DROP\n", NULL);
    expect_plan(":FORWARD ACCEPT [0:0]\n-A FORWARD -o sob+ -j DROP\n", NULL);
}
END_TEST

START_TEST(the_jump_goes_after_specific_rules_and_before_the_default_deny)
{
    expect_plan(":FORWARD DROP [0:0]\n", CHAIN INSERT(1));
    expect_plan(":FORWARD ACCEPT [0:0]\n-A FORWARD -s 192.0.2.7/32 -j DROP\n"
                "-A FORWARD -j LOG\n-A FORWARD -j REJECT --reject-with icmp-host-prohibited\n",
                CHAIN INSERT(2));
    expect_plan(":FORWARD ACCEPT [0:0]\n-A FORWARD -i eth0 -m state --state NEW -j DROP\n",
                CHAIN INSERT(1));
    expect_plan(":FORWARD ACCEPT [0:0]\n:deny - [0:0]\n-A FORWARD -j deny\n"
                "-A deny -s 10.0.0.0/8 -j ACCEPT\n-A deny -j DROP\n",
                CHAIN INSERT(1));
}
END_TEST

START_TEST(docker_user_comes_first_even_if_it_drops_everything)
{
    expect_plan(":FORWARD DROP [0:0]\n:DOCKER-USER - [0:0]\n"
                "-A FORWARD -j DOCKER-USER\n-A DOCKER-USER -j DROP\n",
                CHAIN INSERT(2));
}
END_TEST

START_TEST(rules_in_docker_user_apply_without_docker)
{
    expect_plan(":FORWARD ACCEPT [0:0]\n:DOCKER-USER - [0:0]\n", NULL);
    expect_plan(":FORWARD ACCEPT [0:0]\n:DOCKER-USER - [0:0]\n-A DOCKER-USER -i eth0 -j DROP\n",
                "-I FORWARD 1 -j DOCKER-USER\n");
}
END_TEST

START_TEST(ufw_does_not_log_our_traffic_as_blocked)
{
    expect_plan(":FORWARD DROP\n:ufw-before-forward -\n:ufw-after-logging-forward -\n"
                ":ufw-track-forward -\n-A FORWARD -j ufw-before-forward\n"
                "-A FORWARD -j ufw-after-logging-forward\n-A FORWARD -j ufw-track-forward\n",
                CHAIN INSERT(2));
}
END_TEST

START_TEST(the_jump_moves_down_and_never_up)
{
    expect_plan(":FORWARD DROP [0:0]\n" CHAIN JUMP, NULL);
    expect_plan(":FORWARD DROP [0:0]\n" CHAIN "-A FORWARD -j DROP\n" JUMP, NULL);
    expect_plan(":FORWARD DROP [0:0]\n" CHAIN JUMP "-A FORWARD -s 192.0.2.7/32 -j DROP\n",
                "-D FORWARD -j SWARM-FORWARD\n" INSERT(2));
}
END_TEST

START_TEST(a_chain_that_was_changed_is_written_again)
{
    expect_plan(":FORWARD DROP [0:0]\n:SWARM-FORWARD - [0:0]\n" JUMP, CHAIN);
    expect_plan(":FORWARD DROP [0:0]\n" CHAIN, INSERT(1));
}
END_TEST

UNIT_MAIN("agent/swarmd/network/firewall/forward_chain",
          a_table_without_a_default_deny_is_left_alone,
          the_jump_goes_after_specific_rules_and_before_the_default_deny,
          docker_user_comes_first_even_if_it_drops_everything,
          rules_in_docker_user_apply_without_docker, ufw_does_not_log_our_traffic_as_blocked,
          the_jump_moves_down_and_never_up, a_chain_that_was_changed_is_written_again)

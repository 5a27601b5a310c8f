/* policy_commands_test.c - tests cli/trust/policy_commands.c. */
#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/fake_command.h"

#define CHECK "POST /swarm.v1/policies/check *"

START_TEST(only_a_rule_that_nodes_enforce_is_said_to_block_new_tasks)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("echo 'no_routes: enforce' >policy.yml");
    FAKE_DAEMON d = fake_daemon_new();
    given_answer(d, "POST /swarm.v1/policies *", 200, "{}");
    given_answer(d, CHECK, 200, "{'Violations':[{'Rule':'no_routes','Mode':'enforce'}]}");
    then_command(d, "policy set policy.yml", EXIT_DONE, "*still served*for the stack\n");
    given_answer(d, CHECK, 200, "{'Violations':[{'Rule':'no_privileged','Mode':'enforce'}]}");
    then_command(d, "policy set policy.yml", EXIT_DONE, "*also after a crash*");
}
END_TEST

UNIT_MAIN("cli/trust/policy_commands", only_a_rule_that_nodes_enforce_is_said_to_block_new_tasks)

/* keys_test.c - tests cli/trust/keys.c. */
#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/fake_command.h"

START_TEST(a_grace_period_ends_earlier_keys_of_the_name_and_prolongs_none)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("echo '-----BEGIN PUBLIC KEY-----' >key.pub");
    FAKE_DAEMON d = fake_daemon_new();
    given_answer(d, "POST /swarm.v1/trust*", 200, "{}");
    given_answer(d, "GET /swarm.v1/trust*", 200,
                 "{'Version':7,'Policy':{'keys':[{'name':'ci','expires':'2020-01-01T00:00:00Z'},"
                 "{'name':'ci'},{'name':'ops'}]}}");
    then_command(d, "trust rotate-key --grace 1h ci key.pub", EXIT_DONE, "*valid until*");
    ck_assert_uint_eq(
        times_asked(d, "POST *version=7 *'2020-01-01T00:00:00Z'},{'name':'ci','expires':*},"
                       "{'name':'ops'},{'name':'ci','public_key':*"),
        1);
}
END_TEST

START_TEST(the_first_key_makes_a_policy_and_a_name_is_added_once)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("echo '-----BEGIN PUBLIC KEY-----' >key.pub");
    FAKE_DAEMON d = fake_daemon_new();
    given_answer(d, "* /swarm.v1/trust*", 200, "{}");
    then_command(d, "trust add-key ci key.pub", EXIT_DONE, "Key ci is added*");
    given_answer(d, "GET /swarm.v1/trust*", 200, "{'Policy':{'keys':[{'name':'ci'}]}}");
    then_command(d, "trust add-key ci key.pub", EXIT_ERROR, "*rotate-key*");
    ck_assert_uint_eq(times_asked(d, "POST *{'name':'ci','public_key':*"), 1);
    given_answer_once(d, "GET /swarm.v1/trust*", 200, "{'Keys':[{'Name':'ci','Status':'valid'}]}");
    then_command(d, "trust keys -q", EXIT_DONE, "ci\n");
    then_command(d, "trust rm", EXIT_DONE, "*is removed*");
    ck_assert_uint_eq(times_asked(d, "DELETE *"), 1);
}
END_TEST

UNIT_MAIN("cli/trust/keys", a_grace_period_ends_earlier_keys_of_the_name_and_prolongs_none,
          the_first_key_makes_a_policy_and_a_name_is_added_once)

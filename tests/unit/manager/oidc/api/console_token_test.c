/* console_token_test.c - the kinds of token that providers sign with the console as an audience. */
#include "manager/oidc/api/console_token.h"

#include "common/json.h"
#include "common/mem.h"
#include "proto/oidc/id_token.h"
#include "tests/lib/unit.h"

/* `claims` is JSON with ' for ". The rule matches on `rule_claim`. */
static int check(const char *rule_claim, const char *type, const char *claims)
{
    CLEANUP(freep) char *text = xstrdup(claims);
    for (char *p = strchr(text, '\''); p != NULL; p = strchr(p, '\''))
        *p = '"';
    CLEANUP(id_token_done)
    struct id_token t = {.claims = json_loads(text, 0, NULL),
                         .header = json_pack("{ss*}", "typ", type)};
    OidcClaim claim = {
        .name = (char *)rule_claim, .n_patterns = 3, .patterns = (char *[]){"console", "*", "ci"}};
    const OidcRule rule = {.audience = "console", .n_claims = 1, .claims = (OidcClaim *[]){&claim}};
    ck_assert_ptr_nonnull(t.claims);
    return console_token_check(&rule, &t, NULL);
}

START_TEST(the_consoles_own_id_token_counts)
{
    ck_assert_int_eq(check("groups", NULL, "{'aud': 'console'}"), 0);
    ck_assert_int_eq(check("groups", "JWT", "{'aud': ['console'], 'token_use': 'id'}"), 0);
    ck_assert_int_eq(check("groups", "JWT", "{'azp': 'console', 'typ': 'ID'}"), 0);
    ck_assert_int_eq(
        check("groups", "JWT",
              "{'aud': ['console', 'wiki'], 'azp': 'console', 'client_id': 'console'}"),
        0);
}
END_TEST

START_TEST(a_token_of_another_client_or_kind_does_not)
{
    static const char *const others[] = {"{'azp': 'wiki', 'typ': 'ID'}",
                                         "{'azp': 'Console'}",
                                         "{'azp': ['wiki']}",
                                         "{'client_id': 'wiki'}",
                                         "{'cid': 'wiki'}",
                                         "{'appid': 'wiki'}",
                                         "{'aud': ['console', 'wiki']}",
                                         "{'azp': 'console', 'typ': 'Bearer'}",
                                         "{'token_use': 'access'}",
                                         "{'scope': 'openid'}",
                                         "{'scp': ['read']}",
                                         "{'events': {}}",
                                         "{'project_id': '20'}"};
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        ck_assert_msg(check("groups", "JWT", others[i]) == ERR_DENIED, "%s", others[i]);
    ck_assert_int_eq(check("groups", "at+jwt", "{'client_id': 'console'}"), ERR_DENIED);
}
END_TEST

START_TEST(a_rule_that_names_a_pipeline_may_share_the_audience)
{
    ck_assert_int_eq(check("azp", "JWT", "{'azp': 'ci', 'typ': 'Bearer'}"), 0);
    ck_assert_int_eq(check("azp", "JWT", "{'azp': 'console', 'typ': 'Bearer'}"), ERR_DENIED);
    ck_assert_int_eq(check("azp", "JWT", "{'azp': 'wiki'}"), ERR_DENIED);
    ck_assert_int_eq(check("project_id", "JWT", "{'project_id': '20'}"), 0);
}
END_TEST

UNIT_MAIN("manager/oidc/api/console_token", the_consoles_own_id_token_counts,
          a_token_of_another_client_or_kind_does_not,
          a_rule_that_names_a_pipeline_may_share_the_audience)

/* rule_json_test.c - which OIDC rules are accepted, and which claims they match (rule_claims.c). */
#include "manager/api/oidc/rule_json.h"

#include "common/mem.h"
#include "manager/api/oidc/rule_claims.h"
#include "proto/message.h"
#include "tests/lib/unit.h"

#define GITHUB "https://token.actions.githubusercontent.com"
#define GITLAB "https://gitlab.com"
#define OWN    "https://git.example.com"

static struct err e;

/* With ' for ". */
static json_t *json_of(const char *text)
{
    CLEANUP(freep) char *copy = xstrdup(text);
    for (char *p = strchr(copy, '\''); p != NULL; p = strchr(p, '\''))
        *p = '"';
    json_t *j = json_loads(copy, 0, NULL);
    ck_assert_msg(j != NULL, "%s", text);
    return j;
}

static OidcRule *rule_of(const char *issuer, const char *claims, const char *changes)
{
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{ss ss ss ss so}", "Name", "shop", "Issuer", issuer, "Audience",
                             "swarm", "Role", "deploy", "Claims", json_of(claims));
    json_object_update_new(body, json_of(changes));
    return oidc_rule_from_json(body, &e);
}

START_TEST(a_rule_for_everybodys_repositories_is_refused)
{
    static const struct {
        const char *issuer, *claims;
        bool is_accepted;
    } rules[] = {
        {GITHUB, "{}", false},
        {GITHUB, "{'ref': ['refs/heads/main'], 'environment': ['production']}", false},
        {GITHUB "/", "{'ref': ['refs/heads/main']}", false},
        {GITHUB, "{'repository': ['*/shop']}", false},
        {GITHUB, "{'repository': ['acme*']}", false},
        {GITHUB, "{'repository': ['acme*/shop']}", false},
        {GITHUB, "{'repository': ['acme/shop', '*']}", false},
        {GITHUB, "{'repository_id': ['12*']}", false},
        {GITHUB, "{'sub': ['repo:*:ref:refs/heads/main']}", false},
        {GITHUB, "{'sub': ['repo:acme*']}", false},
        {GITHUB, "{'sub': ['environment:production']}", false},
        {GITHUB, "{'job_workflow_ref': ['acme/ci/.github/workflows/a.yml@refs/heads/main']}",
         false},
        {GITHUB, "{'project_id': ['20']}", false},
        {GITHUB, "{'repository': ['acme/*']}", true},
        {GITHUB, "{'ref': ['*'], 'repository_owner_id': ['65']}", true},
        {GITHUB, "{'sub': ['repo:acme@65/shop@74:*']}", true},
        {GITHUB "/acme", "{'ref': ['refs/heads/main']}", true},
        {GITLAB, "{'ref_protected': ['true']}", false},
        {GITLAB, "{'namespace_path': ['acme*']}", false},
        {GITLAB, "{'sub': ['project_path:*']}", false},
        {GITLAB, "{'namespace_path': ['acme', 'acme/*']}", true},
        {GITLAB, "{'sub': ['project_path:acme/shop:ref_type:branch:ref:main']}", true},
        {OWN, "{}", false},
        {OWN, "{'sub': ['*']}", false},
        {OWN, "{'sub': ['project_path:*']}", false},
        {OWN, "{'team': ['shop']}", true},
    };
    for (size_t i = 0; i < ARRAY_SIZE(rules); i++) {
        CLEANUP(message_freep) OidcRule *rule = rule_of(rules[i].issuer, rules[i].claims, "{}");
        ck_assert_msg((rule != NULL) == rules[i].is_accepted, "%s", rules[i].claims);
        ck_assert(rule != NULL || strstr(e.msg, "would match") != NULL);
    }
}
END_TEST

START_TEST(a_malformed_rule_says_what_is_wrong)
{
    static const char *const wrong[][2] = {
        {"{'Audience': ''}", "audience"},
        {"{'Audience': '*'}", "audience"},
        {"{'Issuer': 'http://git.example.com'}", "https://"},
        {"{'Issuer': 'https://user@git.example.com'}", "https://"},
        {"{'Name': 'a/b'}", "rule name"},
        {"{'Role': 'root'}", "role"},
        {"{'Stack': ['shop']}", "no field \"Stack\""},
        {"{'Expiry': 86400000000000}", "12 hours"},
        {"{'Claims': {'team': 'shop'}}", "array"},
        {"{'Claims': {'team': ['']}}", "pattern"},
        {"{'Claims': {'aud': ['swarm']}}", "claim aud"},
        {"{'Keys': {'keys': []}}", "no usable"},
        {"{'Keys': {'keys': [{'kty': 'oct', 'k': 'AAAA'}]}}", "secret key"},
        {"{'CA': 'none'}", "PEM"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        ck_assert_msg(rule_of(OWN, "{'team': ['shop']}", wrong[i][0]) == NULL, "%s", wrong[i][0]);
        ck_assert_msg(strstr(e.msg, wrong[i][1]) != NULL, "%s: %s", wrong[i][0], e.msg);
    }
}
END_TEST

START_TEST(issuer_audience_and_every_claim_must_match)
{
    static const struct {
        const char *changes;
        bool matches;
    } tokens[] = {
        {"{}", true},
        {"{'aud': ['other', 'swarm']}", true},
        {"{'ref': 'v1.2-final'}", true},
        {"{'ref': ['other', 'main']}", true},
        {"{'id': '20', 'protected': 'true'}", true},
        {"{'iss': '" OWN "/'}", false},
        {"{'aud': 'swarm2'}", false},
        {"{'aud': null}", false},
        {"{'ref': 'main2'}", false},
        {"{'ref': 'v1-final2'}", false},
        {"{'ref': 'Main'}", false},
        {"{'ref': null}", false},
        {"{'id': 200}", false},
        {"{'protected': false}", false},
    };
    CLEANUP(message_freep)
    OidcRule *rule =
        rule_of(OWN, "{'id': ['20'], 'protected': ['true'], 'ref': ['main', 'v*-final']}", "{}");
    for (size_t i = 0; i < ARRAY_SIZE(tokens); i++) {
        CLEANUP(json_decrefp)
        json_t *claims = json_of("{'iss': '" OWN
                                 "', 'aud': 'swarm', 'id': 20, 'protected': true, 'ref': 'main'}");
        json_object_update_new(claims, json_of(tokens[i].changes));
        ck_assert_msg(oidc_rule_matches(rule, claims) == tokens[i].matches, "%s",
                      tokens[i].changes);
    }
}
END_TEST

UNIT_MAIN("manager/api/oidc/rule_json", a_rule_for_everybodys_repositories_is_refused,
          a_malformed_rule_says_what_is_wrong, issuer_audience_and_every_claim_must_match)

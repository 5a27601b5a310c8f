/* rights_test.c - who may ask for what, and that the documentation says the same. */
#include "agent/api/access/rights.h"

#include <fcntl.h>

#include "agent/api/route.h"
#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static bool may(enum role role, const char *method, const char *path)
{
    CLEANUP(freep) char *object = NULL;
    return rights_check(rights_find(method, path, &object), role, NULL) == 0;
}

START_TEST(what_is_not_in_the_table_is_refused_to_all)
{
    ck_assert(may(ROLE_READ, "GET", "/services/web"));
    ck_assert(may(ROLE_READ, "GET", "/metrics"));
    ck_assert(!may(ROLE_NONE, "GET", "/_ping"));
    ck_assert(!may(ROLE_ADMIN, "POST", "/services/web/something-new"));
    ck_assert(!may(ROLE_ADMIN, "PUT", "/services/web"));
    ck_assert(!may(ROLE_ADMIN, "GET", "/swarm.v1/access")); /* it signs for any server's name */
    ck_assert(!may(ROLE_DEPLOY, "GET", "/services/../swarm"));
}
END_TEST

START_TEST(deploy_gets_no_token_and_no_way_into_a_container)
{
    static const char *const closed[][2] = {{"GET", "/swarm"},
                                            {"GET", "/swarm/unlockkey"},
                                            {"POST", "/swarm/update"},
                                            {"POST", "/swarm/leave"},
                                            {"POST", "/nodes/a/update"},
                                            {"POST", "/containers/create"},
                                            {"POST", "/containers/a/exec"},
                                            {"POST", "/exec/a/start"},
                                            {"POST", "/containers/a/attach"},
                                            {"GET", "/containers/a/archive"},
                                            {"GET", "/containers/a/export"},
                                            {"POST", "/build"},
                                            {"POST", "/images/a/tag"},
                                            {"POST", "/volumes/create"},
                                            {"GET", "/swarm.v1/audit"},
                                            {"POST", "/swarm.v1/client-certs/create"}};
    for (size_t i = 0; i < ARRAY_SIZE(closed); i++) {
        ck_assert_msg(!may(ROLE_DEPLOY, closed[i][0], closed[i][1]), "%s", closed[i][1]);
        ck_assert_msg(may(ROLE_ADMIN, closed[i][0], closed[i][1]), "%s", closed[i][1]);
    }
}
END_TEST

START_TEST(read_only_looks_and_what_deploy_does_is_written_down)
{
    for (const struct right *r = rights; r->method != NULL; r++) {
        if (strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0)
            continue;
        ck_assert_msg(r->least > ROLE_READ, "%s", r->pattern);
        if (strcmp(r->method, "POST") == 0 && strcmp(r->pattern, "/swarm.v1/stacks/*/turn") == 0)
            continue; /* a sign of life, once a second, between two lines that are written */
        ck_assert_msg(r->least == ROLE_ADMIN || r->action != NULL, "%s", r->pattern);
    }
}
END_TEST

/* A pattern fits itself: a star is a name like any other. */
START_TEST(each_line_has_a_route_and_none_hides_behind_another)
{
    for (const struct right *r = rights; r->method != NULL; r++) {
        CLEANUP(freep) char *name = NULL;
        CLEANUP(freep) char *object = NULL;
        ck_assert_msg(route_find(r->method, r->pattern, &name) != NULL, "%s", r->pattern);
        ck_assert_msg(rights_find(r->method, r->pattern, &object) == r, "%s", r->pattern);
    }
}
END_TEST

START_TEST(the_documentation_prints_this_table)
{
    CLEANUP(buf_done) struct buf page = {0};
    CLEANUP(buf_done) struct buf table = {0};
    struct err e;
    ck_assert_msg(
        fs_read_file(AT_FDCWD, SOURCE_ROOT "/docs/remote-access.md", 1 << 20, &page, &e) == 0, "%s",
        e.msg);
    const char *head = "| in the audit log |\n| --- | --- | --- | --- | --- |\n";
    const char *at = strstr(buf_str(&page), head);
    ck_assert_ptr_nonnull(at);
    at += strlen(head);
    for (const struct right *r = rights; r->method != NULL; r++) {
        table.len = 0;
        buf_addf(&table, "| `%s %s` |", r->method, r->pattern);
        for (enum role role = ROLE_READ; role <= ROLE_ADMIN; role++)
            buf_addf(&table, " %s |", may(role, r->method, r->pattern) ? "yes" : "-");
        buf_addf(&table, " %s |\n", r->action != NULL ? r->action : "-");
        ck_assert_msg(strncmp(at, buf_str(&table), table.len) == 0,
                      "docs/remote-access.md should have %sand has %.80s", buf_str(&table), at);
        at += table.len;
    }
    ck_assert_msg(*at == '\n', "docs/remote-access.md has more: %.80s", at);
}
END_TEST

UNIT_MAIN("agent/api/rights", what_is_not_in_the_table_is_refused_to_all,
          deploy_gets_no_token_and_no_way_into_a_container,
          read_only_looks_and_what_deploy_does_is_written_down,
          each_line_has_a_route_and_none_hides_behind_another, the_documentation_prints_this_table)

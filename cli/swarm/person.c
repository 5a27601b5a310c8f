/* person.c - the noun `person`: ends somebody's access, and lists or readmits those who are
 * blocked.
 */
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define PEOPLE "/swarm.v1/people"

static int post_name(struct app *a, const char *path, const char *name, bool is_forced,
                     struct err *e)
{
    CLEANUP(json_decrefp) json_t *body = json_pack("{ss sb}", "Name", name, "Force", is_forced);
    if (body == NULL)
        return err_set(e, ERR_INVALID, "the name is not UTF-8");
    return client_json(a->client, "POST", path, body, NULL, e);
}

static int revoke_person(struct app *a, const struct opts *o, struct err *e)
{
    const char *name = o->args[0];
    bool is_dry = opts_switch(o, "dry-run");
    CLEANUP(json_decrefp) json_t *found = NULL;
    CLEANUP(query_done) struct query q;
    size_t i;
    json_t *item;
    query_init(&q, PEOPLE, NULL);
    query_add(&q, "name", name);
    if (app_get(a, query_path(&q), &found, e) < 0 ||
        (!is_dry && post_name(a, PEOPLE "/revoke", name, opts_switch(o, "force"), e) < 0))
        return e->code;
    json_array_foreach(json_get(found, "Credentials"), i, item) {
        CLEANUP(freep)
        char *line = xasprintf("%s %s %s", is_dry ? "Would revoke" : "Revoked",
                               spec_text(item, "Kind"), spec_text(item, "Name"));
        app_print_line(a, line);
    }
    CLEANUP(freep)
    char *last = xasprintf("%s %s from signing in", is_dry ? "Would block" : "Blocked", name);
    app_print_line(a, last);
    if (json_array_size(json_get(found, "Credentials")) == 0)
        app_warn(a,
                 "no credential has this name, so only the name is blocked: look in `%s token "
                 "ls` for sessions and tokens under another name",
                 a->prog);
    json_array_foreach(json_get(found, "Unattributed"), i, item)
        app_warn(a, "the %s %s stays, because the swarm has no record of who made it",
                 spec_text(item, "Kind"), spec_text(item, "Name"));
    if (!is_dry)
        (void)fprintf(a->err,
                      "Also remove their ssh keys and their account at the provider. After an "
                      "admin, rotate the join tokens and check `%s oidc-rule ls`.\n",
                      a->prog);
    return 0;
}

static int readmit_person(struct app *a, const struct opts *o, struct err *e)
{
    if (post_name(a, PEOPLE "/readmit", o->args[0], false, e) < 0)
        return e->code;
    app_print_line(a, o->args[0]);
    return 0;
}

static int list_people(struct app *a, const struct opts *o, struct err *e)
{
    static const struct column columns[] = {
        {"Name", "BLOCKED", true}, {"Subject", "SUBJECT", true}, {0}};
    CLEANUP(json_decrefp) json_t *answer = NULL;
    if (app_get(a, PEOPLE, &answer, e) < 0)
        return e->code;
    return format_rows(a, o, opts_switch(o, "quiet"), columns, json_get(answer, "Blocked"), e);
}

static const struct flag revoke_own[] = {
    {"dry-run", 0, FLAG_SWITCH, NULL, "Show what would be revoked, and change nothing", NULL},
    {"force", 'f', FLAG_SWITCH, NULL,
     "Block a name that is unknown, or revoke your own credential too", NULL},
    {0},
};
static const struct flag ls_own[] = {
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only display names", NULL},
    {0},
};
static const struct flag *const revoke_flags[] = {revoke_own, NULL};
static const struct flag *const ls_flags[] = {ls_own, format_flags, NULL};

const struct command person_commands[] = {
    /* clang-format off */
    {"person", "revoke", "NAME", 1, 1, false, revoke_flags, revoke_person, "End a person's sessions, revoke what they hold or made, and block their sign-in"},
    {"person", "ls", "", 0, 0, false, ls_flags, list_people, "List the people who are blocked"},
    {"person", "readmit", "NAME", 1, 1, false, NULL, readmit_person, "Let a blocked person sign in again"},
    {0},
    /* clang-format on */
};

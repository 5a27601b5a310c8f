/* offsite.c - see offsite.h. */
#include "cli/backup/offsite.h"

#include <string.h>

#include "cli/backup/offsite_catalog.h"
#include "cli/backup/restic_access.h"
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/format.h"
#include "cli/spec/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

#define POLL_MS       250
#define OUTAGE_MS_MAX 60000

static const struct {
    const char *flag, *key, *period;
} counts[] = {{"keep", "Keep", NULL},
              {"keep-daily", "KeepDaily", "days"},
              {"keep-weekly", "KeepWeekly", "weeks"},
              {"keep-monthly", "KeepMonthly", "months"}};

static bool has(const struct opts *o, const char *flag)
{
    return opts_has_flag(o, flag) && opts_is_set(o, flag);
}

bool offsite_is_meant(const struct opts *o)
{
    return opts_switch(o, "offsite") || has(o, "repository") || has(o, "credentials-file") ||
           has(o, "keep-daily") || has(o, "keep-weekly") || has(o, "keep-monthly");
}

static void print_schedule(struct app *a, const json_t *status)
{
    if (spec_says(status, "State", "off")) {
        (void)fputs("No off-site backups are scheduled.\n", a->out);
        return;
    }
    CLEANUP(freep) char *where = app_escaped(spec_text(status, "Repository"));
    CLEANUP(freep) char *every = units_duration_text(spec_number(status, "Interval"));
    const char *last = spec_text(status, "LastSuccess");
    (void)fprintf(a->out, "An off-site backup goes to %s every %s. Kept: ", where, every);
    if (spec_number(status, "Keep") == 0)
        (void)fputs("all", a->out);
    else
        (void)fprintf(a->out, "the last %lld", spec_number(status, "Keep"));
    for (size_t i = 1; i < ARRAY_SIZE(counts) && spec_number(status, "Keep") > 0; i++)
        if (spec_number(status, counts[i].key) > 0)
            (void)fprintf(a->out, ", one for each of %lld %s", spec_number(status, counts[i].key),
                          counts[i].period);
    (void)fprintf(a->out, ".\nThe last complete one: %.19s%s.\n", last,
                  last[0] != '\0' ? "Z" : "none");
}

/* An error unless the last backup is complete and recent. */
static int judge(struct app *a, const json_t *status, struct err *e)
{
    if (spec_text(status, "Warning")[0] != '\0')
        app_warn(a, "off-site backup: %s", spec_text(status, "Warning"));
    if (spec_says(status, "State", "ok"))
        return 0;
    if (spec_says(status, "State", "off"))
        return err_set(e, ERR_PRECONDITION,
                       "no off-site backups are scheduled: run `%s backup schedule --repository "
                       "REPOSITORY`",
                       a->prog);
    if (spec_says(status, "State", "pending"))
        return err_set(e, ERR_PRECONDITION, "the first off-site backup has not ended yet");
    return err_set(e, ERR_IO, "%s; to try again now, run `%s backup --offsite`",
                   spec_text(status, "Problem"), a->prog);
}

void offsite_mention(struct app *a, bool summarizes)
{
    CLEANUP(json_decrefp) json_t *status = NULL;
    struct err e = {0};
    /* This manager answers by itself, also without a quorum. */
    if (app_get(a, OFFSITE_PATH "/local", &status, &e) < 0 || spec_says(status, "State", "off"))
        return;
    if (summarizes)
        print_schedule(a, status);
    (void)fflush(a->out);
    if (judge(a, status, &e) < 0)
        app_warn(a, "%s", e.msg);
}

/* `asked` is the answer to the request. The backup goes on if this command is interrupted. */
static int wait_for_backup(struct app *a, const json_t *asked, struct err *e)
{
    int64_t heard_ms = app_monotonic_ms();
    if (json_get(asked, "AwaitedBackup") != NULL)
        return err_set(e, ERR_PRECONDITION,
                       "no backup is made before the restore is complete: run `%s restore "
                       "--repository` again",
                       a->prog);
    while (client_pause(a->client, POLL_MS)) {
        CLEANUP(json_decrefp) json_t *status = NULL;
        int rv = app_get(a, OFFSITE_PATH, &status, e);
        if (rv < 0 && app_monotonic_ms() - heard_ms > OUTAGE_MS_MAX)
            return err_wrap(e, "the backup's result is unknown");
        if (rv < 0)
            continue;
        heard_ms = app_monotonic_ms();
        if (!spec_says(status, "State", "off") &&
            spec_number(status, "Served") < spec_number(asked, "Requested"))
            continue;
        /* One that took very long is overdue when it ends. */
        if (judge(a, status, e) < 0 && !spec_says(status, "State", "overdue"))
            return e->code;
        CLEANUP(freep)
        char *id = app_escaped(spec_text(json_array_get(json_get(status, "Backups"), 0), "ID"));
        (void)fprintf(a->out, "Off-site backup %s is complete.\n", id);
        return 0;
    }
    return EXIT_INTERRUPTED;
}

int offsite_create(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *body = json_pack("{sb}", "Now", true), *status = NULL;
    if (o->n_args > 0 || opts_is_set(o, "passphrase-file"))
        return err_set(e, ERR_INVALID,
                       "--offsite takes no file and no passphrase: it uses the schedule's");
    if (client_json(a->client, "POST", OFFSITE_PATH, body, &status, e) < 0)
        return e->code;
    return wait_for_backup(a, status, e);
}

static int print_backups(struct app *a, const struct opts *o, const json_t *backups, struct err *e)
{
    const struct column columns[] = {{"ID", "ID", true},
                                     {"CreatedAt", "CREATED", true},
                                     {"State", "STATE", true},
                                     {"Swarm", "SWARM", has(o, "repository")},
                                     {0}};
    CLEANUP(json_decrefp) json_t *rows = json_array();
    json_t *backup;
    size_t i;
    json_array_foreach(backups, i, backup) {
        CLEANUP(freep) char *at = xasprintf("%.19sZ", spec_text(backup, "CreatedAt"));
        json_t *row = json_object();
        row_set(row, "ID", spec_text(backup, "ID"));
        row_set(row, "CreatedAt", at);
        row_set(row, "State",
                json_is_true(json_get(backup, "Complete")) ? "complete" : "incomplete");
        row_set(row, "Swarm", spec_text(backup, "Swarm"));
        json_array_append_new(rows, row);
    }
    int rv = format_rows(a, o, opts_switch(o, "quiet"), columns, rows, e);
    (void)fflush(a->out); /* before a problem on standard error */
    return rv;
}

int offsite_ls(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *status = NULL, *access = NULL;
    CLEANUP(offsite_catalog_done) struct offsite_catalog catalog = {0};
    if (!has(o, "repository")) {
        if (app_get(a, OFFSITE_PATH, &status, e) < 0 ||
            print_backups(a, o, json_get(status, "Backups"), e) < 0)
            return e->code;
        return judge(a, status, e);
    }
    if (restic_access_read(o, PASSPHRASE_KNOWN, &access, e) < 0 ||
        offsite_catalog_read(&catalog, access, NULL, e) < 0)
        return e->code;
    return print_backups(a, o, catalog.backups, e);
}

static int schedule_body(const struct opts *o, json_t *body, struct err *e)
{
    int64_t value = 0;
    json_t *access = NULL;
    if (has(o, "every") && units_parse_duration(opts_text(o, "every"), &value, e) < 0)
        return err_wrap(e, "--every");
    if (has(o, "every"))
        json_object_set_new(body, "Interval", json_integer(value));
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++) {
        if (!has(o, counts[i].flag))
            continue;
        if (units_parse_int(opts_text(o, counts[i].flag), 0, INT32_MAX, &value, e) < 0)
            return err_wrap(e, "--%s", counts[i].flag);
        json_object_set_new(body, counts[i].key, json_integer(value));
    }
    if (!has(o, "repository"))
        return has(o, "credentials-file") || has(o, "passphrase-file")
                   ? err_set(e, ERR_INVALID,
                             "the repository, its passphrase and its credentials are set together: "
                             "add --repository")
                   : 0;
    if (restic_access_read(o, PASSPHRASE_NEW, &access, e) < 0)
        return e->code;
    json_object_set_new(body, "Access", access);
    json_object_set_new(body, "Repository", json_string(opts_text(o, "repository")));
    return 0;
}

int offsite_schedule(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *body = json_object(), *status = NULL;
    bool stops = opts_switch(o, "off");
    if (stops && has(o, "repository"))
        return err_set(e, ERR_INVALID, "--off cannot be combined with other options");
    if (schedule_body(o, body, e) < 0)
        return e->code;
    bool sets = json_object_size(body) > 0;
    if (stops && sets)
        return err_set(e, ERR_INVALID, "--off cannot be combined with other options");
    const char *method = stops ? "DELETE" : sets ? "POST" : "GET";
    if (client_json(a->client, method, OFFSITE_PATH, sets ? body : NULL, &status, e) < 0)
        return e->code;
    print_schedule(a, status);
    if (!has(o, "repository")) {
        if (!spec_says(status, "State", "off") && judge(a, status, e) < 0)
            app_warn(a, "%s", e->msg);
        return 0;
    }
    (void)fputs("Keep the passphrase and the credentials outside the swarm too: a restore needs "
                "them.\n",
                a->out);
    if (opts_switch(o, "detach"))
        return 0;
    (void)fputs("Waiting for the first backup, which goes on if you interrupt this.\n", a->out);
    (void)fflush(a->out);
    return wait_for_backup(a, status, e);
}

/* offsite.c - see offsite.h. */
#include "cli/backup/offsite.h"

#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "cli/backup/engine/offsite_catalog.h"
#include "cli/backup/engine/restic_access.h"
#include "cli/backup/engine/save/offsite_mounts.h"
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/format.h"
#include "cli/base/wait_flags.h"
#include "cli/spec/edit/spec.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/linux/stored_path.h"
#include "common/mem.h"
#include "common/text/units.h"
#include "common/time_units.h"
#include "model/backup/offsite.h"

#define POLL_MS       250
#define OUTAGE_MS_MAX 60000

static const struct {
    const char *flag, *key, *period;
} counts[] = {{"keep", "Keep", NULL},
              {"keep-daily", "KeepDaily", "days"},
              {"keep-weekly", "KeepWeekly", "weeks"},
              {"keep-monthly", "KeepMonthly", "months"},
              {"keep-emptied", "KeepEmptied", NULL}};

static bool has(const struct opts *o, const char *flag)
{
    return opts_has_flag(o, flag) && opts_is_set(o, flag);
}

bool offsite_is_meant(const struct opts *o)
{
    return opts_switch(o, "offsite") || has(o, "repository") || has(o, "credentials-file") ||
           has(o, "keep-daily") || has(o, "keep-weekly") || has(o, "keep-monthly") ||
           has(o, "keep-emptied") || has(o, "at") || has(o, "timezone");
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
    if (json_get(status, "Cron") != NULL)
        (void)fprintf(
            a->out, "An off-site backup goes to %s at \"%s\" (%s), next at %.19sZ. Kept: ", where,
            spec_text(status, "Cron"), spec_text(status, "TimeZone"), spec_text(status, "NextAt"));
    else
        (void)fprintf(a->out, "An off-site backup goes to %s every %s. Kept: ", where, every);
    if (spec_number(status, "Keep") == 0)
        (void)fputs("all", a->out);
    else
        (void)fprintf(a->out, "the last %lld", spec_number(status, "Keep"));
    for (size_t i = 1; i < ARRAY_SIZE(counts) && spec_number(status, "Keep") > 0; i++)
        if (counts[i].period != NULL && spec_number(status, counts[i].key) > 0)
            (void)fprintf(a->out, ", one for each of %lld %s", spec_number(status, counts[i].key),
                          counts[i].period);
    (void)fprintf(a->out, ".\nThe last complete one: %.19s%s.\n", last,
                  last[0] != '\0' ? "Z" : "none");
}

static void print_left_out(struct app *a, const json_t *left_out)
{
    json_t *item;
    size_t i;
    json_array_foreach(left_out, i, item)
        app_warn(a, "%s", spec_text(item, "Text"));
}

static void print_waiting(struct app *a, const json_t *status)
{
    if (json_get(status, "Waiting") != NULL)
        app_warn(a, "the off-site backup waits for %s; the other services are backed up meanwhile",
                 spec_text(status, "Waiting"));
}

/* An error unless the last backup is complete and recent. */
static int judge(struct app *a, const json_t *status, struct err *e)
{
    if (spec_text(status, "Warning")[0] != '\0')
        app_warn(a, "off-site backup: %s", spec_text(status, "Warning"));
    print_left_out(a, json_get(json_array_get(json_get(status, "Backups"), 0), "LeftOut"));
    print_waiting(a, status);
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

/* `asked` is the answer to a request, which goes on if this command is interrupted. `*ret` is the
 * status once its counter `served` has reached `requested`. */
static int wait_until_served(struct app *a, const json_t *asked, const char *requested,
                             const char *served, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *before = NULL;
    int64_t heard_ms = app_monotonic_ms();
    if (json_get(asked, "AwaitedBackup") != NULL)
        return err_set(e, ERR_PRECONDITION,
                       "no backup is made before the restore is complete: run `%s restore "
                       "--repository` again",
                       a->prog);
    while (client_pause(a->client, POLL_MS)) {
        if (wait_check_deadline(a, "the backup", e) < 0)
            return e->code;
        CLEANUP(json_decrefp) json_t *status = NULL;
        int rv = app_get(a, OFFSITE_PATH, &status, e);
        if (rv < 0 && app_monotonic_ms() - heard_ms > OUTAGE_MS_MAX)
            return err_wrap(e, "the backup's result is unknown");
        if (rv < 0)
            continue;
        heard_ms = app_monotonic_ms();
        if (spec_says(status, "State", "off") ||
            spec_number(status, served) >= spec_number(asked, requested)) {
            *ret = STEAL(status);
            return 0;
        }
        if (!spec_says(status, "Waiting", spec_text(before, "Waiting")))
            print_waiting(a, status);
        json_decref(before);
        before = STEAL(status);
    }
    return EXIT_INTERRUPTED;
}

/* Nodes report only writable mounts, so a backup's own list of what it leaves out lacks these. */
static void print_read_only_binds(struct app *a)
{
    CLEANUP(json_decrefp) json_t *services = NULL, *sources = json_object();
    CLEANUP(buf_done) struct buf paths = {0};
    json_t *service, *mount, *is_read_only;
    const char *source;
    size_t i, k;
    (void)app_get(a, "/services", &services, &(struct err){0}); /* the backup has succeeded */
    json_array_foreach(services, i, service)
        json_array_foreach(spec_get(service, "Spec.TaskTemplate.ContainerSpec.Mounts"), k, mount) {
            source = spec_text(mount, "Source");
            if (spec_says(mount, "Type", "bind") &&
                !json_is_false(json_object_get(sources, source)))
                json_object_set_new(sources, source,
                                    json_boolean(json_is_true(json_get(mount, "ReadOnly"))));
        }
    json_object_foreach(sources, source, is_read_only)
        if (json_is_true(is_read_only) && strcmp(source, "/") != 0 &&
            stored_path_may_hold_data(source))
            buf_addf(&paths, " %s", source);
    CLEANUP(freep) char *text = app_escaped(buf_str(&paths));
    if (paths.len > 0)
        (void)fprintf(a->out,
                      "No backup holds read-only bind mounts, so keep your own copy of:%s\n", text);
}

static int wait_for_backup(struct app *a, const json_t *asked, struct err *e)
{
    CLEANUP(json_decrefp) json_t *status = NULL;
    int rv = wait_until_served(a, asked, "Requested", "Served", &status, e);
    if (rv != 0)
        return rv;
    /* One that took very long is overdue when it ends. */
    if (judge(a, status, e) < 0 && !spec_says(status, "State", "overdue"))
        return e->code;
    const json_t *backup = json_array_get(json_get(status, "Backups"), 0);
    CLEANUP(freep) char *id = app_escaped(spec_text(backup, "ID"));
    (void)fprintf(a->out, "Off-site backup %s is complete.\n", id);
    if (json_array_size(json_get(backup, "LeftOut")) > 0)
        (void)fprintf(a->out, "It leaves out data, which `%s backup ls --offsite` names.\n",
                      a->prog);
    print_read_only_binds(a);
    return 0;
}

static int verify_on_manager(struct app *a, struct err *e)
{
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{sb}", "Verify", true), *asked = NULL, *status = NULL;
    if (client_json(a->client, "POST", OFFSITE_PATH, body, &asked, e) < 0)
        return e->code;
    int rv = wait_until_served(a, asked, "VerifyRequested", "VerifyServed", &status, e);
    if (rv == 0 && json_get(status, "VerifyError") != NULL)
        return err_set(e, ERR_IO, "%s", spec_text(status, "VerifyError"));
    return rv == 0 && spec_says(status, "State", "off") ? judge(a, status, e) : rv;
}

int offsite_verify(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *access = NULL;
    if (o->n_args > 0 || has(o, "checksum-only") || has(o, "json"))
        return err_set(e, ERR_INVALID,
                       "a repository is verified without a file, --checksum-only and --json");
    if (!has(o, "repository") && (has(o, "passphrase-file") || has(o, "credentials-file")))
        return err_set(e, ERR_INVALID,
                       "--offsite uses the schedule's passphrase and credentials: to test yours, "
                       "add --repository");
    if (has(o, "repository") && restic_access_read(o, PASSPHRASE_KNOWN, &access, e) < 0)
        return e->code;
    int rv =
        access != NULL ? offsite_catalog_verify(access, NULL, NULL, 0, e) : verify_on_manager(a, e);
    if (rv == 0)
        (void)fputs("All data of the repository was read, and is intact.\n", a->out);
    return rv;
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

static void print_holds(struct app *a, const json_t *backups, long long days)
{
    json_t *b;
    size_t i;
    json_array_foreach(backups, i, b) {
        if (json_get(b, "HeldFor") == NULL)
            continue;
        int64_t until_ns = (spec_number(b, "HeldSince") * SECOND_NS) + (days * DAY_NS);
        app_warn(a,
                 "backup %s is the last from before %s vanished, or lost or replaced most of its "
                 "files%s%.10s",
                 spec_text(b, "ID"), spec_text(b, "HeldFor"), days > 0 ? "; it is kept until " : "",
                 days > 0 ? time_rfc3339(until_ns).s : "");
    }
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
        print_holds(a, json_get(status, "Backups"), spec_number(status, "KeepEmptied"));
        return judge(a, status, e);
    }
    if (restic_access_read(o, PASSPHRASE_KNOWN, &access, e) < 0 ||
        offsite_catalog_read(&catalog, access, NULL, e) < 0)
        return e->code;
    CLEANUP(json_decrefp)
    json_t *backups =
        json_records_write(&offsite_backup_record, catalog.backups, catalog.n_backups);
    if (print_backups(a, o, backups, e) < 0)
        return e->code;
    CLEANUP(offsite_index_done) struct offsite_index index = {0};
    if (catalog.n_backups > 0 &&
        offsite_catalog_index(&catalog, access, catalog.backups[0].id, &index, e) < 0)
        return e->code;
    print_holds(a, backups, 0);
    for (size_t i = 0; i < index.n_left_out; i++) {
        const struct offsite_left_out *item = &index.left_out[i];
        CLEANUP(freep) char *of_older_index = offsite_mounts_explain(item);
        if (item->database[0] == '\0')
            app_warn(a, "%s", item->text[0] != '\0' ? item->text : of_older_index);
    }
    if (catalog.n_backups > 0 && !catalog.backups[0].is_complete)
        return err_set(e, ERR_IO, "the newest backup in the repository is incomplete");
    return 0;
}

/* A forged snapshot with the id of an index would make that backup's parts look unused. */
static int check_not_forged(const struct offsite_catalog *c, struct err *e)
{
    if (c->n_repeated + c->n_unreadable > 0)
        return err_set(e, ERR_CORRUPT,
                       "nothing was removed: %zu snapshots are unreadable or repeat the tag id= of "
                       "another, as forged ones may; find them with `restic snapshots`, and remove "
                       "them with `restic forget`",
                       c->n_repeated + c->n_unreadable);
    return 0;
}

/* Adds the expired snapshots of one swarm to `expired`, and counts their backups.
 *
 * A compromised host can add backups with any time, which would use up the rules' counts. So the
 * rules apply only before `spared_ns`, and nothing that was written later is removed. They also
 * stop before the swarm's newest backup: parts after it belong to one that is still running. */
static int find_expired(struct app *a, const json_t *access, const char *swarm,
                        const struct offsite_retention *rules, int64_t spared_ns, json_t *expired,
                        struct err *e)
{
    CLEANUP(offsite_catalog_done) struct offsite_catalog c = {0};
    int rv = offsite_catalog_read(&c, access, swarm, e);
    if (rv == 0) /* a host may have added one since the first listing */
        rv = check_not_forged(&c, e);
    if (rv < 0 || c.n_backups == 0)
        return rv;
    CLEANUP(json_decrefp)
    json_t *ids = offsite_catalog_expired(&c, rules, NULL, MIN(spared_ns, c.backups[0].created_ns));
    const size_t n_before = c.n_backups;
    offsite_catalog_forget(&c, ids);
    json_array_extend(expired, ids);
    CLEANUP(freep)
    char *line = xasprintf("Swarm %s: %zu backups expire, and %zu stay.", swarm,
                           n_before - c.n_backups, c.n_backups);
    app_print_line(a, line);
    return 0;
}

int offsite_prune(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *access = NULL, *swarms = json_object(), *expired = json_array();
    CLEANUP(offsite_catalog_done) struct offsite_catalog all = {0};
    struct offsite_retention rules = {0};
    int64_t *values[] = {&rules.keep, &rules.daily, &rules.weekly, &rules.monthly,
                         &rules.emptied_days};
    int64_t within_ns = 0;
    if (!has(o, "repository"))
        return err_set(
            e, ERR_INVALID,
            "--repository is missing: name the repository, with credentials that may delete");
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
        if (opts_text(o, counts[i].flag) != NULL &&
            units_parse_int(opts_text(o, counts[i].flag), i == 0, INT32_MAX, values[i], e) < 0)
            return err_wrap(e, "--%s", counts[i].flag);
    if (units_parse_duration(opts_text(o, "keep-within"), &within_ns, e) < 0)
        return err_wrap(e, "--keep-within");
    if (within_ns < 0)
        return err_set(e, ERR_INVALID, "--keep-within must not be negative");
    if (restic_access_read(o, PASSPHRASE_KNOWN, &access, e) < 0 ||
        offsite_catalog_read(&all, access, NULL, e) < 0 || check_not_forged(&all, e) < 0)
        return e->code;
    if (all.n_backups == 0)
        return err_set(e, ERR_NOT_FOUND, "the repository holds no backup: check --repository");
    for (size_t i = 0; i < all.n_backups; i++) {
        const char *swarm = all.backups[i].swarm;
        if (json_object_get(swarms, swarm) == NULL &&
            find_expired(a, access, swarm, &rules, app_now_ns() - within_ns, expired, e) < 0)
            return e->code;
        json_object_set_new(swarms, swarm, json_true());
    }
    if (opts_switch(o, "dry-run") || json_array_size(expired) == 0)
        return 0;
    if (!opts_switch(o, "force") && !opts_switch(o, "yes") &&
        !app_ask_to_continue(a, "WARNING! This removes the backups that expire, for good."))
        return err_set(e, ERR_CANCELED, "no backup was removed: answer y, or add --force");
    CLEANUP(json_decrefp) json_t *words = json_pack("[ssss]", "forget", "--quiet", "--prune", "--");
    json_array_extend(words, expired);
    /* In a damaged repository, an old backup may be the only one that restores. */
    if (offsite_catalog_check_data(access, "1/30", e) < 0 ||
        restic_run(access, json_pack("[s]", "unlock"), NULL, e) < 0 ||
        restic_run(access, STEAL(words), NULL, e) < 0 ||
        offsite_catalog_read(&all, access, NULL, e) < 0)
        return err_wrap(e, "old backups were not removed (this needs an intact repository, and a "
                           "server and credentials that may delete)");
    /* restic's exit code alone is not trusted to report a removal that the server has refused. */
    for (size_t i = 0; i < all.n_snapshots; i++)
        if (strcmp(all.snapshots[i].restic_id, json_string_value(json_array_get(expired, 0))) == 0)
            return err_set(
                e, ERR_DENIED,
                "old backups were not removed: use a server and credentials that may delete");
    (void)fprintf(a->out, "Removed %zu snapshots.\n", json_array_size(expired));
    return 0;
}

/* Turns --at, and the "Interval" of `body` if it has one, into "Cron". */
static int add_cron(const char *at, json_t *body, struct err *e)
{
    bool has_interval = json_get(body, "Interval") != NULL;
    int64_t every_ns = has_interval ? spec_number(body, "Interval") : DAY_NS;
    struct tm time = {0};
    if (strchr(at, ':') == NULL && strpbrk(at, " @") != NULL) {
        json_object_set_new(body, "Cron", json_string_nocheck(at));
        return has_interval
                   ? err_set(e, ERR_INVALID, "a cron expression says how often: omit --every")
                   : 0;
    }
    const char *rest = strptime(at, "%H:%M", &time);
    if (rest == NULL || *rest != '\0')
        return err_set(e, ERR_INVALID,
                       "--at: \"%s\" is no time such as 03:00, and no cron expression", at);
    if (every_ns < HOUR_NS || every_ns % HOUR_NS != 0 || DAY_NS % every_ns != 0)
        return err_set(e, ERR_INVALID,
                       "with a time of day, --every must divide the day into whole hours; "
                       "otherwise give --at a cron expression");
    int hours = (int)(every_ns / HOUR_NS);
    json_object_del(body, "Interval");
    json_object_set_new(body, "Cron",
                        every_ns == DAY_NS ? json_sprintf("%d %d * * *", time.tm_min, time.tm_hour)
                                           : json_sprintf("%d %d-23/%d * * *", time.tm_min,
                                                          time.tm_hour % hours, hours));
    return 0;
}

static int schedule_body(const struct opts *o, json_t *body, struct err *e)
{
    int64_t value = 0;
    json_t *access = NULL;
    if (has(o, "every") && units_parse_duration(opts_text(o, "every"), &value, e) < 0)
        return err_wrap(e, "--every");
    if (has(o, "every"))
        json_object_set_new(body, "Interval", json_integer(value));
    if (has(o, "at") && add_cron(opts_text(o, "at"), body, e) < 0)
        return e->code;
    if (has(o, "timezone"))
        json_object_set_new(body, "TimeZone", json_string_nocheck(opts_text(o, "timezone")));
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
    if (restic_access_read(o, PASSPHRASE_SCHEDULED, &access, e) < 0)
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
    if (spec_number(status, "Keep") > 0)
        (void)fprintf(a->out,
                      "Whoever controls a manager can delete these backups. To prevent that, use "
                      "an append-only repository, with --keep 0 and `%s backup prune`.\n",
                      a->prog);
    if (opts_switch(o, "detach"))
        return 0;
    (void)fputs("Waiting for the first backup, which continues if you interrupt this.\n", a->out);
    (void)fflush(a->out);
    return wait_for_backup(a, status, e);
}

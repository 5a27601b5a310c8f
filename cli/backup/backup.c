/* backup.c - the noun `backup`: write one, verify one, and the managers' schedule. The passphrase
 * stays here: managers get only the public key that follows from it. offsite.h has the rest. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/engine/backup_input.h"
#include "cli/backup/engine/passphrase.h"
#include "cli/backup/engine/restic_access.h"
#include "cli/backup/offsite.h"
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/base/output_file.h"
#include "cli/base/wait_flags.h"
#include "cli/spec/edit/spec.h"
#include "common/clock.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/hex.h"
#include "common/text/units.h"

#define BACKUPS          "/swarm.v1/backups"
#define EVERY_NS_DEFAULT (INT64_C(24) * 3600 * 1000000000)
#define KEEP_DEFAULT     7
#define STATE_ONLY                                                                                 \
    "A backup file holds no volumes and no images; off-site backups do (`swarm backup schedule "   \
    "--repository`).\n"

static int add_recipient(const struct opts *o, enum passphrase_use use, json_t *body, struct err *e)
{
    CLEANUP(buf_wipe) struct buf text = {0};
    struct backup_recipient to;
    if (passphrase_read(o, use, &text, e) < 0 ||
        backup_recipient_new((struct backup_part){text.data, text.len}, BACKUP_COST, &to, e) < 0)
        return e->code;
    CLEANUP(freep) char *hex = hex_text(&to, sizeof(to));
    json_object_set_new(body, "Recipient", json_string(hex));
    return 0;
}

/* "2026-12-26T19:13:00Z" */
static struct time_text to_the_second(const char *rfc3339)
{
    struct time_text t;
    (void)snprintf(t.s, sizeof(t.s), "%.19sZ", rfc3339);
    return t;
}

/* ---- create ---- */

static int on_bytes(void *arg, const char *p, size_t n, struct err *e)
{
    struct buf *file = arg;
    buf_add(file, p, n);
    return file->len <= BACKUP_BYTES_MAX ? 0 : err_set(e, ERR_LIMIT, "the backup is too large");
}

/* From the leader, which has every acknowledged change; without one, from the manager asked. */
static int download(struct app *a, const json_t *body, struct buf *ret, struct err *e)
{
    struct request r = {.method = "POST", .path = BACKUPS "/create", .body = body};
    int rv = client_stream(a->client, &r, on_bytes, ret, NULL, e);
    if (rv != ERR_NOT_LEADER && rv != ERR_SWARM_STATE)
        return rv;
    buf_done(ret);
    r.path = BACKUPS "/create-local";
    return client_stream(a->client, &r, on_bytes, ret, NULL, e);
}

/* An earlier backup may be replaced, and no other file. */
static int check_replaceable(const char *path, struct err *e)
{
    char magic[sizeof(BACKUP_MAGIC) - 1];
    CLEANUP(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd >= 0 ? read(fd, magic, sizeof(magic)) : -1;
    if (n < 0)
        return err_errno(e, errno, "read %s", path);
    if (memcmp(magic, BACKUP_MAGIC, (size_t)n) == 0)
        return 0;
    return err_set(e, ERR_EXISTS, "%s exists and is not a backup: choose another name", path);
}

/* *ret_path is where it went. A directory gets a file with the usual name. */
static int write_file(const char *target, const struct buf *file, const struct backup_header *h,
                      char **ret_path, struct err *e)
{
    struct stat st;
    bool exists = stat(target, &st) == 0;
    if (exists && S_ISDIR(st.st_mode)) {
        CLEANUP(freep) char *name = backup_file_name(h->swarm, h->created_at_ns);
        CLEANUP(freep) char *path = xasprintf("%s/%s", target, name);
        return write_file(strcmp(target, ".") == 0 ? name : path, file, h, ret_path, e);
    }
    *ret_path = xstrdup(target);
    if (exists && !S_ISREG(st.st_mode)) { /* a pipe or a device cannot be replaced */
        CLEANUP(closep) int fd = open(target, O_WRONLY | O_CLOEXEC | O_NOCTTY);
        if (fd < 0)
            return err_errno(e, errno, "open %s", target);
        return fs_write_all(fd, file->data, file->len, e) < 0 ? e->code : output_file_sync(fd, e);
    }
    if (exists && check_replaceable(target, e) < 0)
        return e->code;
    CLEANUP(freep) char *real = exists ? realpath(target, NULL) : NULL; /* a link stays one */
    return fs_write_file(AT_FDCWD, real != NULL ? real : target, file->data, file->len, 0600, e);
}

static bool is_stdout(const char *target)
{
    return strcmp(target, "-") == 0 || strcmp(target, "/dev/stdout") == 0;
}

static int backup_create(struct app *a, const struct opts *o, struct err *e)
{
    const char *target = o->n_args > 0 ? o->args[0] : ".";
    bool as_scheduled = opts_switch(o, "scheduled-passphrase");
    CLEANUP(json_decrefp) json_t *body = json_object();
    CLEANUP(buf_done) struct buf file = {0};
    CLEANUP(freep) char *path = NULL;
    struct backup_header h;
    if (offsite_is_meant(o))
        return offsite_create(a, o, e);
    if (is_stdout(target) && a->out_is_tty)
        return err_set(e, ERR_INVALID,
                       "cannot write a backup to a terminal: redirect the output or name a file");
    if (as_scheduled && opts_is_set(o, "passphrase-file"))
        return err_set(e, ERR_INVALID, "use --scheduled-passphrase or --passphrase-file, not both");
    if ((!as_scheduled && add_recipient(o, PASSPHRASE_NEW, body, e) < 0) ||
        download(a, body, &file, e) < 0)
        return e->code;
    if (backup_check(&file, &h, e) < 0)
        return err_wrap(e, "the backup received from the manager");
    if (!is_stdout(target) && write_file(target, &file, &h, &path, e) < 0)
        return e->code;
    if (is_stdout(target) && (fwrite(file.data, 1, file.len, a->out) != file.len || fflush(a->out)))
        return err_errno(e, errno, "write to standard output");
    if (is_stdout(target) && output_file_sync(fileno(a->out), e) < 0)
        return e->code;
    if (h.without_quorum)
        (void)fputs("WARNING: this manager has no quorum. The backup holds all of its log, but "
                    "other managers may have later changes.\n",
                    a->err);
    CLEANUP(freep) char *size = units_size_text((int64_t)file.len);
    if (path != NULL) {
        (void)fprintf(a->out, "Wrote %s (%s): swarm %s at index %" PRIu64 ".\n", path, size,
                      id_text(h.swarm).s, h.index);
        (void)fputs(STATE_ONLY, a->err);
    }
    return 0;
}

/* ---- verify ---- */

static void print_names(FILE *out, const char *label, const json_t *list, const char *key)
{
    (void)fprintf(out, "%-15s%zu", label, json_array_size(list));
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        const char *name = key != NULL ? spec_text(item, key) : json_string_value(item);
        CLEANUP(freep) char *text = app_escaped(name != NULL ? name : "");
        (void)fprintf(out, "%s%s", i == 0 ? ": " : ", ", text);
    }
    (void)fputc('\n', out);
}

static void print_contents(FILE *out, const struct backup_input *in)
{
    static const char *const counts[] = {"Nodes", "Tasks", "Networks", "Secrets", "Configs"};
    const struct backup_header *h = &in->header;
    (void)fprintf(out,
                  "Swarm:         %s\nCreated:       %s\nWritten by:    node %s%s\n"
                  "Index:         %" PRIu64 "\nFormat:        %d (feature level %" PRIu32 ")\n",
                  id_text(h->swarm).s, to_the_second(time_rfc3339(h->created_at_ns).s).s,
                  id_text(h->node).s, h->without_quorum ? ", without a quorum" : "", h->index,
                  BACKUP_FORMAT, h->feature_level);
    if (in->manifest == NULL) {
        (void)fputs("The checksum is correct. The passphrase was not checked.\n", out);
        return;
    }
    print_names(out, "Managers:", json_get(in->manifest, "Managers"), "Hostname");
    print_names(out, "Services:", json_get(in->manifest, "Services"), NULL);
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
        (void)fprintf(out, "%s:%*s%" JSON_INTEGER_FORMAT "\n", counts[i],
                      14 - (int)strlen(counts[i]), "",
                      json_integer_value(json_get(in->manifest, counts[i])));
    (void)fputs("The backup is intact, and the passphrase is correct.\n", out);
}

static int backup_verify(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(backup_input_done) struct backup_input in = {0};
    if (offsite_is_meant(o))
        return offsite_verify(a, o, e);
    if (o->n_args == 0)
        return err_set(e, ERR_INVALID, "name a backup file, or add --offsite or --repository");
    if (backup_input_read(&in, o->args[0], e) < 0)
        return e->code;
    if (!opts_switch(o, "checksum-only") &&
        (backup_input_derive_key(&in, o, e) < 0 || backup_input_open(&in, e) < 0))
        return e->code;
    if (!opts_switch(o, "json")) {
        print_contents(a->out, &in);
        return 0;
    }
    const struct backup_header *h = &in.header;
    CLEANUP(json_decrefp)
    json_t *report = json_pack(
        "{si ss ss ss sI sI sI sb sO?}", "Format", BACKUP_FORMAT, "SwarmID", id_text(h->swarm).s,
        "NodeID", id_text(h->node).s, "CreatedAt", time_rfc3339(h->created_at_ns).s, "Index",
        (json_int_t)h->index, "Epoch", (json_int_t)h->epoch, "FeatureLevel",
        (json_int_t)h->feature_level, "WithoutQuorum", h->without_quorum, "Contents", in.manifest);
    CLEANUP(freep) char *text = json_text(report);
    (void)fputs(text, a->out);
    return 0;
}

/* ---- ls ---- */

static void warn_of_errors(struct app *a, const json_t *status)
{
    const json_t *managers = json_get(status, "Managers");
    for (size_t i = 0; i < json_array_size(managers); i++) {
        const json_t *m = json_array_get(managers, i);
        CLEANUP(freep) char *name = app_escaped(spec_text(m, "Hostname"));
        CLEANUP(freep) char *error = app_escaped(spec_text(m, "LastError"));
        if (error[0] != '\0')
            (void)fprintf(a->err, "WARNING: scheduled backups fail on %s: %s\n", name, error);
    }
}

static int backup_ls(struct app *a, const struct opts *o, struct err *e)
{
    static const struct column columns[] = {
        {"Path", "PATH", true}, {"CreatedAt", "CREATED", true}, {"Size", "SIZE", true}, {0}};
    CLEANUP(json_decrefp) json_t *status = NULL;
    CLEANUP(json_decrefp) json_t *rows = json_array();
    if (offsite_is_meant(o))
        return offsite_ls(a, o, e);
    if (app_get(a, BACKUPS, &status, e) < 0)
        return e->code;
    const json_t *files = json_get(status, "Backups");
    for (size_t i = 0; i < json_array_size(files); i++) {
        const json_t *f = json_array_get(files, i);
        CLEANUP(freep) char *size = units_size_text(json_integer_value(json_get(f, "Size")));
        CLEANUP(freep)
        char *path = xasprintf("%s/%s", spec_text(status, "Directory"), spec_text(f, "Name"));
        json_t *row = json_object();
        row_set(row, "Path", path);
        row_set(row, "CreatedAt", to_the_second(spec_text(f, "CreatedAt")).s);
        row_set(row, "Size", size);
        json_array_append_new(rows, row);
    }
    warn_of_errors(a, status);
    int rv = format_rows(a, o, opts_switch(o, "quiet"), columns, rows, e);
    offsite_mention(a, !opts_switch(o, "quiet") && !format_is_set(o));
    return rv;
}

/* ---- schedule ---- */

static void print_schedule(FILE *out, const json_t *schedule, const char *directory)
{
    if (schedule == NULL) {
        (void)fputs("No backups are scheduled.\n", out);
        return;
    }
    CLEANUP(freep) char *where = app_escaped(directory);
    CLEANUP(freep)
    char *every = units_duration_text(json_integer_value(json_get(schedule, "Interval")));
    (void)fprintf(out,
                  "Each manager writes a backup every %s and keeps the last %" JSON_INTEGER_FORMAT
                  " (here: in %s).\n",
                  every, json_integer_value(json_get(schedule, "Keep")), where);
}

/* `now`: the present schedule, or NULL. */
static int schedule_body(const struct opts *o, const json_t *now, json_t *body, struct err *e)
{
    int64_t every_ns =
        now != NULL ? json_integer_value(json_get(now, "Interval")) : EVERY_NS_DEFAULT;
    int64_t keep = now != NULL ? json_integer_value(json_get(now, "Keep")) : KEEP_DEFAULT;
    if (opts_is_set(o, "every") && units_parse_duration(opts_text(o, "every"), &every_ns, e) < 0)
        return err_wrap(e, "--every");
    if (opts_is_set(o, "keep") && units_parse_int(opts_text(o, "keep"), 1, 100000, &keep, e) < 0)
        return err_wrap(e, "--keep");
    json_object_set_new(body, "Interval", json_integer(every_ns));
    json_object_set_new(body, "Keep", json_integer(keep));
    return now == NULL || opts_is_set(o, "passphrase-file")
               ? add_recipient(o, PASSPHRASE_SCHEDULED, body, e)
               : 0;
}

static int backup_schedule(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *status = NULL;
    CLEANUP(json_decrefp) json_t *body = json_object();
    bool sets =
        opts_is_set(o, "every") || opts_is_set(o, "keep") || opts_is_set(o, "passphrase-file");
    if (offsite_is_meant(o))
        return offsite_schedule(a, o, e);
    if (opts_switch(o, "off") && sets)
        return err_set(e, ERR_INVALID, "--off cannot be combined with other options");
    if (opts_switch(o, "off")) {
        if (client_json(a->client, "DELETE", BACKUPS "/schedule", NULL, NULL, e) < 0)
            return e->code;
        (void)fputs("No backups are scheduled. Existing backups are kept.\n", a->out);
        offsite_mention(a, true);
        return 0;
    }
    if (app_get(a, BACKUPS, &status, e) < 0)
        return e->code;
    const json_t *now = json_get(status, "Schedule");
    if (sets && (schedule_body(o, now, body, e) < 0 ||
                 client_json(a->client, "POST", BACKUPS "/schedule", body, NULL, e) < 0))
        return e->code;
    print_schedule(a->out, sets ? body : now, spec_text(status, "Directory"));
    if (sets)
        (void)fputs(STATE_ONLY, a->err);
    if (json_get(body, "Recipient") != NULL)
        (void)fputs("Keep the passphrase outside the swarm: no manager has it, and a restore "
                    "needs it.\n",
                    a->out);
    if (!sets)
        warn_of_errors(a, status);
    offsite_mention(a, true);
    return 0;
}

static const struct flag create_own[] = {
    {"offsite", 0, FLAG_SWITCH, NULL, "Make an off-site backup now, with volumes, and wait for it",
     NULL},
    {"scheduled-passphrase", 0, FLAG_SWITCH, NULL,
     "Encrypt for the backup schedule's passphrase, without entering it", NULL},
    {0},
};
static const struct flag verify_own[] = {
    {"checksum-only", 0, FLAG_SWITCH, NULL, "Check the checksum only; needs no passphrase", NULL},
    {"json", 0, FLAG_SWITCH, NULL, "Print the result as JSON", NULL},
    {"offsite", 0, FLAG_SWITCH, NULL, "Have a manager read all data of the off-site repository",
     NULL},
    {0},
};
static const struct flag ls_own[] = {
    {"offsite", 0, FLAG_SWITCH, NULL,
     "List the off-site backups; fail unless the last one is complete and recent", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only display paths", NULL},
    {0},
};
static const struct flag schedule_own[] = {
    {"at", 0, FLAG_TEXT, "time", "Time of day of off-site backups (03:00), or a cron expression",
     NULL},
    {"detach", 'd', FLAG_SWITCH, NULL, "Do not wait for the first off-site backup", NULL},
    {"every", 0, FLAG_TEXT, "duration", "Time between backups (default 24h)", NULL},
    {"off", 0, FLAG_SWITCH, NULL, "Stop writing scheduled backups", NULL},
    {"offsite", 0, FLAG_SWITCH, NULL, "Show or change the schedule of off-site backups", NULL},
    {"timezone", 0, FLAG_TEXT, "string", "Time zone of --at, such as Europe/Berlin (default UTC)",
     NULL},
    {0},
};
static const struct flag keep_own[] = {
    {"keep", 0, FLAG_TEXT, "uint", "Number of backups to keep (default 7)", "7"},
    {"keep-daily", 0, FLAG_TEXT, "uint", "Also keep an off-site backup for each of so many days",
     NULL},
    {"keep-emptied", 0, FLAG_TEXT, "uint",
     "Days to keep the last one from before a volume vanished or was emptied (default 90)", NULL},
    {"keep-monthly", 0, FLAG_TEXT, "uint", "Also keep one for each of so many months", NULL},
    {"keep-weekly", 0, FLAG_TEXT, "uint", "Also keep one for each of so many weeks", NULL},
    {0},
};
static const struct flag prune_own[] = {
    {"force", 'f', FLAG_SWITCH, NULL, "Do not prompt for confirmation", NULL},
    {"yes", 'y', FLAG_SWITCH, NULL, "Same as --force", NULL},
    {"dry-run", 0, FLAG_SWITCH, NULL, "Only count the backups that would be removed", NULL},
    {"keep-within", 0, FLAG_TEXT, "duration",
     "Keep every backup of this period; the other rules apply before it (default 720h)", "720h"},
    {0},
};
static const struct flag *const prune_flags[] = {keep_own, prune_own, repository_flags,
                                                 passphrase_flags, NULL};
static const struct flag *const create_flags[] = {create_own, passphrase_flags, NULL};
static const struct flag *const verify_flags[] = {verify_own, repository_flags, passphrase_flags,
                                                  NULL};
static const struct flag *const ls_flags[] = {ls_own, format_flags, repository_flags,
                                              passphrase_flags, NULL};
static const struct flag *const schedule_flags[] = {
    schedule_own, keep_own, wait_timeout_flags, repository_flags, passphrase_flags, NULL};

const struct command backup_commands[] = {
    /* clang-format off */
    {"backup", "create", "[FILE|DIRECTORY|-]", 0, 1, false, create_flags, backup_create, "Write an encrypted backup of the swarm's state (the default command)"},
    {"backup", "verify", "[FILE|-]", 0, 1, false, verify_flags, backup_verify, "Verify a backup file and show its metadata, or read a whole off-site repository"},
    {"backup", "ls", "", 0, 0, false, ls_flags, backup_ls, "List this manager's scheduled backups, or the off-site ones"},
    {"backup", "prune", "", 0, 0, false, prune_flags, offsite_prune, "Remove old backups from an append-only repository, on a machine outside the swarm"},
    {"backup", "schedule", "", 0, 0, false, schedule_flags, backup_schedule, "Show or set how often backups are written, on the managers or off-site"},
    {0},
    /* clang-format on */
};

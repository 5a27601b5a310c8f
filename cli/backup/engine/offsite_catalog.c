/* offsite_catalog.c - see offsite_catalog.h. */
#include "cli/backup/engine/offsite_catalog.h"

#include <string.h>
#include <time.h>

#include "cli/base/format.h"
#include "cli/spec/edit/spec.h"
#include "common/backup/backup_file.h"
#include "common/backup/offsite.h"
#include "common/clock.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/time_units.h"

#define DAY_S          86400
#define HELD_FOR_CHARS 100
#define REMOVED_MAX    10000 /* they are arguments of one command; the next backup removes more */

/* What follows `prefix` in each tag that begins with it; the caller's. */
static json_t *tag_values(const json_t *snapshot, const char *prefix)
{
    json_t *values = json_array(), *tag;
    size_t i;
    json_array_foreach(json_get(snapshot, "tags"), i, tag)
        if (json_is_string(tag) && strncmp(json_string_value(tag), prefix, strlen(prefix)) == 0)
            json_array_append_new(values, json_string(json_string_value(tag) + strlen(prefix)));
    return values;
}

/* The first of them, or NULL; the caller's. */
static char *tag_value(const json_t *snapshot, const char *prefix)
{
    CLEANUP(json_decrefp) json_t *values = tag_values(snapshot, prefix);
    const char *first = json_string_value(json_array_get(values, 0));
    return first != NULL ? xstrdup(first) : NULL;
}

static bool has_tag(const json_t *snapshot, const char *tag)
{
    CLEANUP(freep) char *rest = tag_value(snapshot, tag);
    return rest != NULL && rest[0] == '\0';
}

static json_t *backup_of(const struct offsite_catalog *c, const char *id, const json_t *snapshot)
{
    CLEANUP(freep) char *at = tag_value(snapshot, "at=");
    json_t *parts = tag_values(snapshot, "part="), *part;
    bool is_complete = has_tag(snapshot, "complete");
    size_t i;
    json_array_foreach(parts, i, part)
        is_complete = is_complete && json_object_get(c->snapshots, json_string_value(part)) != NULL;
    return json_pack("{ss ss ss sb so}", "ID", id, "Swarm", spec_text(snapshot, "hostname"),
                     "CreatedAt", at != NULL ? at : "", "Complete", is_complete, "Parts", parts);
}

static int newest_first(const void *a, const void *b)
{
    return strcmp(spec_text(*(json_t *const *)b, "CreatedAt"),
                  spec_text(*(json_t *const *)a, "CreatedAt"));
}

/* The later of two holds wins. restic splits a tag at its commas. */
static void hold(json_t *backup, const char *volume, long long since_s)
{
    if (since_s <= spec_number(backup, "HeldSince") || since_s > UINT32_MAX)
        return;
    CLEANUP(freep) char *name = xasprintf("%.*s", HELD_FOR_CHARS, volume);
    for (char *c = name; *c != '\0'; c++)
        *c = *c > ' ' && *c <= '~' && strchr(",\"\\", *c) == NULL ? *c : '?';
    json_object_set_new(backup, "HeldFor", json_string(name));
    json_object_set_new(backup, "HeldSince", json_integer(since_s));
}

static void read_holds(struct offsite_catalog *c, const json_t *snapshot)
{
    CLEANUP(json_decrefp) json_t *holds = tag_values(snapshot, "hold=");
    for (size_t i = 0; i < json_array_size(holds); i++) {
        CLEANUP(freep) char *text = xstrdup(json_string_value(json_array_get(holds, i)));
        char *volume = text;
        json_t *backup = offsite_catalog_backup(c, strsep(&volume, ":"));
        const char *since = strsep(&volume, ":");
        if (backup != NULL && volume != NULL)
            hold(backup, volume, strtoll(since, NULL, 10));
    }
}

void offsite_catalog_init(struct offsite_catalog *c, const json_t *snapshots, const char *swarm)
{
    CLEANUP(json_decrefp) json_t *backups = json_array();
    json_t *snapshot;
    const char *key;
    size_t i;
    c->snapshots = json_object();
    json_array_foreach(snapshots, i, snapshot) {
        CLEANUP(freep) char *id = tag_value(snapshot, "id=");
        if (id != NULL && (has_tag(snapshot, "swarm-backup") || has_tag(snapshot, "swarm-part")) &&
            (swarm == NULL || spec_says(snapshot, "hostname", swarm)))
            json_object_set(c->snapshots, id, snapshot);
    }
    json_object_foreach(c->snapshots, key, snapshot)
        if (has_tag(snapshot, "swarm-backup"))
            json_array_append_new(backups, backup_of(c, key, snapshot));
    c->backups = format_sorted(backups, newest_first);
    json_object_foreach(c->snapshots, key, snapshot)
        read_holds(c, snapshot);
}

int offsite_catalog_read(struct offsite_catalog *c, const json_t *access, const char *swarm,
                         struct err *e)
{
    CLEANUP(buf_done) struct buf text = {0};
    if (restic_run(access, json_pack("[sss]", "snapshots", "--json", "--no-lock"), &text, e) < 0)
        return e->code;
    CLEANUP(json_decrefp) json_t *snapshots = json_parse(buf_str(&text), text.len, e);
    if (snapshots == NULL)
        return err_wrap(e, "restic's list of snapshots");
    offsite_catalog_done(c);
    offsite_catalog_init(c, snapshots, swarm);
    return 0;
}

void offsite_catalog_done(struct offsite_catalog *c)
{
    json_decref(STEAL(c->backups));
    json_decref(STEAL(c->snapshots));
}

json_t *offsite_catalog_backup(const struct offsite_catalog *c, const char *id)
{
    json_t *backup;
    size_t i;
    json_array_foreach(c->backups, i, backup)
        if (spec_says(backup, "ID", id))
            return backup;
    return NULL;
}

/* ---- damage ---- */

int offsite_catalog_check_parts(const struct offsite_catalog *c, const json_t *known, struct err *e)
{
    json_t *backup, *part;
    size_t i, k;
    /* A later backup, which the swarm has not recorded, may have removed those that it knows. */
    bool is_known = strcmp(spec_text(json_array_get(c->backups, 0), "CreatedAt"),
                           spec_text(json_array_get(known, 0), "CreatedAt")) <= 0;
    json_array_foreach(known, i, backup)
        if (is_known && offsite_catalog_backup(c, spec_text(backup, "ID")) == NULL)
            return err_set(
                e, ERR_CORRUPT,
                "the repository has lost backup %s: does another program remove files there?",
                spec_text(backup, "ID"));
    json_array_foreach(c->backups, i, backup)
        json_array_foreach(json_get(backup, "Parts"), k, part)
            if (json_object_get(c->snapshots, json_string_value(part)) == NULL)
                return err_set(
                    e, ERR_CORRUPT,
                    "backup %s cannot be restored wholly, for the repository has lost one "
                    "of its snapshots: does another program remove files there?",
                    spec_text(backup, "ID"));
    return 0;
}

/* Without a lock, for that of a check would keep every backup out if restic were killed. */
int offsite_catalog_check_data(const json_t *access, const char *subset, struct err *e)
{
    if (restic_run(
            access,
            json_pack("[sss s+]", "check", "--quiet", "--no-lock", "--read-data-subset=", subset),
            NULL, e) == 0)
        return 0;
    return err_wrap(
        e,
        "the repository fails `restic check --read-data-subset=%s`, so its backups may not "
        "restore; if that lasts, schedule them to a new one",
        subset);
}

int offsite_catalog_verify(const json_t *access, const char *swarm, const json_t *known,
                           struct err *e)
{
    CLEANUP(offsite_catalog_done) struct offsite_catalog c = {0};
    if (offsite_catalog_read(&c, access, swarm, e) < 0 ||
        offsite_catalog_check_data(access, "1/1", e) < 0)
        return e->code;
    if (json_array_size(c.backups) == 0)
        return err_set(e, ERR_NOT_FOUND,
                       "the repository holds no backup: see `swarm backup ls --offsite`");
    return offsite_catalog_check_parts(&c, known, e);
}

/* ---- retention ---- */

json_t *offsite_catalog_origin(const struct offsite_catalog *c, const char *part)
{
    json_t *backup, *own, *oldest = NULL;
    size_t i, k;
    json_array_foreach(c->backups, i, backup)
        json_array_foreach(json_get(backup, "Parts"), k, own)
            if (strcmp(json_string_value(own), part) == 0)
                oldest = backup;
    return oldest;
}

void offsite_catalog_hold(struct offsite_catalog *c, const char *part, const char *volume,
                          int64_t now_ns)
{
    json_t *oldest = offsite_catalog_origin(c, part);
    if (oldest != NULL)
        hold(oldest, volume, now_ns / SECOND_NS);
}

void offsite_catalog_add_hold_tags(const struct offsite_catalog *c, json_t *tags)
{
    json_t *b;
    size_t i;
    json_array_foreach(c->backups, i, b)
        if (json_get(b, "HeldFor") != NULL)
            json_array_append_new(tags, json_sprintf("hold=%s:%lld:%s", spec_text(b, "ID"),
                                                     spec_number(b, "HeldSince"),
                                                     spec_text(b, "HeldFor")));
}

static bool is_held(const json_t *backup, const json_t *job, int64_t now_ns)
{
    long long days = spec_number(job, "KeepEmptied");
    return json_get(backup, "HeldFor") != NULL &&
           (now_ns / SECOND_NS - spec_number(backup, "HeldSince")) / DAY_S <
               (days > 0 ? days : OFFSITE_KEEP_EMPTIED_DAYS);
}

enum { NEWEST, DAILY, WEEKLY, MONTHLY, SCHEDULED, RULES };

struct quota {
    int64_t used[RULES], period[RULES];
    int64_t interval_ns; /* the period of SCHEDULED; 0: all time is one period */
};

/* Backups come newest first. Each rule keeps the first that it sees of a period, in UTC. */
static bool is_kept(struct quota *q, const json_t *job, const json_t *backup)
{
    static const char *const keys[RULES] = {"Keep", "KeepDaily", "KeepWeekly", "KeepMonthly",
                                            "Keep"};
    int64_t at_ns = spec_time_ns(backup, "CreatedAt"); /* without one, it is the oldest */
    time_t at = at_ns / 1000000000;
    struct tm date;
    gmtime_r(&at, &date);
    const int64_t periods[RULES] = {at_ns, at / DAY_S, (at / DAY_S + 3) / 7, /* from Monday */
                                    date.tm_year * 12 + date.tm_mon,
                                    q->interval_ns > 0 ? at_ns / q->interval_ns : 0};
    bool keeps = false;
    for (size_t i = 0; i < RULES; i++) {
        if (q->used[i] >= spec_number(job, keys[i]) ||
            (q->used[i] > 0 && q->period[i] == periods[i]))
            continue;
        q->used[i]++;
        q->period[i] = periods[i];
        keeps = true;
    }
    return keeps;
}

/* For each backup {file of a volume: {node: is the copy whole, and no older backup's?}}. The
 * snapshots of every release say that, so no index is read. The caller's. */
static json_t *volumes_of_backups(const struct offsite_catalog *c, const json_t *backups)
{
    CLEANUP(json_decrefp) json_t *older_parts = json_object();
    json_t *all = json_object(), *part;
    for (size_t i = json_array_size(backups), k; i-- > 0;) {
        const json_t *backup = json_array_get(backups, i);
        json_t *volumes = json_inside(all, spec_text(backup, "ID"));
        json_array_foreach(json_get(backup, "Parts"), k, part) {
            const char *id = json_string_value(part);
            const json_t *snapshot = json_object_get(c->snapshots, id);
            const char *file = json_string_value(json_array_get(json_get(snapshot, "paths"), 0));
            CLEANUP(freep)
            char *node = tag_value(snapshot, "node="), *partial = xasprintf("partial=%s", id);
            bool is_whole =
                !has_tag(json_object_get(c->snapshots, spec_text(backup, "ID")), partial);
            if (file != NULL && node != NULL)
                json_object_set_new(
                    json_inside(volumes, file), node,
                    json_boolean(is_whole && json_object_get(older_parts, id) == NULL));
            json_object_set_new(older_parts, id, json_true());
        }
    }
    return all;
}

/* `copies` is {node: is it new?} of one name. If `node` is absent, the volume may have moved. */
static bool has_failed(json_t *copies, const char *node)
{
    const char *other;
    json_t *is_new;
    json_object_foreach(copies, other, is_new)
        if (json_is_false(is_new) &&
            (strcmp(other, node) == 0 || json_object_get(copies, node) == NULL))
            return true;
    return false;
}

/* The set of the backups that the rules keep for the state or for some volume; the caller's.
 *
 * A backup that could not read a volume does not count for it, or a long failure would push its
 * good copies out. One that no longer has the volume does count, or its copies would stay for ever.
 * SCHEDULED keeps the quick repetitions after another volume's failure from using up "Keep". */
static json_t *kept_for_volumes(const struct offsite_catalog *c, const json_t *backups,
                                const json_t *job, int64_t began_ns)
{
    CLEANUP(json_decrefp) json_t *volumes = volumes_of_backups(c, backups), *known = json_object();
    json_t *kept = json_object(), *own, *nodes, *backup;
    const char *id, *file, *node;
    size_t i;
    json_object_foreach(volumes, id, own) {
        json_object_set_new(own, "state", json_pack("{sb}", "", true));
        json_object_foreach(own, file, nodes)
            json_object_update(json_inside(known, file), nodes);
    }
    json_object_foreach(known, file, nodes) {
        json_object_foreach(nodes, node, own) {
            struct quota q = {.interval_ns = spec_number(job, "Interval")};
            json_array_foreach(backups, i, backup) {
                id = spec_text(backup, "ID");
                json_t *copies = json_object_get(json_object_get(volumes, id), file);
                if (spec_time_ns(backup, "CreatedAt") <= began_ns && !has_failed(copies, node) &&
                    is_kept(&q, job, backup) && json_object_get(copies, node) != NULL)
                    json_object_set_new(kept, id, json_true());
            }
        }
    }
    return kept;
}

static void note_needed(json_t *needed, const json_t *backup)
{
    json_t *part;
    size_t i;
    json_object_set_new(needed, spec_text(backup, "ID"), json_true());
    json_array_foreach(json_get(backup, "Parts"), i, part)
        json_object_set_new(needed, json_string_value(part), json_true());
}

json_t *offsite_catalog_thin(struct offsite_catalog *c, const json_t *job, int64_t began_ns)
{
    CLEANUP(json_decrefp) json_t *needed = json_object(), *all = STEAL(c->backups);
    CLEANUP(json_decrefp) json_t *for_volumes = kept_for_volumes(c, all, job, began_ns);
    struct quota complete = {0};
    json_t *removed = json_array(), *item;
    const char *id;
    size_t i;
    c->backups = json_array();
    json_array_foreach(all, i, item) {
        int64_t at_ns = spec_time_ns(item, "CreatedAt");
        /* One from the future, after a wrong clock, must not take the place of this one. */
        bool keeps = spec_number(job, "Keep") == 0 || at_ns > began_ns ||
                     (json_is_true(json_get(item, "Complete"))
                          ? is_kept(&complete, job, item)
                          : json_object_get(for_volumes, spec_text(item, "ID")) != NULL);
        if (!keeps && !is_held(item, job, began_ns))
            continue;
        json_array_append(c->backups, item);
        note_needed(needed, item);
    }
    json_object_foreach(c->snapshots, id, item) {
        int64_t at_ns = INT64_MAX;
        (void)time_parse_rfc3339(spec_text(item, "time"), &at_ns);
        if (json_object_get(needed, id) == NULL && at_ns < began_ns &&
            spec_number(job, "Keep") > 0 && json_array_size(removed) < REMOVED_MAX)
            json_array_append_new(removed, json_string(spec_text(item, "id")));
    }
    return removed;
}

/* ---- files ---- */

int offsite_catalog_dump(const struct offsite_catalog *c, const json_t *access, const char *id,
                         restic_pipe_cb *drain, void *arg, struct err *e)
{
    const json_t *snapshot = json_object_get(c->snapshots, id);
    const char *path = json_string_value(json_array_get(json_get(snapshot, "paths"), 0));
    if (path == NULL)
        return err_set(e, ERR_NOT_FOUND, "the repository has lost the snapshot with the tag id=%s",
                       id);
    CLEANUP(json_decrefp)
    json_t *words =
        json_pack("[sssss]", "dump", "--no-lock", "--", spec_text(snapshot, "id"), path);
    return restic_drain(access, words, drain, arg, e);
}

static int gather(void *arg, int fd, struct err *e)
{
    return fs_read_fd(fd, BACKUP_BYTES_MAX, arg, e);
}

int offsite_catalog_load(const struct offsite_catalog *c, const json_t *access, const char *id,
                         struct buf *ret, struct err *e)
{
    return offsite_catalog_dump(c, access, id, gather, ret, e);
}

int offsite_catalog_index(const struct offsite_catalog *c, const json_t *access, const char *id,
                          json_t **ret, struct err *e)
{
    CLEANUP(buf_done) struct buf text = {0};
    if (offsite_catalog_load(c, access, id, &text, e) < 0)
        return err_wrap(e, "read the index of backup %s", id);
    CLEANUP(json_decrefp) json_t *index = json_parse(buf_str(&text), text.len, NULL);
    if (spec_number(index, "Format") < OFFSITE_INDEX_FORMAT_PLAIN ||
        spec_number(index, "Format") > OFFSITE_INDEX_FORMAT)
        return err_set(e, ERR_UNIMPLEMENTED,
                       "backup %s has a format that this version cannot read: upgrade swarm", id);
    *ret = STEAL(index);
    return 0;
}

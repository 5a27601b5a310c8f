/* offsite_job.c - see offsite_job.h.
 *
 *     open the repository ─► state ─► images ─► volumes ─► index ─► check ─► remove old backups
 *     └──────────────────── a round ──────────────────────────┘
 *
 * A volume or an image that cannot be read does not stop the others. It makes the backup
 * incomplete, and the index names its last good part instead. So does the interim index that is
 * written while a hook is slow. If the next backup falls due meanwhile, another round makes it.
 *
 *     {"Format", "State": part, "StateKey", "Nodes": [{"ID", "Hostname", "Role", "Labels"}],
 *      "Volumes": [{"Name", "Node", "NodeID", "TakenAt", "Unit", "Users", "Labels", "Part",
 *                   "IsPartial", those of offsite_loss.h, and unless it is a plain volume
 *                   "Kind", "Service", "Slot", "Target", "Source", "Storage"}],
 *      "Images": [{"ID", "Tags", "Platforms", "Part"}],
 *      "HasVerdicts": "LeftOut" has all mounts with data, and no others,
 *      "Missing": [text], "LeftOut": as in offsite_plan.h, each with a "Text"} */
#include "cli/backup/engine/save/offsite_job.h"

#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "cli/backup/engine/save/offsite_loss.h"
#include "cli/backup/engine/save/offsite_mounts.h"
#include "cli/backup/engine/save/offsite_units.h"
#include "cli/base/app.h"
#include "cli/base/query.h"
#include "cli/spec/edit/spec.h"
#include "common/backup/backup_file.h"
#include "common/backup/offsite.h"
#include "common/clock.h"
#include "common/fs.h"
#include "common/id.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/hex.h"
#include "common/time_units.h"

#define POLL_MS          500
#define INTERIM_AFTER_MS 3000
#define ROUNDS_FOR_MS                                                                              \
    3600000 /* then slow hooks that take turns cannot keep the job from ending                     \
             */
#define CLOCK_SLACK_NS     (10 * MINUTE_NS)
#define VOLUMES_BYTES_MAX  (OFFSITE_RESULT_BYTES_MAX / 6)
#define LEFT_OUT_BYTES_MAX (OFFSITE_RESULT_BYTES_MAX / 3)

static int store_part(struct offsite_job *j, const char *file, struct offsite_download *d,
                      char **ret_id, struct err *e)
{
    for (int repeats = 0;; repeats++) {
        CLEANUP(json_decrefp) json_t *swarm = NULL;
        int rv = offsite_part_store(j, file, NULL, d, ret_id, e);
        if (!offsite_is_interruption(rv) || repeats == OFFSITE_REPEATS_MAX ||
            offsite_get(j, "/swarm", &swarm, &(struct err){0}) < 0)
            return rv;
        json_decref(STEAL(d->headers));
    }
}

/* ---- the state ---- */

/* A backup file needs a passphrase. This one is random and lies in the index, under restic's
 * encryption, so that every key of the repository opens it, also one that is added later. */
static int store_state(struct offsite_job *j, struct err *e)
{
    CLEANUP(freep) char *key = offsite_new_id(ID_BYTES);
    const struct backup_part text = {key, strlen(key)};
    struct backup_recipient to;
    CLEANUP(freep) char *id = NULL;
    if (backup_recipient_new(text, BACKUP_COST_MIN, &to, e) < 0)
        return e->code;
    CLEANUP(freep) char *hex = hex_text(&to, sizeof(to));
    CLEANUP(json_decrefp) json_t *body = json_pack("{ss}", "Recipient", hex);
    CLEANUP(offsite_download_done)
    struct offsite_download d = {
        .request = {.method = "POST", .path = "/swarm.v1/backups/create", .body = body}};
    if (store_part(j, "state.backup", &d, &id, e) < 0)
        return err_wrap(e, "the swarm's state");
    json_object_set_new(j->index, "State", json_string(id));
    json_object_set_new(j->index, "StateKey", json_string(key));
    json_t *node;
    size_t i;
    json_array_foreach(j->nodes, i, node)
        json_array_append_new(json_get(j->index, "Nodes"),
                              json_pack("{ss ss ss sO?}", "ID", spec_text(node, "ID"), "Hostname",
                                        spec_text(node, "Description.Hostname"), "Role",
                                        spec_text(node, "Spec.Role"), "Labels",
                                        spec_get(node, "Spec.Labels")));
    return 0;
}

/* ---- images that are in no registry ---- */

/* An image never changes, so its part serves every backup. */
static int find_or_store_image(struct offsite_job *j, const char *id, char **ret_part,
                               struct err *e)
{
    json_t *entry;
    size_t i;
    json_array_foreach(json_get(j->last_index, "Images"), i, entry) {
        if (spec_says(entry, "ID", id) && offsite_part_exists(j, entry)) {
            *ret_part = xstrdup(spec_text(entry, "Part"));
            return 0;
        }
    }
    CLEANUP(query_done) struct query q;
    query_init(&q, "/images/get?fetch=1", NULL);
    q.has_params = true;
    query_add(&q, "names", id);
    CLEANUP(offsite_download_done)
    struct offsite_download d = {.request = {.method = "GET", .path = query_path(&q)}};
    return store_part(j, "image.tar", &d, ret_part, e);
}

static void store_images(struct offsite_job *j, const json_t *images)
{
    json_t *image;
    size_t i;
    json_array_foreach(images, i, image) {
        const char *id = spec_text(image, "Id");
        const char *name = json_string_value(json_array_get(json_get(image, "RepoDigests"), 0));
        CLEANUP(freep) char *part = NULL;
        struct err e = {0};
        if (json_get(image, "Held") == NULL)
            continue;
        if (find_or_store_image(j, id, &part, &e) < 0) {
            offsite_note(&j->errors, "image %s: %s", name != NULL ? name : id, e.msg);
            json_array_append_new(json_get(j->index, "Missing"),
                                  json_sprintf("image %s", name != NULL ? name : id));
            continue;
        }
        CLEANUP(json_decrefp)
        json_t *entry = json_pack("{ss sO? sO* ss}", "ID", id, "Tags", json_get(image, "RepoTags"),
                                  "Platforms", json_get(image, "Platforms"), "Part", part);
        json_array_append(json_get(j->index, "Images"), entry);
    }
}

/* ---- the repository ---- */

/* A backup from the future, after a wrong clock, is not the last one. */
static const json_t *last_backup(const struct offsite_job *j)
{
    const struct time_text limit = time_rfc3339(j->began_ns + CLOCK_SLACK_NS);
    json_t *backup;
    size_t i;
    json_array_foreach(j->catalog.backups, i, backup)
        if (strcmp(spec_text(backup, "CreatedAt"), limit.s) <= 0)
            return backup;
    return json_array_get(j->catalog.backups, 0);
}

static int open_repository(struct offsite_job *j, struct err *e)
{
    const char *swarm = spec_text(j->swarm, "ID");
    int rv = offsite_catalog_read(&j->catalog, j->access, swarm, e);
    if (rv < 0 && restic_lacks_repository(e) && json_is_true(json_get(j->order, "MayCreate"))) {
        if (restic_run(j->access, json_pack("[s]", "init"), NULL, e) < 0)
            return err_wrap(e, "create the repository");
        offsite_catalog_init(&j->catalog, NULL, swarm);
        return 0;
    }
    /* Only locks that have not been renewed for 30 minutes. */
    if (rv < 0 || restic_run(j->access, json_pack("[s]", "unlock"), NULL, e) < 0)
        return err_wrap(e, "open the repository");
    const json_t *last = last_backup(j);
    struct err why = {0};
    if (offsite_catalog_check_parts(&j->catalog, json_get(j->status, "Backups"), &why) < 0)
        offsite_note(&j->warnings, "%s", why.msg);
    if (last == NULL || offsite_catalog_index(&j->catalog, j->access, spec_text(last, "ID"),
                                              &j->last_index, &why) == 0)
        return 0;
    offsite_note(&j->warnings, "%s", why.msg);
    /* Without that index, any of its volumes may be lost by now. */
    for (size_t i = 0; i < json_array_size(json_get(last, "Parts")); i++)
        offsite_catalog_hold(&j->catalog,
                             json_string_value(json_array_get(json_get(last, "Parts"), i)),
                             "(unknown)", j->began_ns);
    return 0;
}

static int feed_index(void *arg, int fd, struct err *e)
{
    CLEANUP(freep) char *text = json_text(arg);
    return fs_write_all(fd, text, strlen(text), e);
}

/* Each index of a round sorts after the one before. */
static json_t *tags_of(const struct offsite_job *j, const json_t *index)
{
    static const char *const lists[] = {"Volumes", "Images"};
    int64_t at_ns = j->began_ns + ((int64_t)json_object_size(j->interim) * SECOND_NS);
    json_t *tags = json_pack("[s s+ s+]", "swarm-backup", "at=", time_rfc3339(at_ns).s,
                             "part=", spec_text(index, "State"));
    json_t *entry;
    for (size_t i = 0, k; i < ARRAY_SIZE(lists); i++)
        json_array_foreach(json_get(index, lists[i]), k, entry) {
            json_array_append_new(tags, json_sprintf("part=%s", spec_text(entry, "Part")));
            if (json_get(entry, "IsPartial") != NULL)
                json_array_append_new(tags, json_sprintf("partial=%s", spec_text(entry, "Part")));
        }
    offsite_catalog_add_hold_tags(&j->catalog, tags);
    return tags;
}

/* Afterwards the repository itself must show the backup with all its parts. */
static int store_index(struct offsite_job *j, const char *id, struct offsite_notes *errors,
                       struct err *e)
{
    CLEANUP(json_decrefp) json_t *index = json_deep_copy(j->index);
    json_t *entry;
    size_t i;
    offsite_units_enter(j, index, errors);
    json_array_foreach(json_get(index, "Volumes"), i, entry)
        if (json_get(entry, "Kind") != NULL)
            json_object_set_new(index, "Format", json_integer(OFFSITE_INDEX_FORMAT_MOUNTS));
    json_array_foreach(json_get(index, "Volumes"), i, entry)
        if (spec_get(entry, "Census.IsFile") != NULL)
            json_object_set_new(index, "Format", json_integer(OFFSITE_INDEX_FORMAT));
    json_array_foreach(json_get(j->last_index, "Volumes"), i, entry)
        if (offsite_loss_is_last_copy(entry, json_get(index, "Volumes")) ||
            (!spec_says(entry, "Storage", "none") &&
             offsite_mounts_is_dormant(j->rows, j->services, entry)))
            offsite_catalog_hold(&j->catalog, spec_text(entry, "Part"), spec_text(entry, "Name"),
                                 j->began_ns);
    json_t *tags = tags_of(j, index);
    if (errors->count == 0)
        json_array_append_new(tags, json_string("complete"));
    CLEANUP(json_decrefp) json_t *words = offsite_part_words(j, "index.json", id, tags);
    if (restic_feed(j->access, words, feed_index, index, e) < 0 ||
        offsite_catalog_read(&j->catalog, j->access, spec_text(j->swarm, "ID"), e) < 0)
        return err_wrap(e, "the index");
    json_decref(j->stored);
    j->stored = json_pack("{sO}", id, json_get(index, "Volumes"));
    const json_t *backup = offsite_catalog_backup(&j->catalog, id);
    if (backup == NULL || (errors->count == 0 && !json_is_true(json_get(backup, "Complete"))))
        return err_set(e, ERR_CORRUPT,
                       "the repository lacks snapshots that were just written: does another "
                       "program run `restic forget` on it?");
    return 0;
}

/* New backups refer to the data of old ones, so damage there spoils them too. */
static int check_repository(struct offsite_job *j, struct err *e)
{
    long long part = spec_number(j->order, "CheckPart");
    const char *subset = spec_text(j->order, "CheckSubset");
    CLEANUP(freep) char *of_older_leader = xasprintf("%lld/%d", part, OFFSITE_CHECK_PARTS);
    if (part == 0)
        return 0;
    if (offsite_catalog_check_data(j->access, subset[0] != '\0' ? subset : of_older_leader, e) < 0)
        return e->code;
    j->is_checked = true;
    return 0;
}

static void remove_old_backups(struct offsite_job *j)
{
    CLEANUP(json_decrefp) json_t *all = json_copy(j->catalog.backups);
    for (size_t i = json_array_size(all); i-- > 0 && spec_number(j->order, "Keep") > 0;)
        if (json_object_get(j->interim, spec_text(json_array_get(all, i), "ID")) != NULL)
            json_array_remove(j->catalog.backups, i); /* which makes its index a leftover */
    json_object_set(j->order, "Interval", json_get(j->status, "Interval"));
    CLEANUP(json_decrefp)
    json_t *removed = offsite_catalog_thin(
        &j->catalog, j->order, json_object_size(j->interim) > 0 ? app_now_ns() : j->began_ns);
    struct err e = {0};
    if (json_array_size(removed) == 0)
        return;
    json_t *words = json_pack("[ssss]", "forget", "--quiet", "--prune", "--");
    json_array_extend(words, removed);
    if (restic_run(j->access, words, NULL, &e) == 0) {
        j->n_expired = (int)json_array_size(removed);
        return;
    }
    /* A lock passes. Anything else may be damage, or fills the repository. */
    offsite_note(restic_is_locked(&e) ? &j->warnings : &j->errors,
                 "old backups were not removed: %s", e.msg);
    json_decref(j->catalog.backups);
    j->catalog.backups = STEAL(all);
}

/* ---- what the leader learns ---- */

static json_t *listed_left_out(const struct offsite_job *j)
{
    const json_t *all = json_get(j->index, "LeftOut");
    json_t *listed = json_array(), *item;
    size_t i, bytes = 0;
    json_array_foreach(all, i, item) {
        CLEANUP(json_decrefp)
        json_t *row = json_pack("{ss sb}", "Text", spec_text(item, "Text"), "IsDeclined",
                                offsite_mounts_is_declined(item));
        bytes += json_dumpb(row, NULL, 0, JSON_ENSURE_ASCII);
        if (bytes > LEFT_OUT_BYTES_MAX)
            break;
        json_array_append(listed, row);
    }
    if (i < json_array_size(all))
        json_array_append_new(
            listed,
            json_pack("{so}", "Text",
                      json_sprintf("%zu more are not backed up: see `swarm backup ls --repository`",
                                   json_array_size(all) - i)));
    return listed;
}

/* Adds what the backup holds, as far as the result has room. */
static void list_volumes(json_t *backup, const json_t *all)
{
    json_t *listed = json_array(), *volume;
    size_t i, bytes = 0;
    json_array_foreach(all, i, volume) {
        CLEANUP(json_decrefp)
        json_t *row = json_pack("{ss ss ss}", "Name", spec_text(volume, "Name"), "Node",
                                spec_text(volume, "Node"), "TakenAt", spec_text(volume, "TakenAt"));
        bytes += json_dumpb(row, NULL, 0, JSON_ENSURE_ASCII);
        if (bytes > VOLUMES_BYTES_MAX)
            break;
        json_array_append(listed, row);
    }
    json_object_set_new(backup, "Volumes", listed);
    json_object_set_new(backup, "VolumeCount", json_integer((json_int_t)json_array_size(all)));
}

/* NULL: the repository was not opened. */
static json_t *listed_backups(const struct offsite_job *j)
{
    json_t *listed = j->catalog.backups != NULL ? json_array() : NULL;
    for (size_t i = 0; i < json_array_size(j->catalog.backups) && i < OFFSITE_LISTED_MAX; i++) {
        const json_t *b = json_array_get(j->catalog.backups, i);
        json_array_append_new(listed,
                              json_pack("{ss ss sO sO* sO* so*}", "ID", spec_text(b, "ID"),
                                        "CreatedAt", spec_text(b, "CreatedAt"), "Complete",
                                        json_get(b, "Complete"), "HeldFor", json_get(b, "HeldFor"),
                                        "HeldSince", json_get(b, "HeldSince"), "LeftOut",
                                        i == 0 ? listed_left_out(j) : NULL));
        const json_t *volumes = json_object_get(j->stored, spec_text(b, "ID"));
        if (volumes != NULL)
            list_volumes(json_array_get(listed, i), volumes);
    }
    return listed;
}

static char *result_of(struct offsite_job *j)
{
    CLEANUP(json_decrefp)
    json_t *result =
        json_pack("{si ss ss sb so*}", "Expired", j->n_expired, "Error",
                  offsite_notes_text(&j->errors), "Warning", offsite_notes_text(&j->warnings),
                  "IsChecked", j->is_checked, "Backups", listed_backups(j));
    return json_text(result);
}

/* Makes the other units restorable now, and shows the hooks that are slow. */
static void store_interim(struct offsite_job *j, const char *waiting)
{
    CLEANUP(offsite_notes_done)
    struct offsite_notes logged = {0}; /* the final index reports them */
    CLEANUP(freep) char *id = offsite_new_id(OFFSITE_TAG_ID_BYTES);
    struct err e = {0};
    if (store_index(j, id, &logged, &e) < 0)
        offsite_note(&logged, "%s", e.msg);
    json_object_set_new(j->interim, id, json_true());
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{s{sO* ss so*}}", "Progress", "Since", json_get(j->order, "Since"),
                             "Waiting", waiting, "Backups", listed_backups(j));
    if (client_json(j->app->client, "POST", OFFSITE_PATH, body, NULL, &e) < 0)
        offsite_note(&logged, "it waits for %s, and cannot tell the leader: %s", waiting, e.msg);
}

/* ---- rounds ---- */

static void end_round(struct offsite_job *j)
{
    json_t **const owned[] = {&j->swarm, &j->status, &j->nodes,      &j->services, &j->listed,
                              &j->rows,  &j->index,  &j->last_index, &j->interim,  &j->stored};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        json_decref(STEAL(*owned[i]));
    offsite_notes_done(&j->errors);
    offsite_notes_done(&j->warnings);
}

static int begin_round(struct offsite_job *j, struct err *e)
{
    CLEANUP(json_decrefp) json_t *images = NULL;
    end_round(j);
    j->began_ns = app_now_ns();
    j->interim = json_object();
    j->index = json_pack("{si sb s[] s[] s[] s[]}", "Format", OFFSITE_INDEX_FORMAT_PLAIN,
                         "HasVerdicts", true, "Nodes", "Volumes", "Images", "Missing");
    if (offsite_get(j, OFFSITE_PATH, &j->status, e) < 0 ||
        offsite_get(j, "/swarm", &j->swarm, e) < 0 || open_repository(j, e) < 0 ||
        offsite_get(j, "/nodes", &j->nodes, e) < 0 ||
        offsite_get(j, "/services", &j->services, e) < 0 ||
        offsite_get(j, "/swarm.v1/volumes?details=1", &j->listed, e) < 0 ||
        offsite_get(j, "/swarm.v1/images", &images, e) < 0 || store_state(j, e) < 0)
        return e->code;
    store_images(j, images);
    offsite_units_plan(j);
    (void)offsite_units_advance(j);
    return 0;
}

/* The leader orders no backup while this job runs. */
static bool is_next_round_due(const struct offsite_job *j)
{
    CLEANUP(json_decrefp) json_t *status = NULL;
    struct err e = {0};
    if (app_get(j->app, OFFSITE_PATH, &status, &e) < 0)
        return false;
    int64_t due_ns = j->began_ns + spec_number(status, "Interval");
    (void)time_parse_rfc3339(spec_text(j->status, "NextAt"), &due_ns); /* only with a time of day */
    return app_now_ns() >= due_ns ||
           spec_number(status, "Requested") > spec_number(j->status, "Requested");
}

static int wait_for_hooks(struct offsite_job *j, struct err *e)
{
    const int64_t began_ms = app_monotonic_ms();
    int64_t interim_ms =
        began_ms + INTERIM_AFTER_MS; /* INT64_MAX: the last index has all that is done */
    for (;; (void)client_pause(j->app->client, POLL_MS)) {
        if (offsite_units_advance(j))
            interim_ms = app_monotonic_ms() + INTERIM_AFTER_MS;
        CLEANUP(freep) char *waiting = offsite_units_waiting(j);
        if (waiting == NULL)
            return 0;
        if (app_monotonic_ms() >= interim_ms) {
            store_interim(j, waiting);
            interim_ms = INT64_MAX;
        } else if (interim_ms == INT64_MAX && app_monotonic_ms() - began_ms < ROUNDS_FOR_MS &&
                   is_next_round_due(j)) {
            if (begin_round(j, e) < 0)
                return e->code;
            interim_ms = 0;
        }
    }
}

static int back_up(struct offsite_job *j, struct err *e)
{
    CLEANUP(freep) char *id = offsite_new_id(OFFSITE_TAG_ID_BYTES);
    if (begin_round(j, e) < 0 || wait_for_hooks(j, e) < 0 ||
        store_index(j, id, &j->errors, e) < 0 || check_repository(j, e) < 0)
        return e->code;
    remove_old_backups(j);
    return 0;
}

static int verify(struct offsite_job *j, struct err *e)
{
    if (offsite_get(j, "/swarm", &j->swarm, e) < 0 ||
        offsite_get(j, OFFSITE_PATH, &j->status, e) < 0)
        return e->code;
    return offsite_catalog_verify(j->access, spec_text(j->swarm, "ID"),
                                  json_get(j->status, "Backups"), e);
}

int offsite_job_main(struct app *a, const char *socket)
{
    CLEANUP(buf_wipe) struct buf input = {0};
    CLEANUP(freep) char *host = xasprintf("unix://%s", socket);
    struct err e = {0};
    prctl(PR_SET_DUMPABLE, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGPIPE, SIG_IGN);
    struct offsite_job j = {.app = a};
    int rv = fs_read_fd(STDIN_FILENO, 2 * (size_t)OFFSITE_ACCESS_BYTES_MAX, &input, &e);
    j.order = json_parse(buf_str(&input), input.len, NULL);
    j.access = json_get(j.order, "Access");
    if (rv == 0 && j.access == NULL)
        rv = err_set(&e, ERR_INVALID, OFFSITE_JOB_ARGUMENT " is for swarmd's own use");
    if (rv < 0 || client_new(&a->client, host, &e) < 0 ||
        (json_is_true(json_get(j.order, "OnlyVerifies")) ? verify(&j, &e) : back_up(&j, &e)) < 0)
        offsite_note(&j.errors, "%s", e.msg);
    CLEANUP(freep) char *result = result_of(&j);
    if (rv == 0)
        rv = fs_write_all(STDOUT_FILENO, result, strlen(result), &e);
    CLEANUP(freep) char *waiting = offsite_units_waiting(&j);
    if (waiting != NULL) /* a later round has failed, and nothing else stops the hooks' threads */
        _exit(rv < 0 ? EXIT_ERROR : EXIT_DONE);
    offsite_units_free(&j);
    end_round(&j);
    json_decref(j.order);
    offsite_catalog_done(&j.catalog);
    client_free(a->client);
    return rv < 0 ? EXIT_ERROR : EXIT_DONE;
}

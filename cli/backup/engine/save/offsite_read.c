/* offsite_read.c - see offsite_read.h. */
#include "cli/backup/engine/save/offsite_read.h"

#include <assert.h>

#include "cli/backup/engine/save/offsite_loss.h"
#include "cli/base/app.h"
#include "cli/base/query.h"
#include "cli/spec/edit/spec.h"
#include "common/backup/offsite.h"
#include "common/clock.h"
#include "common/id.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"
#include "common/time_units.h"
#include "common/wording.h"

#define PAUSE_NS_DEFAULT (30 * SECOND_NS)
#define PROBE_MS         30000   /* a directory may be on a server that is gone */
#define CENSUS_MS        3600000 /* the same, but it looks at every file */

static const char *handle_of(const json_t *row)
{
    return spec_text(row, json_get(row, "Handle") != NULL ? "Handle" : "Name");
}

static void query_row(struct query *q, const char *format, const json_t *row)
{
    query_init(q, format, handle_of(row));
    query_add(q, "node", spec_text(row, "NodeID"));
}

void offsite_read_probe_bind(struct offsite_job *j, json_t *row)
{
    CLEANUP(query_done) struct query q;
    CLEANUP(response_done) struct response answer = {0};
    struct err e = {0};
    query_row(&q, "/swarm.v1/volumes/%s/files", row);
    const struct request r = {.method = "GET", .path = query_path(&q), .silence_ms = PROBE_MS};
    if (client_call(j->app->client, &r, &answer, &e) < 0)
        json_object_set_new(row, "Error", json_string(e.msg));
    else if (answer.status == 400 && response_error(&answer, &e) < 0)
        json_object_set_new(row, "Obstacle", json_string(e.msg));
}

int64_t offsite_read_pause_ms(const json_t *users)
{
    int64_t least_ns = INT64_MAX;
    const char *user;
    json_t *spec;
    json_object_foreach((json_t *)users, user, spec) {
        int64_t ns = 0;
        if (units_parse_duration(offsite_label(spec, OFFSITE_PAUSE_LABEL), &ns, NULL) == 0 &&
            ns < least_ns)
            least_ns = ns;
    }
    return (least_ns != INT64_MAX ? least_ns : PAUSE_NS_DEFAULT) / 1000000;
}

int offsite_read_census(struct offsite_job *j, const json_t *row, json_t **ret, struct err *e)
{
    CLEANUP(freep)
    char *time =
        xasprintf("%lld", (long long)offsite_loss_census_ns(offsite_last_entry_of(j, row)));
    CLEANUP(query_done) struct query q;
    struct err why = {0};
    query_row(&q, "/swarm.v1/volumes/%s/files", row);
    query_add(&q, "census", time);
    const struct request r = {.method = "GET", .path = query_path(&q), .silence_ms = CENSUS_MS};
    CLEANUP(response_done) struct response answer = {0};
    int rv;
    do {
        response_done(&answer);
        if (client_call(j->app->client, &r, &answer, &why) < 0)
            return err_because(e, ERR_IO, why.reason, "count its files: %s", why.msg);
        rv = answer.status < 400 ? 0 : response_error(&answer, &why);
    } while (offsite_asks_again(j, spec_text(row, "NodeID"), rv, &why));
    if (rv == 0) {
        *ret = json_parse(buf_str(&answer.body), answer.body.len, e);
        return *ret != NULL ? 0 : err_wrap(e, "count its files");
    }
    return rv == ERR_NOT_FOUND || rv == ERR_PRECONDITION ? 0 : err_copy(e, rv, &why);
}

static int add_entry(struct offsite_job *j, json_t *entries, const json_t *row, struct err *e)
{
    static const char *const keys[] = {"Name",    "Node", "NodeID", "Users",  "CreatedAt", "Kind",
                                       "Service", "Slot", "Target", "Source", "Storage"};
    json_t *census = NULL;
    if (offsite_read_census(j, row, &census, e) < 0)
        return e->code;
    json_t *entry = json_pack("{so*}", "Census", census);
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set(entry, keys[i], json_get(row, keys[i]));
    if (spec_says(row, "Kind", "directory"))
        json_object_del(entry, "Kind");
    json_array_append_new(entries, entry);
    return 0;
}

static int store_volume(struct offsite_job *j, const json_t *row, struct offsite_download *d,
                        json_t *entry, struct err *e)
{
    CLEANUP(freep) char *file = xasprintf("volume.%s.tar", handle_of(row)), *id = NULL;
    CLEANUP(json_decrefp) json_t *census = NULL;
    const json_t *last = offsite_last_entry_of(j, row);
    if (offsite_part_store(j, file, spec_text(row, "Node"), d, &id, e) < 0 ||
        offsite_read_census(j, row, &census, e) < 0)
        return e->code;
    json_object_update_new(entry, json_pack("{ss ss sI}", "Labels",
                                            spec_text(d->headers, "swarm-volume-labels"), "Part",
                                            id, "Size", (json_int_t)d->bytes));
    offsite_loss_judge(entry, census, last);
    return 0;
}

int offsite_read_begin(struct offsite_job *j, const json_t *group, json_t *entries, json_t *handles,
                       struct err *e)
{
    const char *name;
    json_t *row;
    json_array_clear(entries);
    json_object_foreach(json_get(group, "Rows"), name, row) {
        json_array_append_new(handles, json_string(handle_of(row)));
        if (add_entry(j, entries, row, e) < 0)
            return e->code;
    }
    return 0;
}

void offsite_read_mark_partial(json_t *entries)
{
    for (size_t i = 0; i < json_array_size(entries); i++)
        json_object_set_new(json_array_get(entries, i), "IsPartial", json_true());
}

int offsite_read_volumes(struct offsite_job *j, const json_t *group, json_t *entries,
                         const struct shared_instant *shared, struct err *e)
{
    json_t *users = json_get(group, "Users"), *rows = json_get(group, "Rows"), *row;
    CLEANUP(json_decrefp) json_t *handles = json_array();
    if (shared == NULL && offsite_read_begin(j, group, entries, handles, e) < 0)
        return e->code;
    assert(json_array_size(entries) == json_object_size(rows));
    CLEANUP(freep) char *instant = offsite_new_id(ID_BYTES), *names = json_joined(handles, ",");
    CLEANUP(freep) char *pause = xasprintf("%lld", (long long)offsite_read_pause_ms(users));
    const struct time_text now = time_rfc3339(shared != NULL ? shared->at_ns : app_now_ns());
    bool is_idle = json_object_size(users) == 0;
    bool is_copied = (!is_idle || json_object_size(rows) > 1) &&
                     !offsite_users_say(is_idle ? json_get(group, "Owners") : users, "live");
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_t *entry = json_array_get(entries, i);
        CLEANUP(query_done) struct query q;
        row = json_object_get(rows, spec_text(entry, "Name"));
        query_row(&q, "/swarm.v1/volumes/%s/archive", row);
        if (is_copied)
            query_add(&q, "instant", shared != NULL ? shared->id : instant);
        if (is_copied && i == 0 && shared == NULL) {
            query_add(&q, "volumes", names);
            query_add(&q, "pause", pause);
        }
        CLEANUP(offsite_download_done)
        struct offsite_download d = {.request = {.method = "GET", .path = query_path(&q)},
                                     .must_be_still = is_idle && !is_copied};
        json_object_update_new(entry, json_pack("{ss ss}", "TakenAt", now.s, "Unit", instant));
        if (store_volume(j, row, &d, entry, e) < 0)
            return e->code;
        if (spec_get(entry, "Census.Unreadable") != NULL ||
            wording_matches(spec_text(d.headers, "swarm-volume-warning"),
                            WORDING_ARCHIVE_OMITS_MOUNTS))
            offsite_read_mark_partial(entries);
    }
    return 0;
}

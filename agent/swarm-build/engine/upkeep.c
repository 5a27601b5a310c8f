/* upkeep.c - lists and prunes the cache on request, and keeps it within its bounds after builds. */
#include "agent/swarm-build/cache/prune.h"
#include "agent/swarm-build/engine/state.h"
#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"

#define COLLECT_EVERY_MS 10000 /* it walks the cache mounts that were used */

struct upkeep {
    struct list link;
    enum { UPKEEP_NEW, UPKEEP_MEASURING, UPKEEP_ASKING, UPKEEP_SAVING } state;
    enum builder_method method;
    json_t *request; /* NULL: the daemon's own rules */
    struct operation op;
    json_t *records;
    uint64_t version;
    engine_records_cb cb;
    void *arg;
};

void upkeep_add(struct engine *en, enum builder_method method, const json_t *request,
                engine_records_cb cb, void *arg)
{
    struct upkeep *u = xcalloc(1, sizeof(*u));
    *u =
        (struct upkeep){.method = method, .request = json_deep_copy(request), .cb = cb, .arg = arg};
    operation_init(&u->op, en, NULL);
    list_add_tail(&en->upkeep, &u->link);
    timer_stop(&en->idle);
    engine_wake(en);
}

void engine_disk_usage(struct engine *en, char *const *filters, engine_records_cb cb, void *arg)
{
    CLEANUP(json_decrefp) json_t *request = json_pack("{s:o}", "filters", json_strings(filters));
    upkeep_add(en, BUILDER_USAGE, request, cb, arg);
}

void engine_prune(struct engine *en, const struct engine_prune *what, engine_records_cb cb,
                  void *arg)
{
    CLEANUP(json_decrefp)
    json_t *request = json_pack(
        "{s:b s:I s:I s:I s:I s:o}", "all", what->all, "reserved", (json_int_t)what->reserved_bytes,
        "max_used", (json_int_t)what->max_used_bytes, "min_free", (json_int_t)what->min_free_bytes,
        "unused_for_ns", (json_int_t)what->unused_for_ns, "filters", json_strings(what->filters));
    upkeep_add(en, BUILDER_PRUNE, request, cb, arg);
}

static void on_collected(void *arg, const json_t *records, const struct err *e)
{
    (void)arg;
    if (records == NULL)
        log_warn("build cache: not checked against its limits: %s", e->msg);
    else if (json_array_size(records) > 0)
        log_info("build cache: %zu records exceed its limits -> removed", json_array_size(records));
}

void upkeep_collect(struct engine *en)
{
    en->must_collect = false;
    en->next_collect_ms = loop_now_ms(en->loop) + COLLECT_EVERY_MS;
    upkeep_add(en, BUILDER_PRUNE, NULL, on_collected, NULL);
}

static void apply(struct engine *en, struct upkeep *u)
{
    const json_t *filters = json_object_get(u->request, "filters");
    struct disk_space disk;
    if (u->op.error.code != 0 || cache_record_matches(NULL, filters, &u->op.error) < 0 ||
        disk_space_read(en->store, &disk, &u->op.error) < 0)
        return;
    if (u->method == BUILDER_USAGE) {
        u->records = cache_list(en->cache, filters, u->op.reply);
        return;
    }
    CLEANUP(json_decrefp)
    json_t *rules = u->request != NULL
                        ? json_pack("[O]", u->request)
                        : cache_gc_rules(json_object_get(en->settings, "builder"), &disk);
    u->records = cache_prune(en->cache, rules, u->op.reply, (int64_t)disk.free_bytes);
    u->version = en->cache->version;
    en->must_release |= json_array_size(u->records) > 0;
}

/* A layer's hold passes from the builds to the index, so that has to be on disk first. */
static void release_layers(struct engine *en)
{
    if (!en->must_release || !cache_flush(en->cache, en->cache->version))
        return;
    en->must_release = false;
    snapshots_trim_holds(en->snapshots);
    engine_note(en, BUILDER_COLLECT, json_object());
}

/* True: it is over. */
static bool advance(struct engine *en, struct upkeep *u)
{
    if (u->state == UPKEEP_NEW) {
        cache_measure(en->cache);
        u->state = UPKEEP_MEASURING;
    }
    if (u->state == UPKEEP_MEASURING && !en->cache->is_measuring) {
        operation_call(&u->op, BUILDER_IMAGE_LAYERS, json_object());
        u->state = UPKEEP_ASKING;
    }
    if (u->state == UPKEEP_ASKING && !u->op.is_busy) {
        apply(en, u);
        u->state = UPKEEP_SAVING;
    }
    return u->state == UPKEEP_SAVING && cache_flush(en->cache, u->version) &&
           (u->method == BUILDER_USAGE || !en->cache->is_deleting);
}

void upkeep_advance(struct engine *en)
{
    if (en->must_collect && loop_now_ms(en->loop) >= en->next_collect_ms)
        upkeep_collect(en);
    struct upkeep *u = LIST_FIRST(&en->upkeep, struct upkeep, link);
    bool is_over = u != NULL && advance(en, u);
    release_layers(en);
    if (!is_over)
        return;
    list_remove(&u->link);
    u->cb(u->arg, u->records, &u->op.error);
    operation_done(&u->op);
    json_decref(u->request);
    json_decref(u->records);
    free(u);
    engine_wake(en);
}

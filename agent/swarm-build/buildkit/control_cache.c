/* control_cache.c - `docker buildx du` and `docker buildx prune`. */
#include "agent/swarm-build/buildkit/buildkit_internal.h"
#include "agent/swarm-build/buildkit/control.h"
#include "agent/swarm-build/buildkit/progress.h"
#include "agent/swarm-build/grpc/grpc.h"
#include "common/clock.h"
#include "common/loop.h"

struct cache_call {
    struct grpc_call *call; /* NULL once the client has gone */
    int64_t used_before_ns; /* later records are left out */
};

/* A message with what it points to. Its texts are the JSON object's. */
struct record {
    Bk__UsageRecord message;
    Bk__Timestamp created, last_used;
    int64_t last_used_ns;
};

static char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return (char *)(text != NULL ? text : "");
}

static void record_init(struct record *r, const json_t *object)
{
    Bk__UsageRecord *m = &r->message;
    bk__usage_record__init(m);
    m->id = text_of(object, "ID");
    m->type = text_of(object, "Type");
    m->description = text_of(object, "Description");
    m->is_mutable = strcmp(m->type, "regular") != 0;
    m->is_in_use = json_is_true(json_object_get(object, "InUse"));
    m->is_shared = json_is_true(json_object_get(object, "Shared"));
    m->size = json_integer_value(json_object_get(object, "Size"));
    m->usage_count = json_integer_value(json_object_get(object, "UsageCount"));
    r->last_used_ns = 0;
    (void)time_parse_rfc3339(text_of(object, "CreatedAt"), &r->last_used_ns); /* else 1970 */
    r->created = progress_timestamp(r->last_used_ns);
    m->created = &r->created;
    if (time_parse_rfc3339(text_of(object, "LastUsedAt"), &r->last_used_ns)) {
        r->last_used = progress_timestamp(r->last_used_ns);
        m->last_used = &r->last_used;
    }
}

static void on_call_end(void *arg, enum grpc_code code, const char *message)
{
    (void)code, (void)message;
    struct cache_call *c = arg;
    c->call = NULL;
}

static struct cache_call *cache_call_new(struct grpc_call *call)
{
    static const struct grpc_call_ops ops = {.on_end = on_call_end};
    struct cache_call *c = xmalloc(sizeof(*c));
    *c = (struct cache_call){.call = call, .used_before_ns = INT64_MAX};
    grpc_watch(call, &ops, c);
    return c;
}

/* False if there is nobody to answer, or the answer was an error. */
static bool wants_records(const struct cache_call *c, const json_t *records, const struct err *e)
{
    if (c->call != NULL && records == NULL)
        grpc_finish(c->call, GRPC_UNKNOWN, e->msg, NULL);
    return c->call != NULL && records != NULL;
}

/* As a vector that ends with NULL, or NULL for all records. The caller frees it, but not its texts.
 */
static char **filters_of(char *const *filters, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (filters[i][0] == '\0') /* how buildx says "no filter" */
            return NULL;
    return n > 0 ? memcpy(xcalloc(n + 1, sizeof(char *)), filters, n * sizeof(char *)) : NULL;
}

static void on_usage(void *arg, const json_t *records, const struct err *e)
{
    CLEANUP(freep) struct cache_call *c = arg;
    if (!wants_records(c, records, e))
        return;
    size_t n = json_array_size(records);
    CLEANUP(freep) struct record *all = xcalloc(n + 1, sizeof(*all));
    CLEANUP(freep) Bk__UsageRecord **chosen = xcalloc(n + 1, sizeof(Bk__UsageRecord *));
    Bk__Usage usage = BK__USAGE__INIT;
    usage.records = chosen;
    for (size_t i = 0; i < n; i++) {
        record_init(&all[i], json_array_get(records, i));
        if (all[i].last_used_ns <= c->used_before_ns)
            chosen[usage.n_records++] = &all[i].message;
    }
    grpc_reply(c->call, &usage.base);
}

void control_disk_usage(void *arg, struct grpc_call *call, const void *request)
{
    const struct control *control = arg;
    const Bk__UsageRequest *r = request;
    struct cache_call *c = cache_call_new(call);
    if (r->age_ns > 0)
        c->used_before_ns = loop_wall_ns(control->bk->loop) - r->age_ns;
    CLEANUP(freep) char **filters = filters_of(r->filters, r->n_filters);
    engine_disk_usage(control->bk->engine, filters, on_usage, c);
}

static void on_pruned(void *arg, const json_t *records, const struct err *e)
{
    CLEANUP(freep) struct cache_call *c = arg;
    if (!wants_records(c, records, e))
        return;
    for (size_t i = 0; i < json_array_size(records); i++) {
        struct record r;
        record_init(&r, json_array_get(records, i));
        (void)grpc_send(c->call, &r.message.base); /* no more than the cache has records */
    }
    grpc_finish(c->call, GRPC_OK, NULL, NULL);
}

void control_prune(void *arg, struct grpc_call *call, const void *request)
{
    const struct control *control = arg;
    const Bk__PruneRequest *r = request;
    CLEANUP(freep) char **filters = filters_of(r->filters, r->n_filters);
    struct engine_prune what = {.all = r->all,
                                .reserved_bytes = r->reserved_bytes,
                                .max_used_bytes = r->max_used_bytes,
                                .min_free_bytes = r->min_free_bytes,
                                .unused_for_ns = r->keep_ns,
                                .filters = filters};
    engine_prune(control->bk->engine, &what, on_pruned, cache_call_new(call));
}

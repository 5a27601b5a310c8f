/* restore.c - a state from a snapshot's bytes, all or nothing.
 *
 * The bytes may be anything: every chunk is checked before it is believed, into a fresh store that
 * only takes the place of the old one when the end was there and the counts agree. The order of
 * chunks is free but for references: a service before its specs, both before its tasks. */
#include <assert.h>
#include <inttypes.h>

#include "common/mem.h"
#include "common/wording.h"
#include "manager/schedule/state/schedule.h"
#include "manager/store/change/change.h"
#include "manager/store/change/valid.h"
#include "manager/store/operation.h"
#include "manager/store/snapshot.h"
#include "manager/store/state.h"
#include "proto/message.h"

static int corrupt(struct err *e, const char *what)
{
    return err_set(e, ERR_CORRUPT, "snapshot: %s", what);
}

static int newer(struct err *e, uint32_t format, uint32_t feature_level)
{
    return err_set(e, ERR_UNIMPLEMENTED,
                   "snapshot of format %u, feature level %u: upgrade this manager", format,
                   feature_level);
}

static int load_header(struct store *s, const SnapshotHeader *h, struct err *e)
{
    if (h->format != SNAPSHOT_FORMAT || h->feature_level > STORE_FEATURE_LEVEL)
        return newer(e, h->format, h->feature_level);
    s->index = h->index;
    return 0;
}

static int load_cluster(struct store *s, SnapshotChunk *chunk, struct err *e)
{
    if (s->cluster != NULL || id_is_none(field_id(chunk->cluster->id)))
        return corrupt(e, "bad cluster");
    if (chunk->cluster->feature_level > STORE_FEATURE_LEVEL)
        return newer(e, SNAPSHOT_FORMAT, chunk->cluster->feature_level);
    s->cluster = shared_new(STEAL(chunk->cluster));
    return 0;
}

static int load_node(struct store *s, SnapshotChunk *chunk, struct err *e)
{
    const Node *o = chunk->node;
    if (!node_is_valid(o) || store_node(s, field_id(o->id)) != NULL)
        return corrupt(e, "bad node");
    struct shared *sh = shared_new(STEAL(chunk->node));
    state_add_node(s, sh)->generation = s->index;
    shared_unref(sh);
    return 0;
}

static void add_spec(struct service *svc, uint64_t version, const TaskSpec *spec)
{
    state_add_spec(svc, spec_version_new(svc->id, version, message_copy(&spec->base)));
}

static int load_service(struct store *s, SnapshotChunk *chunk, struct err *e)
{
    const Service *o = chunk->service;
    if (!service_is_valid(o) || !schedule_is_valid(o) ||
        store_service(s, field_id(o->id)) != NULL ||
        (!o->pending_delete && store_service_named(s, o->spec->name) != NULL))
        return corrupt(e, "bad service");
    struct shared *sh = shared_new(STEAL(chunk->service));
    struct service *svc = state_add_service(s, sh);
    shared_unref(sh);
    svc->generation = s->index;
    add_spec(svc, o->spec_version, o->spec->task);
    svc->spec = svc->specs;
    state_use_spec(svc->specs);
    return 0;
}

static int load_spec(struct store *s, const SpecVersion *v, struct err *e)
{
    struct service *svc = table_get(&s->services, field_id(v->service_id));
    if (svc == NULL || v->spec == NULL || state_find_spec(svc, v->spec_version) != NULL)
        return corrupt(e, "bad spec version");
    add_spec(svc, v->spec_version, v->spec);
    return 0;
}

/* None, or all at once when it left NEW. */
static bool have_addresses_come(const struct task_row *row, const struct spec_version *spec)
{
    return row->n_addresses == 0 ||
           (row->n_addresses == spec->n_networks && row->state != TASK_STATE__NEW);
}

static int load_tasks(struct store *s, const TaskColumns *tc, struct err *e)
{
    if (!columns_valid(tc) || tc->rows > SNAPSHOT_TASKS_MAX)
        return corrupt(e, "bad columns of tasks");
    struct service *svc = table_get(&s->services, field_id(tc->service_id));
    if (svc == NULL)
        return corrupt(e, "tasks of an unknown service");
    struct columns_reader reader;
    struct task_row row;
    columns_reader_init(&reader, tc);
    while (columns_next(&reader, &row)) {
        struct spec_version *spec = state_find_spec(svc, row.spec_version);
        if (spec == NULL || id_is_none(row.id) || tasks_find(&s->tasks, row.id) != 0 ||
            !have_addresses_come(&row, spec))
            return corrupt(e, "bad task");
        state_add_task(s, svc, spec, &row);
    }
    return 0;
}

static int load_resource(struct store *s, SnapshotChunk *chunk, struct err *e)
{
    const Resource *o = chunk->resource;
    if (!resource_is_valid(o) || store_resource(s, field_id(o->id)) != NULL ||
        store_resource_named(s, o->kind, o->name) != NULL)
        return corrupt(e, "bad resource");
    struct shared *sh = shared_new(STEAL(chunk->resource));
    state_add_resource(s, sh)->generation = s->index;
    shared_unref(sh);
    return 0;
}

static int load_verdict(struct store *s, const RememberedVerdict *r, struct err *e)
{
    struct id request = field_id(r->request_id);
    if (id_is_none(request) || r->verdict == NULL || s->remembered.n == STORE_VERDICTS_MAX ||
        remembered_find(&s->remembered, request) != NULL)
        return corrupt(e, "bad verdict");
    remembered_add(&s->remembered, s->texts, request, r->verdict->code,
                   wording_reason(r->verdict->reason, r->verdict->message), r->verdict->message,
                   r->verdict->index);
    return 0;
}

/* Its hashes are not checked: `swarm audit verify` shall find what is wrong with them. */
static int load_audit_block(struct store *s, SnapshotChunk *chunk, struct err *e)
{
    const AuditBlock *b = chunk->audit_block;
    if (!audit_block_is_valid(b) || b->previous_seq < audit_trail_end(&s->audit, b->chain).seq)
        return corrupt(e, "bad block of the audit trail");
    audit_trail_put(&s->audit, STEAL(chunk->audit_block));
    return 0;
}

/* Takes objects out of the chunk. */
static int load_chunk(struct store *s, SnapshotChunk *chunk, struct err *e)
{
    switch (chunk->chunk_case) {
    case SNAPSHOT_CHUNK__CHUNK_CLUSTER:
        return load_cluster(s, chunk, e);
    case SNAPSHOT_CHUNK__CHUNK_NODE:
        return load_node(s, chunk, e);
    case SNAPSHOT_CHUNK__CHUNK_SERVICE:
        return load_service(s, chunk, e);
    case SNAPSHOT_CHUNK__CHUNK_SPEC:
        return load_spec(s, chunk->spec, e);
    case SNAPSHOT_CHUNK__CHUNK_TASKS:
        return load_tasks(s, chunk->tasks, e);
    case SNAPSHOT_CHUNK__CHUNK_RESOURCE:
        return load_resource(s, chunk, e);
    case SNAPSHOT_CHUNK__CHUNK_VERDICT:
        return load_verdict(s, chunk->verdict, e);
    case SNAPSHOT_CHUNK__CHUNK_AUDIT_BLOCK:
        return load_audit_block(s, chunk, e);
    case SNAPSHOT_CHUNK__CHUNK_AUDIT_CURSOR:
        return audit_cursor_put(s, chunk->audit_cursor) ? 0 : corrupt(e, "bad audit cursor");
    case SNAPSHOT_CHUNK__CHUNK_HEADER:
    case SNAPSHOT_CHUNK__CHUNK_END:
    case SNAPSHOT_CHUNK__CHUNK__NOT_SET:
    default:
        return corrupt(e, "unknown or misplaced chunk");
    }
}

/* The next chunk, unpacked; moves `*p` and `*n` behind it. */
static SnapshotChunk *next_chunk(const uint8_t **p, size_t *n, struct err *e)
{
    if (*n < 4) {
        (void)corrupt(e, "truncated");
        return NULL;
    }
    size_t len =
        (size_t)(*p)[0] | (size_t)(*p)[1] << 8 | (size_t)(*p)[2] << 16 | (size_t)(*p)[3] << 24;
    if (len > SNAPSHOT_CHUNK_BYTES_MAX || len > *n - 4) {
        (void)corrupt(e, "truncated, or a chunk is too large");
        return NULL;
    }
    SnapshotChunk *chunk = snapshot_chunk__unpack(NULL, len, *p + 4);
    if (chunk == NULL)
        (void)corrupt(e, "a chunk cannot be decoded");
    else
        message_clean(&chunk->base);
    *p += len + 4;
    *n -= len + 4;
    return chunk;
}

static int check_end(const SnapshotEnd *end, uint64_t objects, size_t rest, struct err *e)
{
    if (end->objects != objects)
        return corrupt(e, "objects are missing");
    return rest == 0 ? 0 : corrupt(e, "trailing bytes after the end");
}

/* Every spec version that came was needed by some task: or it would stay for ever. And what is
 * pending_delete waits for a task: or it would never go. */
static int check_complete(const struct store *s, struct err *e)
{
    for (const struct service *svc = store_next_service(s, NULL); svc != NULL;
         svc = store_next_service(s, svc)) {
        for (const struct spec_version *v = svc->specs; v != NULL; v = v->next)
            if (v->users == 0)
                return corrupt(e, "a spec version without tasks");
        if (svc->o->pending_delete && svc->tasks.count == 0)
            return corrupt(e, "a deleted service without tasks");
    }
    return 0;
}

static int load(struct store *s, const uint8_t *p, size_t n, struct err *e)
{
    uint64_t objects = 0;
    for (;;) {
        SnapshotChunk *chunk = next_chunk(&p, &n, e);
        if (chunk == NULL)
            return ERR_CORRUPT;
        bool is_first = objects == 0;
        bool is_header = chunk->chunk_case == SNAPSHOT_CHUNK__CHUNK_HEADER;
        bool is_end = chunk->chunk_case == SNAPSHOT_CHUNK__CHUNK_END;
        int rv;
        if (is_first != is_header)
            rv = corrupt(e, "the header is not where it should be");
        else if (is_header)
            rv = load_header(s, chunk->header, e);
        else if (is_end)
            rv = check_end(chunk->end, objects, n, e);
        else
            rv = load_chunk(s, chunk, e);
        snapshot_chunk__free_unpacked(chunk, NULL);
        if (rv < 0)
            return rv;
        if (is_end) {
            state_link_all_nodes(s);
            return check_complete(s, e);
        }
        objects++;
    }
}

/* spec versions without users are on no task's account: free_state() would not find them. */
static void give_up(struct store *fresh)
{
    for (size_t i = 0; i < fresh->services.n; i++) {
        struct service *svc = fresh->services.v[i];
        for (struct spec_version *v = svc->specs, *next; v != NULL; v = next) {
            next = v->next;
            if (v->users == 0) {
                state_use_spec(v);
                state_drop_spec(svc, v);
            }
        }
    }
    store_free(fresh);
}

int store_load(const void *p, size_t n, struct store **ret, struct err *e)
{
    struct store *fresh = store_new();
    int rv = load(fresh, p, n, e);
    if (rv < 0) {
        give_up(fresh);
        return rv;
    }
    *ret = fresh;
    return 0;
}

void store_exchange(struct store *s, struct store *loaded)
{
    store_take_state(s, loaded);
    watching_reset(s->watching);
}

int store_restore(struct store *s, const void *p, size_t n, struct err *e)
{
    struct store *loaded = NULL;
    int rv = store_load(p, n, &loaded, e);
    if (rv < 0)
        return rv;
    store_exchange(s, loaded);
    store_free(loaded);
    return 0;
}

/* Puts one empty slab in the place of full ones, so that store_free() finds nothing in them. */
bool store_free_some(struct store *s)
{
    for (size_t i = 0; i < s->services.n; i++)
        ((struct service *)s->services.v[i])->tasks = (struct order){0};
    struct slab *empty = xcalloc(1, sizeof(*empty));
    empty->refs = 1;
    size_t freed = 0;
    for (size_t i = 0; i < s->tasks.n_slabs && freed < SNAPSHOT_FREE_TASKS; i++) {
        struct slab *slab = s->tasks.slabs[i];
        if (slab->live == 0)
            continue;
        for (const struct task *t = slab->rows; t < slab->rows + SLAB_TASKS; t++)
            if (t->handle != 0)
                state_drop_spec(table_get(&s->services, t->spec->service_id), t->spec);
        freed += slab->live;
        slab_unref(slab, s->texts);
        s->tasks.slabs[i] = slab_ref(empty);
    }
    slab_unref(empty, s->texts);
    if (freed >= SNAPSHOT_FREE_TASKS)
        return false;
    store_free(s);
    return true;
}

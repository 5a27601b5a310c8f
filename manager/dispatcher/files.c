/* files.c - see files.h. */
#include "manager/dispatcher/files.h"

#include "common/buf.h"
#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "proto/node.pb-c.h"
#include "proto/task_state.h"

void files_init(struct files *f, struct id node, const uint8_t *has, size_t n, uint64_t seed)
{
    *f = (struct files){.node = node, .has.seed = seed, .dirty = true};
    size_t end = n < FILES_HAD_MAX * ID_BYTES ? n : FILES_HAD_MAX * ID_BYTES;
    for (size_t at = 0; at + ID_BYTES <= end; at += ID_BYTES) {
        struct id id;
        (void)id_from_bytes(has + at, ID_BYTES, &id);
        id_table_set(&f->has, id, 1);
    }
}

void files_done(struct files *f)
{
    id_table_done(&f->has);
}

static const ContainerSpec *container_of(const struct task *t)
{
    return t->spec->spec->container;
}

void files_mark(struct files *f, const struct task *t)
{
    bool has_some = t != NULL && container_of(t)->n_secrets + container_of(t)->n_configs > 0;
    f->dirty = f->dirty || has_some || f->has.len > 0;
}

/* ---------------------------------------------------------------- what is needed */

static void add_all(struct id_table *needed, FileReference *const *v, size_t n)
{
    for (size_t i = 0; i < n; i++)
        id_table_set(needed, field_id(v[i]->id), 1);
}

static bool is_to_run(const struct task *t)
{
    return task_state(t) >= TASK_STATE__ASSIGNED && !task_state_is_over(task_state(t)) &&
           task_desired(t) < TASK_STATE__SHUTDOWN;
}

static struct id_table needed_on(const struct files *f, const struct store *store)
{
    struct id_table needed = {.seed = f->has.seed}; /* whoever writes a spec chooses its ids */
    const struct spec_version *last = NULL;         /* neighbours are often of one service */
    for (const struct task *t = store_tasks_on(store, f->node); t != NULL;
         t = store_next_of_node(store, t)) {
        if (t->spec == last || !is_to_run(t))
            continue;
        last = t->spec;
        add_all(&needed, container_of(t)->secrets, container_of(t)->n_secrets);
        add_all(&needed, container_of(t)->configs, container_of(t)->n_configs);
    }
    return needed;
}

/* ---------------------------------------------------------------- the message */

/* What it points to belongs to the store. */
static File *file_of(const struct store *store, struct id *id)
{
    const struct resource *r = store_resource(store, *id);
    File *x = xmalloc(sizeof(*x));
    file__init(x);
    x->id = (ProtobufCBinaryData){ID_BYTES, id->b};
    x->gone = r == NULL;
    if (r != NULL) {
        x->data = r->o->data;
        x->template_driver = r->o->template_driver;
    }
    return x;
}

/* Withdraws what is not needed, and takes out of `needed` what the agent has. */
static void compare(struct files *f, struct id_table *needed, struct buf *removed)
{
    struct id_table kept = {.seed = f->has.seed};
    struct id id;
    while (id_table_pop(&f->has, &id)) {
        if (id_table_get(needed, id) == 0) {
            buf_add(removed, id.b, ID_BYTES);
            continue;
        }
        id_table_del(needed, id);
        id_table_set(&kept, id, 1);
    }
    f->has = kept;
}

uint8_t *files_next(struct files *f, const struct store *store, size_t *ret_len)
{
    if (!f->dirty)
        return NULL;
    Files msg = FILES__INIT;
    struct buf removed = {0};
    struct id_table missing = needed_on(f, store);
    compare(f, &missing, &removed);
    CLEANUP(freep) struct id *ids = xcalloc(missing.len + 1, sizeof(*ids));
    msg.files = xcalloc(missing.len + 1, sizeof(*msg.files));
    size_t bytes = 0;
    while (bytes < FILES_MESSAGE_BYTES && id_table_pop(&missing, &ids[msg.n_files])) {
        File *x = msg.files[msg.n_files] = file_of(store, &ids[msg.n_files]);
        id_table_set(&f->has, ids[msg.n_files++], 1);
        bytes += x->data.len + sizeof(*x);
    }
    f->dirty = missing.len > 0;
    uint8_t *p = NULL;
    msg.removed = (ProtobufCBinaryData){removed.len, removed.data};
    if (msg.n_files > 0 || removed.len > 0) {
        *ret_len = files__get_packed_size(&msg);
        p = xmalloc(*ret_len);
        files__pack(&msg, p);
    }
    for (size_t i = 0; i < msg.n_files; i++)
        free(msg.files[i]);
    free(msg.files);
    buf_done(&removed);
    id_table_done(&missing);
    return p;
}

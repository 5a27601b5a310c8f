/* table_files.c - see table_files.h. */
#include "agent/swarmd/network/overlay/table/table_files.h"

#include <assert.h>

#include "common/disk/id_files.h"
#include "common/log.h"
#include "common/mem.h"

#define SUFFIX_TABLE    ".table"
#define SUFFIX_NODE     ".node"
#define TABLE_BYTES_MAX (256u << 20)

struct table_files {
    struct id_files *files;
    struct id node;

    /* while they are read */
    void (*each)(void *arg, struct table *t);
    void *each_arg;
};

/* ---------------------------------------------------------------- reading */

static int load_node(void *arg, struct id id, struct err *e)
{
    struct table_files *f = arg;
    (void)e;
    f->node = id;
    return 0;
}

struct table *table_files_unpack(struct id network_id, const uint8_t *p, size_t n, struct err *e)
{
    CLEANUP(table_change_done) struct table_change change = {0};
    struct table *t = table_new(network_id);
    Endpoints *m = endpoints__unpack(NULL, n, p);
    int rv = m == NULL || !m->full || m->more
                 ? err_set(e, ERR_CORRUPT, "not a valid endpoint table")
                 : table_take(t, m, &change, e);
    endpoints__free_unpacked(m, NULL);
    if (rv < 0)
        table_free(STEAL(t));
    return t;
}

static int load_table(void *arg, struct id id, struct err *e)
{
    struct table_files *f = arg;
    struct err why = {0};
    CLEANUP(buf_done) struct buf b = {0};
    int rv = id_files_read(f->files, id, SUFFIX_TABLE, TABLE_BYTES_MAX, &b, e);
    if (rv <= 0)
        return rv;
    struct table *t = table_files_unpack(id, b.data, b.len, &why);
    if (t != NULL)
        f->each(f->each_arg, t);
    else
        id_files_move_aside(f->files, id, SUFFIX_TABLE, why.msg);
    return 0;
}

int table_files_open(struct table_files **ret, struct loop *loop, const char *dir,
                     void (*each)(void *arg, struct table *t), void *arg, struct err *e)
{
    struct err why = {0};
    struct id_files *files = NULL;
    int rv = id_files_new(&files, loop, dir, "networks on disk", e);
    if (rv < 0)
        return rv;
    struct table_files *f = *ret = xcalloc(1, sizeof(*f));
    f->files = files;
    f->each = each;
    f->each_arg = arg;
    if (id_files_each(files, SUFFIX_NODE, load_node, f, &why) < 0 ||
        id_files_each(files, SUFFIX_TABLE, load_table, f, &why) < 0)
        log_warn("networks on disk: %s -> the leader has to send them", why.msg);
    return 0;
}

struct id table_files_node(const struct table_files *f)
{
    return f->node;
}

/* ---------------------------------------------------------------- packing */

/* All but the tasks. */
static void pack_head(const struct table *t, uint64_t version, struct buf *b)
{
    const struct rows *r = &t->rows;
    Endpoints m = ENDPOINTS__INIT;
    CLEANUP(freep) ServiceRow **services = xcalloc(r->services.len + 1, sizeof(*services));
    CLEANUP(freep) NodeRow **nodes = xcalloc(r->nodes.len + 1, sizeof(*nodes));
    const struct row_service *s;
    const struct row_node *node;
    for (size_t it = 0; (s = map_next(&r->services, &it, NULL, NULL)) != NULL;)
        if (s->row != NULL)
            services[m.n_services++] = s->row;
    for (size_t it = 0; (node = map_next(&r->nodes, &it, NULL, NULL)) != NULL;)
        nodes[m.n_nodes++] = node->row;
    m.network_id = (ProtobufCBinaryData){ID_BYTES, (uint8_t *)t->network_id.b};
    m.full = true;
    m.version = version;
    m.checksum = table_checksum(t);
    m.name = t->head.shown_name;
    m.network = t->head.network;
    m.port = t->head.port;
    m.services = services;
    m.nodes = nodes;
    size_t n = endpoints__get_packed_size(&m);
    endpoints__pack(&m, buf_reserve(b, n));
    b->len += n;
}

void table_files_pack(const struct table *t, uint64_t version, struct buf *b)
{
    const struct row_task *task;
    pack_head(t, version, b);
    for (size_t it = 0; (task = map_next(&t->rows.tasks, &it, NULL, NULL)) != NULL;)
        buf_add(b, task->packed, task->n_packed);
}

/* ---------------------------------------------------------------- writing */

size_t table_files_put(struct table_files *f, const struct table *t, bool is_set)
{
    assert(table_is_whole(t));
    struct buf b = {0};
    table_files_pack(t, is_set ? t->version : 0, &b);
    id_files_put(f->files, t->network_id, SUFFIX_TABLE, b.data, b.len);
    return b.len;
}

void table_files_remove(struct table_files *f, struct id network_id)
{
    id_files_remove(f->files, network_id, SUFFIX_TABLE);
}

void table_files_set_node(struct table_files *f, struct id node_id)
{
    if (id_equal(node_id, f->node))
        return;
    if (!id_is_none(f->node))
        id_files_remove(f->files, f->node, SUFFIX_NODE);
    if (!id_is_none(node_id))
        id_files_put(f->files, node_id, SUFFIX_NODE, xcalloc(1, 1), 0);
    f->node = node_id;
}

void table_files_close(struct table_files *f, void (*closed)(void *arg), void *arg)
{
    struct id_files *files = f->files;
    free(f);
    id_files_close(files, closed, arg);
}

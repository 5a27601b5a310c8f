/* snapshot.c - all that lookup.c reads, as bytes: overlay_snapshot() and overlay_of_snapshot().
 *
 *     head   (network, its table, its tasks' health)...   (id, places, each place's links)...
 *
 * Each part is its length and its bytes, padded to be used in place. Only the program that wrote a
 * snapshot reads it, so the parts are plain structs and the format has no version. */
#include "agent/swarmd/network/overlay/overlay_internal.h"
#include "agent/swarmd/network/overlay/table/table_files.h"
#include "common/log.h"
#include "common/mem.h"

struct snapshot_head {
    size_t n_networks, n_containers;
    struct ip local;
};

struct snapshot_network {
    struct id id;
    bool hides_vips;
};

/* What this node has found out about a task, where that differs from its row. */
struct snapshot_health {
    struct id task;
    enum row_health health;
    bool is_idle;
};

static size_t padded(size_t n)
{
    return (n + sizeof(n) - 1) / sizeof(n) * sizeof(n);
}

static void put(struct buf *b, const void *p, size_t n)
{
    buf_add(b, &n, sizeof(n));
    buf_add(b, p, n);
    buf_add(b, &(size_t){0}, padded(n) - n);
}

/* Returns the part at `*at`, and moves on. `ret_bytes` may be NULL. */
static void *take(uint8_t **at, size_t *ret_bytes)
{
    size_t *n = (void *)*at;
    *at += sizeof(*n) + padded(*n);
    if (ret_bytes != NULL)
        *ret_bytes = *n;
    return n + 1;
}

static void put_network(struct buf *b, const struct known_network *n)
{
    CLEANUP(buf_done) struct buf table = {0};
    CLEANUP(buf_done) struct buf health = {0};
    const struct row_task *t;
    const struct snapshot_network network = {.id = n->table->network_id,
                                             .hides_vips = n->is_large || n->next.has_new_service ||
                                                           n->services_job > n->overlay->n_done};
    table_files_pack(n->table, 0, &table);
    for (size_t it = 0; (t = map_next(&n->table->rows.tasks, &it, NULL, NULL)) != NULL;)
        if (t->health != ROW_WORKS || t->is_idle != t->was_reported_idle)
            buf_add(&health, &(struct snapshot_health){t->id, t->health, t->is_idle},
                    sizeof(struct snapshot_health));
    put(b, &network, sizeof(network));
    put(b, table.data, table.len);
    put(b, health.data, health.len);
}

static void take_network(struct overlay *o, uint8_t **at)
{
    struct err e;
    size_t bytes;
    const struct snapshot_network *network = take(at, NULL);
    const uint8_t *table = take(at, &bytes);
    struct known_network *n = xcalloc(1, sizeof(*n));
    n->overlay = o;
    n->hides_vips = network->hides_vips;
    n->table = table_files_unpack(network->id, table, bytes, &e);
    if (n->table == NULL)
        fail_stop("cannot read the snapshot of the networks: %s", e.msg);
    const struct snapshot_health *health = take(at, &bytes);
    for (size_t i = 0; i < bytes / sizeof(*health); i++) {
        struct row_task *t = rows_task(&n->table->rows, health[i].task);
        rows_set_health(t, health[i].health);
        rows_set_idle(t, health[i].is_idle);
    }
    map_set(&o->networks, network->id.b, ID_BYTES, n);
}

static void put_container(struct buf *b, const struct overlay_container *c)
{
    put(b, c->id, strlen(c->id) + 1);
    put(b, c->places, c->n * sizeof(*c->places));
    for (size_t i = 0; i < c->n; i++)
        for (size_t k = 0; k < c->places[i].n_links; k++)
            put(b, c->places[i].links[k], strlen(c->places[i].links[k]) + 1);
}

static void take_container(struct overlay *o, uint8_t **at)
{
    size_t bytes;
    const char *id = take(at, NULL);
    struct overlay_place *places = take(at, &bytes);
    struct attachment *a = xcalloc(1, sizeof(*a));
    a->overlay = o;
    a->state = ATTACHMENT_CONNECTED;
    a->container = (struct overlay_container){.places = places, .n = bytes / sizeof(*places)};
    for (size_t i = 0; i < a->container.n; i++) {
        places[i].links = xcalloc(places[i].n_links + 1, sizeof(*places[i].links));
        for (size_t k = 0; k < places[i].n_links; k++)
            places[i].links[k] = take(at, NULL);
    }
    map_sets(&o->containers, id, a);
}

void overlay_snapshot(const struct overlay *o, struct buf *to)
{
    struct snapshot_head head = {.local = o->local};
    const struct known_network *n;
    const struct attachment *a;
    size_t head_at = to->len + sizeof(size_t);
    put(to, &head, sizeof(head));
    for (size_t it = 0; (n = map_next(&o->networks, &it, NULL, NULL)) != NULL;)
        if (n->n_containers > 0 && lookup_has_names(n)) {
            put_network(to, n);
            head.n_networks++;
        }
    for (size_t it = 0; (a = map_next(&o->containers, &it, NULL, NULL)) != NULL;)
        if (a->state == ATTACHMENT_CONNECTED) {
            put_container(to, &a->container);
            head.n_containers++;
        }
    memcpy(to->data + head_at, &head, sizeof(head));
}

struct overlay *overlay_of_snapshot(struct loop *loop, uint8_t *snapshot)
{
    const struct snapshot_head *head = take(&snapshot, NULL);
    struct overlay *o = xcalloc(1, sizeof(*o));
    o->loop = loop;
    o->local = head->local;
    for (size_t i = 0; i < head->n_networks; i++)
        take_network(o, &snapshot);
    for (size_t i = 0; i < head->n_containers; i++)
        take_container(o, &snapshot);
    return o;
}

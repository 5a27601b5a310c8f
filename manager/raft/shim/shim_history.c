/* shim_history.c - see shim_history.h. */
#include "manager/raft/shim/shim_history.h"

#include <assert.h>
#include <stdint.h>

#include "common/log.h"
#include "common/mem.h"

/* A configuration of more servers is not ours: it would not fit any message either. */
#define SERVERS_MAX 1024

void shim_history_done(struct shim_history *h)
{
    shim_history_truncate(h, 0);
    free(h->items);
    *h = (struct shim_history){0};
}

static void add_owned(struct shim_history *h, raft_index index,
                      const struct raft_configuration *conf)
{
    shim_history_truncate(h, index);
    if (h->n == h->cap) {
        h->cap = h->cap == 0 ? 4 : h->cap * 2;
        h->items = xreallocarray(h->items, h->cap, sizeof(*h->items));
    }
    h->items[h->n++] = (struct shim_config){.index = index, .conf = *conf};
}

void shim_history_add(struct shim_history *h, raft_index index,
                      const struct raft_configuration *conf)
{
    struct raft_configuration copy;
    shim_config_copy(conf, &copy);
    add_owned(h, index, &copy);
}

int shim_history_add_entry(struct shim_history *h, raft_index index, const struct raft_buffer *buf,
                           struct err *e)
{
    struct raft_configuration conf;
    if (shim_config_decode(buf, &conf, e) < 0)
        return err_wrap(e, "configuration at index %llu", index);
    add_owned(h, index, &conf);
    return 0;
}

void shim_history_truncate(struct shim_history *h, raft_index index)
{
    while (h->n > 0 && h->items[h->n - 1].index >= index)
        raft_configuration_close(&h->items[--h->n].conf);
}

void shim_history_compact(struct shim_history *h, raft_index index)
{
    size_t drop = 0;
    while (drop + 1 < h->n && h->items[drop + 1].index <= index)
        raft_configuration_close(&h->items[drop++].conf);
    for (size_t i = drop; i < h->n; i++)
        h->items[i - drop] = h->items[i];
    h->n -= drop;
}

const struct shim_config *shim_history_at(const struct shim_history *h, raft_index index)
{
    for (size_t i = h->n; i > 0; i--)
        if (h->items[i - 1].index <= index)
            return &h->items[i - 1];
    return NULL;
}

void shim_config_copy(const struct raft_configuration *conf, struct raft_configuration *ret)
{
    raft_configuration_init(ret);
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        int rv = raft_configuration_add(ret, server->id, server->address, server->role);
        if (rv != 0) /* the source was valid, so only memory can be missing */
            fail_stop("copy raft configuration: %s", raft_strerror(rv));
    }
}

struct reader {
    const uint8_t *p, *end;
};

static bool read_u8(struct reader *in, uint8_t *ret)
{
    if (in->p == in->end)
        return false;
    *ret = *in->p++;
    return true;
}

static bool read_u64(struct reader *in, uint64_t *ret)
{
    if (in->end - in->p < 8)
        return false;
    *ret = 0;
    for (int i = 0; i < 8; i++)
        *ret |= (uint64_t)in->p[i] << (8 * i);
    in->p += 8;
    return true;
}

static bool read_string(struct reader *in, const char **ret)
{
    const uint8_t *nul = memchr(in->p, 0, (size_t)(in->end - in->p));
    if (nul == NULL)
        return false;
    *ret = (const char *)in->p;
    in->p = nul + 1;
    return true;
}

static int read_server(struct reader *in, struct raft_configuration *conf, struct err *e)
{
    uint64_t id;
    const char *address;
    uint8_t role;

    if (!read_u64(in, &id) || !read_string(in, &address) || !read_u8(in, &role))
        return err_set(e, ERR_CORRUPT, "ends in the middle of a server");
    int rv = raft_configuration_add(conf, id, address, role);
    if (rv != 0)
        return err_set(e, ERR_CORRUPT, "server %llu: %s", (unsigned long long)id,
                       raft_strerror(rv));
    return 0;
}

int shim_config_decode(const struct raft_buffer *buf, struct raft_configuration *ret, struct err *e)
{
    struct reader in = {buf->base, (const uint8_t *)buf->base + buf->len};
    uint8_t format;
    uint64_t n;

    if (!read_u8(&in, &format) || format != 1 || !read_u64(&in, &n))
        return err_set(e, ERR_CORRUPT, "not a raft configuration");
    if (n > SERVERS_MAX)
        return err_set(e, ERR_CORRUPT, "%llu servers", (unsigned long long)n);

    struct raft_configuration conf;
    raft_configuration_init(&conf);
    for (uint64_t i = 0; i < n; i++) {
        int rv = read_server(&in, &conf, e);
        if (rv < 0) {
            raft_configuration_close(&conf);
            return rv;
        }
    }
    *ret = conf;
    return 0;
}

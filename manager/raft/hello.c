/* hello.c - see hello.h. */
#include "manager/raft/hello.h"

#include "common/err.h"
#include "common/mem.h"
#include "proto/message.h"

#define LENGTH_BYTES 4

uint8_t *hello_write(const RaftHello *h, size_t *ret_n)
{
    size_t n = raft_hello__get_packed_size(h);
    uint8_t *p = xmalloc(LENGTH_BYTES + n);
    for (int i = 0; i < LENGTH_BYTES; i++)
        p[i] = (uint8_t)(n >> (24 - 8 * i));
    raft_hello__pack(h, p + LENGTH_BYTES);
    *ret_n = LENGTH_BYTES + n;
    return p;
}

int hello_read(const struct buf *in, RaftHello **ret, size_t *ret_n)
{
    if (in->len < LENGTH_BYTES)
        return 0;
    const uint8_t *b = in->data;
    size_t len = (size_t)b[0] << 24 | (size_t)b[1] << 16 | (size_t)b[2] << 8 | b[3];
    if (len > HELLO_BYTES_MAX)
        return ERR_LIMIT;
    if (in->len < LENGTH_BYTES + len)
        return 0;
    RaftHello *h = raft_hello__unpack(NULL, len, b + LENGTH_BYTES);
    if (h == NULL)
        return ERR_CORRUPT;
    *ret = h;
    *ret_n = LENGTH_BYTES + len;
    return 1;
}

int hello_check_cluster(const RaftHello *h, struct id cluster_id, uint64_t epoch, struct err *e)
{
    struct id cluster;
    if (h->protocol != HELLO_PROTOCOL)
        return err_set(e, ERR_INVALID, "raft protocol %u, but this manager uses %d", h->protocol,
                       HELLO_PROTOCOL);
    if (!id_from_bytes(h->cluster_id.data, h->cluster_id.len, &cluster) ||
        !id_equal(cluster, cluster_id))
        return err_set(e, ERR_DENIED, "another cluster");
    if (h->epoch != epoch)
        return err_set(e, ERR_DENIED,
                       "epoch %llu of this cluster, which is now in epoch %llu: it was re-created "
                       "with --force-new-cluster; leave and join again",
                       (unsigned long long)h->epoch, (unsigned long long)epoch);
    return 0;
}

void hello_free_keys(RaftHello *h)
{
    free(h->data_key_ids);
    for (size_t i = 0; i < h->n_data_keys; i++)
        message_wipe_free(h->data_keys[i]);
    free(h->data_keys);
}

void hello_forget(struct buf *in)
{
    if (in->data != NULL)
        mem_wipe(in->data, in->len);
    buf_done(in);
}

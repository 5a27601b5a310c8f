/* rpc_frame.c - the header of an rpc frame, as bytes. See rpc.h. */
#include <assert.h>

#include "common/net/rpc.h"

static uint64_t get_be(const uint8_t *p, size_t n)
{
    uint64_t v = 0;
    for (size_t i = 0; i < n; i++)
        v = v << 8 | p[i];
    return v;
}

static void put_be(uint8_t *p, size_t n, uint64_t v)
{
    for (size_t i = n; i-- > 0; v >>= 8)
        p[i] = (uint8_t)v;
}

int64_t rpc_frame_decode(const uint8_t *p, size_t n, uint32_t max_payload, struct rpc_frame *ret,
                         struct err *e)
{
    if (n < RPC_HEADER_BYTES)
        return 0;
    uint32_t len = (uint32_t)get_be(p, 4);
    uint8_t type = p[4], flags = p[5];
    uint64_t call_id = get_be(p + 8, 8);
    if (type < RPC_CALL || type > RPC_NOTE)
        return err_set(e, ERR_CORRUPT, "an rpc frame of unknown type %u", type);
    if (flags != 0)
        return err_set(e, ERR_CORRUPT, "an rpc frame with unknown flags 0x%02x", flags);
    if ((call_id == 0) != (type == RPC_NOTE))
        return err_set(e, ERR_CORRUPT, "an rpc frame of type %u with call id %llu", type,
                       (unsigned long long)call_id);
    if (type == RPC_ERROR && len < 4)
        return err_set(e, ERR_CORRUPT, "an rpc error without code");
    if (len > max_payload)
        return err_set(e, ERR_LIMIT, "an rpc frame of %u bytes, at most %u are allowed", len,
                       max_payload);
    if (n - RPC_HEADER_BYTES < len)
        return 0;
    *ret = (struct rpc_frame){.type = type,
                              .method = (uint16_t)get_be(p + 6, 2),
                              .call_id = call_id,
                              .payload = p + RPC_HEADER_BYTES,
                              .len = len};
    return (int64_t)RPC_HEADER_BYTES + len;
}

void rpc_header_encode(uint8_t out[RPC_HEADER_BYTES], const struct rpc_frame *f)
{
    assert(f->type >= RPC_CALL && f->type <= RPC_NOTE);
    assert((f->call_id == 0) == (f->type == RPC_NOTE));
    put_be(out, 4, f->len);
    out[4] = (uint8_t)f->type;
    out[5] = 0;
    put_be(out + 6, 2, f->method);
    put_be(out + 8, 8, f->call_id);
}

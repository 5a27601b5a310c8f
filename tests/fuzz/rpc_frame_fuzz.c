/* rpc_frame_fuzz.c - the decoder of rpc frames: whatever it takes it must have seen whole, and its
 * header written again must be the same bytes. */
#include <assert.h>
#include <string.h>

#include "common/net/rpc.h"

#define MAX_PAYLOAD 4096

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct rpc_frame f;
    struct err e = {0};
    while (n > 0) {
        int64_t size = rpc_frame_decode(p, n, MAX_PAYLOAD, &f, &e);
        size_t header = n < RPC_HEADER_BYTES ? n : RPC_HEADER_BYTES;
        int64_t early = rpc_frame_decode(p, header, MAX_PAYLOAD, &f, NULL);
        if (size < 0) {
            assert(early == size); /* a bad frame is known by its header */
            assert(e.msg[0] != '\0');
            return 0;
        }
        if (size == 0) {
            assert(n < RPC_HEADER_BYTES + MAX_PAYLOAD);
            return 0;
        }
        (void)rpc_frame_decode(p, n, MAX_PAYLOAD, &f, NULL);
        assert((size_t)size <= n && (size_t)size == RPC_HEADER_BYTES + f.len);
        assert(f.len <= MAX_PAYLOAD && f.payload == p + RPC_HEADER_BYTES);
        uint8_t again[RPC_HEADER_BYTES];
        rpc_header_encode(again, &f);
        assert(memcmp(again, p, sizeof(again)) == 0);
        p += size;
        n -= (size_t)size;
    }
    return 0;
}

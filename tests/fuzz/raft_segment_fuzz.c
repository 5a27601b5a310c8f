/* raft_segment_fuzz.c - the reader of libraft's segments. What it calls intact must be intact on
 * its own, cutting a torn write must leave nothing to repair, and a restored byte must complete a
 * batch.
 */
#include <assert.h>

#include "common/mem.h"
#include "manager/raft/log/segment.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct segment s = segment_read(p, n, 1);
    assert(s.bytes <= n && s.commands <= s.entries && s.marked_entry <= s.entries);
    struct segment cut = segment_read(p, s.bytes, 1);
    assert(cut.bytes == s.bytes && cut.entries == s.entries);
    assert(segment_tail(p, s.bytes, s.bytes).kind == TAIL_EMPTY);

    struct tail t = segment_tail(p, n, s.bytes);
    assert((t.kind == TAIL_DAMAGED) == (t.why != NULL));
    if (t.kind == TAIL_LOST_BYTE) {
        assert(t.at >= s.bytes && t.at < n && p[t.at] == 0);
        CLEANUP(freep) uint8_t *restored = xmemdup(p, n);
        restored[t.at] = t.value;
        struct segment more = segment_read(restored, n, 1);
        assert(more.entries > s.entries);
        assert(segment_tail(restored, n, more.bytes).kind == TAIL_EMPTY);
    }
    return 0;
}

/* liveness_notice_fuzz.c - what anybody may send to the VXLAN port. No input has a signature. */
#include <assert.h>
#include <string.h>

#include "agent/swarmd/network/overlay/liveness/notice.h"

#define KEY 7

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    uint8_t again[NOTICE_BYTES_MAX];
    struct notice m;
    if (!notice_read(p, n, &m))
        return 0;
    size_t n_again = notice_write(&m, KEY, again);
    assert(n_again == n);
    assert(m.type == NOTICE_STATUS ? !notice_is_signed(&m, KEY + 1) : memcmp(p, again, n) == 0);
    return 0;
}

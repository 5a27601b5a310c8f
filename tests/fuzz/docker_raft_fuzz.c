/* docker_raft_fuzz.c - any bytes as the key file, a snapshot and a log of a Docker manager. Records
 * with the algorithm 0 are not sealed, so mutations reach the objects inside them. */
#include <assert.h>

#include "cli/migrate/import/raft_files.h"
#include "common/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* The key of the seed sealed.wal. */
#define PEM "\nraft-dek: EiDMdr9nWwmLsNy56xzvDhHKuNTybBIYx/P7/g8IQweyLg==\n"

static void decode(const uint8_t *p, size_t n,
                   int (*as)(struct raft_files *r, const uint8_t *p, size_t n, struct err *e))
{
    CLEANUP(raft_files_done) struct raft_files r = {0};
    struct err e = {0};
    int rv = raft_files_key(&r, PEM, NULL, &e);
    assert(rv == 0);
    rv = as(&r, p, n, &e);
    rv = rv < 0 ? rv : raft_files_finish(&r, &e);
    assert(rv == 0 || rv == ERR_CORRUPT || rv == ERR_UNIMPLEMENTED);
    assert(r.n_entries <= n);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    CLEANUP(raft_files_done) struct raft_files r = {0};
    CLEANUP(freep) char *text = xstrndup((const char *)p, n);
    struct err e = {0};
    int rv = raft_files_key(&r, text, text, &e);
    assert(rv < 0 ? e.msg[0] != '\0' : r.n_keys > 0);
    decode(p, n, raft_files_snapshot);
    decode(p, n, raft_files_log);
    return 0;
}

/* store_entry_fuzz.c - raft entries as a hostile or broken manager could propose them.
 *
 * Whatever an entry does to a store that has something of everything, the state that is left can be
 * written as a snapshot and read again, and is the same then; and it can be shown. */
#include <assert.h>

#include "common/buf.h"
#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "tests/fuzz/show.h"
#include "tests/lib/given.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct given *g = given_new(); /* ids come from a fixed seed: the corpus can name them */
    given_node(g, "a");
    given_service(g, "web", 2);
    given_task(g, "web", 1, TASK_STATE__RUNNING, "a");
    given_task(g, "web", 2, TASK_STATE__PENDING, NULL);

    struct verdicts v = {0};
    (void)store_apply(g->store, store_index(g->store) + 1, data, n, &v, NULL);
    verdicts_done(&v);
    given_snapshot_is_the_same_state(g->store);
    show_everything(g->store);
    given_free(g);
    return 0;
}

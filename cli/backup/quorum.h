/* quorum.h - what forcing a new cluster on this manager would mean, judged from the answer of
 * GET /swarm.v1/quorum. Pure. */
#ifndef CLI_QUORUM_H
#define CLI_QUORUM_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Rows are borrowed from the report's "Managers". */
struct quorum {
    size_t voters, needed, answering; /* the last counts voters, this manager included */
    const json_t *self;               /* NULL: it is not a member of raft yet */
    const json_t *with_leader;        /* a manager that has a leader; NULL: none has */
    const json_t *furthest;           /* among those that report their log; `self` in a tie */
    const json_t *unreported;         /* one that answers and does not report its log; or NULL */
    int64_t entries_behind;           /* `self` behind `furthest` */
    /* The voters that did not report their log are a quorum: they may have acknowledged changes
     * that no reporting manager has. */
    bool has_unknown_loss;
};

struct quorum quorum_judge(const json_t *report);

#endif

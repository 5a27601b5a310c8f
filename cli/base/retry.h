/* retry.h - a change of the swarm whose answer is lost is sent again (docs/ci.md).
 *
 * Each goes with a key of its own, by which the managers do it once. It is sent again only after
 * they have shown that they know of keys, which dockerd does not. */
#ifndef CLI_RETRY_H
#define CLI_RETRY_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

struct app;
struct request;
struct response;

/* Is it one that the managers do once? */
bool retry_is_for(const struct request *r);

/* How long a request that is sent once may be unanswered; 0: for ever. A command that has a
 * deadline (else 0) does not look on for ever at a daemon that hangs, or a host without power. */
int retry_silence_ms(const struct request *r, int64_t deadline_ms, int64_t now_ms);

/* As client_call(). With a change it goes on for OUTAGE_MS_MAX after the first loss, and not beyond
 * a->deadline_ms; then ERR_UNAVAILABLE says that the change may have been made. Where nobody is
 * there in the first place, or nobody leads, nothing was done, and it ends at once. */
int retry_call(struct app *a, const struct request *r, struct response *ret, struct err *e);

#endif

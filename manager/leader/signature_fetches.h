/* signature_fetches.h - has a manager's swarmd ask a registry for an image's digest and signatures,
 * because swarm-manager has no HTTP client. Workers are never asked: the question carries
 * credentials, and the answer says which image ids a signed digest covers.
 *
 * Lives on the leader only. */
#ifndef MANAGER_LEADER_SIGNATURE_FETCHES_H
#define MANAGER_LEADER_SIGNATURE_FETCHES_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"
#include "proto/trust.pb-c.h"

struct signature_fetch;
struct signature_fetches;
struct store;

#define SIGNATURE_FETCHES_MAX 32 /* at a time */

/* As dispatcher_note(). */
typedef int signature_fetches_send(void *arg, struct id node, uint16_t method, const void *p,
                                   size_t n);
/* `answer` is borrowed; NULL: leadership was lost. It must cancel no other fetch. */
typedef void signature_fetches_cb(void *arg, const SignaturesFetched *answer);

struct signature_fetches *signature_fetches_new(const struct store *store,
                                                signature_fetches_send *send, void *arg);
void signature_fetches_free(struct signature_fetches *f);

/* Asks the node `own`, or another manager if that has no session. NULL: none can be asked just now.
 * `cb` comes at most once; the caller sets the time limit, and cancels. */
struct signature_fetch *signature_fetches_start(struct signature_fetches *f, struct id own,
                                                const SignaturesFetch *question,
                                                signature_fetches_cb *cb, void *arg);
/* Before its callback, which then does not come. */
void signature_fetches_cancel(struct signature_fetch *fetch);

/* SIGNATURES_FETCHED, as it came; junk is ignored. */
void signature_fetches_on_answer(struct signature_fetches *f, struct id node, const uint8_t *p,
                                 size_t n);

#endif

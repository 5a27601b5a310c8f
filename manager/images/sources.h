/* sources.h - tells each node that needs an image where to get it, and authorises the holder to
 * send it. proto/peers.proto has the protocol, source_choice.h the rules.
 *
 * A node is served only an image of one of its tasks, or one that it was ordered to keep; a manager
 * any. Lives on the leader only, proposes nothing, and keeps nothing for a node that has stopped
 * asking. */
#ifndef MANAGER_IMAGES_SOURCES_H
#define MANAGER_IMAGES_SOURCES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/id.h"

#define SOURCES_LEASE_MS 15000 /* a node that has not asked for so long is forgotten */
#define SOURCES_STALL_MS 30000 /* nobody waits for a pull that has made no progress for so long */
#define SOURCES_GRANT_MS 3000  /* for a holder to agree */

struct image_index;
struct loop;
struct sources;
struct store;

/* As dispatcher_note(). */
typedef int sources_send_fn(void *arg, struct id node, uint16_t method, const void *p, size_t n);

/* Borrows all. */
struct sources *sources_new(struct loop *loop, const struct store *store,
                            const struct image_index *index, sources_send_fn *send, void *arg);
void sources_free(struct sources *s);

/* The call IMAGE_SOURCE of a node with a session: appends the packed reply to `ret`. ERR_DENIED:
 * the image is not the node's. */
int sources_answer(struct sources *s, struct id node, const uint8_t *p, size_t n, struct buf *ret,
                   struct err *e);
/* The note IMAGE_GRANTED. */
void sources_on_granted(struct sources *s, struct id node, const uint8_t *p, size_t n);
void sources_on_session(struct sources *s, struct id node, bool up);

#endif

/* catalog.h - knows which node has which image, and keeps the images that are in no registry on two
 * nodes while services need them.
 *
 *     agents ──IMAGES──────► the image index ─┐
 *     store  ──────────────► needs.c ─────────┴─► copies.c ──IMAGE_ORDERS──► agents
 *
 * It writes nothing to the store. A new leader waits for the nodes' reports before it gives orders.
 * Lives on the leader only. */
#ifndef MANAGER_IMAGES_CATALOG_H
#define MANAGER_IMAGES_CATALOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/id.h"

struct catalog;
struct image_index;
struct loop;
struct store;

#define CATALOG_GATHER_MS   50    /* changes gather before they are reviewed */
#define CATALOG_TICK_MS     2000  /* what is missing is asked for again */
#define CATALOG_COMPLETE_MS 60000 /* a new leader waits at most so long for reports */

/* As dispatcher_note(). */
typedef int catalog_send(void *arg, struct id node, uint16_t method, const void *p, size_t n);

/* Borrows `loop` and `store`. */
struct catalog *catalog_new(struct loop *loop, struct store *store, catalog_send *send, void *arg);
void catalog_free(struct catalog *c); /* NULL is fine */

/* The note IMAGES, from a node that has a session; junk is ignored. */
void catalog_on_report(struct catalog *c, struct id node, const uint8_t *p, size_t n);
/* A session of the node has begun or ended. */
void catalog_on_session(struct catalog *c, struct id node);

/* Good until catalog_free(). */
const struct image_index *catalog_index(const struct catalog *c);

#endif

/* instant.h - copies some volumes, beside them, as they are at one instant. Their archives are then
 * made from the copies, at any speed.
 *
 *     hold the volumes ─► copy while they are in use ─► pause their containers ─► copy the changes
 *
 * The copies of an earlier instant are deleted first, so a node has at most one. */
#ifndef AGENT_TRANSFER_INSTANT_H
#define AGENT_TRANSFER_INSTANT_H

#include "common/err.h"
#include "proto/volume.pb-c.h"

struct instant;
struct transfer_context;

/* `done` comes once, from the loop, and the instant is gone then. With code 0 the copies are in
 * volume_instant_dir(), and the message is a warning about what they lack. Borrows `q`. */
struct instant *instant_take(struct transfer_context *c, const TransferRequest *q,
                             void (*done)(void *arg, const struct err *result), void *arg);
/* May be repeated until `done`. */
void instant_cancel(struct instant *in);

#endif

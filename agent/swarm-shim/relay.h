/* relay.h - those who are attached to the container's first process: its output to all of them,
 * their input to it, byte for byte.
 *
 *     stdout ──> log, and one buffer ──> every party's out      likewise stderr
 *     stdin  <────────── one buffer <── any party's in
 *
 * A buffer is filled only when it is empty, so the slowest reader sets the pace; the three never
 * wait for each other, and nothing here waits at all. */
#ifndef AGENT_SHIM_RELAY_H
#define AGENT_SHIM_RELAY_H

#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/swarm-shim/log.h"
#include "agent/swarm-shim/protocol/protocol.h"

#define RELAY_POLLED (3 * SHIM_PARTIES_MAX + 1)

struct shim;

enum relay_stream { RELAY_OUT, RELAY_ERR, RELAY_IN };

struct party {
    int fds[3];     /* by enum relay_stream, -1 = none; a party without any is a free place */
    size_t sent[2]; /* how much of what was said it has */
    bool stdin_once;
};

struct relay {
    struct party parties[SHIM_PARTIES_MAX];
    size_t said_len[2], typed_len, typed_at;
    unsigned next;    /* whose input comes first, in turns */
    int64_t stall_ms; /* once the container has ended: when readers are given up; else 0 */
    char said[2][LOG_LINE_MAX], typed[LOG_LINE_MAX]; /* untouched until somebody attaches */
};

void relay_init(struct relay *r);

/* SHIM_ATTACH: takes the descriptors that `flags` (enum shim_attach_flag) speak of and returns 0,
 * or leaves them and returns an errno value. */
int relay_attach(struct shim *s, uint32_t flags, const int *fds, uint32_t fd_count);

/* Whether somebody has yet to take what was last read of a stream: it must not be read then. */
bool relay_holds(const struct relay *r, enum relay_stream stream);

/* Reads a stream that is not held once, for the log and the parties; closes it at its end. */
enum log_pumped relay_pump(struct shim *s, enum relay_stream stream);

/* What to wait for; and, with what poll() made of it, does what can be done. */
void relay_watch(const struct shim *s, struct pollfd ret[RELAY_POLLED]);
void relay_turn(struct shim *s, const struct pollfd polled[RELAY_POLLED]);

/* The container has ended. From now on a full pipe is made larger, so that the rest fits; where the
 * kernel allows no more (1 MiB, without CAP_SYS_RESOURCE) its reader is waited for as long as it
 * goes on reading. */
void relay_hurry(struct relay *r);

/* Milliseconds until relay_turn() is due without any event, -1 = never. */
int relay_timeout_ms(const struct relay *r);

void relay_close(struct relay *r);

#endif

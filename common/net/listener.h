/* listener.h - waits for streams on an address and hands out the good ones.
 *
 * What it hands out is open: under TLS the handshake is done and the peer accepted. Those who fail
 * are logged and gone. Only so many shake hands at a time, half of them from one address; the
 * others wait in a line, and when that is full the address with the most in it loses one for each
 * newcomer (turnstile.h). Beyond max_streams it stops accepting: further peers wait in the kernel's
 * backlog, and cost us nothing. One turn of the loop accepts LISTENER_TURN_ACCEPTS at most. */
#ifndef COMMON_LISTENER_H
#define COMMON_LISTENER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/err.h"
#include "common/net/stream.h"

#define LISTENER_MAX_STREAMS_DEFAULT    8192
#define LISTENER_MAX_HANDSHAKES_DEFAULT 64
#define LISTENER_MAX_WAITING_DEFAULT    1024
#define LISTENER_TURN_ACCEPTS           128

struct listener;

/* Takes `s`, which starts paused: stream_set_ops(), then stream_resume_read(). */
typedef void (*listener_accept_cb)(struct listener *ln, void *arg, struct stream *s);

/* Zero or NULL means the default. */
struct listener_options {
    struct stream_options stream; /* for each accepted stream: TLS, time outs, marks */
    size_t max_streams;           /* handed out and still alive, shaking hands, waiting to */
    size_t max_handshakes;        /* of them shaking hands */
    size_t max_waiting;           /* of them waiting to, for twice as long as one may take */
    /* Asked of a peer that must wait to shake hands; true: it is next. May be NULL. Gets the
     * listener's `arg`. */
    bool (*is_urgent)(void *arg, struct ip peer);
    mode_t unix_mode;    /* of the socket file; 0: 0600 */
    bool unix_set_group; /* give the file to unix_group */
    gid_t unix_group;
};

/* `host` is a numeric address ("0.0.0.0", "::", which takes v4 too). Port 0 lets the kernel choose:
 * see listener_port(). */
int listener_new_tcp(struct listener **ret, struct loop *l, const char *host, uint16_t port,
                     const struct listener_options *opt, listener_accept_cb cb, void *arg,
                     struct err *e);
/* Makes the socket file at `path` and removes it when closed. A file left by a dead process is
 * replaced; ERR_EXISTS if somebody listens there, or if it is no socket. */
int listener_new_unix(struct listener **ret, struct loop *l, const char *path,
                      const struct listener_options *opt, listener_accept_cb cb, void *arg,
                      struct err *e);

/* A TCP or Unix socket that somebody else has bound, perhaps in another network namespace. Takes
 * `fd`, also on failure. A socket file stays when the listener closes. */
int listener_from_fd(struct listener **ret, struct loop *l, int fd,
                     const struct listener_options *opt, listener_accept_cb cb, void *arg,
                     struct err *e);

/* Between the two, peers can connect, and wait in the kernel's backlog. */
void listener_pause(struct listener *ln);
void listener_resume(struct listener *ln);

/* New streams shake hands with this context; open ones keep theirs. Refs `tls`. */
void listener_set_tls(struct listener *ln, struct tls_ctx *tls);

uint16_t listener_port(const struct listener *ln);       /* 0 for unix */
const char *listener_address(const struct listener *ln); /* "[::]:2377", "unix:///run/..." */
size_t listener_streams(const struct listener *ln);      /* alive, handshakes included */
bool listener_has_accepted(const struct listener *ln, const struct stream *s);

/* Stops accepting, drops handshakes in progress, then calls `closed` (may be NULL) once, from the
 * loop. Streams that were handed out live on. */
void listener_close(struct listener *ln, void (*closed)(void *arg), void *arg);

#endif

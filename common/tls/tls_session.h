/* tls_session.h - one TLS connection as a machine that turns bytes into bytes; no sockets.
 *
 *     network --feed--> [ session ] --read--> application
 *     network <--take_output-- [ session ] <--write-- application
 *
 * stream*.c drives these, and the CLI, which has no loop; a session belongs to one thread at a
 * time. After any failure the session may still have output (an alert that tells the peer why), and
 * is good for nothing else.
 */
#ifndef COMMON_TLS_SESSION_H
#define COMMON_TLS_SESSION_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"

struct tls_ctx;
struct tls_session;

#define TLS_RECORD_BYTES (16 * 1024)

enum tls_step {
    TLS_NEEDS_MORE = 0, /* feed it */
    TLS_DONE = 1,       /* handshake: finished; read: bytes came */
    TLS_EOF = 2,        /* read: the peer's close_notify */
};                      /* or a negative enum err_code */

/* Refs `ctx`. server_name: see struct stream_options. */
int tls_session_new(struct tls_session **ret, struct tls_ctx *ctx, const char *server_name,
                    struct err *e);
void tls_session_free(struct tls_session *t); /* NULL is fine */

void tls_session_feed(struct tls_session *t, const void *p, size_t n);
bool tls_session_was_fed(const struct tls_session *t); /* and has not taken all of it in */
/* What is to be sent now, malloc'ed, or NULL if nothing is. */
uint8_t *tls_session_take_output(struct tls_session *t, size_t *ret_n);

int tls_session_handshake(struct tls_session *t, struct err *e);
int tls_session_read(struct tls_session *t, uint8_t *out, size_t cap, size_t *ret_n, struct err *e);
int tls_session_write(struct tls_session *t, const void *p, size_t n, struct err *e);
void tls_session_close_notify(struct tls_session *t);

X509 *tls_session_peer(const struct tls_session *t); /* borrowed, or NULL */
const char *tls_session_alpn(const struct tls_session *t);

#endif

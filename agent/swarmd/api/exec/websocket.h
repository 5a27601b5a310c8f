/* websocket.h - the server's end of a WebSocket (RFC 6455). wslay does the framing.
 *
 * Pings are answered. Heartbeats (common/http/heartbeat.h) are pongs that nobody asked for, which
 * need no answer (RFC 6455, 5.5.3); a browser hides those, so it asks for text messages. While the
 * client does not read, nothing more is read from it. A websocket lives until its on_closed()
 * returns. */
#ifndef AGENT_API_EXEC_WEBSOCKET_H
#define AGENT_API_EXEC_WEBSOCKET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

#define WEBSOCKET_MESSAGE_BYTES_MAX (1u << 20) /* of the client's; a longer one closes it */

struct http_request;
struct websocket;

enum websocket_kind { WEBSOCKET_BINARY, WEBSOCKET_TEXT };

struct websocket_ops {
    /* A whole message, borrowed for the call. */
    void (*on_message)(void *arg, enum websocket_kind kind, const uint8_t *p, size_t n);
    void (*on_drain)(void *arg); /* websocket_send() had returned false */
    void (*on_closed)(void *arg);
};

/* ERR_INVALID unless `r` is a WebSocket's opening handshake. */
int websocket_check(const struct http_request *r, struct err *e);

/* Ends `r`, which has passed that check, with 101. `protocol` is chosen if the client offers it.
 * The websocket starts paused. NULL: the client has gone. */
struct websocket *websocket_accept(struct http_request *r, const char *protocol,
                                   const struct websocket_ops *ops, void *arg);

/* False: the queue is full; wait for on_drain(). */
bool websocket_send(struct websocket *ws, enum websocket_kind kind, const void *p, size_t n);

/* Messages that were already read may still come after a pause. */
void websocket_pause(struct websocket *ws);
void websocket_resume(struct websocket *ws);

/* After either, only on_closed() comes. The first sends what is queued and a close frame. */
void websocket_finish(struct websocket *ws);
void websocket_close(struct websocket *ws);

#endif

/* http_proxy.h - answers a request with what another server answers to it.
 *
 * swarmd passes the cluster half of the API on to its manager with this, a follower to its leader.
 * One request goes up, one answer comes down; bodies are passed on as they come, both ways, with
 * back-pressure. When the answer is a hijack (101, or Docker's 200 without length) both streams
 * become one pipe, half-closes included; it is cut if promised heartbeats stop (heartbeat.h). The
 * head is written anew: the client's connection headers and its framing never reach the upstream,
 * and not a byte behind the request does before the upstream itself has left HTTP, so that no
 * second request can slip past the caller's checks. */
#ifndef COMMON_HTTP_PROXY_H
#define COMMON_HTTP_PROXY_H

#include <stdbool.h>

#include "common/list.h"
#include "common/loop.h"

struct http_request;
struct stream;

/* Clients that wait for something ask again well within this. */
#define HTTP_SPARE_MS   1000
#define HTTP_SPARES_MAX 128

enum http_lost {
    HTTP_LOST_CUT,     /* not reached, or gone before its answer: it may have done what was asked */
    HTTP_LOST_REFUSED, /* it answered 421 (Misdirected Request): it has done nothing */
};

/* From on_head() (the body is then streamed) or on_request(). Takes `upstream`, open or still
 * connecting, and ends `r`. The request goes up as it now stands: take away and add headers in
 * r->headers first. Hop-by-hop headers (Connection, Keep-Alive, Proxy-*, TE, Trailer, Upgrade) and
 * Expect are left out here, headers named by Connection are not: a client must not be able to name
 * away what the caller has added. An upstream that cannot be reached or breaks off before its head
 * is answered with 503, later the client's connection is cut.
 *
 * `lost`, if given, is called instead of the 503, and of passing on a 421, where the whole request
 * had been there and the client still is: the request is its again, as it was. */
void http_proxy(struct http_request *r, struct stream *upstream,
                void (*lost)(struct http_request *r, void *arg, enum http_lost how), void *arg);

/* The same for a request that the upstream holds back until it has news. It is given up with a 503
 * as soon as the server closes or the client half-closes. */
void http_proxy_long_poll(struct http_request *r, struct stream *upstream,
                          void (*lost)(struct http_request *r, void *arg, enum http_lost how),
                          void *arg);

/* As http_proxy(), and the request is in `unanswered` until its answer begins. http_proxy_recall()
 * gives up the upstreams of all that are there, as if their connections were cut. */
void http_proxy_recallable(struct http_request *r, struct stream *upstream, struct list *unanswered,
                           void (*lost)(struct http_request *r, void *arg, enum http_lost how),
                           void *arg);
void http_proxy_recall(struct list *unanswered);

/* For an upstream that is no manager. The 503 calls it `name`, which is borrowed. */
void http_proxy_named(struct http_request *r, struct stream *upstream, const char *name);

/* Idle connections to one upstream, kept for the next requests: to make one costs more than a short
 * answer does. Its members are private, except the first. */
struct http_spare {
    unsigned keep_ms; /* HTTP_SPARE_MS, unless it is changed */
    struct loop *loop;
    struct list idle; /* the last used first, so that those that a burst has left expire */
    size_t n_idle;
    bool closed;
};

void http_spare_init(struct http_spare *sp, struct loop *loop);
/* It keeps nothing any more. Its memory must outlive the requests that were passed on with it. */
void http_spare_close(struct http_spare *sp);

/* A kept connection, for http_proxy_keep(); NULL if there is none for `r`. Only a GET without a
 * body gets it: a connection that has just died leaves no doubt about that. */
struct stream *http_spare_take(struct http_spare *sp, const struct http_request *r);
/* As http_proxy(), and `sp` keeps the connection afterwards if it can. */
void http_proxy_keep(struct http_request *r, struct stream *upstream, struct http_spare *sp);
/* Both, for the unix socket at `path`, the same for every call with `sp`. Here any request gets a
 * kept connection: it ends only with the process behind it, and then a new one would fail too. */
void http_proxy_unix(struct http_request *r, const char *path, struct http_spare *sp);

#endif

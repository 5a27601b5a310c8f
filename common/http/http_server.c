/* http_server.c - see http_server.h: the server, its connections, its end. */
#include "common/http/http_server.h"

#include <assert.h>

#include "common/http/http_internal.h"
#include "common/mem.h"

static void on_reap(struct defer *d);
static void on_last(struct timer *t);

struct http_server *http_server_new(struct loop *l, const struct http_server_options *opt,
                                    const struct http_server_ops *ops, void *arg)
{
    struct http_server *srv = xcalloc(1, sizeof(*srv));
    srv->loop = l;
    srv->ops = ops;
    srv->arg = arg;
    if (opt != NULL)
        srv->opt = *opt;
    if (srv->opt.max_body_bytes == 0)
        srv->opt.max_body_bytes = HTTP_MAX_BODY_BYTES_DEFAULT;
    if (srv->opt.max_connections == 0)
        srv->opt.max_connections = HTTP_MAX_CONNECTIONS_DEFAULT;
    if (srv->opt.head_timeout_ms == 0)
        srv->opt.head_timeout_ms = HTTP_HEAD_TIMEOUT_MS_DEFAULT;
    if (srv->opt.body_timeout_ms == 0)
        srv->opt.body_timeout_ms = HTTP_BODY_TIMEOUT_MS_DEFAULT;
    if (srv->opt.idle_timeout_ms == 0)
        srv->opt.idle_timeout_ms = HTTP_IDLE_TIMEOUT_MS_DEFAULT;
    if (srv->opt.last_timeout_ms == 0)
        srv->opt.last_timeout_ms = HTTP_LAST_TIMEOUT_MS_DEFAULT;
    list_init(&srv->conns);
    defer_init(&srv->reap, l, on_reap);
    timer_init(&srv->last, l, on_last);
    return srv;
}

void http_server_add(struct http_server *srv, struct stream *s)
{
    struct conn *c = conn_new(srv, s);
    list_add_tail(&srv->conns, &c->link);
    srv->n_conns++;
    if (srv->closing)
        conn_refuse(c, 503, "the server is shutting down");
    else if (srv->n_conns > srv->opt.max_connections)
        conn_refuse(c, 503, "too many connections");
}

size_t http_server_connections(const struct http_server *srv)
{
    return srv->n_conns;
}

void http_server_sweep(struct http_server *srv, bool (*is_refused)(void *arg, struct stream *s),
                       void *arg)
{
    LIST_FOR_EACH(c, &srv->conns, struct conn, link)
        if (c->stream != NULL && is_refused(arg, c->stream))
            conn_end_soon(c);
}

void http_server_close(struct http_server *srv, void (*closed)(void *arg), void *arg)
{
    assert(!srv->closing);
    srv->closing = true;
    srv->closed = closed;
    srv->closed_arg = arg;
    LIST_FOR_EACH(c, &srv->conns, struct conn, link)
        conn_end_soon(c);
    timer_start(&srv->last, srv->opt.last_timeout_ms);
    defer_call(&srv->reap);
}

/* Whoever has not read by now what we said (a pager that is open) must not keep us from ending.
 * Those who are still to be answered wait on. */
static void on_last(struct timer *t)
{
    struct http_server *srv = CONTAINER_OF(t, struct http_server, last);
    LIST_FOR_EACH(c, &srv->conns, struct conn, link)
        if (c->stream != NULL && stream_queued_bytes(c->stream) > 0)
            stream_close(c->stream);
    timer_start(t, srv->opt.last_timeout_ms);
}

static void on_reap(struct defer *d)
{
    struct http_server *srv = CONTAINER_OF(d, struct http_server, reap);
    if (!srv->closing || srv->n_conns > 0 || srv->n_orphans > 0)
        return;
    void (*closed)(void *) = srv->closed;
    void *arg = srv->closed_arg;
    timer_stop(&srv->last);
    free(srv);
    if (closed != NULL)
        closed(arg);
}

void server_conn_gone(struct http_server *srv)
{
    assert(srv->n_conns > 0);
    srv->n_conns--;
    defer_call(&srv->reap);
}

void server_orphan_gone(struct http_server *srv)
{
    assert(srv->n_orphans > 0);
    srv->n_orphans--;
    defer_call(&srv->reap);
}

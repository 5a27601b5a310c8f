/* api.c - see api.h. */
#include "manager/api/api.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/http/http_proxy.h"
#include "common/mem.h"
#include "common/net/listener.h"
#include "common/net/stream.h"
#include "manager/api/encode/json_cache.h"
#include "manager/api/events/events.h"
#include "manager/api/handlers.h"
#include "manager/api/request/request.h"
#include "manager/api/services/logs.h"
#include "manager/api/stats/rounds.h"
#include "manager/api/swarm/clients.h"
#include "manager/api/tasks/node_streams.h"

#define MAX_CONNECTIONS 1024

/* A way in: what comes over the gate names its request itself. */
struct door {
    struct api *api;
    bool from_gate;
    struct http_server *server;
};

static void on_head(struct http_request *http, void *arg)
{
    struct door *d = arg;
    const struct api *a = d->api;
    struct stream *s = http_request_stream(http);
    /* It was one when it came; a connection may outlive that. */
    if (d->from_gate && a->ops->is_manager != NULL && s != NULL &&
        !a->ops->is_manager(a->arg, stream_peer_certificate(s))) {
        http_reply_error(
            http, 403,
            "only managers may use this API, and the calling node is no longer a manager");
        return;
    }
    if (request_at_head(http, d->from_gate))
        request_begin(d->api, http);
}

static void on_request(struct http_request *http, void *arg)
{
    struct door *d = arg;
    request_begin(d->api, http);
}

static const struct http_server_ops server_ops = {.on_head = on_head, .on_request = on_request};

static struct door *door_new(struct api *a, bool from_gate)
{
    struct http_server_options opt = {.max_connections = MAX_CONNECTIONS};
    struct door *d = xcalloc(1, sizeof(*d));
    d->api = a;
    d->from_gate = from_gate;
    d->server = http_server_new(a->loop, &opt, &server_ops, d);
    return d;
}

struct api *api_new(struct loop *loop, struct store *store, const struct api_ops *ops, void *arg)
{
    struct api *a = xcalloc(1, sizeof(*a));
    a->loop = loop;
    a->store = store;
    a->ops = ops;
    a->arg = arg;
    a->handler_of = route_handler;
    list_init(&a->requests);
    list_init(&a->forwarded_reads);
    list_init(&a->log_streams);
    listings_init(&a->listings, loop);
    a->cache = json_cache_new(store);
    a->events = events_new(a);
    a->node_streams = node_streams_new(a);
    a->stats_rounds = stats_rounds_new(a);
    clients_follow(a);
    a->doors[0] = door_new(a, false);
    a->doors[1] = door_new(a, true);
    return a;
}

static void on_accept(struct listener *ln, void *arg, struct stream *s)
{
    struct api *a = arg;
    (void)ln;
    http_server_add(a->doors[0]->server, s);
}

int api_listen(struct api *a, const char *unix_path, struct err *e)
{
    struct listener_options opt = {.unix_mode = 0600};
    assert(a->listener == NULL);
    return listener_new_unix(&a->listener, a->loop, unix_path, &opt, on_accept, a, e);
}

void api_add(struct api *a, struct stream *s)
{
    if (a->closing)
        stream_close(s);
    else
        http_server_add(a->doors[1]->server, s);
}

void api_add_task_stream(struct api *a, struct stream *s, struct id node)
{
    node_streams_add(a->node_streams, s, node);
}

static bool is_refused(void *arg, struct stream *s)
{
    const struct api *a = arg;
    return !a->ops->is_manager(a->arg, stream_peer_certificate(s));
}

void api_check_again(struct api *a)
{
    if (a->ops->is_manager != NULL && !a->closing)
        http_server_sweep(a->doors[1]->server, is_refused, a);
}

void api_on_leadership(struct api *a, bool is_leader)
{
    events_on_leadership(a->events, is_leader);
    if (!is_leader) {
        logs_end_all(a);
        stats_rounds_end_all(a->stats_rounds);
        request_advance_waiting(a);
    }
}

bool api_is_in_handler(const struct api *a)
{
    return a->is_in_handler;
}

void api_on_new_leader(struct api *a)
{
    /* A leader that hangs on its disk neither answers nor closes its connections. */
    http_proxy_recall(&a->forwarded_reads);
    request_advance_waiting(a);
}

static void on_part_closed(void *arg)
{
    struct api *a = arg;
    if (--a->closing_parts == 0)
        a->closed(a->closed_arg);
}

void api_close(struct api *a, void (*closed)(void *arg), void *arg)
{
    assert(!a->closing);
    a->closing = true;
    a->closed = closed;
    a->closed_arg = arg;
    a->closing_parts = 2 + (a->listener != NULL);
    if (a->listener != NULL)
        listener_close(a->listener, on_part_closed, a);
    logs_end_all(a);
    events_end_all(a->events);
    stats_rounds_end_all(a->stats_rounds);
    node_streams_close(a->node_streams);
    request_advance_waiting(a);
    for (size_t i = 0; i < ARRAY_SIZE(a->doors); i++)
        http_server_close(a->doors[i]->server, on_part_closed, a);
}

void api_free(struct api *a)
{
    if (a == NULL)
        return;
    assert(list_empty(&a->requests));
    listings_done(&a->listings);
    store_unwatch(a->store, &a->clients_watcher);
    events_free(a->events);
    node_streams_free(a->node_streams);
    stats_rounds_free(a->stats_rounds);
    json_cache_free(a->cache);
    for (size_t i = 0; i < ARRAY_SIZE(a->doors); i++)
        free(a->doors[i]);
    free(a);
}

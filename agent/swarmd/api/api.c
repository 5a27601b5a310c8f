/* api.c - see api.h. Here: sockets, versions, and who answers what. */
#include "agent/swarmd/api/api.h"

#include <assert.h>
#include <string.h>

#include "agent/swarmd/api/access/admit.h"
#include "agent/swarmd/api/access/remote.h"
#include "agent/swarmd/api/events/events.h"
#include "agent/swarmd/api/exec/exec.h"
#include "agent/swarmd/api/handlers.h"
#include "agent/swarmd/api/metrics/metrics.h"
#include "agent/swarmd/api/proxy/manager_ask.h"
#include "agent/swarmd/api/proxy/proxy.h"
#include "agent/swarmd/api/request/reply.h"
#include "agent/swarmd/api/tasks/task_server.h"
#include "agent/swarmd/node/audit/api/audit.h"
#include "common/disk/ballast.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/reason.h"
#include "model/api/api_version.h"
#include "model/api/routes.h"

#define POLL_PAUSE_MS 1000 /* a container that pauses for longer has finished its poll */
#define POLLS_WAIT_MS 4000
#define POLLS_LOOK_MS 100

static void on_head(struct http_request *r, void *arg);
static void on_request(struct http_request *r, void *arg);
static void on_answer(const struct http_request *r, void *arg, int status, uint64_t took_ns);

struct api *api_new(const struct api_options *o)
{
    static const struct http_server_ops ops = {
        .on_head = on_head, .on_request = on_request, .on_answer = on_answer};
    struct api *a = xcalloc(1, sizeof(*a));
    a->loop = o->loop;
    a->ops = o->ops;
    a->ops_arg = o->ops_arg;
    a->images = o->images;
    a->volumes = o->volumes;
    a->runner = o->runner;
    a->standalones = o->standalones;
    a->builder = o->builder;
    a->plugins = o->plugins;
    a->host = o->host;
    a->audit = o->audit_dir != NULL ? audit_new(a, o->audit_dir) : NULL;
    a->events = json_array();
    http_spare_init(&a->to_manager, a->loop);
    list_init(&a->streams);
    list_init(&a->asks);
    list_init(&a->readers);
    list_init(&a->execs);
    list_init(&a->joined);
    http_fields_add(&a->headers, "Api-Version", API_VERSION);
    http_fields_add(&a->headers, "Docker-Experimental", "false");
    http_fields_add(&a->headers, "Ostype", "linux");
    http_fields_add(&a->headers, "Server", "Swarm/" SWARM_VERSION " (linux)");
    a->metrics = metrics_new(a);
    struct http_server_options opt = {.headers = &a->headers, .max_body_bytes = API_BODY_MAX};
    a->server = http_server_new(a->loop, &opt, &ops, a);
    return a;
}

/* ---- sockets ---- */

void api_add(struct api *a, struct stream *s)
{
    http_server_add(a->server, s);
}

static void on_accept(struct listener *ln, void *arg, struct stream *s)
{
    (void)ln;
    api_add(arg, s);
}

static void listening(struct api *a, struct listener *ln)
{
    a->listeners[a->n_listeners++] = ln;
    log_info("API listens on %s", listener_address(ln));
}

int api_listen_unix(struct api *a, const char *path, gid_t group, struct err *e)
{
    bool shared = group != (gid_t)-1;
    struct listener_options opt = {
        .unix_mode = shared ? 0660 : 0600, .unix_set_group = shared, .unix_group = group};
    struct listener *ln;
    if (a->n_listeners == API_LISTENERS)
        return err_set(e, ERR_LIMIT, "more than %d addresses to listen on", API_LISTENERS);
    if (listener_new_unix(&ln, a->loop, path, &opt, on_accept, a, e) < 0)
        return err_wrap(e, "listen on unix://%s", path);
    listening(a, ln);
    return 0;
}

int api_listen_for_containers(struct api *a, const char *path, gid_t group, struct err *e)
{
    if (api_listen_unix(a, path, group, e) < 0)
        return e->code;
    a->containers.listener = a->listeners[a->n_listeners - 1];
    return 0;
}

static bool is_of_container(void *arg, struct stream *s)
{
    const struct api *a = arg;
    return s != NULL && a->containers.listener != NULL &&
           listener_has_accepted(a->containers.listener, s);
}

void api_pause(struct api *a)
{
    for (size_t i = 0; i < a->n_listeners; i++)
        listener_pause(a->listeners[i]);
}

void api_resume(struct api *a)
{
    for (size_t i = 0; i < a->n_listeners; i++)
        listener_resume(a->listeners[i]);
}

bool api_has_attached_client(struct api *a)
{
    return !list_empty(&a->joined) || http_server_is_splicing(a->server);
}

void api_set_host(struct api *a, const struct api_host *host)
{
    a->host = *host;
}

int api_listen_tcp(struct api *a, const char *host, uint16_t port, struct err *e)
{
    struct listener *ln;
    if (a->n_listeners == API_LISTENERS)
        return err_set(e, ERR_LIMIT, "more than %d addresses to listen on", API_LISTENERS);
    if (listener_new_tcp(&ln, a->loop, host, port, NULL, on_accept, a, e) < 0)
        return err_wrap(e, "listen on tcp://%s:%u", host, port);
    a->plain[a->n_plain++] = xasprintf("%s:%u", host, port);
    listening(a, ln);
    return 0;
}

int api_listen_fd(struct api *a, int fd, struct err *e)
{
    struct listener *ln;
    if (a->n_listeners == API_LISTENERS)
        return err_set(e, ERR_LIMIT, "more than %d addresses to listen on", API_LISTENERS);
    if (listener_from_fd(&ln, a->loop, fd, NULL, on_accept, a, e) < 0)
        return e->code;
    if (listener_port(ln) != 0)
        a->plain[a->n_plain++] = xstrdup(listener_address(ln));
    listening(a, ln);
    return 0;
}

/* ---- who answers ---- */

/* NULL: the request has been answered. *ret_name is the caller's to free. */
static const struct api_route *find(struct http_request *r, char **ret_name)
{
    unsigned minor;
    const char *path;
    struct err e;
    if (api_version_split(r->path, &minor, &path, &e) < 0) {
        api_reply_err(r, &e);
        return NULL;
    }
    const struct api_route *route = route_find_in_swarmd(r->method, path, ret_name);
    if (route == NULL)
        http_reply_because(r, 404, REASON_NO_ROUTE, "page not found");
    return route;
}

/* Below admin only the swarm's networks are made and removed, never one of this host. A caller with
 * a scope does not see the host's networks or containers on a network either. */
static bool is_for_the_swarm_alone(const struct http_request *r, const struct api_route *route,
                                   const struct caller *caller)
{
    return !caller_is_root(caller) &&
           (strcmp(r->method, "GET") != 0 || scope_is_limited(&caller->scope)) &&
           strncmp(route->pattern, "/networks", 9) == 0;
}

static void note_activity(struct api *a, const struct http_request *r, bool is_answer)
{
    if (!is_of_container(a, http_request_stream(r)))
        return;
    a->containers.active_ms = loop_now_ms(a->loop);
    a->containers.is_unanswered = !is_answer;
}

static void on_answer(const struct http_request *r, void *arg, int status, uint64_t took_ns)
{
    note_activity(arg, r, true);
    api_note_answer(r, arg, status, took_ns);
}

static void on_head(struct http_request *r, void *arg)
{
    struct api *a = arg;
    CLEANUP(freep) char *name = NULL;
    struct caller caller;
    note_activity(a, r, false);
    const struct api_route *route = api_admit(a, r, &caller) ? find(r, &name) : NULL;
    if (route == NULL)
        return;
    if (route->swarmd == SWARMD_FORWARD && api_manager_is_starting(a))
        return; /* on_request() waits for it */
    if (route->swarmd == SWARMD_FORWARD || is_for_the_swarm_alone(r, route, &caller))
        api_proxy(a, r);
    else if (route->swarmd != SWARMD_BODY)
        route_handler(route)(a, r, name);
}

static void on_request(struct http_request *r, void *arg)
{
    CLEANUP(freep) char *name = NULL;
    const struct api_route *route = find(r, &name);
    assert(route != NULL); /* on_head() has answered the others */
    assert(route->swarmd == SWARMD_BODY || route->swarmd == SWARMD_FORWARD);
    if (strcmp(r->method, "DELETE") == 0 || strcmp(strrchr(route->pattern, '/'), "/prune") == 0)
        ballast_drop_if_full(((struct api *)arg)->host.data_root);
    if (route->swarmd == SWARMD_FORWARD)
        api_proxy_when_started(arg, r);
    else
        route_handler(route)(arg, r, name);
}

/* ---- the end ---- */

static void await_polls(struct timer *t)
{
    struct api *a = CONTAINER_OF(t, struct api, containers.timer);
    const uint64_t now_ms = loop_now_ms(a->loop);
    const bool is_polled =
        (a->containers.active_ms != 0 && now_ms < a->containers.active_ms + POLL_PAUSE_MS) ||
        (a->containers.is_unanswered && listener_streams(a->containers.listener) > 0);
    if (is_polled && now_ms < a->containers.until_ms) {
        timer_start(t, POLLS_LOOK_MS);
        return;
    }
    if (a->containers.listener != NULL)
        listener_pause(a->containers.listener);
    http_server_sweep(a->server, is_of_container, a);
    a->containers.finished(a->containers.finished_arg);
}

void api_finish_polls(struct api *a, void (*finished)(void *arg), void *arg)
{
    a->containers.finished = finished;
    a->containers.finished_arg = arg;
    a->containers.until_ms = loop_now_ms(a->loop) + POLLS_WAIT_MS;
    timer_init(&a->containers.timer, a->loop, await_polls);
    await_polls(&a->containers.timer);
}

static void destroy(struct api *a)
{
    void (*closed)(void *arg) = a->closed;
    void *arg = a->closed_arg;
    api_events_done(a);
    remote_free(a->remote);
    remote_free(a->console);
    audit_free(a->audit);
    free(a->unresolved);
    http_fields_done(&a->headers);
    for (size_t i = 0; i < a->n_plain; i++)
        free(a->plain[i]);
    metrics_free(a->metrics);
    free(a);
    closed(arg);
}

static void on_part_closed(void *arg)
{
    api_unref(arg);
}

void api_close(struct api *a, void (*closed)(void *arg), void *arg)
{
    assert(!a->closing);
    a->closing = true;
    a->cancel = true;
    a->destroy = destroy;
    a->closed = closed;
    a->closed_arg = arg;
    a->pending += a->n_listeners + 1;
    for (size_t i = 0; i < a->n_listeners; i++)
        listener_close(a->listeners[i], on_part_closed, a);
    LIST_FOR_EACH(s, &a->streams, struct api_stream, link) {
        list_remove(&s->link);
        s->stop(s);
    }
    http_spare_close(&a->to_manager);
    remote_close(a->remote);
    remote_close(a->console);
    api_execs_close(a);
    task_server_close(a);
    manager_ask_cancel_all(a);
    metrics_close(a->metrics);
    http_server_close(a->server, on_part_closed, a);
}

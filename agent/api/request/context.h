/* internal.h - what the files of agent/api share: the api itself and the common ways to answer.
 * Nobody outside of this folder includes it. */
#ifndef AGENT_API_INTERNAL_H
#define AGENT_API_INTERNAL_H

#include <jansson.h>
#include <stdatomic.h>

#include "agent/api/api.h"
#include "common/api/role.h"
#include "common/http/http_proxy.h"
#include "common/http/http_server.h"
#include "common/list.h"
#include "common/loop.h"

#define API_EVENTS_KEPT 256
#define API_LISTENERS   18   /* 16 of -H, and the two of agent/docker_socket.h */
#define API_MERGE_MS    2000 /* how long /info and /networks wait for the manager's part */
#define API_JSON        "application/json"
#define API_BODY_MAX    (4u << 20)

struct filters;

struct api {
    struct loop *loop;
    const struct api_ops *ops;
    void *ops_arg;
    struct image_store *images;
    struct volumes *volumes;
    atomic_bool cancel; /* set by api_close(), for api_thread_work() */
    struct runner *runner;
    struct api_host host;

    struct http_fields headers; /* on every response */
    struct http_server *server;
    struct http_spare to_manager;
    struct metrics *metrics;
    struct listener *listeners[API_LISTENERS];
    size_t n_listeners;
    char *plain[API_LISTENERS + 1]; /* "host:port" of those on TCP; NULL-terminated */
    size_t n_plain;
    struct remote *remote; /* NULL: no TLS */
    struct audit *audit;

    struct list streams; /* api_stream: answers that go on until somebody ends them */
    struct list asks;    /* questions to the manager on their way (manager_ask.h) */
    struct list readers; /* of events (events.c) */
    size_t n_readers;
    size_t n_watchers;     /* of what containers use (stats.c) */
    size_t n_visits;       /* to containers' files (visitor.h), and builds */
    size_t n_tops;         /* processes of ps that run (top.c) */
    uint64_t system_ns;    /* the processors' time, shared by these, */
    uint64_t system_at_ms; /* and when it was read */
    json_t *events;        /* the last ones, oldest first */
    struct list execs;     /* of docker exec (execs.h), oldest first */
    size_t n_execs;
    struct list joined; /* clients of containers (container_attach.c) */

    size_t pending; /* work in libuv's pool, and listeners and servers that close */
    bool closing;
    void (*closed)(void *arg);
    void *closed_arg;
};

/* An answer without an end of its own (logs --follow, events): `stop` is called once by api_close()
 * and must end the request, in time. */
struct api_stream {
    struct list link;
    void (*stop)(struct api_stream *s);
};

/* ---- swarm.c ---- */

/* "" is active. */
int api_parse_availability(const char *word, NodeSpec__Availability *ret, struct err *e);

/* ---- reply.c ---- */

/* The version that the client speaks (it was checked before). */
unsigned api_minor(const struct http_request *r);

void api_reply_json(struct http_request *r, int status, json_t *take);
void api_reply_err(struct http_request *r, const struct err *e);
void api_reply_empty(struct http_request *r, int status);

/* The body as a JSON object; an empty body is an empty object. NULL: answered. The caller's. */
json_t *api_body(struct http_request *r);
/* The same, and its members must be of the types of a table of shapes.h. */
struct shape;
json_t *api_body_as(struct http_request *r, const struct shape *shape);

/* A moment of the query (time_parse_query()), left alone if it is not there; false: answered. */
bool api_time(struct http_request *r, const char *name, int64_t *ret);
/* The query's `h` and `w`; false: answered. */
bool api_terminal_size(struct http_request *r, uint16_t *ret_rows, uint16_t *ret_cols);
/* The query's `filters` (filters_parse()); false: answered. The caller's. */
bool api_filters(struct http_request *r, const char *const *known, struct filters *ret);

/* Credentials of X-Registry-Auth as JSON text, the caller's; NULL if there are none or they cannot
 * be read. */
char *api_registry_auth(const struct http_request *r);
char *api_base64_header(const struct http_request *r, const char *name); /* likewise */

/* Runs `work` in a worker thread, then `done` on the loop, which frees what it was given. */
void api_work(struct api *a, void (*work)(void *arg), void (*done)(void *arg), void *arg);
/* The same outside the pool, for work that may wait for a plugin; it must heed `cancel`. */
void api_thread_work(struct api *a, void (*work)(void *arg), void (*done)(void *arg), void *arg);
/* One thing less that api_close() waits for. */
void api_unref(struct api *a);

/* ---- admit.c ---- */

/* First of all in on_head(). False: refused, and answered. */
bool api_admit(struct api *a, struct http_request *r, enum role *ret_role);

/* ---- cluster.c ---- */

/* Passes the request on to the manager, from on_head() on; answers 503 where none is. */
void api_proxy(struct api *a, struct http_request *r);
/* Whether this node's manager is not up yet, and has not failed. */
bool api_manager_is_starting(const struct api *a);
/* As api_proxy(), from on_request() on, after waiting a few seconds at most for such a manager: a
 * script's first command after a boot must not fail. */
void api_proxy_when_started(struct api *a, struct http_request *r);
/* Its API_CALLER_HEADER says who asks, whatever the client has sent. */
void api_set_caller(struct http_request *r);

/* Why there is no manager to ask, in Docker's words. */
void api_no_manager(const struct node_info *info, struct err *ret);

/* ---- disk_usage.c ---- */

/* The blocks of all files below `path`, on its file system alone; hard links count as often as they
 * are there. What vanishes meanwhile is left out. Blocks: in a worker. */
int64_t api_tree_bytes(const char *path);

/* ---- container_ports.c ---- */

/* Add the ports that it only exposes to its JSON: of a list (the image's), and of inspect. */
void api_exposed_list(struct api *a, json_t *summary, const struct container_view *v);
void api_exposed_inspect(struct api *a, json_t *container, const struct container_view *v);

/* ---- container_size.c ---- */

/* Notes in `container`, its JSON of a list or of inspect, what api_sizes_fill() needs. */
void api_size_ask(struct api *a, json_t *container, const struct container_view *v);
/* Gives one such, or an array of them, SizeRw and SizeRootFs. Blocks: in a worker. */
void api_sizes_fill(json_t *containers);
/* Does that, and answers with them. */
void api_reply_sized(struct api *a, struct http_request *r, json_t *take);

/* ---- images.c ---- */

/* Gives an image, or an array of them, what the client's version expects, and returns it. NULL is
 * fine. */
json_t *api_images_for(const struct http_request *r, json_t *images);

/* ---- events.c ---- */

void api_events_done(struct api *a);

/* ---- exec.c ---- */

/* Hangs up on all that run, and forgets the others. */
void api_execs_close(struct api *a);

/* ---- stats.c ---- */

/* What a container uses now (stats_json.h); zeroed if it does not run. */
struct stats_sample api_stats_sample(struct api *a, const struct container_view *v);

#endif

/* context.h - struct api, which every handler gets, and the work that keeps it alive. Only files in
 * and below agent/swarmd/api include it. */
#ifndef AGENT_API_REQUEST_CONTEXT_H
#define AGENT_API_REQUEST_CONTEXT_H

#include <jansson.h>
#include <stdatomic.h>

#include "agent/swarmd/api/api.h"
#include "common/http/http_proxy.h"
#include "common/http/http_server.h"
#include "common/list.h"
#include "common/loop.h"
#include "model/api/role.h"

#define API_EVENTS_KEPT 256
#define API_LISTENERS   18   /* 16 of -H, and the two of agent/swarmd/docker_socket.h */
#define API_MERGE_MS    2000 /* how long /info and /networks wait for the manager's part */
#define API_JSON        "application/json"
#define API_BODY_MAX    (4u << 20)

struct api {
    struct loop *loop;
    const struct api_ops *ops;
    void *ops_arg;
    struct image_store *images;
    struct volumes *volumes;
    atomic_bool cancel; /* set by api_close(), for api_thread_work() */
    struct runner *runner;
    struct standalones *standalones;
    struct builder *builder;
    struct managed *plugins;
    struct api_host host;

    struct http_fields headers; /* on every response */
    struct http_server *server;
    struct http_server *task_server; /* NULL until the leader asks (tasks/task_server.h) */
    struct sampler *samplers[2];     /* likewise (tasks/sampler.h); [1] is for the history */
    struct http_spare to_manager;
    struct metrics *metrics;
    struct listener *listeners[API_LISTENERS];
    size_t n_listeners;
    struct {
        struct listener *listener; /* one of `listeners`, or NULL */
        uint64_t active_ms;        /* when one last asked or was answered */
        bool is_unanswered;        /* that was a request */
        uint64_t until_ms;         /* of api_finish_polls(), like the rest */
        struct timer timer;
        void (*finished)(void *arg);
        void *finished_arg;
    } containers;                   /* as clients */
    char *plain[API_LISTENERS + 1]; /* "host:port" of those on TCP; NULL-terminated */
    size_t n_plain;
    struct remote *remote;  /* NULL: no TLS */
    bool offers_client;     /* to anyone, because an admin has opened the swarm's API for CI */
    struct remote *console; /* the proxy's connections; NULL: there has been none */
    struct audit *audit;
    char *unresolved; /* the last image that a registry did not resolve; may be NULL */
    uint64_t unresolved_at_ms;

    struct list streams; /* api_stream: answers that go on until somebody ends them */
    struct list asks;    /* questions to the manager on their way (manager_ask.h) */
    struct list readers; /* of events (events.c) */
    size_t n_readers;
    size_t n_watchers;     /* of what containers use (stats.c) */
    size_t n_visits;       /* to containers' files (visitor.h) */
    size_t n_sboms;        /* being made (sbom.c) */
    size_t n_tops;         /* processes of ps that run (top.c) */
    uint64_t system_ns;    /* the processors' time, shared by these, */
    uint64_t system_at_ms; /* and when it was read */
    json_t *events;        /* the last ones, oldest first */
    uint64_t n_events;     /* since the start; also the number of the next one */
    struct list execs;     /* of docker exec (execs.h), oldest first */
    size_t n_execs;
    struct list joined; /* clients of containers and execs (container_attach.c) */

    size_t pending; /* work in libuv's pool, and listeners and servers that close */
    bool closing;
    void (*destroy)(struct api *a); /* called when it is closing and nothing is pending */
    void (*closed)(void *arg);
    void *closed_arg;
};

/* An answer without an end of its own (logs --follow, events): `stop` is called once by api_close()
 * and must end the request, in time. */
struct api_stream {
    struct list link;
    void (*stop)(struct api_stream *s);
};

/* Answers a request, now or later. `name` is what the route's wildcard matched ("" if it has none),
 * borrowed for the call. */
typedef void api_handler(struct api *a, struct http_request *r, const char *name);

/* Runs `work` in a worker thread, then `done` on the loop, which frees what it was given. */
void api_work(struct api *a, void (*work)(void *arg), void (*done)(void *arg), void *arg);
/* The same outside the pool, for work that may wait for a plugin; it must heed `cancel`. */
void api_thread_work(struct api *a, void (*work)(void *arg), void (*done)(void *arg), void *arg);
/* One thing less that api_close() waits for. */
void api_unref(struct api *a);

#endif

/* buildkit_internal.h - what the connections of all clients share. */
#ifndef AGENT_SWARM_BUILD_BUILDKIT_BUILDKIT_INTERNAL_H
#define AGENT_SWARM_BUILD_BUILDKIT_BUILDKIT_INTERNAL_H

#include "agent/swarm-build/buildkit/buildkit.h"
#include "common/list.h"

struct defer;
struct grpc_conn;
struct stream;

/* A client starts the requests of one build at once. This is how long one waits for the others. */
#define BUILDKIT_MEET_TIMEOUT_MS 60000
#define BUILDKIT_SESSIONS_MAX    1024
#define BUILDKIT_BUILDS_MAX      256 /* of one connection */

#define SESSION_ID_HEADER         "x-docker-expose-session-uuid"
#define SESSION_SHARED_KEY_HEADER "x-docker-expose-session-sharedkey"

struct buildkit {
    struct loop *loop;
    struct engine *engine;
    char *run_dir;
    uint64_t sockets_made;
    struct list sessions;
    size_t n_sessions;
    struct list session_waiters;
    struct list http_builds;
};

/* A connection on which the client is the gRPC server. */
struct session {
    struct list link;
    struct buildkit *bk;
    char *caller, *id;
    char *shared_key; /* the same for each build of one directory; may be "" */
    struct grpc_conn *conn;
};

/* `wake` is deferred whenever a session is added. */
struct session_waiter {
    struct list link;
    struct defer *wake;
};

/* NULL if it may be added; else why not. `id` may be NULL. */
const char *session_refusal(const struct buildkit *bk, const char *caller, const char *id);
/* Takes `s`. `shared_key` may be NULL. */
void session_add(struct buildkit *bk, struct stream *s, const char *caller, const char *id,
                 const char *shared_key);
/* Valid until the loop turns. NULL if there is none. */
struct session *session_find(const struct buildkit *bk, const char *caller, const char *id);

const char *buildkit_caller(const struct http_request *r);

#endif

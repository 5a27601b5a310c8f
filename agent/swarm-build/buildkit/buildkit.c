/* buildkit.c - takes over the connections of /grpc and /session, and keeps the sessions. */
#include "agent/swarm-build/buildkit/buildkit_internal.h"

#include "agent/swarm-build/buildkit/control.h"
#include "agent/swarm-build/engine/engine.h"
#include "agent/swarm-build/grpc/grpc.h"
#include "common/http/http_server.h"
#include "common/loop.h"
#include "common/net/stream.h"

struct buildkit *buildkit_new(struct loop *loop, struct engine *engine, const char *run_dir)
{
    struct buildkit *bk = xmalloc(sizeof(*bk));
    *bk = (struct buildkit){.loop = loop, .engine = engine, .run_dir = xstrdup(run_dir)};
    list_init(&bk->sessions);
    list_init(&bk->session_waiters);
    list_init(&bk->http_builds);
    return bk;
}

const char *buildkit_caller(const struct http_request *r)
{
    const char *caller = http_header_get(&r->headers, BUILD_CALLER_HEADER);
    return caller != NULL ? caller : "";
}

/* Ends the request. NULL if there is no connection to speak HTTP/2 on. */
static struct stream *upgrade(struct http_request *r)
{
    static const struct stream_ops no_ops = {0};
    if (r->has_body || !http_header_has_token(&r->headers, "Upgrade", "h2c")) {
        http_reply_error(r, 400, "this endpoint needs the header \"Upgrade: h2c\" and no body");
        return NULL;
    }
    return http_hijack(r, 101, NULL, &no_ops, NULL);
}

void buildkit_serve_grpc(struct buildkit *bk, struct http_request *r)
{
    CLEANUP(freep) char *caller = xstrdup(buildkit_caller(r));
    struct stream *s = upgrade(r);
    if (s != NULL)
        control_serve(bk, s, caller);
}

void buildkit_serve_session(struct buildkit *bk, struct http_request *r)
{
    const char *refusal =
        session_refusal(bk, buildkit_caller(r), http_header_get(&r->headers, SESSION_ID_HEADER));
    if (refusal != NULL) {
        http_reply_error(r, 400, refusal);
        return;
    }
    const char *key = http_header_get(&r->headers, SESSION_SHARED_KEY_HEADER);
    CLEANUP(freep) char *caller = xstrdup(buildkit_caller(r));
    CLEANUP(freep) char *id = xstrdup(http_header_get(&r->headers, SESSION_ID_HEADER));
    CLEANUP(freep) char *shared_key = xstrdup(key != NULL ? key : "");
    struct stream *s = upgrade(r);
    if (s != NULL)
        session_add(bk, s, caller, id, shared_key);
}

/* ---------------------------------------------------------------- sessions */

const char *session_refusal(const struct buildkit *bk, const char *caller, const char *id)
{
    if (id == NULL || id[0] == '\0')
        return "a session needs the header X-Docker-Expose-Session-Uuid";
    if (session_find(bk, caller, id) != NULL)
        return "a session with this ID is open already";
    if (bk->n_sessions == BUILDKIT_SESSIONS_MAX)
        return "too many build sessions are open; try again when other builds have ended";
    return NULL;
}

static void on_session_closed(void *arg)
{
    struct session *s = arg;
    list_remove(&s->link);
    s->bk->n_sessions--;
    free(s->caller);
    free(s->id);
    free(s->shared_key);
    free(s);
}

void session_add(struct buildkit *bk, struct stream *stream, const char *caller, const char *id,
                 const char *shared_key)
{
    struct session *s = xmalloc(sizeof(*s));
    *s = (struct session){.bk = bk,
                          .caller = xstrdup(caller),
                          .id = xstrdup(id),
                          .shared_key = xstrdup(shared_key != NULL ? shared_key : ""),
                          .conn = grpc_connect(stream, on_session_closed, s)};
    list_add_tail(&bk->sessions, &s->link);
    bk->n_sessions++;
    LIST_FOR_EACH(w, &bk->session_waiters, struct session_waiter, link)
        defer_call(w->wake);
}

struct session *session_find(const struct buildkit *bk, const char *caller, const char *id)
{
    LIST_FOR_EACH(s, &bk->sessions, struct session, link)
        if (strcmp(s->id, id) == 0 && strcmp(s->caller, caller) == 0)
            return s;
    return NULL;
}

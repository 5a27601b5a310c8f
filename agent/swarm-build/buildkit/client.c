/* client.c - asks a build's client for secrets, credentials and SSH agents. See client.h. */
#include "agent/swarm-build/buildkit/client.h"

#include <inttypes.h>

#include "agent/swarm-build/buildkit/buildkit_internal.h"
#include "agent/swarm-build/buildkit/options.h"
#include "agent/swarm-build/buildkit/tunnel.h"
#include "common/http/http_message.h"
#include "common/json.h"
#include "common/net/listener.h"
#include "proto/buildkit_session.pb-c.h"
#include "proto/message.h"

#define SSH_CONNECTIONS_MAX 256 /* of one build */
#define ANSWER_FIELDS_MAX   16

void client_init(struct client *c, struct buildkit *bk, const char *caller,
                 const struct solve_options *options, struct progress *progress)
{
    *c = (struct client){.bk = bk, .caller = caller, .options = options, .progress = progress};
    list_init(&c->parts);
}

void client_done(struct client *c)
{
    while (!list_empty(&c->parts)) {
        struct client_part *part = LIST_FIRST(&c->parts, struct client_part, link);
        list_remove(&part->link);
        part->stop(part);
    }
    buf_done(&c->dockerfile);
    buf_done(&c->ignore);
}

bool client_is_connected(const struct client *c)
{
    const char *dir;
    json_t *id;
    json_object_foreach(c->options->dir_sessions, dir, id) {
        if (client_session(c, dir, NULL) == NULL)
            return false;
    }
    return c->options->session[0] == '\0' || client_session(c, NULL, NULL) != NULL;
}

struct session *client_session(const struct client *c, const char *dir, struct err *e)
{
    const json_t *other = dir != NULL ? json_object_get(c->options->dir_sessions, dir) : NULL;
    const char *id = other != NULL ? json_string_value(other) : c->options->session;
    struct session *s = session_find(c->bk, c->caller, id);
    if (s == NULL && id[0] == '\0')
        (void)err_set(e, ERR_NOT_FOUND, "the client has opened no session");
    else if (s == NULL)
        (void)err_set(e, ERR_UNAVAILABLE, "the client's session has ended");
    return s;
}

/* ---------------------------------------------------------------- a call with one answer */

struct question;

struct question_kind {
    const char *method, *noun;
    const ProtobufCMessageDescriptor *answer;
    bool any_refusal_means_absent;
    void (*on_answer)(const struct question *q);
};

struct question {
    struct client_part part;
    struct client *client;
    const struct question_kind *kind;
    struct build_query *query;
    char *name;
    struct grpc_call *call;
    void *answer;
};

static void answer_error(struct build_query *query, int code, const char *message)
{
    struct err e;
    (void)err_set(&e, code, "%s", message);
    build_answer_error(query, &e);
}

static void question_free(struct question *q)
{
    list_remove(&q->part.link);
    message_wipe_free(q->answer);
    free(q->name);
    free(q);
}

static void question_stop(struct client_part *part)
{
    struct question *q = CONTAINER_OF(part, struct question, part);
    grpc_cancel(q->call);
    answer_error(q->query, ERR_CANCELED, "the build was cancelled");
    question_free(q);
}

static void on_answer_message(void *arg, const uint8_t *p, size_t n)
{
    struct question *q = arg;
    if (q->answer == NULL)
        q->answer = message_unpack_within(q->kind->answer, ANSWER_FIELDS_MAX, n, p, NULL);
}

static void on_answer_end(void *arg, enum grpc_code code, const char *message)
{
    struct question *q = arg;
    struct err e;
    if (code == GRPC_OK && q->answer != NULL) {
        q->kind->on_answer(q);
    } else if (code == GRPC_NOT_FOUND || code == GRPC_UNIMPLEMENTED ||
               (code == GRPC_UNKNOWN && q->kind->any_refusal_means_absent)) {
        (void)err_set(&e, ERR_NOT_FOUND, "the client has no %s %s", q->kind->noun, q->name);
        build_answer_error(q->query, &e);
    } else {
        (void)err_set(&e, ERR_IO, "get %s %s from the client: %s", q->kind->noun, q->name,
                      code == GRPC_OK ? "the answer cannot be read" : message);
        build_answer_error(q->query, &e);
    }
    question_free(q);
}

static void ask(struct client *c, const struct question_kind *kind, struct build_query *query,
                const char *name)
{
    static const struct grpc_call_ops ops = {.on_message = on_answer_message,
                                             .on_end = on_answer_end};
    struct err e;
    struct session *s = client_session(c, NULL, &e);
    if (s == NULL) {
        build_answer_error(query, &e);
        return;
    }
    struct question *q = xmalloc(sizeof(*q));
    *q = (struct question){.part.stop = question_stop,
                           .client = c,
                           .kind = kind,
                           .query = query,
                           .name = xstrdup(name),
                           .call = grpc_start(s->conn, kind->method, NULL, &ops, q)};
    list_add_tail(&c->parts, &q->part.link);
    Bk__Name request = BK__NAME__INIT;
    request.name = q->name;
    (void)grpc_send(q->call, &request.base); /* the only message */
    grpc_send_eof(q->call);
}

/* ---------------------------------------------------------------- secrets and credentials */

static void on_secret(const struct question *q)
{
    const Bk__Chunk *secret = q->answer;
    build_answer(q->query, secret->data.len > 0 ? secret->data.data : (const uint8_t *)"",
                 secret->data.len);
}

void client_ask_secret(struct client *c, struct build_query *q, const char *id)
{
    static const struct question_kind kind = {.method =
                                                  "/moby.buildkit.secrets.v1.Secrets/GetSecret",
                                              .noun = "secret",
                                              .answer = &bk__chunk__descriptor,
                                              .on_answer = on_secret};
    ask(c, &kind, q, id);
}

static void on_credentials(const struct question *q)
{
    const Bk__Credentials *c = q->answer;
    CLEANUP(json_decrefp)
    json_t *auth = c->username[0] != '\0'
                       ? json_pack("{ssss}", "username", c->username, "password", c->secret)
                       : json_pack("{ss}", "identitytoken", c->secret);
    if (c->secret[0] == '\0' || auth == NULL) {
        answer_error(q->query, ERR_NOT_FOUND, "the client is not logged in");
        return;
    }
    CLEANUP(freep) char *text = json_text(auth);
    build_answer(q->query, text, strlen(text));
    mem_wipe(text, strlen(text));
}

void client_ask_credentials(struct client *c, struct build_query *q, const char *registry)
{
    static const struct question_kind kind = {.method = "/moby.filesync.v1.Auth/Credentials",
                                              .noun = "credentials for",
                                              .answer = &bk__credentials__descriptor,
                                              .on_answer = on_credentials};
    ask(c, &kind, q, strcmp(registry, "docker.io") == 0 ? "registry-1.docker.io" : registry);
}

/* ---------------------------------------------------------------- SSH agents */

struct agent {
    struct client_part part;
    struct client *client;
    struct http_fields metadata;
    struct listener *listener;
};

struct agent_connection {
    struct client_part part;
    struct client *client; /* NULL once stopped */
    struct tunnel *tunnel;
};

static void agent_connection_stop(struct client_part *part)
{
    struct agent_connection *ac = CONTAINER_OF(part, struct agent_connection, part);
    ac->client = NULL;
    tunnel_close(ac->tunnel);
}

static void on_agent_connection_done(void *arg, const char *failure)
{
    (void)failure; /* the step's ssh reports it */
    struct agent_connection *ac = arg;
    if (ac->client != NULL)
        ac->client->ssh_connections--;
    list_remove(&ac->part.link);
    free(ac);
}

static void on_agent_connection(struct listener *ln, void *arg, struct stream *stream)
{
    (void)ln;
    struct agent *a = arg;
    struct client *c = a->client;
    struct session *s = client_session(c, NULL, NULL);
    int fd = s != NULL && c->ssh_connections < SSH_CONNECTIONS_MAX ? stream_dup_fd(stream) : -1;
    stream_close(stream);
    if (fd < 0)
        return;
    struct agent_connection *ac = xmalloc(sizeof(*ac));
    *ac = (struct agent_connection){.part.stop = agent_connection_stop, .client = c};
    ac->tunnel = tunnel_start(c->bk->loop, s->conn, "/moby.sshforward.v1.SSH/ForwardAgent",
                              &a->metadata, fd, TUNNEL_BYTES, on_agent_connection_done, ac);
    list_add_tail(&c->parts, &ac->part.link);
    c->ssh_connections++;
}

static void agent_stop(struct client_part *part)
{
    struct agent *a = CONTAINER_OF(part, struct agent, part);
    listener_close(a->listener, NULL, NULL);
    http_fields_done(&a->metadata);
    free(a);
}

static void on_agent_exists(const struct question *q)
{
    struct client *c = q->client;
    CLEANUP(freep) char *path = xasprintf("%s/ssh-%" PRIu64, c->bk->run_dir, ++c->bk->sockets_made);
    CLEANUP(freep) struct agent *a = xmalloc(sizeof(*a));
    *a = (struct agent){.part.stop = agent_stop, .client = c};
    struct err e;
    if (listener_new_unix(&a->listener, c->bk->loop, path,
                          &(struct listener_options){.unix_mode = 0666}, on_agent_connection, a,
                          &e) < 0) {
        answer_error(q->query, ERR_IO, e.msg);
        return;
    }
    http_fields_add(&a->metadata, "buildkit.ssh.id", q->name);
    list_add_tail(&c->parts, &STEAL(a)->part.link);
    build_answer(q->query, path, strlen(path));
}

void client_ask_ssh(struct client *c, struct build_query *q, const char *id)
{
    static const struct question_kind kind = {.method = "/moby.sshforward.v1.SSH/CheckAgent",
                                              .noun = "SSH agent",
                                              .answer = &bk__empty__descriptor,
                                              .any_refusal_means_absent = true,
                                              .on_answer = on_agent_exists};
    ask(c, &kind, q, id);
}

/* client.h - what one build asks of its client, through the client's sessions.
 *
 * client.c asks for secrets, credentials and SSH agents; client_files.c moves files. Directories
 * and sockets that were handed out stay until client_done(). */
#ifndef AGENT_SWARM_BUILD_BUILDKIT_CLIENT_H
#define AGENT_SWARM_BUILD_BUILDKIT_CLIENT_H

#include "agent/swarm-build/buildkit/transfer.h"
#include "common/buf.h"
#include "common/list.h"

struct build_query;
struct buildkit;
struct progress;
struct session;
struct solve_options;

/* Borrows the first four members. */
struct client {
    struct buildkit *bk;
    const char *caller;
    const struct solve_options *options;
    struct progress *progress;
    struct list parts;
    size_t ssh_connections;
    struct buf dockerfile;
    struct buf ignore; /* of <Dockerfile>.dockerignore, which replaces .dockerignore */
    bool has_ignore;
};

/* Something that is under way or held for the build. `stop` must not touch the client. */
struct client_part {
    struct list link;
    void (*stop)(struct client_part *part);
};

void client_init(struct client *c, struct buildkit *bk, const char *caller,
                 const struct solve_options *options, struct progress *progress);
/* Stops everything and answers the open queries with ERR_CANCELED. No callback follows. */
void client_done(struct client *c);

/* Are all sessions open that the options name? */
bool client_is_connected(const struct client *c);
/* The session that serves the directory `dir`, or with NULL the main one. NULL on failure. */
struct session *client_session(const struct client *c, const char *dir, struct err *e);

/* ---- The engine's queries; see struct build_ops. */

void client_ask_context(struct client *c, struct build_query *q, const char *name,
                        char *const *paths, unsigned vertex);
void client_ask_secret(struct client *c, struct build_query *q, const char *id);
void client_ask_ssh(struct client *c, struct build_query *q, const char *id);
void client_ask_credentials(struct client *c, struct build_query *q, const char *registry);

/* ---- Each of these fails at once, or calls `done` once. `e` is NULL there on success. */

typedef void (*client_done_cb)(void *arg, const char *dir, const struct err *e);

/* Fills c->dockerfile and c->ignore. */
int client_load_dockerfile(struct client *c, unsigned vertex, client_done_cb done, void *arg,
                           struct err *e);
/* Unpacks the archive at options->upload_path; `dir` is the result. */
int client_load_upload(struct client *c, unsigned vertex, client_done_cb done, void *arg,
                       struct err *e);
/* Sends `path` to the client's exporter number `exporter`. */
int client_send_output(struct client *c, enum transfer_kind kind, size_t exporter, const char *path,
                       unsigned vertex, client_done_cb done, void *arg, struct err *e);

#endif

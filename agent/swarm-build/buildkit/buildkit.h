/* buildkit.h - the front end for BuildKit's clients: buildx, Compose, and docker 18.09 to 22.
 *
 * Lives as long as the program. Each buildkit_serve function takes a request from on_head(). */
#ifndef AGENT_SWARM_BUILD_BUILDKIT_BUILDKIT_H
#define AGENT_SWARM_BUILD_BUILDKIT_BUILDKIT_H

struct buildkit;
struct engine;
struct http_request;
struct loop;

/* Borrows `loop` and `engine`. `run_dir` is a directory that only root can enter, for sockets. */
struct buildkit *buildkit_new(struct loop *loop, struct engine *engine, const char *run_dir);

void buildkit_serve_grpc(struct buildkit *bk, struct http_request *r);    /* POST /grpc */
void buildkit_serve_session(struct buildkit *bk, struct http_request *r); /* POST /session */
void buildkit_serve_build(struct buildkit *bk, struct http_request *r); /* POST /build?version=2 */

/* POST /build/cancel. An unknown `id` is no error. */
void buildkit_cancel(struct buildkit *bk, const char *id);

#endif

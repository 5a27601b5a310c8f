/* progress.h - a build's progress as BuildKit's clients read it: a series of Progress messages.
 *
 * A vertex is named by the ID of the engine's step, or by one from progress_begin_vertex().
 * Messages wait until there is a sink. Output beyond PROGRESS_WAITING_BYTES_MAX is dropped
 * meanwhile. */
#ifndef AGENT_SWARM_BUILD_BUILDKIT_PROGRESS_H
#define AGENT_SWARM_BUILD_BUILDKIT_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/swarm-build/engine/engine.h"
#include "proto/buildkit.pb-c.h"

struct loop;
struct progress;

#define PROGRESS_WAITING_BYTES_MAX (1u << 20)

/* Gets a packed message. False: it is full until progress_drained(). */
typedef bool (*progress_sink)(void *arg, const uint8_t *p, size_t n);

struct progress *progress_new(struct loop *loop);
void progress_free(struct progress *p);

void progress_set_sink(struct progress *p, progress_sink sink, void *arg); /* NULL: none */
void progress_drained(struct progress *p);
/* The build whose output is paused while the sink is full; borrowed until the next call. */
void progress_set_build(struct progress *p, struct build *b);

/* Starts a vertex of the front end's own. `error` is NULL on success. */
unsigned progress_begin_vertex(struct progress *p, const char *name);
void progress_end_vertex(struct progress *p, unsigned vertex, const char *error);

/* A line below a vertex, identified by `text`, with a count of bytes. `total` 0: unknown. */
void progress_count(struct progress *p, unsigned vertex, const char *text, int64_t bytes,
                    int64_t total, bool is_done);

/* The engine's events. */
void progress_step(struct progress *p, const struct build_step *step);
void progress_output(struct progress *p, unsigned vertex, int fd, const void *data, size_t n);
void progress_transfer_line(struct progress *p, unsigned vertex, const json_t *line);
/* `file` may be NULL. */
void progress_warning(struct progress *p, unsigned vertex, const struct build_warning *w,
                      Bk__SourceFile *file);

Bk__Timestamp progress_timestamp(int64_t ns);

#endif

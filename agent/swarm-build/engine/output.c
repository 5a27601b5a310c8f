/* output.c - see output.h. */
#include "agent/swarm-build/engine/output.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "agent/swarm-build/engine/state.h"
#include "common/mem.h"
#include "common/net/stream.h"

#define TAIL_BYTES 4096
#define TAIL_LINES 10

static void on_data(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    struct output *o = arg;
    const struct build *b = o->op.build;
    size_t kept = n < TAIL_BYTES ? n : TAIL_BYTES;
    buf_add(&o->tail, p + n - kept, kept);
    if (o->tail.len > TAIL_BYTES)
        buf_consume(&o->tail, o->tail.len - TAIL_BYTES);
    if (b->ops->output != NULL)
        b->ops->output(b->arg, o->op.step_id, s == o->streams[0] ? 1 : 2, p, n);
    if (b->is_paused)
        stream_pause_read(s);
}

static void on_eof(struct stream *s, void *arg)
{
    (void)arg;
    stream_close(s);
}

static void on_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    struct output *o = arg;
    (void)rv, (void)e;
    o->streams[s == o->streams[0] ? 0 : 1] = NULL;
    if (o->streams[0] == NULL && o->streams[1] == NULL)
        operation_end(&o->op, NULL);
}

static void cancel(struct operation *op)
{
    struct output *o = CONTAINER_OF(op, struct output, op);
    for (size_t i = 0; i < ARRAY_SIZE(o->streams); i++)
        if (o->streams[i] != NULL)
            stream_close(o->streams[i]);
}

/* A FIFO that has never had a writer is not at its end yet. */
int output_open(struct output *o, struct build *b, unsigned step_id, struct err *e)
{
    static const struct stream_ops ops = {
        .on_data = on_data, .on_eof = on_eof, .on_closed = on_closed};
    operation_init(&o->op, b->engine, b);
    o->op.step_id = step_id;
    for (size_t i = 0; i < ARRAY_SIZE(o->streams); i++) {
        const char *path = o->paths[i] = xasprintf("%s/output-%u-%zu", b->dir, step_id, i + 1);
        int fd = mkfifo(path, 0600) == 0 ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
        if (fd < 0)
            return err_errno(e, errno, "create %s", path);
        o->streams[i] = stream_from_fd(b->engine->loop, fd, NULL, &ops, o);
        if (i == 0)
            operation_begin(&o->op, cancel);
    }
    return 0;
}

void output_resume(struct output *o)
{
    for (size_t i = 0; i < ARRAY_SIZE(o->streams); i++)
        if (o->streams[i] != NULL && !o->op.build->is_paused)
            stream_resume_read(o->streams[i]);
}

void output_last_lines(const struct output *o, struct buf *ret)
{
    size_t from = o->tail.len;
    for (unsigned lines = 0; from > 0; from--)
        if (from < o->tail.len && o->tail.data[from - 1] == '\n' && ++lines == TAIL_LINES)
            break;
    for (; from < o->tail.len; from++)
        if (o->tail.data[from] != '\0')
            buf_add(ret, &o->tail.data[from], 1);
}

void output_done(struct output *o)
{
    operation_done(&o->op);
    buf_done(&o->tail);
    free(o->paths[0]);
    free(o->paths[1]);
}

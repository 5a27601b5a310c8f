/* tunnels.c - see tunnels.h. */
#include "common/net/tunnels.h"

#include <assert.h>

#include "common/mem.h"
#include "common/net/stream.h"

struct tunnel {
    struct list link;
    struct tunnels *owner;
    struct id user;
    struct stream *ends[2]; /* NULL: closed */
};

static struct stream *other_end(const struct tunnel *t, const struct stream *s)
{
    assert(s == t->ends[0] || s == t->ends[1]);
    return t->ends[s == t->ends[0]];
}

static void tunnel_free(struct tunnel *t)
{
    assert(t->owner->len > 0);
    t->owner->len--;
    list_remove(&t->link);
    free(t);
}

/* The programs at the far ends have their own timeouts, and may stop reading for long. */
static void on_open(struct stream *s, void *arg)
{
    (void)arg;
    stream_allow_pauses(s);
}

static void on_data(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    struct stream *other = other_end(arg, s);
    if (other != NULL && !stream_write(other, p, n))
        stream_pause_read(s);
}

static void on_drain(struct stream *s, void *arg)
{
    struct stream *other = other_end(arg, s);
    if (other != NULL)
        stream_resume_read(other);
}

static void on_eof(struct stream *s, void *arg)
{
    (void)arg;
    stream_close(s);
}

static void on_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    (void)rv, (void)e; /* the connection inside reports its own end */
    struct tunnel *t = arg;
    struct stream *other = other_end(t, s);
    t->ends[s == t->ends[1]] = NULL;
    if (other != NULL)
        stream_finish(other);
    else
        tunnel_free(t);
}

void tunnels_init(struct tunnels *ts)
{
    ts->len = 0;
    list_init(&ts->all);
}

void tunnels_close(struct tunnels *ts)
{
    LIST_FOR_EACH(t, &ts->all, struct tunnel, link) {
        for (size_t i = 0; i < ARRAY_SIZE(t->ends); i++) {
            if (t->ends[i] == NULL)
                continue;
            stream_set_ops(t->ends[i], NULL, NULL);
            stream_close(t->ends[i]);
        }
        tunnel_free(t);
    }
}

void tunnels_add(struct tunnels *ts, struct id user, struct stream *caller, struct stream *dialled)
{
    static const struct stream_ops ops = {.on_open = on_open,
                                          .on_data = on_data,
                                          .on_eof = on_eof,
                                          .on_drain = on_drain,
                                          .on_closed = on_closed};
    struct tunnel *t = xmalloc(sizeof(*t));
    *t = (struct tunnel){.owner = ts, .user = user, .ends = {caller, dialled}};
    list_add_tail(&ts->all, &t->link);
    ts->len++;
    stream_set_ops(dialled, &ops, t);
    stream_set_ops(caller, &ops, t);
    stream_allow_pauses(caller);
    stream_resume_read(caller);
}

size_t tunnels_count(const struct tunnels *ts, struct id user)
{
    size_t n = 0;
    LIST_FOR_EACH(t, &ts->all, struct tunnel, link)
        n += id_equal(t->user, user);
    return n;
}

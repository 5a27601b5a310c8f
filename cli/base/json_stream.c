/* json_stream.c - see json_stream.h. */
#include "cli/base/json_stream.h"

#include <ctype.h>
#include <string.h>

#include "common/json.h"
#include "common/mem.h"

static int take_line(struct json_stream *s, const char *line, size_t n, struct err *e)
{
    while (n > 0 && isspace((unsigned char)line[n - 1]))
        n--;
    if (n == 0)
        return 0;
    CLEANUP(json_decrefp) json_t *object = json_parse(line, n, e);
    return object != NULL ? s->on_object(s->arg, object, e) : ERR_CORRUPT;
}

int json_stream_feed(void *stream, const char *p, size_t n, struct err *e)
{
    struct json_stream *s = stream;
    while (n > 0) {
        const char *newline = memchr(p, '\n', n);
        size_t take = newline != NULL ? (size_t)(newline - p) + 1 : n;
        if (s->pending.len + take > JSON_STREAM_OBJECT_BYTES_MAX)
            return err_set(e, ERR_LIMIT, "a message in the stream is too long");
        buf_add(&s->pending, p, take);
        p += take;
        n -= take;
        if (newline == NULL)
            continue;
        int rv = take_line(s, (const char *)s->pending.data, s->pending.len, e);
        s->pending.len = 0;
        if (rv < 0)
            return rv;
    }
    return 0;
}

int json_stream_end(struct json_stream *s, struct err *e)
{
    int rv = take_line(s, buf_str(&s->pending), s->pending.len, e);
    buf_done(&s->pending);
    return rv;
}

/* log.c - see log.h. */
#include "agent/swarm-shim/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/swarm-shim/libc/text.h"

#define NEXT_FILE ".next" /* no pattern of a log shipper matches it */

/* ---- file -------------------------------------------------------------------------------------
 */

static int open_file(const struct log *l, const char *name, int flags)
{
    return openat(l->dir, name, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW | flags,
                  0640);
}

/* A power cut may have left half an object: the next must not be taken for its rest. */
static void end_line(struct log *l)
{
    char last = '\n';
    int fd = openat(l->dir, l->settings.name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return;
    if (pread(fd, &last, 1, (off_t)l->size - 1) == 1 && last != '\n' && write(l->fd, "\n", 1) == 1)
        l->whole = ++l->size;
    close(fd);
}

bool log_open(struct log *l, int dir, const struct log_settings *settings)
{
    l->dir = dir;
    l->fd = -1;
    l->settings = *settings;
    l->settings.max_files = settings->max_files > 0 ? settings->max_files : 1;
    l->out_len = 0;
    l->seq = l->size = l->whole = l->lost = l->told = 0;
    l->skip = false;
    if (dir < 0)
        return true;
    if (settings->name == NULL || strlen(settings->name) >= LOG_NAME_MAX) {
        errno = EINVAL;
        return false;
    }
    struct stat st;
    l->fd = open_file(l, settings->name, 0);
    if (l->fd >= 0 && fstat(l->fd, &st) == 0)
        l->size = l->whole = (uint64_t)st.st_size;
    if (l->size > 0)
        end_line(l);
    return l->fd >= 0;
}

/* Objects that end in p[0..n), and where the last of them does. */
static uint64_t count_ends(const char *p, size_t n, size_t *ret_end)
{
    uint64_t count = 0;
    *ret_end = 0;
    for (size_t i = 0; i < n; i++) {
        if (p[i] == '\n') {
            count++;
            *ret_end = i + 1;
        }
    }
    return count;
}

/* The disk took `written` bytes of what we have, and no more: the file ends with a whole object
 * again, and the others are counted. */
static void give_up(struct log *l, size_t written)
{
    size_t end, ignored;
    (void)count_ends(l->out, written, &end);
    if (end > 0)
        l->whole = l->size + end;
    uint64_t lost = count_ends(l->out + end, l->out_len - end, &ignored);
    if (l->told > 0 && end == 0) /* the notice, which comes first, is among them */
        lost += l->told - 1;
    l->skip = l->out_len > 0 && l->out[l->out_len - 1] != '\n';
    l->lost += lost + (l->skip ? 1 : 0);
    l->size = ftruncate(l->fd, (off_t)l->whole) == 0 ? l->whole : l->size + written;
}

static void flush(struct log *l)
{
    size_t at = 0, end;
    while (l->fd >= 0 && at < l->out_len) {
        ssize_t n = write(l->fd, l->out + at, l->out_len - at);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            break;
        at += (size_t)n;
    }
    if (l->fd >= 0 && at < l->out_len) {
        give_up(l, at);
    } else if (l->fd >= 0) {
        (void)count_ends(l->out, at, &end);
        l->whole = end > 0 ? l->size + end : l->whole;
        l->size += at;
    }
    l->told = 0;
    l->out_len = 0;
}

static const char *numbered(const struct log *l, char *buf, size_t size, uint32_t n)
{
    struct text t;
    text_init(&t, buf, size);
    text_str(&t, l->settings.name);
    if (n > 0) {
        text_str(&t, ".");
        text_u64(&t, n);
    }
    return buf;
}

/* The next file is there before another gives way to it. */
static void rotate(struct log *l)
{
    char from[LOG_NAME_MAX + 16], to[LOG_NAME_MAX + 16];
    int next = open_file(l, NEXT_FILE, O_TRUNC);
    if (next < 0)
        return; /* a full disk: tried again at the next line */
    close(l->fd);
    for (uint32_t n = l->settings.max_files - 1; n > 0; n--) /* the oldest is overwritten */
        renameat(l->dir, numbered(l, from, sizeof(from), n - 1), l->dir,
                 numbered(l, to, sizeof(to), n));
    renameat(l->dir, NEXT_FILE, l->dir, l->settings.name);
    l->fd = next;
    l->size = l->whole = 0;
}

/* ---- one object -------------------------------------------------------------------------------
 */

static void put(struct log *l, const char *p, size_t n)
{
    while (n > 0) {
        if (l->out_len == sizeof(l->out))
            flush(l);
        if (l->skip)
            return;
        size_t room = sizeof(l->out) - l->out_len, now = n < room ? n : room;
        memcpy(l->out + l->out_len, p, now);
        l->out_len += now;
        p += now;
        n -= now;
    }
}

static void put_str(struct log *l, const char *s)
{
    put(l, s, strlen(s));
}

/* How long the UTF-8 sequence beginning with this byte is, 0 if none begins with it. */
static size_t sequence_len(unsigned char lead)
{
    if (lead < 0x80)
        return 1;
    if (lead < 0xc2)
        return 0;
    return lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : lead < 0xf5 ? 4 : 0;
}

/* The length of the valid sequence at `p`, 0 if it is none (overlong, surrogate, cut off). */
static size_t valid_sequence(const unsigned char *p, size_t n)
{
    size_t len = sequence_len(p[0]);
    if (len == 0 || len > n)
        return 0;
    for (size_t i = 1; i < len; i++)
        if ((p[i] & 0xc0) != 0x80)
            return 0;
    if ((p[0] == 0xe0 && p[1] < 0xa0) || (p[0] == 0xed && p[1] > 0x9f) ||
        (p[0] == 0xf0 && p[1] < 0x90) || (p[0] == 0xf4 && p[1] > 0x8f))
        return 0;
    return len;
}

static void put_escape(struct log *l, unsigned char c)
{
    static const char hex[] = "0123456789abcdef";
    char code[7] = {'\\', 'u', '0', '0', hex[c >> 4], hex[c & 15], '\0'};
    switch (c) {
    case '"':
        put_str(l, "\\\"");
        return;
    case '\\':
        put_str(l, "\\\\");
        return;
    case '\n':
        put_str(l, "\\n");
        return;
    case '\r':
        put_str(l, "\\r");
        return;
    case '\t':
        put_str(l, "\\t");
        return;
    default:
        put_str(l, code);
    }
}

static bool is_plain(unsigned char c)
{
    /* As Go's encoder: < > & are escaped, so that a log can be embedded in HTML. */
    return c >= 0x20 && c < 0x7f && c != '"' && c != '\\' && c != '<' && c != '>' && c != '&';
}

static void put_json(struct log *l, const char *s, size_t n)
{
    const unsigned char *p = (const unsigned char *)s;
    for (size_t i = 0; i < n;) {
        size_t run = 0;
        while (i + run < n && is_plain(p[i + run]))
            run++;
        put(l, s + i, run);
        i += run;
        if (i == n)
            return;
        size_t seq = valid_sequence(p + i, n - i);
        if (seq == 0)
            put_str(l, "\\ufffd");
        else if (seq == 1)
            put_escape(l, p[i]);
        else if (seq == 3 && p[i] == 0xe2 && p[i + 1] == 0x80 && (p[i + 2] & 0xfe) == 0xa8)
            put_str(l, p[i + 2] == 0xa8 ? "\\u2028" : "\\u2029"); /* newlines to JavaScript */
        else
            put(l, s + i, seq);
        i += seq > 0 ? seq : 1;
    }
}

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

static void put_object(struct log *l, const char *stream, int64_t time_ns, const char *line,
                       size_t n)
{
    char buf[40];
    struct text t;
    l->skip = false;
    text_init(&t, buf, sizeof(buf));
    text_time(&t, time_ns);
    put_str(l, "{\"log\":\"");
    put_json(l, line, n);
    put_str(l, "\",\"stream\":\"");
    put_str(l, stream);
    put_str(l, "\"");
    if (l->settings.attrs != NULL) {
        put_str(l, ",\"attrs\":");
        put_str(l, l->settings.attrs);
    }
    put_str(l, ",\"time\":\"");
    put_str(l, buf);
    put_str(l, "\"");
    if (l->settings.numbered) {
        text_init(&t, buf, sizeof(buf));
        text_u64(&t, ++l->seq);
        put_str(l, ",\"seq\":");
        put_str(l, buf);
    }
    put_str(l, "}\n");
}

static void put_notice(struct log *l)
{
    char buf[64];
    struct text t;
    l->told = l->lost;
    l->lost = 0;
    text_init(&t, buf, sizeof(buf));
    text_u64(&t, l->told);
    text_str(&t, " lines are lost: the disk was full\n");
    put_object(l, "stderr", now_ns(), buf, (size_t)(t.at - buf));
}

static void put_line(struct log *l, struct log_stream *s, const char *line, size_t n)
{
    uint64_t pending = l->size + l->out_len;
    if (l->fd < 0)
        return;
    if (l->settings.max_bytes > 0 && pending > 0 && pending + n > l->settings.max_bytes) {
        flush(l);
        rotate(l);
    }
    if (l->lost > 0) {
        flush(l);
        put_notice(l);
    }
    int64_t time_ns = s->began_ns != 0 ? s->began_ns : now_ns();
    s->began_ns = line[n - 1] != '\n' ? time_ns : 0;
    put_object(l, s->name, time_ns, line, n);
}

/* ---- streams ----------------------------------------------------------------------------------
 */

/* How much of a full buffer to log now, so that no character is cut in two. */
static size_t whole_characters(const char *p, size_t n)
{
    for (size_t back = 1; back <= 3 && back < n; back++) {
        size_t len = sequence_len((unsigned char)p[n - back]);
        if (len > 1)
            return len > back ? n - back : n;
        if (len == 1)
            return n;
    }
    return n;
}

static void keep_from(struct log_stream *s, size_t at)
{
    memmove(s->buf, s->buf + at, s->len - at);
    s->len -= at;
}

static void split(struct log *l, struct log_stream *s)
{
    size_t at = 0;
    char *nl;
    while ((nl = memchr(s->buf + at, '\n', s->len - at)) != NULL) {
        size_t end = (size_t)(nl - s->buf) + 1;
        put_line(l, s, s->buf + at, end - at);
        at = end;
    }
    keep_from(s, at);
    if (s->len == sizeof(s->buf)) {
        size_t n = whole_characters(s->buf, s->len);
        put_line(l, s, s->buf, n);
        keep_from(s, n);
    }
}

enum log_pumped log_pump(struct log *l, struct log_stream *s)
{
    ssize_t n = read(s->fd, s->buf + s->len, sizeof(s->buf) - s->len);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return LOG_IDLE;
    if (n <= 0) { /* end, or EIO of a terminal that nobody holds any more */
        if (s->len > 0)
            put_line(l, s, s->buf, s->len);
        s->len = 0;
        flush(l);
        return LOG_ENDED;
    }
    if (s->copy != NULL)
        memcpy(s->copy, s->buf + s->len, (size_t)n);
    s->taken += (uint64_t)n;
    s->len += (size_t)n;
    split(l, s);
    flush(l);
    return LOG_MORE;
}

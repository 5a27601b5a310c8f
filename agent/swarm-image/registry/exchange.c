/* exchange.c - see exchange.h. */
#include "agent/swarm-image/registry/exchange.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"

#define BODY_BYTES_MAX 65536
#define CHALLENGES_MAX 2
/* A registry may hash or copy all it got before it answers. */
#define PATIENCE 10

static size_t on_header(char *line, size_t size, size_t n, void *arg)
{
    struct exchange *x = arg;
    char value[4096];
    n *= size;
    if (n >= 5 && strncmp(line, "HTTP/", 5) == 0) { /* a new answer */
        x->challenge = (struct challenge){0};
        x->location[0] = '\0';
        x->range_end = -1;
    } else if (auth_read_challenge(line, n, &x->challenge)) {
        return n;
    } else if (http_header_is(line, n, "location", value, sizeof(value))) {
        memcpy(x->location, value, sizeof(value));
    } else if (http_header_is(line, n, "range", value, sizeof(value))) {
        if (sscanf(value, "0-%" SCNd64, &x->range_end) != 1 &&
            sscanf(value, "bytes=0-%" SCNd64, &x->range_end) != 1)
            x->range_end = -1;
    }
    return n;
}

static size_t on_answer(char *p, size_t size, size_t n, void *arg)
{
    struct exchange *x = arg;
    size_t room = BODY_BYTES_MAX - x->body.len;
    n *= size;
    buf_add(&x->body, p, n < room ? n : room);
    return n <= room ? n : 0; /* 0: curl reads no further */
}

static size_t on_read(char *to, size_t size, size_t n, void *arg)
{
    struct exchange *x = arg;
    int64_t left = x->to - x->at;
    n *= size;
    ssize_t got = pread(x->file, to, left < (int64_t)n ? (size_t)left : n, x->at);
    if (got < 0)
        return CURL_READFUNC_ABORT;
    x->at += got;
    if (x->on_sent != NULL)
        x->on_sent(x->arg, x->at);
    return (size_t)got;
}

/* libcurl sends the body again when a connection turns out to be dead. */
static int on_seek(void *arg, curl_off_t offset, int origin)
{
    struct exchange *x = arg;
    if (origin != SEEK_SET)
        return CURL_SEEKFUNC_CANTSEEK;
    x->at = x->from + offset;
    return CURL_SEEKFUNC_OK;
}

static struct curl_slist *set_body(CURL *h, struct exchange *x)
{
    struct curl_slist *headers = curl_slist_append(NULL, "Expect:");
    CLEANUP(freep)
    char *type = xasprintf("Content-Type: %s",
                           x->content_type != NULL ? x->content_type : "application/octet-stream");
    headers = curl_slist_append(headers, type);
    if (x->is_chunk) {
        CLEANUP(freep)
        char *range = xasprintf("Content-Range: %" PRId64 "-%" PRId64, x->from, x->to - 1);
        headers = curl_slist_append(headers, range);
    }
    /* On a connection of its own: when an old one breaks, curl sends all of it again, but the
     * registry may have kept what it got. */
    curl_easy_setopt(h, CURLOPT_FRESH_CONNECT, x->to > x->from ? 1L : 0L);
    curl_easy_setopt(h, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(h, CURLOPT_READFUNCTION, on_read);
    curl_easy_setopt(h, CURLOPT_READDATA, x);
    curl_easy_setopt(h, CURLOPT_SEEKFUNCTION, on_seek);
    curl_easy_setopt(h, CURLOPT_SEEKDATA, x);
    curl_easy_setopt(h, CURLOPT_INFILESIZE_LARGE, (curl_off_t)(x->to - x->from));
    curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
    return headers;
}

/* One request. True: it was redirected. */
static bool ask(const struct counterpart *c, struct exchange *x)
{
    const struct job *job = c->auth.job;
    struct curl_slist *headers = NULL;
    CURL *h = http_call_begin(&x->call);
    x->at = x->from;
    x->body.len = 0;
    curl_easy_setopt(h, CURLOPT_SHARE, c->connections);
    curl_easy_setopt(h, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(h, CURLOPT_HEADERDATA, x);
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, on_answer);
    curl_easy_setopt(h, CURLOPT_WRITEDATA, x);
    if (x->from == x->to) /* nothing to send: all of it is soon done */
        curl_easy_setopt(h, CURLOPT_TIMEOUT_MS, (long)(job->limits.stall_ms * PATIENCE));
    if (strcmp(x->method, "HEAD") == 0) {
        curl_easy_setopt(h, CURLOPT_NOBODY, 1L);
    } else if (strcmp(x->method, "GET") != 0) {
        headers = set_body(h, x);
        curl_easy_setopt(h, CURLOPT_CUSTOMREQUEST, x->method);
        curl_easy_setopt(h, CURLOPT_LOW_SPEED_TIME,
                         (long)((job->limits.stall_ms * PATIENCE + 999) / 1000));
    }
    (void)auth_apply(&c->auth, &x->call); /* one request at a time: c->auth knows what was sent */
    CURLcode code = curl_easy_perform(h);
    if (code == CURLE_WRITE_ERROR && x->body.len == BODY_BYTES_MAX)
        code = CURLE_OK; /* the beginning is enough */
    bool is_redirect = http_call_end(&x->call, code);
    curl_slist_free_all(headers);
    return is_redirect;
}

int exchange(struct counterpart *c, struct exchange *x, struct err *e)
{
    for (unsigned challenges = 0;; challenges++) {
        bool had_credentials = c->auth.basic || c->auth.token != NULL;
        http_call_aim(&x->call, c->auth.job, c->auth.endpoint, x->url);
        while (ask(c, x))
            ;
        c->failure = x->call.failure;
        if (x->call.code != CURLE_OK)
            return err_set(e,
                           c->failure.retry >= RETRY_BRIEFLY ||
                                   x->call.code == CURLE_OPERATION_TIMEDOUT
                               ? ERR_UNAVAILABLE
                               : ERR_UNKNOWN,
                           "%s \"%s\": %s", x->method, http_url_text(x->call.url).s, x->call.why);
        if (x->call.status != 401 || challenges == CHALLENGES_MAX ||
            strcmp(x->challenge.error, "insufficient_scope") == 0)
            return 0;
        int rv = auth_answer(&c->auth, &x->challenge, x->call.url, had_credentials, &c->failure, e);
        if (rv <= 0)
            return rv;
    }
}

void exchange_done(struct exchange *x)
{
    free(x->url);
    http_call_done(&x->call);
    buf_done(&x->body);
    *x = (struct exchange){0};
}

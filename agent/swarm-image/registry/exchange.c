/* exchange.c - see exchange.h. */
#include "agent/swarm-image/registry/exchange.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/swarm-image/registry/http.h"
#include "agent/swarm-image/registry/token.h"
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
    if (n >= 5 && strncmp(line, "HTTP/", 5) == 0) { /* a new answer: after a redirect */
        x->challenge = (struct challenge){0};
        x->location[0] = '\0';
        x->range_end = -1;
    } else if (http_header_is(line, n, "www-authenticate", value, sizeof(value))) {
        struct challenge c;
        if (x->challenge.scheme != CHALLENGE_BEARER && challenge_parse(&c, value))
            x->challenge = c;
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

/* After a redirect the body is sent again. */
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

static CURLcode ask(const struct counterpart *c, struct exchange *x, char why[CURL_ERROR_SIZE])
{
    const struct job *job = c->job;
    struct curl_slist *headers = NULL;
    CURL *h = http_new(c->endpoint, x->url, job->limits.stall_ms);
    x->at = x->from;
    x->status = 0;
    x->body.len = 0;
    why[0] = '\0';
    curl_easy_setopt(h, CURLOPT_SHARE, c->connections);
    curl_easy_setopt(h, CURLOPT_ERRORBUFFER, why);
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
    struct http_auth auth = {.token = c->token};
    if (c->basic)
        auth = (struct http_auth){.username = job->username, .password = job->password};
    if (http_is_at(c->endpoint, x->url))
        http_set_auth(h, &auth);
    CURLcode code = curl_easy_perform(h);
    if (code == CURLE_WRITE_ERROR && x->body.len == BODY_BYTES_MAX)
        code = CURLE_OK; /* the beginning is enough */
    curl_easy_getinfo(h, CURLINFO_RESPONSE_CODE, &x->status);
    if (!http_is_from(h, c->endpoint))
        x->challenge = (struct challenge){0};
    curl_easy_cleanup(h);
    curl_slist_free_all(headers);
    return code;
}

static void forget_token(struct counterpart *c)
{
    if (c->token != NULL)
        mem_wipe(c->token, strlen(c->token));
    freep(&c->token);
    c->token = NULL;
}

/* 1: there is something new to show. 0: not; the refusal stands. */
static int answer_challenge(struct counterpart *c, const struct exchange *x, bool first,
                            struct err *e)
{
    if (x->challenge.scheme == CHALLENGE_BASIC) {
        bool can = c->job->username != NULL && !c->basic;
        c->basic = can || c->basic;
        return can;
    }
    forget_token(c);
    if (c->job->registry_token != NULL && first) {
        c->token = xstrdup(c->job->registry_token);
        return 1;
    }
    return token_get(c->job, c->endpoint, &x->challenge, &c->token, e) < 0 ? e->code : 1;
}

int exchange(struct counterpart *c, struct exchange *x, struct err *e)
{
    char why[CURL_ERROR_SIZE];
    for (unsigned challenges = 0;; challenges++) {
        CURLcode code = ask(c, x, why);
        x->no_contact = http_no_contact(code) && x->status == 0;
        if (code != CURLE_OK) {
            int n = (int)strcspn(x->url, "?"); /* what follows may be a signature */
            return err_set(e, http_may_pass(code) ? ERR_UNAVAILABLE : ERR_UNKNOWN,
                           "%s \"%.*s\": %s", x->method, n < 200 ? n : 200, x->url,
                           why[0] != '\0' ? why : curl_easy_strerror(code));
        }
        if (x->status != 401 || x->challenge.scheme == CHALLENGE_NONE ||
            challenges == CHALLENGES_MAX || strcmp(x->challenge.error, "insufficient_scope") == 0)
            return 0;
        int rv = answer_challenge(c, x, challenges == 0, e);
        if (rv <= 0)
            return rv;
    }
}

void exchange_done(struct exchange *x)
{
    free(x->url);
    buf_done(&x->body);
    *x = (struct exchange){0};
}

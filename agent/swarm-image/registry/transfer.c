/* transfer.c - see transfer.h. */
#include "agent/swarm-image/registry/transfer.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"

#define REFUSAL_BYTES_MAX 65536
#define BACKOFF_DOUBLINGS 4
#define CHALLENGES_MAX    3

static size_t on_header(char *line, size_t size, size_t n, void *arg)
{
    struct transfer *t = arg;
    char value[1024];
    n *= size;
    if (n >= 5 && strncmp(line, "HTTP/", 5) == 0) { /* a new answer: after a redirect */
        t->challenge = (struct challenge){0};
        t->range_start = -1;
        t->media_type[0] = t->digest[0] = '\0';
    } else if (http_header_is(line, n, "www-authenticate", value, sizeof(value))) {
        struct challenge c;
        if (t->challenge.scheme != CHALLENGE_BEARER && challenge_parse(&c, value))
            t->challenge = c;
    } else if (http_header_is(line, n, "content-range", value, sizeof(value))) {
        if (sscanf(value, "bytes %" SCNd64 "-", &t->range_start) != 1)
            t->range_start = -1;
    } else if (http_header_is(line, n, "content-type", value, sizeof(value))) {
        snprintf(t->media_type, sizeof(t->media_type), "%.127s", value);
    } else if (http_header_is(line, n, "docker-content-digest", value, sizeof(value))) {
        snprintf(t->digest, sizeof(t->digest), "%.71s", value);
    }
    return n;
}

/* The first piece of an answer: is it what was asked for, or all from the beginning? */
static bool begin_body(struct transfer *t, long status)
{
    t->body_begun = true;
    if (status == 206 && t->range_start != t->have) {
        t->bad_range = true;
        return false;
    }
    if (status == 200 && t->have > 0) {
        if (ftruncate(t->file, 0) < 0) {
            t->io_failed = true;
            return false;
        }
        t->have = 0;
        t->on_bytes(t, true);
    }
    return true;
}

static bool write_piece(struct transfer *t, const char *p, size_t n)
{
    if ((int64_t)n > t->request.bytes_max - t->have) {
        t->too_large = true;
        return false;
    }
    for (size_t done = 0; done < n;) {
        ssize_t w = pwrite(t->file, p + done, n - done, t->have + (int64_t)done);
        if (w < 0 && errno == EINTR)
            continue;
        if (w < 0) {
            t->io_failed = true;
            return false;
        }
        done += (size_t)w;
    }
    t->have += (int64_t)n;
    if (t->have > t->have_max) { /* the same half again and again is no progress */
        t->have_max = t->have;
        t->attempts = 0;
    }
    t->on_bytes(t, false);
    return true;
}

static size_t on_body(char *p, size_t size, size_t n, void *arg)
{
    struct transfer *t = arg;
    long status = 0;
    n *= size;
    curl_easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status != 200 && status != 206) {
        if (t->refusal.len + n <= REFUSAL_BYTES_MAX)
            buf_add(&t->refusal, p, n);
        return n;
    }
    if (!t->body_begun && !begin_body(t, status))
        return 0;
    return write_piece(t, p, n) ? n : 0;
}

void transfer_begin(struct transfer *t, const struct job *job, const struct endpoint *ep,
                    const struct http_auth *auth)
{
    CLEANUP(freep)
    char *url =
        xasprintf("%s/v2/%s/%s/%s", ep->base, job->ref.path,
                  t->request.kind == FETCH_MANIFEST ? "manifests" : "blobs", t->request.name);
    CURL *c = t->curl = http_new(ep, url, job->limits.stall_ms);
    t->endpoint = ep;
    t->body_begun = t->too_large = t->bad_range = t->io_failed = false;
    t->challenge = (struct challenge){0};
    t->range_start = -1;
    t->refusal.len = 0;
    t->curl_error[0] = '\0';
    t->have_at_begin = t->have;
    curl_easy_setopt(c, CURLOPT_ERRORBUFFER, t->curl_error);
    curl_easy_setopt(c, CURLOPT_PRIVATE, t);
    curl_easy_setopt(c, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(c, CURLOPT_HEADERDATA, t);
    curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(c, CURLOPT_WRITEDATA, t);
    if (t->request.kind == FETCH_MANIFEST) {
        CLEANUP(freep) char *accept = xasprintf("Accept: %s", manifest_accept());
        t->headers = curl_slist_append(NULL, accept);
        curl_easy_setopt(c, CURLOPT_HTTPHEADER, t->headers);
    }
    if (t->request.is_head)
        curl_easy_setopt(c, CURLOPT_NOBODY, 1L);
    if (t->have > 0) {
        char range[32];
        snprintf(range, sizeof(range), "%" PRId64 "-", t->have);
        curl_easy_setopt(c, CURLOPT_RANGE, range);
    }
    http_set_auth(c, auth);
}

void transfer_restart(struct transfer *t)
{
    bool had = t->have > 0;
    t->attempts = t->challenges = 0;
    t->have = t->have_max = 0;
    (void)!ftruncate(t->file, 0); /* if it fails, the digest does not fit in the end */
    if (had)
        t->on_bytes(t, true);
}

static enum transfer_outcome again(struct transfer *t, const struct job *job, int64_t now_ms,
                                   struct err *e)
{
    if (++t->attempts >= job->limits.attempts)
        return TRANSFER_FAILED;
    unsigned doublings = t->attempts - 1;
    if (doublings > BACKOFF_DOUBLINGS)
        doublings = BACKOFF_DOUBLINGS;
    t->not_before_ms = now_ms + (int64_t)(job->limits.backoff_ms << doublings);
    if (e != NULL)
        e->code = 0;
    return TRANSFER_AGAIN;
}

/* A failure below HTTP. */
static enum transfer_outcome judge_failure(struct transfer *t, CURLcode code, const char *url,
                                           const struct job *job, int64_t now_ms, struct err *e)
{
    const char *why = t->curl_error[0] != '\0' ? t->curl_error : curl_easy_strerror(code);
    if (t->too_large) {
        err_set(e, ERR_CORRUPT, "Get \"%s\": more than the expected %" PRId64 " bytes", url,
                t->request.bytes_max);
        return TRANSFER_FAILED;
    }
    if (t->io_failed) {
        err_set(e, ERR_IO, "write what was received: %s", strerror(errno));
        return TRANSFER_FAILED;
    }
    if (t->bad_range) { /* a registry that can't count: once more from the beginning */
        t->have = 0;
        t->on_bytes(t, true);
    }
    if (code == CURLE_OPERATION_TIMEDOUT)
        err_set(e, ERR_TIMEOUT, "Get \"%s\": the registry has not answered for %" PRIu64 " s (%s)",
                url, (job->limits.stall_ms + 999) / 1000, why);
    else if (strstr(why, "wrong version number") != NULL)
        err_set(
            e, ERR_UNAVAILABLE,
            "Get \"%s\": the registry uses plain HTTP, not HTTPS (%s): to allow that, add it to "
            "\"insecure-registries\" in /etc/swarm/daemon.json of each node and restart swarmd",
            url, why);
    else
        err_set(e, ERR_UNAVAILABLE, "Get \"%s\": %s", url, why);
    /* Somebody waits for a manifest: silence is reported at once, as Docker does. */
    bool silent = code == CURLE_OPERATION_TIMEDOUT && t->request.kind == FETCH_MANIFEST;
    if (!t->bad_range && (!http_may_pass(code) || silent))
        return TRANSFER_FAILED;
    return again(t, job, now_ms, e);
}

static enum transfer_outcome judge_answer(struct transfer *t, long status, const char *url,
                                          const struct job *job, int64_t now_ms, struct err *e)
{
    if (t->request.is_head && (status == 405 || status == 501)) {
        t->digest[0] = '\0'; /* the registry does not know HEAD */
        return TRANSFER_DONE;
    }
    if (status == 200 || status == 206) {
        if (t->request.kind == FETCH_MANIFEST || t->have == t->request.bytes_max)
            return TRANSFER_DONE;
        err_set(e, ERR_UNAVAILABLE,
                "Get \"%s\": the body ended after %" PRId64 " of %" PRId64 " bytes", url, t->have,
                t->request.bytes_max);
        return again(t, job, now_ms, e);
    }
    if (status == 401 && t->challenge.scheme != CHALLENGE_NONE && t->challenge.error[0] == '\0' &&
        t->challenges++ < CHALLENGES_MAX)
        return TRANSFER_CHALLENGED;
    if (status == 401 && strcmp(t->challenge.error, "invalid_token") == 0 &&
        t->challenges++ < CHALLENGES_MAX)
        return TRANSFER_CHALLENGED; /* it has expired during a long pull */
    registry_refusal(&job->ref, t->request.kind == FETCH_MANIFEST, status, &t->challenge,
                     t->refusal.data, t->refusal.len, e);
    if (status == 416) {
        t->have = 0;
        t->on_bytes(t, true);
    }
    if (status >= 500 || status == 429 || status == 408 || status == 416)
        return again(t, job, now_ms, e);
    return TRANSFER_FAILED;
}

enum transfer_outcome transfer_end(struct transfer *t, CURLcode code, const struct job *job,
                                   int64_t now_ms, bool *ret_no_contact, struct err *e)
{
    long status = 0;
    char *url = NULL;
    curl_easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(t->curl, CURLINFO_EFFECTIVE_URL, &url);
    CLEANUP(freep) char *shown = xstrndup(url != NULL ? url : "", 200);
    shown[strcspn(shown, "?")] = '\0'; /* what follows may be a signature */
    if (!http_is_from(t->curl, t->endpoint))
        t->challenge = (struct challenge){0};
    *ret_no_contact = http_no_contact(code) && status == 0;
    enum transfer_outcome o = code == CURLE_OK ? judge_answer(t, status, shown, job, now_ms, e)
                                               : judge_failure(t, code, shown, job, now_ms, e);
    curl_easy_cleanup(STEAL(t->curl));
    curl_slist_free_all(STEAL(t->headers));
    return o;
}

void transfer_done(struct transfer *t)
{
    if (t->curl != NULL)
        curl_easy_cleanup(t->curl);
    curl_slist_free_all(t->headers);
    closep(&t->file);
    buf_done(&t->refusal);
    *t = (struct transfer){.file = -1};
}

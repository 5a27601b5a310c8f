/* fetch_child.c - see fetch_child.h. */
#include "agent/swarm-image/registry/fetch_child.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "agent/swarm-image/registry/fetcher.h"
#include "agent/swarm-image/registry/token.h"
#include "agent/swarm-image/registry/transfer.h"
#include "common/mem.h"

#define TRANSFERS    (FETCH_PARALLEL + 1)
#define REPORT_EVERY (512 * 1024) /* bytes */
#define IDLE_MS      60000

struct session {
    const struct job *job;
    const struct endpoint *endpoints;
    size_t endpoints_len;
    size_t endpoint; /* the one in use; it stays once it has served a manifest */
    bool settled;
    CURLM *multi;
    char *token; /* bearer, once asked for */
    bool basic;  /* basic credentials were asked for */
    struct transfer transfers[TRANSFERS];
    int64_t reported[TRANSFERS];
};

static int64_t now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void tell(const struct transfer *t, enum fetch_event_kind kind, int64_t bytes,
                 const struct err *e)
{
    struct fetch_event ev = {.id = t->request.id, .kind = kind, .bytes = bytes};
    memcpy(ev.media_type, t->media_type, sizeof(ev.media_type));
    memcpy(ev.digest, t->digest, sizeof(ev.digest));
    if (e != NULL) {
        ev.code = e->code;
        snprintf(ev.text, sizeof(ev.text), "%.767s", e->msg);
    }
    fetch_child_tell(&ev);
}

static void on_bytes(struct transfer *t, bool restarted)
{
    struct session *s = t->arg;
    int64_t *reported = &s->reported[t - s->transfers];
    if (restarted) {
        *reported = 0;
        tell(t, FETCH_RESTART, 0, NULL);
    } else if (t->have - *reported >= REPORT_EVERY) {
        *reported = t->have;
        tell(t, FETCH_BYTES, t->have, NULL);
    }
}

static void begin(struct session *s, struct transfer *t)
{
    const struct endpoint *ep = &s->endpoints[s->endpoint];
    struct http_auth auth = {0};
    if (s->token != NULL)
        auth.token = s->token;
    else if (s->basic && ep->credentials)
        auth = (struct http_auth){.username = s->job->username, .password = s->job->password};
    transfer_begin(t, s->job, ep, &auth);
    curl_multi_add_handle(s->multi, t->curl);
}

static void end(struct transfer *t, enum fetch_event_kind kind, const struct err *e)
{
    tell(t, kind, t->have, e);
    transfer_done(t);
}

/* Gets what the registry asked for; false if we have no such thing (`e` says it). */
static bool answer_challenge(struct session *s, struct transfer *t, struct err *e)
{
    const struct endpoint *ep = &s->endpoints[s->endpoint];
    if (t->challenge.scheme == CHALLENGE_BASIC) {
        bool can = ep->credentials && s->job->username != NULL && !s->basic;
        s->basic = can || s->basic;
        if (!can)
            registry_refusal(&s->job->ref, true, 401, &t->challenge, t->refusal.data,
                             t->refusal.len, e);
        return can;
    }
    if (s->token != NULL)
        mem_wipe(s->token, strlen(s->token));
    freep(&s->token);
    s->token = NULL;
    if (ep->credentials && s->job->registry_token != NULL && t->challenges == 1) {
        s->token = xstrdup(s->job->registry_token);
        return true;
    }
    return token_get(s->job, ep, &t->challenge, &s->token, e) == 0;
}

/* Until one endpoint has served a manifest, the next one may be tried: after a mirror always,
 * between HTTPS and plain HTTP only if nobody spoke HTTPS. */
static bool next_endpoint(struct session *s, bool no_contact)
{
    bool mirror = !s->endpoints[s->endpoint].credentials;
    if (s->settled || s->endpoint + 1 >= s->endpoints_len || !(mirror || no_contact))
        return false;
    s->endpoint++;
    if (s->token != NULL)
        mem_wipe(s->token, strlen(s->token));
    freep(&s->token);
    s->token = NULL;
    s->basic = false;
    return true;
}

static void on_finished(struct session *s, struct transfer *t, CURLcode code)
{
    struct err e = {0};
    bool no_contact;
    curl_multi_remove_handle(s->multi, t->curl);
    enum transfer_outcome o = transfer_end(t, code, s->job, now_ms(), &no_contact, &e);
    if (o == TRANSFER_CHALLENGED) {
        if (answer_challenge(s, t, &e)) {
            begin(s, t);
            return;
        }
        o = TRANSFER_FAILED;
    }
    if (o != TRANSFER_DONE && next_endpoint(s, no_contact)) {
        transfer_restart(t); /* half of one and half of another is nobody's document */
        begin(s, t);
    } else if (o == TRANSFER_DONE) {
        s->settled = true;
        end(t, FETCH_DONE, NULL);
    } else if (o == TRANSFER_AGAIN) {
        tell(t, FETCH_RETRY, (t->not_before_ms - now_ms() + 999) / 1000, NULL);
    } else {
        end(t, FETCH_FAILED, &e);
    }
}

void fetch_child_tell(const struct fetch_event *ev)
{
    if (send(FETCH_CHILD_FD, ev, sizeof(*ev), MSG_NOSIGNAL) < 0)
        _exit(0); /* the keeper is gone */
}

bool fetch_child_hear(struct fetch_request *ret, int *ret_file)
{
    union {
        char bytes[CMSG_SPACE(sizeof(int))];
        struct cmsghdr align;
    } control;
    struct iovec iov = {.iov_base = ret, .iov_len = sizeof(*ret)};
    struct msghdr msg = {.msg_iov = &iov,
                         .msg_iovlen = 1,
                         .msg_control = control.bytes,
                         .msg_controllen = sizeof(control.bytes)};
    ssize_t n = recvmsg(FETCH_CHILD_FD, &msg, MSG_CMSG_CLOEXEC);
    struct cmsghdr *c = n == sizeof(*ret) ? CMSG_FIRSTHDR(&msg) : NULL;
    if (c == NULL || c->cmsg_type != SCM_RIGHTS)
        return false;
    memcpy(ret_file, CMSG_DATA(c), sizeof(int));
    return true;
}

/* False when the keeper has closed its end. */
static bool accept_request(struct session *s)
{
    struct fetch_request r;
    int file;
    if (!fetch_child_hear(&r, &file))
        return false;
    struct transfer *t = NULL;
    for (size_t i = 0; i < TRANSFERS && t == NULL; i++)
        if (!s->transfers[i].used)
            t = &s->transfers[i];
    if (t == NULL)
        return false; /* the keeper asks for FETCH_PARALLEL at a time */
    *t =
        (struct transfer){.used = true, .request = r, .file = file, .on_bytes = on_bytes, .arg = s};
    s->reported[t - s->transfers] = 0;
    begin(s, t);
    return true;
}

/* Begins what has waited long enough; returns for how long the rest waits. */
static int begin_due(struct session *s)
{
    int64_t now = now_ms(), wait = IDLE_MS;
    for (size_t i = 0; i < TRANSFERS; i++) {
        struct transfer *t = &s->transfers[i];
        if (!t->used || t->curl != NULL)
            continue;
        if (t->not_before_ms <= now)
            begin(s, t);
        else if (t->not_before_ms - now < wait)
            wait = t->not_before_ms - now;
    }
    return (int)wait;
}

static void collect_finished(struct session *s)
{
    CURLMsg *m;
    int left;
    while ((m = curl_multi_info_read(s->multi, &left)) != NULL) {
        struct transfer *t = NULL;
        CURLcode code = m->data.result;
        if (m->msg != CURLMSG_DONE)
            continue;
        curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, (char **)&t);
        on_finished(s, t, code);
    }
}

int fetch_child_run(void *arg)
{
    struct fetch_child_args *args = arg;
    struct session s = {
        .job = args->job, .endpoints = args->endpoints, .endpoints_len = args->endpoints_len};
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK || (s.multi = curl_multi_init()) == NULL)
        return 1;
    for (;;) {
        int running;
        curl_multi_perform(s.multi, &running);
        collect_finished(&s);
        int wait = begin_due(&s); /* after it: what has just failed waits for its turn too */
        struct curl_waitfd keeper = {.fd = FETCH_CHILD_FD, .events = CURL_WAIT_POLLIN};
        if (curl_multi_poll(s.multi, &keeper, 1, wait, NULL) != CURLM_OK)
            return 1;
        if (keeper.revents != 0 && !accept_request(&s))
            return 0;
    }
}

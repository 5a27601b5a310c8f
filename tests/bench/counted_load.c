/* counted_load.c - requests at a steady rate to counted_server.c, each of which is accounted for.
 *
 *     counted_load [--keep-alive] PER_SECOND PORT ADDRESS...
 *
 * The addresses take turns. Every other request has a connection of its own, the others go over
 * some that are kept until the server says that it closes them. One in SLOW_EVERY asks the server
 * to take its time, so that a server that is stopped has requests open. Nothing is tried again:
 * whatever is not a whole answer with status 200 within PATIENCE_MS has failed. A machine that
 * cannot keep up gets fewer requests, not a queue of them.
 *
 * With --keep-alive only one request in 20 has a connection of its own, and more are kept: that
 * costs a proxy in between less.
 *
 * Each line on stdin is answered by a line of JSON. At the end of stdin the open requests are
 * waited for, and a last line follows.
 *
 *     sent, answered, failed   since the beginning; `failures` has words for the first ones
 *     servers, given           how many have answered, and how many answers they say they gave
 *     p50_ms, p99_ms, max_ms   since the line before, without the slow ones */
#include <arpa/inet.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/ip.h"
#include "common/map.h"
#include "common/mem.h"

#define KEPT          32  /* the first of all connections */
#define KEPT_MANY     384 /* with --keep-alive */
#define CONNS         512
#define ADDRESSES_MAX 16
#define SLOW_EVERY    101
#define SLOW_MS       100
#define PATIENCE_MS   30000
#define BEHIND_MS_MAX 50 /* what was due earlier is left out */
#define FAILURES_TOLD 10
#define BODY_BYTES    22
#define NS_PER_MS     INT64_C(1000000)

struct conn {
    int fd; /* -1: none */
    bool is_kept, is_slow, is_sent;
    int64_t begin_ns; /* of its request; 0: it has none */
    const struct sockaddr_storage *to;
    char answer[256];
    size_t len;
};

struct load {
    int epoll;
    struct sockaddr_storage addresses[ADDRESSES_MAX];
    size_t n_addresses, connections, next_kept;
    struct conn conns[CONNS];
    size_t n_kept, own_every;
    size_t turns, sent, answered, failed, open;
    struct buf failures;   /* members of a JSON array */
    struct buf latency_us; /* uint32_t */
    struct map servers;    /* name -> the highest number of its answers */
    size_t given;
};

static int64_t now_ns(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static void hang_up(struct conn *c)
{
    close(c->fd);
    c->fd = -1;
}

static void fail(struct load *l, struct conn *c, const char *doing, const char *why)
{
    struct sockaddr_in from = {0}; /* IPv6 has its port at the same offset */
    struct ip to = {0};
    (void)ip_from_sockaddr((const struct sockaddr *)c->to, &to, NULL);
    (void)getsockname(c->fd, (struct sockaddr *)&from, &(socklen_t){sizeof(from)});
    if (l->failed++ < FAILURES_TOLD)
        buf_addf(&l->failures, "%s\"at %.3f, %s connection from port %u to %s: %s: %s\"",
                 l->failed > 1 ? ", " : "", (double)now_ns(CLOCK_REALTIME) / 1e9,
                 c->is_kept ? "kept" : "new", ntohs(from.sin_port), ip_text(to).s, doing, why);
    l->open -= c->begin_ns != 0;
    c->begin_ns = 0;
    hang_up(c);
}

static void watch(struct load *l, struct conn *c, int op, uint32_t events)
{
    struct epoll_event ev = {.events = events, .data.ptr = c};
    if (epoll_ctl(l->epoll, op, c->fd, &ev) < 0)
        fail(l, c, "epoll", strerror(errno));
}

static void send_request(struct load *l, struct conn *c)
{
    char text[128];
    int n = snprintf(text, sizeof(text), "GET /%d HTTP/1.1\r\nHost: load\r\nConnection: %s\r\n\r\n",
                     c->is_slow ? SLOW_MS : 0, c->is_kept ? "keep-alive" : "close");
    c->is_sent = true;
    if (send(c->fd, text, (size_t)n, MSG_NOSIGNAL) != n)
        fail(l, c, "send", strerror(errno));
}

/* NULL: all of the kind are busy. */
static struct conn *idle_conn(struct load *l, bool kept)
{
    for (size_t i = 0; i < (kept ? l->n_kept : CONNS - l->n_kept); i++) {
        struct conn *c = &l->conns[kept ? l->next_kept++ % l->n_kept : l->n_kept + i];
        if (c->begin_ns == 0)
            return c;
    }
    return NULL;
}

static void begin_request(struct load *l)
{
    bool kept = ++l->turns % l->own_every != 0;
    struct conn *c = idle_conn(l, kept);
    if (c == NULL)
        return;
    *c = (struct conn){.fd = c->fd,
                       .to = c->to,
                       .is_kept = kept,
                       .is_slow = ++l->sent % SLOW_EVERY == 0,
                       .begin_ns = now_ns(CLOCK_MONOTONIC)};
    l->open++;
    if (c->fd >= 0) {
        send_request(l, c);
        return;
    }
    c->to = &l->addresses[l->connections++ % l->n_addresses];
    c->fd = socket(c->to->ss_family, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (connect(c->fd, (const struct sockaddr *)c->to, sizeof(*c->to)) < 0 && errno != EINPROGRESS)
        fail(l, c, "connect", strerror(errno));
    else
        watch(l, c, EPOLL_CTL_ADD, EPOLLOUT);
}

static void count_answer(struct load *l, struct conn *c, const char *body)
{
    uint32_t us = (uint32_t)((now_ns(CLOCK_MONOTONIC) - c->begin_ns) / 1000);
    uintptr_t nth = strtoul(body + 8, NULL, 10), before = (uintptr_t)map_get(&l->servers, body, 8);
    if (nth > before) {
        (void)map_set(&l->servers, body, 8, (void *)nth);
        l->given += nth - before;
    }
    if (!c->is_slow)
        buf_add(&l->latency_us, &us, sizeof(us));
    l->answered++;
    l->open--;
    c->begin_ns = 0;
    if (strstr(c->answer, "Connection: close") != NULL)
        hang_up(c);
}

/* A kept connection that ends between two requests counts as a failure, too: it was cut. */
static void receive(struct load *l, struct conn *c)
{
    ssize_t n = read(c->fd, c->answer + c->len, sizeof(c->answer) - 1 - c->len);
    if (n <= 0 || c->begin_ns == 0) {
        fail(l, c, "receive", n < 0 ? strerror(errno) : n == 0 ? "closed" : "nobody has asked");
        return;
    }
    c->len += (size_t)n;
    const char *gap = strstr(c->answer, "\r\n\r\n");
    if (gap != NULL && strncmp(c->answer, "HTTP/1.1 200 ", 13) != 0) {
        char status[16];
        (void)snprintf(status, sizeof(status), "status %.3s", c->answer + 9);
        fail(l, c, "receive", status);
    } else if (gap != NULL && strlen(gap + 4) >= BODY_BYTES) {
        count_answer(l, c, gap + 4);
    }
}

static void on_ready(struct load *l, struct conn *c)
{
    if (c->is_sent) {
        receive(l, c);
        return;
    }
    send_request(l, c); /* which also tells why it could not connect */
    if (c->fd >= 0)
        watch(l, c, EPOLL_CTL_MOD, EPOLLIN);
}

static void give_up_late(struct load *l, int64_t now)
{
    for (struct conn *c = l->conns; c < l->conns + CONNS; c++)
        if (c->begin_ns != 0 && now - c->begin_ns > PATIENCE_MS * NS_PER_MS)
            fail(l, c, c->is_sent ? "receive" : "connect", "no answer");
}

static int by_value(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return x < y ? -1 : x > y;
}

static void tell(struct load *l)
{
    uint32_t *us = (uint32_t *)l->latency_us.data;
    size_t n = l->latency_us.len / sizeof(*us);
    printf("{\"sent\": %zu, \"answered\": %zu, \"failed\": %zu, \"failures\": [%s], "
           "\"servers\": %zu, \"given\": %zu",
           l->sent, l->answered, l->failed, buf_str(&l->failures), l->servers.len, l->given);
    if (n > 0) {
        qsort(us, n, sizeof(*us), by_value);
        printf(", \"p50_ms\": %.3f, \"p99_ms\": %.3f, \"max_ms\": %.3f", us[n / 2] / 1e3,
               us[n * 99 / 100] / 1e3, us[n - 1] / 1e3);
    }
    printf("}\n");
    (void)fflush(stdout);
    buf_done(&l->latency_us);
}

/* False: stdin has ended. */
static bool obey(struct load *l)
{
    char byte;
    if (read(STDIN_FILENO, &byte, 1) != 1) {
        (void)epoll_ctl(l->epoll, EPOLL_CTL_DEL, STDIN_FILENO, NULL);
        return false;
    }
    if (byte == '\n')
        tell(l);
    return true;
}

static void run(struct load *l, int64_t interval_ns)
{
    int64_t due_ns = now_ns(CLOCK_MONOTONIC);
    for (bool goes_on = true; goes_on || l->open > 0;) {
        struct epoll_event events[CONNS + 1];
        int n = epoll_wait(l->epoll, events, ARRAY_SIZE(events), 1);
        for (int i = 0; i < n; i++) {
            if (events[i].data.ptr != NULL)
                on_ready(l, events[i].data.ptr);
            else
                goes_on = obey(l);
        }
        int64_t now = now_ns(CLOCK_MONOTONIC);
        if (due_ns < now - BEHIND_MS_MAX * NS_PER_MS)
            due_ns = now - BEHIND_MS_MAX * NS_PER_MS;
        for (; goes_on && due_ns <= now; due_ns += interval_ns)
            begin_request(l);
        give_up_late(l, now);
    }
}

int main(int argc, char **argv)
{
    CLEANUP(freep) struct load *l = xcalloc(1, sizeof(*l));
    bool keeps_alive = argc > 1 && strcmp(argv[1], "--keep-alive") == 0;
    argc -= keeps_alive;
    argv += keeps_alive;
    l->n_kept = keeps_alive ? KEPT_MANY : KEPT;
    l->own_every = keeps_alive ? 20 : 2;
    long per_second = argc > 3 && argc <= 3 + ADDRESSES_MAX ? strtol(argv[1], NULL, 10) : 0;
    for (int i = 3; i < argc && per_second > 0; i++) {
        struct ip ip;
        uint16_t port = (uint16_t)strtoul(argv[2], NULL, 10);
        if (ip_parse(argv[i], &ip))
            (void)ip_to_sockaddr(ip, port, &l->addresses[l->n_addresses++]);
        else
            per_second = 0;
    }
    struct epoll_event input = {.events = EPOLLIN};
    l->epoll = epoll_create1(0);
    if (per_second <= 0 || per_second > 1000000 ||
        epoll_ctl(l->epoll, EPOLL_CTL_ADD, STDIN_FILENO, &input) < 0) {
        fprintf(stderr, "usage: counted_load [--keep-alive] PER_SECOND PORT ADDRESS..., with a "
                        "pipe as stdin\n");
        return 2;
    }
    for (size_t i = 0; i < CONNS; i++)
        l->conns[i].fd = -1;
    map_init(&l->servers, 0);
    run(l, 1000000000 / per_second);
    tell(l);
    map_done(&l->servers, NULL);
    buf_done(&l->failures);
    return EXIT_SUCCESS;
}

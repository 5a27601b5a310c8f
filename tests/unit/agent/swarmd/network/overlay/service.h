/* service.h - a service of three tasks, and a client with a balancer. */
#ifndef TESTS_UNIT_AGENT_NETWORK_OVERLAY_SERVICE_H
#define TESTS_UNIT_AGENT_NETWORK_OVERLAY_SERVICE_H

#include "tests/unit/agent/swarmd/network/overlay/boxes.h"

#include "agent/swarmd/network/overlay/balancer/balancer.h"

#define VIP    100 /* the number of the service's address */
#define CLIENT 20
#define PORT   80

static const int families[] = {AF_INET, AF_INET6};

/* Three tasks, each serving at both families, and a client with a balancer. */
struct story {
    struct boxes boxes;
    int tasks[3], client; /* network namespaces */
    int tcp[2][3], udp[2][3];
    struct balancer *b;
};

static inline struct balancer *open_balancer(struct story *s, int ns, uint16_t dns_port)
{
    struct balancer *b = NULL;
    struct err e = {0};
    ck_assert_msg(balancer_open(&b, ns, s->boxes.lab.host_ns, dns_port, &e) == 0, "%s", e.msg);
    return b;
}

static inline void begin(struct story *s)
{
    boxes_start(&s->boxes);
    s->client = box_new(&s->boxes, CLIENT);
    s->b = open_balancer(s, s->client, 0);
    for (int t = 0; t < 3; t++) {
        s->tasks[t] = box_new(&s->boxes, t + 1);
        for (int f = 0; f < 2; f++) {
            struct ip ip = address(families[f], t + 1);
            s->tcp[f][t] = serve_at(&s->boxes, s->tasks[t], SOCK_STREAM, ip, PORT);
            s->udp[f][t] = serve_at(&s->boxes, s->tasks[t], SOCK_DGRAM, ip, PORT);
        }
    }
}

static inline void end(struct story *s)
{
    balancer_free(s->b);
}

/* Sets the service at 10.0.1.VIP and fd00:1::VIP; tasks by number, up to a 0. */
static inline void set_service(struct balancer *b, int vip, const int *tasks)
{
    struct ip v4[16], v6[16];
    struct err e = {0};
    size_t n = 0;
    for (; tasks[n] != 0; n++) {
        v4[n] = address(AF_INET, tasks[n]);
        v6[n] = address(AF_INET6, tasks[n]);
    }
    struct balancer_service s = {.vip4 = address(AF_INET, vip),
                                 .vip6 = address(AF_INET6, vip),
                                 .tasks4 = v4,
                                 .tasks6 = v6,
                                 .n_tasks = n};
    ck_assert_msg(balancer_set(b, &s, 1, &e) == 0, "%s", e.msg);
}
#define SET(b, vip, ...) set_service(b, vip, (const int[]){__VA_ARGS__ __VA_OPT__(, ) 0})

/* These numbers are nobody's any more. */
static inline void task_dies(struct balancer *b, int number)
{
    struct ip gone[] = {address(AF_INET, number), address(AF_INET6, number)};
    struct err e = {0};
    ck_assert_msg(balancer_reset(b, gone, 2, &e) == 0, "%s", e.msg);
}

/* Its numbers are somebody's again. */
static inline void task_is_born(struct balancer *b, int number)
{
    struct ip addresses[] = {address(AF_INET, number), address(AF_INET6, number)};
    struct err e = {0};
    ck_assert_msg(balancer_welcome(b, addresses, 2, &e) == 0, "%s", e.msg);
}

static inline struct ip vip(int f)
{
    return address(families[f], VIP);
}

/* Connects to the service: the task that got it, and both ends. */
static inline int call_service(struct story *s, int ns, int f, int *ret_here, int *ret_there)
{
    int error = dial(&s->boxes, ns, SOCK_STREAM, vip(f), PORT, ret_here);
    ck_assert_msg(error == 0, "connect: %s", strerror(error));
    int t = first_readable(s->tcp[f], 3, BOXES_WAIT_MS);
    ck_assert_int_ge(t, 0);
    *ret_there = accept(s->tcp[f][t], NULL, NULL);
    ck_assert_int_ge(*ret_there, 0);
    return t;
}

static inline int call_and_hang_up(struct story *s, int f)
{
    int here, there;
    int t = call_service(s, s->client, f, &here, &there);
    close(here);
    close(there);
    return t;
}

/* The task that got a datagram. */
static inline int say(struct story *s, int f, int fd)
{
    char got[8];
    (void)!recv(fd, got, sizeof(got), MSG_DONTWAIT); /* an error from before */
    ck_assert_int_eq(send(fd, "hello", 5, 0), 5);
    int t = first_readable(s->udp[f], 3, BOXES_WAIT_MS);
    ck_assert_int_ge(t, 0);
    ck_assert_int_eq(recv(s->udp[f][t], got, sizeof(got), 0), 5);
    return t;
}

/* What a client hears who sends to nobody. */
static inline int udp_error(struct story *s, struct ip to)
{
    int fd;
    char got[8];
    ck_assert_int_eq(dial(&s->boxes, s->client, SOCK_DGRAM, to, PORT, &fd), 0);
    (void)!send(fd, "hello", 5, 0); /* EPERM already: it does not get out */
    int error = recv(fd, got, sizeof(got), 0) < 0 ? errno : 0;
    close(fd);
    return error;
}

#endif

/* boxes.h - containers on one wire, as network namespaces of one test's own.
 *
 *     box 5            box 6            box 20
 *     eth1 10.0.1.5    eth1 10.0.1.6    eth1 10.0.1.20       and fd00:1::5, ...
 *     ----+----------------+----------------+----- a bridge in the test's namespace
 *
 * A box is named by the last number of its addresses. All is gone when the test's process ends. */
#ifndef TESTS_UNIT_AGENT_NETWORK_OVERLAY_BOXES_H
#define TESTS_UNIT_AGENT_NETWORK_OVERLAY_BOXES_H

#include "tests/unit/agent/swarmd/network/lab.h"

#define BOXES_WAIT_MS 5000 /* for what will come; a test that is right does not wait */

struct boxes {
    struct lab lab; /* its host_ns is ours */
    unsigned bridge;
};

static inline struct ip address(int family, int number)
{
    struct ip a = {0};
    char text[32];
    snprintf(text, sizeof(text), family == AF_INET ? "10.0.1.%d" : "fd00:1::%x", number);
    ck_assert(ip_parse(text, &a));
    return a;
}

static inline void write_sysctl(const char *path, const char *value)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(write(fd, value, strlen(value)), (ssize_t)strlen(value));
    close(fd);
}

static inline void boxes_start(struct boxes *b)
{
    struct rtnl *r = NULL;
    struct rtnl_link l;
    *b = (struct boxes){0};
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    b->lab.host_ns = open_own_netns();
    ck_assert_int_eq(rtnl_open(&r, NULL), 0);
    ck_assert_int_eq(rtnl_bridge_new(r, "wire", (const uint8_t[6]){2, 0, 0, 0, 0, 1}, 1500, NULL),
                     0);
    ck_assert_int_eq(rtnl_link_find(r, "wire", &l, NULL), 0);
    ck_assert_int_eq(rtnl_link_up(r, l.index, NULL), 0);
    b->bridge = l.index;
    rtnl_free(r);
}

/* In the namespace in which the thread is; it can be used when this returns. */
static inline void add_ipv6(const char *ifname, int number)
{
    struct rtnl *r = NULL;
    struct cidr c = {address(AF_INET6, number), 64};
    ck_assert_int_eq(rtnl_open(&r, NULL), 0);
    ck_assert_int_eq(rtnl_address_add(r, if_nametoindex(ifname), c, NULL), 0);
    lab_await_address(r, c.ip);
    rtnl_free(r);
}

/* Its network namespace. */
static inline int box_new(struct boxes *b, int number)
{
    char name[IFNAMSIZ];
    struct rtnl *r = NULL;
    int ns = netns_new(&b->lab);
    snprintf(name, sizeof(name), "box%d", number);
    struct rtnl_veth v = {.name = name,
                          .alias = "a box",
                          .bridge_index = b->bridge,
                          .peer_name = "eth1",
                          .netns_fd = ns,
                          .peer_mac = (const uint8_t[6]){2, 0, 0, 0, 1, (uint8_t)number},
                          .mtu = 1500};
    ck_assert_int_eq(rtnl_open(&r, NULL), 0);
    ck_assert_int_eq(rtnl_veth_new(r, &v, NULL), 0);
    lab_up_link(name, NULL);
    enter(ns);
    lab_up_link("lo", NULL);
    lab_up_link("eth1", ip_text(address(AF_INET, number)).s);
    add_ipv6("eth1", number);
    enter(b->lab.host_ns);
    lab_await_port(r, name);
    rtnl_free(r);
    return ns;
}

/* --- traffic --------------------------------------------------------------------------------- */

static inline int open_in(struct boxes *b, int ns, int family, int type)
{
    enter(ns);
    int fd = socket(family, type | SOCK_CLOEXEC, 0);
    enter(b->lab.host_ns);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static inline int serve_at(struct boxes *b, int ns, int type, struct ip ip, uint16_t port)
{
    int fd = open_in(b, ns, ip.family, type), on = 1;
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(ip, port, &sa);
    if (type == SOCK_STREAM)
        ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sa, len), 0);
    if (type == SOCK_STREAM)
        ck_assert_int_eq(listen(fd, 64), 0);
    return fd;
}

/* Connects, and gives up after BOXES_WAIT_MS: 0 or the errno. */
static inline int dial(struct boxes *b, int ns, int type, struct ip ip, uint16_t port, int *ret_fd)
{
    int fd = open_in(b, ns, ip.family, type);
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(ip, port, &sa);
    struct timeval limit = {.tv_sec = BOXES_WAIT_MS / 1000};
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)), 0);
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)), 0);
    if (connect(fd, (struct sockaddr *)&sa, len) == 0) {
        *ret_fd = fd;
        return 0;
    }
    int error = errno;
    close(fd);
    return error;
}

/* Which of the sockets has something to read; -1: none. */
static inline int first_readable(const int *fds, size_t n, int ms)
{
    struct pollfd p[16];
    ck_assert_uint_le(n, ARRAY_SIZE(p));
    for (size_t i = 0; i < n; i++)
        p[i] = (struct pollfd){.fd = fds[i], .events = POLLIN};
    if (poll(p, n, ms) <= 0)
        return -1;
    for (size_t i = 0; i < n; i++)
        if (p[i].revents != 0)
            return (int)i;
    return -1;
}

#endif

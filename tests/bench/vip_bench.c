/* vip_bench.c - new connections a second to the tasks of a service: to their own addresses, and
 * through the service's virtual address, in turns; and what it costs to change services.
 *
 *     vip_bench SECONDS ROUNDS CLIENTS
 *
 * A client connects, sends a byte, gets it back and sees the connection closed; CLIENTS of them at
 * a time, each with the next as soon as it is done. Both sides do it over one bridge with the same
 * three servers, in network namespaces made for it: one without any rules, one with a balancer that
 * has 1,000 services. The client and the servers have a CPU each, and the sides take turns at
 * beginning a round. Prints a line of JSON: for each side the connections a second, round by round;
 * for the changes milliseconds. Needs root. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "agent/swarmd/network/netlink/rtnl.h"
#include "agent/swarmd/network/overlay/balancer/balancer.h"
#include "common/mem.h"

#define TASKS       3
#define SERVICES    1000
#define MANY_TASKS  100
#define CLIENTS_MAX 1024
#define PORT        80
#define SUBNET      0x0a000100U /* 10.0.1.0/24: tasks are .1 to .3, clients .10 and .11 */
#define VIPS        0x0a000400U /* 10.0.4.0 and on; the last one is asked */

static void die(const char *what, const char *why)
{
    fprintf(stderr, "vip_bench: %s: %s\n", what, why);
    exit(EXIT_FAILURE);
}

static void must(int rv, const struct err *e)
{
    if (rv < 0)
        die("set up", e->msg);
}

static int64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

/* Stays on the nth of the CPUs that we may use, or the last. Left alone, the scheduler moves client
 * and servers together and apart, which changes the rate more than the balancer does. */
static void pin(int nth)
{
    cpu_set_t allowed, one;
    if (sched_getaffinity(0, sizeof(allowed), &allowed) < 0)
        die("ask for our CPUs", strerror(errno));
    for (size_t cpu = 0; cpu < CPU_SETSIZE && nth >= 0; cpu++)
        if (CPU_ISSET(cpu, &allowed)) {
            CPU_ZERO(&one);
            CPU_SET(cpu, &one);
            nth--;
        }
    if (sched_setaffinity(0, sizeof(one), &one) < 0)
        die("choose a CPU", strerror(errno));
}

/* ---- the wire */

static int own_netns(void)
{
    int fd = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        die("open our network namespace", strerror(errno));
    return fd;
}

static void enter(int ns)
{
    if (setns(ns, CLONE_NEWNET) < 0)
        die("enter a network namespace", strerror(errno));
}

static void link_up(const char *name, uint32_t addr)
{
    struct rtnl *r = NULL;
    struct rtnl_link l;
    struct err e = {0};
    must(rtnl_open(&r, &e), &e);
    must(rtnl_link_find(r, name, &l, &e), &e);
    must(rtnl_link_up(r, l.index, &e), &e);
    if (addr != 0)
        must(rtnl_addr_add(r, l.index, addr, addr >> 24 == 127 ? 8 : 16, &e), &e);
    rtnl_free(r);
}

/* A container at 10.0.1.`number`; ours is `home`. */
static int box_new(int home, uint8_t number)
{
    struct rtnl *r = NULL;
    struct rtnl_link bridge;
    struct err e = {0};
    char name[IFNAMSIZ];
    snprintf(name, sizeof(name), "box%u", number);
    if (unshare(CLONE_NEWNET) < 0)
        die("make a network namespace", strerror(errno));
    int ns = own_netns();
    enter(home);
    must(rtnl_open(&r, &e), &e);
    must(rtnl_link_find(r, "wire", &bridge, &e), &e);
    must(rtnl_veth_new(r,
                       &(struct rtnl_veth){.name = name,
                                           .alias = "vip_bench",
                                           .bridge_index = bridge.index,
                                           .peer_name = "eth1",
                                           .netns_fd = ns,
                                           .peer_mac = (const uint8_t[6]){2, 0, 0, 0, 1, number},
                                           .mtu = 1500},
                       &e),
         &e);
    rtnl_free(r);
    link_up(name, 0);
    enter(ns);
    link_up("lo", 0);
    link_up("eth1", SUBNET + number);
    enter(home);
    return ns;
}

static int wire_new(void)
{
    struct rtnl *r = NULL;
    struct err e = {0};
    if (unshare(CLONE_NEWNET) < 0)
        die("make a network namespace", strerror(errno));
    must(rtnl_open(&r, &e), &e);
    must(rtnl_bridge_new(r, "wire", (const uint8_t[6]){2, 0, 0, 0, 0, 1}, 1500, &e), &e);
    rtnl_free(r);
    link_up("wire", 0);
    return own_netns();
}

/* ---- servers */

static int listen_in(int home, int ns)
{
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    enter(ns);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    enter(home);
    if (fd < 0 || bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 || listen(fd, 4096) < 0)
        die("listen", strerror(errno));
    return fd;
}

/* Gives each connection its byte back and closes it, until it is killed. */
static void serve(const int listening[TASKS])
{
    int ep = epoll_create1(EPOLL_CLOEXEC);
    for (int i = 0; i < TASKS; i++)
        epoll_ctl(ep, EPOLL_CTL_ADD, listening[i],
                  &(struct epoll_event){.events = EPOLLIN, .data.fd = listening[i]});
    for (;;) {
        struct epoll_event events[64];
        int n = epoll_wait(ep, events, ARRAY_SIZE(events), -1);
        for (int i = 0; i < n; i++) {
            int fd = events[i].data.fd, conn;
            char byte;
            bool is_listening = false;
            for (int t = 0; t < TASKS; t++)
                is_listening |= fd == listening[t];
            if (!is_listening) {
                if (recv(fd, &byte, 1, 0) == 1)
                    (void)!send(fd, &byte, 1, MSG_NOSIGNAL);
                close(fd);
                continue;
            }
            while ((conn = accept4(fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0)
                epoll_ctl(ep, EPOLL_CTL_ADD, conn,
                          &(struct epoll_event){.events = EPOLLIN, .data.fd = conn});
        }
    }
}

/* ---- clients */

static void begin_connection(int ep, uint32_t to)
{
    struct sockaddr_in sa = {
        .sin_family = AF_INET, .sin_addr = {htonl(to)}, .sin_port = htons(PORT)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 && errno != EINPROGRESS))
        die("connect", strerror(errno));
    epoll_ctl(ep, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLOUT, .data.fd = fd});
}

/* Connections a second from the namespace that we are in; to the tasks in turn if `vip` is 0. */
static double measure(uint32_t vip, double seconds, unsigned clients)
{
    int ep = epoll_create1(EPOLL_CLOEXEC);
    uint32_t turn = 0;
    size_t done = 0, open = clients;
    for (unsigned i = 0; i < clients; i++)
        begin_connection(ep, vip != 0 ? vip : SUBNET + 1 + turn++ % TASKS);
    int64_t begin = now_ns(), end = begin + (int64_t)(seconds * 1e9);
    while (open > 0) {
        struct epoll_event events[64];
        int n = epoll_wait(ep, events, ARRAY_SIZE(events), 5000);
        bool more = now_ns() < end;
        if (n <= 0)
            die("wait", "no connection came about for 5 seconds");
        for (int i = 0; i < n; i++) {
            int fd = events[i].data.fd;
            char byte = 'x';
            if ((events[i].events & EPOLLOUT) != 0) {
                if (send(fd, &byte, 1, MSG_NOSIGNAL) != 1)
                    die("send", strerror(errno));
                epoll_ctl(ep, EPOLL_CTL_MOD, fd,
                          &(struct epoll_event){.events = EPOLLIN, .data.fd = fd});
                continue;
            }
            ssize_t got = recv(fd, &byte, 1, 0);
            if (got < 0)
                die("receive", strerror(errno));
            if (got == 1)
                continue; /* its end is still to come: the server closes first */
            close(fd);
            done++;
            if (more)
                begin_connection(ep, vip != 0 ? vip : SUBNET + 1 + turn++ % TASKS);
            else
                open--;
        }
    }
    double took = (double)(now_ns() - begin) / 1e9;
    close(ep);
    return (double)done / took;
}

/* ---- changes */

static double ms_since(int64_t begin)
{
    return (double)(now_ns() - begin) / 1e6;
}

/* Prints what changes cost; leaves the services in force. */
static void change_services(struct balancer *b)
{
    struct err e = {0};
    struct ip tasks[MANY_TASKS];
    struct balancer_service *all = xcalloc(SERVICES, sizeof(*all));
    for (uint32_t i = 0; i < MANY_TASKS; i++)
        tasks[i] = ip_from_v4(SUBNET + 1 + i);
    for (uint32_t i = 0; i < SERVICES; i++)
        all[i] = (struct balancer_service){
            .vip4 = ip_from_v4(VIPS + i), .tasks4 = tasks, .n_tasks = TASKS};
    int64_t begin = now_ns();
    must(balancer_set(b, all, SERVICES, &e), &e);
    printf("{\"set_1000_services_ms\": %.3f", ms_since(begin));

    const size_t sizes[] = {MANY_TASKS, MANY_TASKS - 1, TASKS + 1, TASKS};
    for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
        struct balancer_service s = all[0];
        s.n_tasks = sizes[i];
        begin = now_ns();
        must(balancer_set(b, &s, 1, &e), &e);
        printf(", \"replace_by_%zu_tasks_ms\": %.3f", sizes[i], ms_since(begin));
    }
    struct ip stranger = ip_from_v4(SUBNET + 200);
    begin = now_ns();
    must(balancer_reset(b, &stranger, 1, &e), &e);
    printf(", \"reset_of_a_stranger_ms\": %.3f", ms_since(begin));
    begin = now_ns();
    bool intact = false;
    must(balancer_check(b, &intact, &e), &e);
    printf(", \"check_ms\": %.3f", ms_since(begin));
    free(all);
}

int main(int argc, char **argv)
{
    double seconds = argc == 4 ? strtod(argv[1], NULL) : 0;
    long rounds = argc == 4 ? strtol(argv[2], NULL, 10) : 0;
    long clients = argc == 4 ? strtol(argv[3], NULL, 10) : 0;
    if (seconds <= 0 || rounds < 1 || rounds > 1000 || clients < 1 || clients > CLIENTS_MAX) {
        fprintf(stderr, "usage: vip_bench SECONDS ROUNDS CLIENTS\n");
        return 2;
    }
    struct balancer *b = NULL;
    struct err e = {0};
    int listening[TASKS], home = wire_new();
    for (uint8_t t = 0; t < TASKS; t++)
        listening[t] = listen_in(home, box_new(home, (uint8_t)(t + 1)));
    int direct = box_new(home, 10), balanced = box_new(home, 11);
    pid_t server = fork();
    if (server == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        pin(1);
        serve(listening);
    }
    pin(0);
    must(balancer_open(&b, balanced, home, 0, &e), &e);
    change_services(b);

    double *per_second = xcalloc((size_t)rounds * 2, sizeof(*per_second));
    for (long i = 0; i < rounds; i++)
        for (long turn = 0; turn < 2; turn++) {
            long side = (i + turn) % 2;
            enter(side == 0 ? direct : balanced);
            per_second[2 * i + side] =
                measure(side == 0 ? 0 : VIPS + SERVICES - 1, seconds, (unsigned)clients);
        }
    enter(home);
    for (int side = 0; side < 2; side++) {
        printf(", \"%s\": [", side == 0 ? "direct" : "vip");
        for (long i = 0; i < rounds; i++)
            printf("%s%.0f", i == 0 ? "" : ", ", per_second[2 * i + side]);
        printf("]");
    }
    struct ip task = ip_from_v4(SUBNET + 1);
    int64_t begin = now_ns();
    must(balancer_reset(b, &task, 1, &e), &e);
    printf(", \"reset_of_a_task_ms\": %.3f}\n", ms_since(begin));
    free(per_second);
    balancer_free(b);
    kill(server, SIGKILL);
    waitpid(server, NULL, 0);
    return EXIT_SUCCESS;
}

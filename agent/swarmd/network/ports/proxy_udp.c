/* proxy_udp.c - the UDP flows of proxy.h. Each client gets a socket of its own towards the
 * container, so that replies can be told apart. A datagram that cannot be sent at once is lost. */
#include <errno.h>
#include <string.h>
#include <sys/epoll.h>

#include "agent/swarmd/network/ports/proxy_parts.h"
#include "common/mem.h"

/* Has no padding: it is hashed as bytes. */
struct flow_key {
    struct sockaddr_in6 client;
    struct in6_addr local; /* where the client sent to: replies must come from there */
    int listener_fd;
};

struct flow {
    struct proxy_socket socket;
    struct flow_key key;
    struct list of_listener, by_age;
    uint64_t used_s;
};

union packet_info {
    struct cmsghdr align;
    uint8_t b[CMSG_SPACE(sizeof(struct in6_pktinfo))];
};

static void flow_free(struct proxy *p, struct flow *f)
{
    proxy_close(p, &f->socket);
    map_del(&p->udp_flows, &f->key, sizeof(f->key));
    list_remove(&f->of_listener);
    list_remove(&f->by_age);
    free(f);
}

static void note_use(struct proxy *p, struct flow *f)
{
    f->used_s = p->now_s;
    list_remove(&f->by_age);
    list_add_tail(&p->udp_flows_by_age, &f->by_age);
}

static void send_reply(struct proxy *p, struct flow *f, size_t n)
{
    const struct in6_pktinfo from = {.ipi6_addr = f->key.local};
    union packet_info control = {0};
    struct msghdr m = {.msg_name = &f->key.client,
                       .msg_namelen = sizeof(f->key.client),
                       .msg_iov = &(struct iovec){p->buffer, n},
                       .msg_iovlen = 1,
                       .msg_control = &control,
                       .msg_controllen = sizeof(control)};
    control.align.cmsg_level = IPPROTO_IPV6;
    control.align.cmsg_type = IPV6_PKTINFO;
    control.align.cmsg_len = CMSG_LEN(sizeof(from));
    memcpy(control.b + CMSG_LEN(0), &from, sizeof(from));
    (void)sendmsg(f->key.listener_fd, &m, 0);
}

static void on_reply(struct proxy *p, struct proxy_socket *s)
{
    struct flow *f = CONTAINER_OF(s, struct flow, socket);
    for (int i = 0; i < PROXY_BATCH; i++) {
        ssize_t n = recv(s->fd, p->buffer, sizeof(p->buffer), 0);
        if (n < 0 && errno == EAGAIN)
            return;
        if (n < 0)
            continue; /* an ICMP error for an earlier datagram */
        note_use(p, f);
        send_reply(p, f, (size_t)n);
    }
    proxy_watch_again(p, s);
}

static struct flow *flow_new(struct proxy *p, struct proxy_listener *l, const struct flow_key *key)
{
    if (p->udp_flows.len == PROXY_UDP_FLOWS_MAX)
        flow_free(p, LIST_ENTRY(p->udp_flows_by_age.next, struct flow, by_age));
    int fd = proxy_connect(p, SOCK_DGRAM, l->route.to[0], l->route.port);
    if (fd < 0)
        return NULL;
    struct flow *f = xcalloc(1, sizeof(*f));
    f->socket = (struct proxy_socket){fd, EPOLLIN, on_reply};
    f->key = *key;
    map_set(&p->udp_flows, &f->key, sizeof(f->key), f);
    list_add_tail(&l->udp_flows, &f->of_listener);
    list_add_tail(&p->udp_flows_by_age, &f->by_age);
    if (proxy_watch(p, &f->socket))
        return f;
    flow_free(p, f);
    return NULL;
}

static ssize_t receive(struct proxy *p, int fd, struct flow_key *ret)
{
    union packet_info control = {0};
    struct in6_pktinfo to;
    struct msghdr m = {.msg_name = &ret->client,
                       .msg_namelen = sizeof(ret->client),
                       .msg_iov = &(struct iovec){p->buffer, sizeof(p->buffer)},
                       .msg_iovlen = 1,
                       .msg_control = &control,
                       .msg_controllen = sizeof(control)};
    *ret = (struct flow_key){.listener_fd = fd};
    ssize_t n = recvmsg(fd, &m, 0);
    memcpy(&to, control.b + CMSG_LEN(0), sizeof(to));
    if (control.align.cmsg_type == IPV6_PKTINFO && !IN6_IS_ADDR_MULTICAST(&to.ipi6_addr))
        ret->local = to.ipi6_addr;
    return n;
}

void proxy_udp_on_listener(struct proxy *p, struct proxy_socket *s)
{
    struct proxy_listener *l = CONTAINER_OF(s, struct proxy_listener, socket);
    for (int i = 0; i < PROXY_BATCH; i++) {
        struct flow_key key;
        ssize_t n = receive(p, s->fd, &key);
        if (n < 0)
            return;
        if (!proxy_admits(l, &key.client))
            continue;
        struct flow *f = map_get(&p->udp_flows, &key, sizeof(key));
        if (f == NULL)
            f = flow_new(p, l, &key);
        if (f == NULL)
            continue;
        note_use(p, f);
        /* A refusal is that of an earlier datagram, and this one was not sent. */
        if (send(f->socket.fd, p->buffer, (size_t)n, 0) < 0 && errno == ECONNREFUSED)
            (void)send(f->socket.fd, p->buffer, (size_t)n, 0);
    }
    proxy_watch_again(p, s);
}

void proxy_udp_close_flows(struct proxy *p, struct proxy_listener *l)
{
    LIST_FOR_EACH(f, &l->udp_flows, struct flow, of_listener)
        flow_free(p, f);
}

int proxy_udp_expire(struct proxy *p)
{
    LIST_FOR_EACH(f, &p->udp_flows_by_age, struct flow, by_age) {
        if (f->used_s + PROXY_UDP_IDLE_S > p->now_s)
            return (int)(f->used_s + PROXY_UDP_IDLE_S - p->now_s) * 1000;
        flow_free(p, f);
    }
    return -1;
}

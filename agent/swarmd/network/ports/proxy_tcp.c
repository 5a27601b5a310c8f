/* proxy_tcp.c - the TCP connections of proxy.h. */
#include <errno.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "agent/swarmd/network/ports/proxy_parts.h"
#include "common/mem.h"

struct connection;

struct side {
    struct proxy_socket socket;
    struct connection *connection;
    bool is_drained; /* nothing more is relayed from it */
};

struct connection {
    struct list link;
    struct side client, container;
    struct proxy_route route;
    size_t n_tried; /* of route.to */
    bool is_connected;
};

static void connection_free(struct proxy *p, struct connection *c)
{
    proxy_close(p, &c->client.socket);
    proxy_close(p, &c->container.socket);
    list_remove(&c->link);
    p->n_connections--;
    free(c);
}

/* Keepalives end a connection whose peer has vanished, as a removed container has. */
static void set_options(int fd)
{
    static const struct {
        int level, name, value;
    } options[] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},   {SOL_SOCKET, SO_KEEPALIVE, 1},
        {IPPROTO_TCP, TCP_KEEPIDLE, 15}, {IPPROTO_TCP, TCP_KEEPINTVL, 15},
        {IPPROTO_TCP, TCP_SYNCNT, 4},
    };
    for (size_t i = 0; i < ARRAY_SIZE(options); i++) /* it works without them too */
        (void)setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof(int));
}

/* False: no address is left to try. */
static bool connect_next(struct proxy *p, struct connection *c)
{
    struct proxy_socket *s = &c->container.socket;
    proxy_close(p, s);
    while (s->fd < 0 && c->n_tried < PROXY_TARGETS && !ip_is_none(c->route.to[c->n_tried]))
        s->fd = proxy_connect(p, SOCK_STREAM, c->route.to[c->n_tried++], c->route.port);
    if (s->fd < 0)
        return false;
    set_options(s->fd);
    return proxy_watch(p, s);
}

/* False: the container cannot be reached. */
static bool advance_connecting(struct proxy *p, struct connection *c)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof(info);
    if (getsockopt(c->container.socket.fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0 ||
        info.tcpi_state == TCP_CLOSE)
        return connect_next(p, c);
    c->is_connected = info.tcpi_state != TCP_SYN_SENT;
    return true;
}

/* Peeks, sends, and consumes what was sent. False: `from` was reset. */
static bool relay(struct proxy *p, struct side *from, struct side *to)
{
    for (int i = 0; i < PROXY_BATCH && !from->is_drained; i++) {
        ssize_t n = recv(from->socket.fd, p->buffer, sizeof(p->buffer), MSG_PEEK);
        if (n < 0)
            return errno == EAGAIN;
        if (n == 0) {
            (void)shutdown(to->socket.fd, SHUT_WR); /* fails only if `to` has ended too */
            from->is_drained = true;
            break;
        }
        n = send(to->socket.fd, p->buffer, (size_t)n, MSG_NOSIGNAL);
        if (n < 0) {
            /* What `to` said before it closed is still to be relayed. */
            from->is_drained = errno != EAGAIN;
            return true;
        }
        if (recv(from->socket.fd, p->buffer, (size_t)n, MSG_TRUNC) != n)
            return false;
    }
    if (!from->is_drained)
        proxy_watch_again(p, &from->socket);
    return true;
}

static void on_ready(struct proxy *p, struct proxy_socket *s)
{
    struct connection *c = CONTAINER_OF(s, struct side, socket)->connection;
    bool is_alive = c->is_connected || advance_connecting(p, c);
    if (is_alive && c->is_connected)
        is_alive = relay(p, &c->container, &c->client) && relay(p, &c->client, &c->container);
    if (!is_alive || (c->client.is_drained && c->container.is_drained))
        connection_free(p, c);
}

static void connection_start(struct proxy *p, const struct proxy_listener *l, int fd)
{
    struct connection *c = xcalloc(1, sizeof(*c));
    c->client = c->container =
        (struct side){.socket = {-1, EPOLLIN | EPOLLOUT, on_ready}, .connection = c};
    c->client.socket.fd = fd;
    c->route = l->route;
    list_add_tail(&p->connections, &c->link);
    p->n_connections++;
    set_options(fd);
    if (!connect_next(p, c) || !proxy_watch(p, &c->client.socket))
        connection_free(p, c);
}

void proxy_tcp_on_listener(struct proxy *p, struct proxy_socket *s)
{
    const struct proxy_listener *l = CONTAINER_OF(s, struct proxy_listener, socket);
    for (int i = 0; i < PROXY_BATCH; i++) {
        struct sockaddr_in6 client = {0};
        socklen_t len = sizeof(client);
        int fd = accept4(s->fd, (struct sockaddr *)&client, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && errno == ECONNABORTED)
            continue;
        if (fd < 0)
            return; /* after EMFILE and the like, the next client makes us try again */
        if (p->n_connections == PROXY_CONNECTIONS_MAX)
            proxy_warn(p, "the proxy is at its limit of connections");
        if (p->n_connections < PROXY_CONNECTIONS_MAX && proxy_admits(l, &client))
            connection_start(p, l, fd);
        else
            close(fd);
    }
    proxy_watch_again(p, s);
}

void proxy_tcp_close_all(struct proxy *p)
{
    LIST_FOR_EACH(c, &p->connections, struct connection, link)
        connection_free(p, c);
}

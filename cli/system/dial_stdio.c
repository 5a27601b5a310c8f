/* dial_stdio.c - see dial_stdio.h. */
#include "cli/system/dial_stdio.h"

#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <unistd.h>

#define CHUNK_BYTES (64 * 1024)

/* What is on its way to the daemon. It is never waited for: a container that echoes takes no more
 * until we have taken what it said. */
struct input {
    char bytes[CHUNK_BYTES];
    size_t sent, n;
    bool has_ended;
};

static int read_input(struct input *i, int in, int sock, struct err *e)
{
    ssize_t n = read(in, i->bytes, sizeof(i->bytes));
    if (n < 0)
        return errno == EINTR || errno == EAGAIN ? 0 : err_errno(e, errno, "read stdin");
    i->sent = 0;
    i->n = (size_t)n;
    i->has_ended = n == 0;
    if (i->has_ended)
        (void)shutdown(sock, SHUT_WR); /* fails if the daemon is gone, which reading tells */
    return 0;
}

static void send_input(struct input *i, int sock)
{
    ssize_t n = send(sock, i->bytes + i->sent, i->n - i->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (n >= 0) {
        i->sent += (size_t)n;
    } else if (errno != EINTR && errno != EAGAIN) { /* its answer may say why it takes no more */
        i->sent = i->n;
        i->has_ended = true;
    }
}

/* Whoever started us may have made `out` non-blocking: it is often the same socket as `in`. */
static int write_output(int out, const char *bytes, size_t n, struct err *e)
{
    for (size_t done = 0; done < n;) {
        ssize_t more = write(out, bytes + done, n - done);
        if (more >= 0)
            done += (size_t)more;
        else if (errno == EAGAIN)
            (void)poll(&(struct pollfd){.fd = out, .events = POLLOUT}, 1, -1); /* write() tells */
        else if (errno != EINTR)
            return err_errno(e, errno, "write stdout");
    }
    return 0;
}

/* 1: there may be more; 0: the daemon has ended. */
static int pass_output(int sock, int out, struct err *e)
{
    char bytes[CHUNK_BYTES];
    ssize_t n = read(sock, bytes, sizeof(bytes));
    if (n == 0 || (n < 0 && errno == ECONNRESET)) /* it left some of our input unread */
        return 0;
    if (n < 0)
        return errno == EINTR ? 1 : err_errno(e, errno, "read from the daemon");
    int rv = write_output(out, bytes, (size_t)n, e);
    return rv < 0 ? rv : 1;
}

int dial_stdio(int in, int out, int sock, struct err *e)
{
    struct input input = {0};
    for (;;) {
        bool is_waiting = input.sent < input.n;
        struct pollfd fds[] = {{.fd = sock, .events = is_waiting ? POLLIN | POLLOUT : POLLIN},
                               {.fd = is_waiting || input.has_ended ? -1 : in, .events = POLLIN},
                               {.fd = out}};
        if (poll(fds, 3, -1) < 0 && errno != EINTR)
            return err_errno(e, errno, "poll");
        if (fds[2].revents != 0) /* else a silent stream would keep us for ever */
            return 0;
        int rv = (fds[0].revents & ~POLLOUT) != 0 ? pass_output(sock, out, e) : 1;
        if (rv <= 0)
            return rv;
        if ((fds[0].revents & POLLOUT) != 0)
            send_input(&input, sock);
        if (fds[1].revents != 0 && (rv = read_input(&input, in, sock, e)) < 0)
            return rv;
    }
}

/* relay.c - see relay.h. */
#include "agent/swarm-shim/relay.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "agent/swarm-shim/shim.h"

#define STALL_MS       10000      /* a reader that takes nothing must not keep an end untold */
#define PIPE_BYTES_MAX (64 << 20) /* that a pipe is grown to */

void relay_init(struct relay *r)
{
    for (int i = 0; i < SHIM_PARTIES_MAX; i++)
        r->parties[i] = (struct party){.fds = {-1, -1, -1}};
}

/* ---- coming and going -------------------------------------------------------------------------
 */

static bool is_free(const struct party *p)
{
    return p->fds[RELAY_OUT] < 0 && p->fds[RELAY_ERR] < 0 && p->fds[RELAY_IN] < 0;
}

static bool has_hung_up(const struct party *p)
{
    for (int i = 0; i < 3; i++) {
        struct pollfd one = {.fd = p->fds[i]};
        if (one.fd >= 0 && poll(&one, 1, 0) != 1)
            return false;
    }
    return true;
}

static void end_input(struct shim *s, struct party *p)
{
    if (p->fds[RELAY_IN] >= 0 && p->stdin_once)
        shim_close(&s->stdin_fd); /* a terminal has none */
    shim_close(&p->fds[RELAY_IN]);
}

/* Who has gone may have left input that the container has not read: that waits for it, until the
 * place is needed. */
static struct party *take_place(struct shim *s)
{
    struct party *all = s->relay.parties;
    for (int i = 0; i < SHIM_PARTIES_MAX; i++)
        if (is_free(&all[i]))
            return &all[i];
    for (int i = 0; i < SHIM_PARTIES_MAX; i++) {
        if (!has_hung_up(&all[i]))
            continue;
        end_input(s, &all[i]);
        shim_close(&all[i].fds[RELAY_OUT]);
        shim_close(&all[i].fds[RELAY_ERR]);
        return &all[i];
    }
    return NULL;
}

static void give_unlogged(const struct log_stream *from, int pipe)
{
    if (pipe >= 0)
        (void)!write(pipe, from->buf, from->len); /* a new pipe has room for four times as much */
}

int relay_attach(struct shim *s, uint32_t flags, const int *fds, uint32_t fd_count)
{
    static const enum relay_stream order[] = {RELAY_IN, RELAY_OUT, RELAY_ERR};
    struct party new = {.fds = {-1, -1, -1},
                        .sent = {s->relay.said_len[RELAY_OUT], s->relay.said_len[RELAY_ERR]},
                        .stdin_once = (flags & SHIM_ATTACH_ONCE) != 0};
    uint32_t n = 0;
    for (int i = 0; i < 3; i++) {
        if ((flags & (uint32_t)SHIM_ATTACH_IN << i) == 0)
            continue;
        if (n == fd_count || fcntl(fds[n], F_SETFL, O_NONBLOCK) < 0)
            return EINVAL;
        new.fds[order[i]] = fds[n++];
    }
    if (n != fd_count)
        return EINVAL;
    if (n == 0)
        return 0;
    struct party *p = take_place(s);
    if (p == NULL)
        return EUSERS;
    *p = new;
    if ((flags & SHIM_ATTACH_AFTER_LOG) != 0) {
        give_unlogged(&s->out, p->fds[RELAY_OUT]);
        give_unlogged(&s->err, p->fds[RELAY_ERR]);
    }
    return 0;
}

void relay_close(struct relay *r)
{
    for (int i = 0; i < SHIM_PARTIES_MAX; i++)
        for (int k = 0; k < 3; k++)
            shim_close(&r->parties[i].fds[k]);
    r->typed_at = r->typed_len;
    r->stall_ms = 0;
}

/* ---- output -----------------------------------------------------------------------------------
 */

static bool is_behind(const struct relay *r, const struct party *p, enum relay_stream stream)
{
    return p->fds[stream] >= 0 && p->sent[stream] < r->said_len[stream];
}

bool relay_holds(const struct relay *r, enum relay_stream stream)
{
    for (int i = 0; i < SHIM_PARTIES_MAX; i++)
        if (is_behind(r, &r->parties[i], stream))
            return true;
    return false;
}

static bool grow(int pipe)
{
    int size = fcntl(pipe, F_GETPIPE_SZ);
    return size > 0 && size < PIPE_BYTES_MAX && fcntl(pipe, F_SETPIPE_SZ, 2 * size) > size;
}

static void give(struct relay *r, struct party *p, enum relay_stream stream)
{
    bool is_over = r->stall_ms != 0;
    while (is_behind(r, p, stream)) {
        size_t at = p->sent[stream];
        ssize_t n = write(p->fds[stream], r->said[stream] + at, r->said_len[stream] - at);
        if (n > 0) {
            p->sent[stream] += (size_t)n;
            r->stall_ms = is_over ? shim_now_ms() + STALL_MS : 0;
        } else if (n == 0 || errno != EAGAIN) {
            shim_close(&p->fds[stream]);
        } else if (!is_over || !grow(p->fds[stream])) {
            return;
        }
    }
}

enum log_pumped relay_pump(struct shim *s, enum relay_stream stream)
{
    struct relay *r = &s->relay;
    struct log_stream *from = stream == RELAY_OUT ? &s->out : &s->err;
    uint64_t before = from->taken;
    from->copy = NULL;
    for (int i = 0; i < SHIM_PARTIES_MAX; i++)
        if (r->parties[i].fds[stream] >= 0)
            from->copy = r->said[stream];
    enum log_pumped pumped = log_pump(&s->log, from);
    r->said_len[stream] = (size_t)(from->taken - before);
    for (int i = 0; i < SHIM_PARTIES_MAX; i++) {
        r->parties[i].sent[stream] = 0;
        give(r, &r->parties[i], stream);
    }
    if (pumped == LOG_ENDED && from->fd == s->pty)
        s->pty = -1;
    if (pumped == LOG_ENDED)
        shim_close(&from->fd);
    return pumped;
}

void relay_hurry(struct relay *r)
{
    r->stall_ms = shim_now_ms() + STALL_MS;
    for (int i = 0; i < SHIM_PARTIES_MAX; i++) {
        give(r, &r->parties[i], RELAY_OUT);
        give(r, &r->parties[i], RELAY_ERR);
    }
}

int relay_timeout_ms(const struct relay *r)
{
    if (r->stall_ms == 0)
        return -1;
    int64_t left = r->stall_ms - shim_now_ms();
    return left > 0 ? (int)left : 0;
}

/* ---- input ------------------------------------------------------------------------------------
 */

static int stdin_of(const struct shim *s)
{
    return s->pty >= 0 ? s->pty : s->stdin_fd;
}

static bool has_typed(const struct relay *r)
{
    return r->typed_at < r->typed_len;
}

/* Where nobody can ever read it, it is thrown away. */
static void feed(struct shim *s, short revents)
{
    struct relay *r = &s->relay;
    if (!has_typed(r))
        return;
    int to = (revents & (POLLHUP | POLLERR)) != 0 ? -1 : stdin_of(s);
    ssize_t n = to < 0 ? 0 : write(to, r->typed + r->typed_at, r->typed_len - r->typed_at);
    if (n > 0)
        r->typed_at += (size_t)n;
    else if (n == 0 || errno != EAGAIN)
        r->typed_at = r->typed_len;
}

static void take(struct shim *s, struct party *p)
{
    struct relay *r = &s->relay;
    ssize_t n = read(p->fds[RELAY_IN], r->typed, sizeof(r->typed));
    if (n > 0) {
        r->typed_at = 0;
        r->typed_len = (size_t)n;
        feed(s, 0);
    } else if (n == 0 || errno != EAGAIN) {
        end_input(s, p);
    }
}

/* ---- the loop ---------------------------------------------------------------------------------
 */

void relay_watch(const struct shim *s, struct pollfd ret[RELAY_POLLED])
{
    const struct relay *r = &s->relay;
    bool is_blocked = has_typed(r) && stdin_of(s) >= 0;
    for (size_t i = 0; i < SHIM_PARTIES_MAX; i++) {
        const struct party *p = &r->parties[i];
        /* That a reader has gone is told without being asked for. */
        for (enum relay_stream k = RELAY_OUT; k <= RELAY_ERR; k++)
            ret[3 * i + k] =
                (struct pollfd){.fd = p->fds[k], .events = is_behind(r, p, k) ? POLLOUT : 0};
        ret[3 * i + RELAY_IN] =
            (struct pollfd){.fd = is_blocked ? -1 : p->fds[RELAY_IN], .events = POLLIN};
    }
    ret[RELAY_POLLED - 1] = (struct pollfd){.fd = is_blocked ? stdin_of(s) : -1, .events = POLLOUT};
}

void relay_turn(struct shim *s, const struct pollfd polled[RELAY_POLLED])
{
    struct relay *r = &s->relay;
    bool is_stalled = relay_timeout_ms(r) == 0;
    unsigned first = r->next;
    if (polled[RELAY_POLLED - 1].revents != 0 || stdin_of(s) < 0)
        feed(s, polled[RELAY_POLLED - 1].revents);
    for (unsigned n = 0; n < SHIM_PARTIES_MAX; n++) {
        unsigned i = (first + n) % SHIM_PARTIES_MAX;
        struct party *p = &r->parties[i];
        for (enum relay_stream k = RELAY_OUT; k <= RELAY_ERR; k++) {
            short revents = polled[3 * i + k].revents;
            if (revents == POLLOUT)
                give(r, p, k);
            else if (revents != 0 || (is_stalled && is_behind(r, p, k)))
                shim_close(&p->fds[k]);
        }
        if (polled[3 * i + RELAY_IN].revents != 0 && !has_typed(r)) {
            take(s, p);
            r->next = i + 1;
        }
    }
}

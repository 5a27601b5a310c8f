/* network.c - requests on their way to the network thread and back. See network.h; what the thread
 * does is in bridge.c.
 *
 *     loop:    network_attach() -> [thread: bridge_attach()] -> on_done() -> cb
 *
 * The thread works off all that waits, settles once, and hands the answers back together: twenty
 * containers that start at the same time share one fsync. */
#include "agent/network/network.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "agent/network/bridge/bridge.h"
#include "agent/network/host_watch.h"
#include "agent/network/nftables/nft.h"
#include "agent/network/serial.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"

#define CHECK_MS 30000 /* for what nobody tells, switches of the kernel say */

enum request_kind { ATTACH, DETACH, RECONCILE, CHECK };

/* An attachment as a value of its own: what the thread hands to the loop. */
struct answer {
    char *id;
    struct network_attachment a;
    struct network_port *ports;
};

struct request {
    struct serial_job job;
    enum request_kind kind;
    char *id;
    int netns_fd;
    struct network_port *ports;
    size_t ports_len;
    struct network_live *live; /* with ids and descriptors of its own */
    size_t live_len;

    int rv;
    struct err err;
    struct answer *answers;
    size_t answers_len;

    union {
        network_attach_cb attach;
        network_done_cb done;
        network_reconcile_cb reconcile;
    } cb;
    void *arg;
};

struct network {
    struct serial *thread;
    struct bridge *bridge; /* the thread's alone, once it runs */
    struct host_watch *watch;
    struct timer check;
    bool is_checking, checks_again; /* one is on its way; something has changed meanwhile */
    void (*closed)(void *arg);
    void *closed_arg;
};

static void run(void *arg, struct list *jobs);
static void on_done(void *arg, struct serial_job *job);

static const struct serial_ops thread_ops = {.run = run, .done = on_done};

static void on_check(struct timer *t);
static bool concerns(void *arg, enum host_part part, const char *name);
static void look(void *arg);

static const struct host_watch_ops watch_ops = {.concerns = concerns, .look = look};

int network_open(struct network **ret, struct loop *loop, const struct network_options *options,
                 struct err *e)
{
    struct network *n = xcalloc(1, sizeof(*n));
    int rv = bridge_open(&n->bridge, options, e);
    if (rv == 0)
        rv = host_watch_new(&n->watch, loop, &watch_ops, n, e);
    if (rv < 0) {
        bridge_free(n->bridge);
        free(n);
        return rv;
    }
    n->thread = serial_new(loop, &thread_ops, n);
    timer_init(&n->check, loop, on_check);
    timer_start_beat(&n->check, CHECK_MS);
    *ret = n;
    return 0;
}

static struct request *request_new(enum request_kind kind, const char *id, void *arg)
{
    struct request *r = xcalloc(1, sizeof(*r));
    r->kind = kind;
    r->id = id != NULL ? xstrdup(id) : NULL;
    r->netns_fd = -1;
    r->arg = arg;
    return r;
}

/* Our own copy, for the caller may close theirs; -1 stays -1. */
static int dup_fd(int fd)
{
    return fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

struct in_addr network_gateway(const struct network *n)
{
    return bridge_gateway(n->bridge);
}

unsigned network_prefix(const struct network *n)
{
    return bridge_prefix(n->bridge);
}

void network_attach(struct network *n, const char *container_id, int netns_fd,
                    const struct network_port *ports, size_t ports_len, network_attach_cb cb,
                    void *arg)
{
    struct request *r = request_new(ATTACH, container_id, arg);
    r->cb.attach = cb;
    if (strlen(container_id) > NETWORK_ID_CHARS_MAX || ports_len > NETWORK_PORTS_MAX) {
        r->rv =
            err_set(&r->err, ERR_LIMIT, "container %.12s: more than %d ports, or too long an id",
                    container_id, NETWORK_PORTS_MAX);
        ports_len = 0;
    } else if ((r->netns_fd = dup_fd(netns_fd)) < 0) {
        r->rv = err_errno(&r->err, netns_fd < 0 ? EBADF : errno,
                          "container %.12s: its network namespace", container_id);
    }
    r->ports = xmemdup(ports, ports_len * sizeof(*ports));
    r->ports_len = ports_len;
    serial_submit(n->thread, &r->job);
}

void network_detach(struct network *n, const char *container_id, network_done_cb cb, void *arg)
{
    struct request *r = request_new(DETACH, container_id, arg);
    r->cb.done = cb;
    serial_submit(n->thread, &r->job);
}

void network_reconcile(struct network *n, const struct network_live *live, size_t live_len,
                       network_reconcile_cb cb, void *arg)
{
    struct request *r = request_new(RECONCILE, NULL, arg);
    r->cb.reconcile = cb;
    r->live = xcalloc(live_len + 1, sizeof(*r->live));
    r->live_len = live_len;
    for (size_t i = 0; i < live_len; i++) {
        r->live[i].container_id = xstrdup(live[i].container_id);
        r->live[i].netns_fd = dup_fd(live[i].netns_fd);
    }
    serial_submit(n->thread, &r->job);
}

/* --- what others do -------------------------------------------------------------------------- */

static bool concerns(void *arg, enum host_part part, const char *name)
{
    const struct network *n = arg;
    switch (part) {
    case HOST_LINK_UP:
        return false;
    case HOST_LINK_DOWN: /* also a container's that comes or goes: a look costs little */
        return bridge_has_link(n->bridge, name);
    case HOST_TABLE:
        return strncmp(name, NFT_TABLE, strlen(NFT_TABLE)) == 0;
    case HOST_UPLINK:
        return true;
    }
    return false;
}

static void look(void *arg)
{
    struct network *n = arg;
    timer_start_beat(&n->check, CHECK_MS);
    n->checks_again = n->is_checking;
    if (n->is_checking)
        return;
    n->is_checking = true;
    serial_submit(n->thread, &request_new(CHECK, NULL, n)->job);
}

static void on_checked(struct network *n, const struct err *e)
{
    n->is_checking = false;
    if (e != NULL && e->code == ERR_CANCELED)
        return;
    if (e != NULL)
        log_warn("network: %s -> retrying", e->msg);
    if (n->checks_again)
        look(n);
}

static void on_check(struct timer *t)
{
    look(CONTAINER_OF(t, struct network, check));
}

static void on_thread_closed(void *arg)
{
    struct network *n = arg;
    void (*closed)(void *arg) = n->closed;
    void *closed_arg = n->closed_arg;
    bridge_free(n->bridge);
    free(n);
    closed(closed_arg);
}

void network_close(struct network *n, void (*closed)(void *arg), void *arg)
{
    n->closed = closed;
    n->closed_arg = arg;
    timer_stop(&n->check);
    host_watch_close(n->watch);
    n->checks_again = false; /* a check that is done already will not come as canceled */
    serial_close(n->thread, on_thread_closed, n);
}

/* --- the network thread ---------------------------------------------------------------------- */

static void answer_add(struct request *r, const struct bridge *b, const struct ledger_record *rec)
{
    r->answers = xreallocarray(r->answers, r->answers_len + 1, sizeof(*r->answers));
    struct answer *a = &r->answers[r->answers_len++];
    bridge_describe(b, rec, &a->a);
    a->id = xstrdup(rec->id);
    a->ports = xmemdup(rec->ports, rec->ports_len * sizeof(*rec->ports));
    a->a.ports = a->ports;
}

static void carry_out(struct bridge *b, struct request *r)
{
    const struct ledger_record *rec = NULL;
    switch (r->kind) {
    case ATTACH:
        r->rv = bridge_attach(b, r->id, r->netns_fd, r->ports, r->ports_len, &rec, &r->err);
        if (r->rv == 0)
            answer_add(r, b, rec);
        return;
    case DETACH:
        r->rv = bridge_detach(b, r->id, &r->err);
        return;
    case RECONCILE:
        r->rv = bridge_reconcile(b, r->live, r->live_len, &r->err);
        for (size_t it = 0;
             r->rv == 0 && (rec = map_next(&bridge_records(b)->by_id, &it, NULL, NULL)) != NULL;)
            answer_add(r, b, rec);
        return;
    case CHECK:
        r->rv = bridge_check(b, &r->err);
        return;
    }
}

/* One turn: all that waited, then one end for all. A container whose address is not on disk could
 * meet a stranger with the same one after a restart: so a failure there fails them all. */
static void run(void *arg, struct list *jobs)
{
    struct network *n = arg;
    struct bridge *b = n->bridge;
    LIST_FOR_EACH(r, jobs, struct request, job.link)
        if (r->rv == 0)
            carry_out(b, r);
    struct err e = {0};
    int rv = bridge_settle(b, &e);
    if (rv == 0)
        return;
    LIST_FOR_EACH(r, jobs, struct request, job.link)
        if (r->rv == 0) {
            if (r->kind == ATTACH)
                (void)bridge_detach(b, r->id,
                                    NULL); /* why it could not settle is the error to tell */
            r->rv = rv;
            r->err = e;
        }
}

/* --- back on the loop ------------------------------------------------------------------------ */

static void request_free(struct request *r)
{
    for (size_t i = 0; i < r->answers_len; i++) {
        free(r->answers[i].id);
        free(r->answers[i].ports);
    }
    for (size_t i = 0; i < r->live_len; i++) {
        free((char *)r->live[i].container_id);
        closep(&r->live[i].netns_fd);
    }
    closep(&r->netns_fd);
    free(r->answers);
    free(r->live);
    free(r->ports);
    free(r->id);
    free(r);
}

static void tell(const struct request *r)
{
    const struct err *e = r->rv < 0 ? &r->err : NULL;
    switch (r->kind) {
    case ATTACH:
        r->cb.attach(r->arg, r->rv, r->rv < 0 ? NULL : &r->answers[0].a, e);
        return;
    case DETACH:
        r->cb.done(r->arg, r->rv, e);
        return;
    case RECONCILE:
        for (size_t i = 0; r->rv == 0 && i < r->answers_len; i++)
            r->cb.reconcile(r->arg, r->answers[i].id, &r->answers[i].a, 0, NULL);
        r->cb.reconcile(r->arg, NULL, NULL, r->rv, e);
        return;
    case CHECK:
        on_checked(r->arg, e);
        return;
    }
}

static void on_done(void *arg, struct serial_job *job)
{
    struct request *r = CONTAINER_OF(job, struct request, job);
    (void)arg;
    if (job->canceled && r->rv == 0)
        r->rv = err_set(&r->err, ERR_CANCELED, "the network is closing");
    tell(r);
    request_free(r);
}

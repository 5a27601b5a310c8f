/* firewall.c - see firewall.h. One job at a time is on the thread; those who ask for a refresh
 * meanwhile share the next. */
#include "agent/swarmd/network/firewall/firewall.h"

#include <assert.h>

#include "agent/swarmd/network/firewall/diagnose.h"
#include "agent/swarmd/network/firewall/scan.h"
#include "agent/swarmd/network/serial.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"

#define POLL_MS     1000
#define RESCAN_MS   30000 /* for what no table shows: addresses, a program that was installed */
#define REST_FACTOR 10    /* a scan is followed by a pause so many times as long ... */
#define REST_MS_MAX 5000  /* ... up to this */

struct waiter {
    struct list link;
    void (*done)(void *arg);
    void *arg;
};

/* The thread's while it is submitted. */
struct scan_job {
    struct serial_job job;
    struct cluster_ports ports;
    bool is_forced, has_run;
    int rv;
    struct err error;
    struct findings findings;
};

struct firewall {
    struct loop *loop;
    struct cluster_ports (*cluster_ports)(void *arg);
    void *arg;
    struct scanner *scanner;
    struct serial *thread;
    struct timer poll;
    struct scan_job scan;
    bool is_scanning, is_closing;
    uint64_t started_ms, rescan_ms;
    struct list waiting, served; /* waiters for the next job, and for the current one */
    struct findings findings;
    struct err logged; /* the error of the last scan */
    void (*closed)(void *arg);
    void *closed_arg;
};

static void run(void *arg, struct list *jobs)
{
    struct firewall *f = arg;
    struct scan_job *j = LIST_ENTRY(jobs->next, struct scan_job, job.link);
    j->has_run = j->is_forced || scanner_is_stale(f->scanner, &j->ports);
    if (j->has_run)
        j->rv = scanner_run(f->scanner, &j->ports, &j->findings, &j->error);
}

static void start_scan(struct firewall *f)
{
    assert(!f->is_scanning);
    assert(!f->is_closing);
    timer_stop(&f->poll);
    f->is_scanning = true;
    f->started_ms = loop_now_ms(f->loop);
    list_splice(&f->served, &f->waiting);
    f->scan =
        (struct scan_job){.ports = f->cluster_ports(f->arg),
                          .is_forced = !list_empty(&f->served) || f->started_ms >= f->rescan_ms};
    serial_submit(f->thread, &f->scan.job);
}

static void on_poll(struct timer *t)
{
    start_scan(CONTAINER_OF(t, struct firewall, poll));
}

static bool contains(const struct findings *all, const char *text)
{
    for (size_t i = 0; i < all->n; i++)
        if (strcmp(all->v[i].text, text) == 0)
            return true;
    return false;
}

/* Logs only what is new. */
static void take_result(struct firewall *f, struct scan_job *j)
{
    if (j->rv == 0)
        j->error = (struct err){0};
    else if (strcmp(j->error.msg, f->logged.msg) != 0)
        log_warn("firewall: %s -> will retry", j->error.msg);
    f->logged = j->error;
    for (size_t i = 0; i < j->findings.n; i++)
        if (!contains(&f->findings, j->findings.v[i].text))
            log_warn("%s", j->findings.v[i].text);
    diagnose_clear(&f->findings);
    f->findings = j->findings;
    j->findings.n = 0;
    f->rescan_ms = loop_now_ms(f->loop) + RESCAN_MS;
}

static void notify(struct list *waiters)
{
    LIST_FOR_EACH(w, waiters, struct waiter, link) {
        list_remove(&w->link);
        w->done(w->arg);
        free(w);
    }
}

static void on_scanned(void *arg, struct serial_job *job)
{
    struct firewall *f = arg;
    struct scan_job *j = CONTAINER_OF(job, struct scan_job, job);
    if (j->has_run && j->rv != ERR_CONFLICT && !f->is_closing)
        take_result(f, j);
    diagnose_clear(&j->findings);
    notify(&f->served);
    f->is_scanning = false;
    if (f->is_closing)
        return;
    uint64_t rest_ms = (loop_now_ms(f->loop) - f->started_ms) * REST_FACTOR;
    if (!list_empty(&f->waiting))
        start_scan(f);
    else if (j->has_run && rest_ms > POLL_MS)
        timer_start(&f->poll, rest_ms < REST_MS_MAX ? rest_ms : REST_MS_MAX);
    else
        timer_start_beat(&f->poll, POLL_MS);
}

static const struct serial_ops thread_ops = {.run = run, .done = on_scanned};

int firewall_open(struct firewall **ret, struct loop *loop, const struct firewall_options *options,
                  struct err *e)
{
    struct scanner *scanner = NULL;
    int rv = scanner_open(&scanner, options, e);
    if (rv < 0)
        return rv;
    struct firewall *f = xcalloc(1, sizeof(*f));
    f->loop = loop;
    f->cluster_ports = options->cluster_ports;
    f->arg = options->arg;
    f->scanner = scanner;
    list_init(&f->waiting);
    list_init(&f->served);
    f->thread = serial_new(loop, &thread_ops, f);
    timer_init(&f->poll, loop, on_poll);
    timer_start(&f->poll, 0);
    *ret = f;
    return 0;
}

const struct findings *firewall_findings(const struct firewall *f)
{
    return &f->findings;
}

void firewall_refresh(struct firewall *f, void (*done)(void *arg), void *arg)
{
    struct waiter *w = xcalloc(1, sizeof(*w));
    w->done = done;
    w->arg = arg;
    list_add_tail(&f->waiting, &w->link);
    if (!f->is_scanning)
        start_scan(f);
}

static void on_thread_closed(void *arg)
{
    struct firewall *f = arg;
    void (*closed)(void *arg) = f->closed;
    void *closed_arg = f->closed_arg;
    notify(&f->waiting);
    diagnose_clear(&f->findings);
    scanner_free(f->scanner);
    free(f);
    closed(closed_arg);
}

void firewall_close(struct firewall *f, void (*closed)(void *arg), void *arg)
{
    assert(!f->is_closing);
    f->is_closing = true;
    f->closed = closed;
    f->closed_arg = arg;
    timer_stop(&f->poll);
    scanner_cancel(f->scanner);
    serial_close(f->thread, on_thread_closed, f);
}

/* probes.c - see probes.h. */
#include "agent/swarmd/container/probes.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/swarmd/container/container.h"
#include "common/mem.h"
#include "proto/gate/probe_target.h"

#define TURN_MS 1

struct probe_run {
    struct list link;
    struct runner *runner;
    struct container *container;
    struct probe_wish wish;
    probe_cb *cb;
    void *arg;
    uv_process_t process;
    int pipe; /* holds a whole report, so it is read when the process has ended */
    struct timer deadline;
    struct err failure; /* in place of a report */
};

static void make_printable(char *text)
{
    size_t n = 0;
    for (; text[n] != '\0'; n++)
        if ((unsigned char)text[n] < ' ' || (unsigned char)text[n] > '~')
            text[n] = strchr("\t\r\n", text[n]) != NULL ? ' ' : '?';
    while (n > 0 && text[n - 1] == ' ')
        text[--n] = '\0';
}

static void tell(struct probe_run *p)
{
    struct probe_report report = {0};
    if (p->failure.code == 0 &&
        (read(p->pipe, &report, sizeof(report)) != sizeof(report) || report.outcome > PROBE_BAD))
        err_set(&p->failure, ERR_INTERNAL, "swarm-probe ended without a report");
    if (p->failure.code != 0) {
        report.outcome = PROBE_SILENT;
        snprintf(report.text, sizeof(report.text), "%s", p->failure.msg);
    }
    report.text[sizeof(report.text) - 1] = '\0';
    make_printable(report.text);
    closep(&p->pipe);
    p->cb(p->arg, &report);
    container_unref(p->container);
    runner_work_done(p->runner);
    free(p);
}

static void on_closed(uv_handle_t *h)
{
    tell(h->data);
}

static void on_process_exit(uv_process_t *process, int64_t status, int signo)
{
    struct probe_run *p = process->data;
    (void)status;
    if (signo != 0 && p->failure.code == 0)
        err_set(&p->failure, ERR_INTERNAL, "swarm-probe was killed by signal %d", signo);
    list_remove(&p->link);
    timer_stop(&p->deadline);
    uv_close((uv_handle_t *)process, on_closed);
}

static void on_deadline(struct timer *t)
{
    struct probe_run *p = CONTAINER_OF(t, struct probe_run, deadline);
    err_set(&p->failure, ERR_TIMEOUT, "%s: no answer within %u ms", p->wish.url,
            p->wish.timeout_ms);
    (void)uv_process_kill(&p->process, SIGKILL); /* or it has just ended */
}

static int open_netns(const struct container *c, struct err *e)
{
    if (container_is_dead(c) || !container_is_running(c))
        return err_set(e, ERR_PRECONDITION, "the container is not running");
    return runtime_open_netns(c->runner->runtime, c->id, e);
}

static void spawn(struct probes *all, struct probe_run *p, int netns, int out)
{
    CLEANUP(freep) char *patience = xasprintf("%u", p->wish.patience_ms);
    const char *args[] = {
        all->program, p->wish.url,        p->wish.is_published ? PROBE_PUBLISHED : "any",
        patience,     p->wish.expression, NULL};
    char *no_env[] = {NULL};
    uv_stdio_container_t stdio[] = {[STDOUT_FILENO] = {.flags = UV_INHERIT_FD, .data.fd = out},
                                    [PROBE_NETNS_FD] = {.flags = UV_INHERIT_FD, .data.fd = netns}};
    const uv_process_options_t o = {.exit_cb = on_process_exit,
                                    .file = all->program,
                                    .args = (char **)args,
                                    .env = no_env,
                                    .stdio = stdio,
                                    .stdio_count = ARRAY_SIZE(stdio)};
    int rv = uv_spawn(loop_uv(p->runner->loop), &p->process, &o);
    p->process.data = p;
    if (rv < 0) {
        err_set(&p->failure, ERR_IO, "start %s: %s", all->program, uv_strerror(rv));
        uv_close((uv_handle_t *)&p->process, on_closed);
        return;
    }
    list_add_tail(&all->running, &p->link);
    timer_start(&p->deadline, p->wish.timeout_ms);
}

static void on_turn(struct timer *t)
{
    struct probes *all = CONTAINER_OF(t, struct probes, turn);
    struct probe_run *p = LIST_ENTRY(all->waiting.next, struct probe_run, link);
    int ends[2];
    list_remove(&p->link);
    if (!list_empty(&all->waiting))
        timer_start(&all->turn, TURN_MS);
    int netns = open_netns(p->container, &p->failure);
    if (netns >= 0 && pipe2(ends, O_CLOEXEC | O_NONBLOCK) == 0) {
        p->pipe = ends[0];
        spawn(all, p, netns, ends[1]);
        close(ends[1]);
    } else {
        if (netns >= 0)
            err_errno(&p->failure, errno, "a pipe for swarm-probe");
        tell(p);
    }
    closep(&netns);
}

void probes_init(struct probes *p, struct loop *loop, const char *program)
{
    p->program = xstrdup(program != NULL ? program : "swarm-probe");
    list_init(&p->waiting);
    list_init(&p->running);
    timer_init(&p->turn, loop, on_turn);
}

void probes_start(struct container *c, const struct probe_wish *wish, probe_cb *cb, void *arg)
{
    struct runner *r = c->runner;
    struct probe_run *p = xmalloc(sizeof(*p));
    *p = (struct probe_run){.runner = r,
                            .container = container_ref(c),
                            .wish = *wish,
                            .cb = cb,
                            .arg = arg,
                            .pipe = -1};
    timer_init(&p->deadline, r->loop, on_deadline);
    r->n_working++;
    if (list_empty(&r->probes.waiting))
        timer_start(&r->probes.turn, TURN_MS);
    list_add_tail(&r->probes.waiting, &p->link);
}

void probes_stop(struct probes *all)
{
    LIST_FOR_EACH(p, &all->running, struct probe_run, link) /* who waits finds its container dead */
        (void)uv_process_kill(&p->process, SIGKILL);
}

void probes_done(struct probes *p)
{
    free(p->program);
}

/* listen_wait.c - see listen_wait.h. */
#include "agent/swarmd/executor/listen_wait.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "common/list.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/work.h"

#define POLL_MS           500U
#define ATTACHED_WAIT_MS  15000U /* it may be only a client on its networks */
#define PUBLISHED_WAIT_MS 60000U /* it has a published port or a route */
#define STATE_LISTEN      "0A"

struct listen_wait {
    struct timer timer;
    uint64_t end_ms;
    void (*ended)(void *arg); /* NULL: it was freed during a reading */
    void *arg;
    pid_t pid;
    bool is_reading, listens;
};

/* `hex` is one or four 32-bit words, each printed in the host's byte order. */
static bool is_loopback(const char *hex)
{
    struct in6_addr a = {0};
    const size_t n = strlen(hex) / 8;
    for (size_t i = 0; i < n; i++) {
        CLEANUP(freep) char *word = xstrndup(hex + 8 * i, 8);
        a.s6_addr32[4 - n + i] = (uint32_t)strtoul(word, NULL, 16);
    }
    return n == 1 || IN6_IS_ADDR_V4MAPPED(&a) ? a.s6_addr[12] == IN_LOOPBACKNET
                                              : IN6_IS_ADDR_LOOPBACK(&a);
}

static bool has_listener(pid_t pid, const char *table)
{
    CLEANUP(freep) char *path = xasprintf("/proc/%d/net/%s", (int)pid, table);
    FILE *f = fopen(path, "re");
    char line[512], address[33], state[3];
    bool found = false;
    if (f == NULL)
        return false;
    while (!found && fgets(line, sizeof(line), f) != NULL) {
        if (sscanf(line, "%*s %32[0-9A-F]:%*s %*s %2s", address, state) != 2)
            continue;
        if (strcmp(state, STATE_LISTEN) != 0)
            break; /* the kernel lists listeners first */
        found = !is_loopback(address);
    }
    (void)fclose(f); /* it was only read */
    return found;
}

static void read_tables(void *arg)
{
    struct listen_wait *w = arg;
    w->listens = has_listener(w->pid, "tcp") || has_listener(w->pid, "tcp6");
}

static void on_read(void *arg)
{
    struct listen_wait *w = arg;
    w->is_reading = false;
    if (w->ended == NULL)
        free(w);
    else if (w->listens || loop_now_ms(w->timer.loop) >= w->end_ms)
        w->ended(w->arg);
    else
        timer_start(&w->timer, POLL_MS);
}

static void on_timer(struct timer *t)
{
    struct listen_wait *w = CONTAINER_OF(t, struct listen_wait, timer);
    w->is_reading = true;
    work_start(t->loop, WORK_LIMITED, read_tables, on_read, w);
}

static uint64_t wait_ms_max(const TaskSpec *spec)
{
    for (size_t i = 0; i < spec->n_networks; i++)
        if (spec->networks[i]->implied)
            return PUBLISHED_WAIT_MS;
    return spec->n_networks > 0 ? ATTACHED_WAIT_MS : 0;
}

struct listen_wait *listen_wait_new(struct loop *loop, const TaskSpec *spec, pid_t pid,
                                    void (*ended)(void *arg), void *arg)
{
    struct listen_wait *w = xmalloc(sizeof(*w));
    *w = (struct listen_wait){
        .end_ms = loop_now_ms(loop) + wait_ms_max(spec), .ended = ended, .arg = arg, .pid = pid};
    timer_init(&w->timer, loop, on_timer);
    timer_start(&w->timer, 0);
    return w;
}

void listen_wait_free(struct listen_wait *w)
{
    if (w == NULL)
        return;
    timer_stop(&w->timer);
    w->ended = NULL;
    if (!w->is_reading)
        free(w);
}

/* agents_bench.c - a fleet of nodes without containers, for the rows `agents` and `names`.
 *
 *     agents_bench MANAGER:PORT TOKEN COUNT DIR
 *
 * Each node joins with a key of its own and holds a session with the leader: agent/node/join.h and
 * agent/session/session.h, as swarmd uses them. It takes its assignments and, instead of running
 * anything, reports each task RUNNING (or ended, when it should end). Of networks it acknowledges
 * what it is told. DIR gets a directory per node and belongs on a tmpfs.
 *
 * It is driven by lines on stdin, and answers each with one line of JSON:
 *
 *     stat      how things stand
 *     hold      from now on nothing is reported; what comes is only taken in
 *     report    what was held is reported, all at once; from now on at once
 *     drop      every line is cut at once, and the leader sought anew by all
 *     start MS  from now on a task takes so long from being told to run to running
 *     time      from now on is measured how long after a task runs every node knows that it serves:
 *               `known_ms`, for each task on a network that all of them have */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "agent/node/join.h"
#include "agent/session/session.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/map.h"
#include "common/mem.h"
#include "proto/node.pb-c.h"

#define JOINING_MAX     8
#define UPDATES_MAX     1000 /* in one report */
#define CALL_TIMEOUT_MS 10000
#define RETRY_MS        200
#define AGENT_MEMORY    (INT64_C(1) << 40)
#define AGENT_NANO_CPUS (INT64_C(1000000) * 1000000000)
#define COMMAND_BYTES   64

struct fleet {
    struct loop *loop;
    uv_loop_t uv;
    uv_pipe_t in;
    char command[COMMAND_BYTES];
    size_t command_len;
    const char *manager, *token, *dir;
    struct agent *agents;
    size_t count, next_join, joining;
    bool hold;
    bool times;
    uint64_t start_ms;
    struct map spreading; /* task id -> struct spread */
    double *known_ms;
    size_t n_known;
};

/* The news that a task serves, on its way to all nodes. */
struct spread {
    uint64_t since_ns;
    size_t n;   /* nodes that have it, */
    bool has[]; /* by their numbers */
};

/* What the swarm has been told of a task lives in the value of the map. */
enum known { KNOWN_NEW = 1, KNOWN_UNDER_WAY, KNOWN_TOLD, KNOWN_STARTING };

struct agent_task {
    struct id id;
    TaskState is; /* what we say of it */
    enum known known;
    uint64_t runs_at_ms; /* if KNOWN_STARTING */
};

struct agent {
    struct fleet *fleet;
    size_t nth;
    struct join *join;
    struct session *session;
    struct map tasks; /* id -> struct agent_task */
    size_t untold, told;
    uint64_t sequence;
    bool whole; /* a full set came since the session began */
    bool reporting;
    struct timer report_timer, start_timer;
    char hostname[32];
    NodeDescription description;
    Platform platform;
    Resources resources;
};

static void join_some(struct fleet *f);

/* ---------------------------------------------------------------- statuses */

static void on_report_timer(struct timer *t);

static void report_soon(struct agent *a, uint64_t ms)
{
    if (!a->fleet->hold && !a->reporting && a->untold > 0 && !timer_running(&a->report_timer))
        timer_start(&a->report_timer, ms);
}

/* What was under way is told, or must be said again. */
static void on_reported(void *arg, int rv, const uint8_t *p, size_t n, const struct err *e)
{
    struct agent *a = arg;
    (void)p, (void)n, (void)e;
    size_t it = 0;
    a->reporting = false;
    for (struct agent_task *t; (t = map_next(&a->tasks, &it, NULL, NULL)) != NULL;) {
        if (t->known != KNOWN_UNDER_WAY)
            continue;
        t->known = rv == 0 ? KNOWN_TOLD : KNOWN_NEW;
        if (rv == 0)
            a->told++;
        else
            a->untold++;
    }
    report_soon(a, rv == 0 ? 0 : RETRY_MS);
}

static void time_spread(struct fleet *f, struct id task)
{
    if (map_get(&f->spreading, task.b, ID_BYTES) != NULL)
        return; /* said again: the answer was lost */
    struct spread *s = xcalloc(1, sizeof(*s) + f->count * sizeof(s->has[0]));
    s->since_ns = uv_hrtime();
    map_set(&f->spreading, task.b, ID_BYTES, s);
}

static void report(struct agent *a)
{
    StatusReport r = STATUS_REPORT__INIT;
    size_t it = 0, max = a->untold < UPDATES_MAX ? a->untold : UPDATES_MAX;
    StatusUpdate *updates = xcalloc(max, sizeof(*updates));
    TaskStatus *statuses = xcalloc(max, sizeof(*statuses));
    CLEANUP(freep) StatusUpdate **list = xcalloc(max, sizeof(*list));
    for (struct agent_task *t; r.n_updates < max && (t = map_next(&a->tasks, &it, NULL, NULL));) {
        if (t->known != KNOWN_NEW)
            continue;
        size_t i = r.n_updates++;
        task_status__init(&statuses[i]);
        statuses[i].state = t->is;
        statuses[i].at_ns = loop_wall_ns(a->fleet->loop);
        statuses[i].message = (char *)"started";
        status_update__init(&updates[i]);
        updates[i].task_id = (ProtobufCBinaryData){ID_BYTES, t->id.b};
        updates[i].status = &statuses[i];
        list[i] = &updates[i];
        t->known = KNOWN_UNDER_WAY;
        a->untold--;
        if (a->fleet->times && t->is == TASK_STATE__RUNNING)
            time_spread(a->fleet, t->id);
    }
    r.updates = list;
    size_t n = status_report__get_packed_size(&r);
    CLEANUP(freep) uint8_t *p = xmalloc(n + 1);
    status_report__pack(&r, p);
    a->reporting = true;
    session_call(a->session, METHOD__STATUSES, p, n, CALL_TIMEOUT_MS, on_reported, a);
    free(updates);
    free(statuses);
}

static void on_report_timer(struct timer *t)
{
    struct agent *a = CONTAINER_OF(t, struct agent, report_timer);
    if (!session_is_attached(a->session))
        return; /* on_attached() comes back to it */
    if (a->untold > 0 && !a->reporting)
        report(a);
}

/* ---------------------------------------------------------------- assignments */

static void forget(struct agent *a, struct agent_task *t)
{
    a->untold -= t->known == KNOWN_NEW;
    a->told -= t->known == KNOWN_TOLD;
    map_del(&a->tasks, t->id.b, ID_BYTES);
    free(t);
}

static void on_start_timer(struct timer *timer)
{
    struct agent *a = CONTAINER_OF(timer, struct agent, start_timer);
    uint64_t now_ms = loop_now_ms(a->fleet->loop), next_ms = UINT64_MAX;
    size_t it = 0;
    for (struct agent_task *t; (t = map_next(&a->tasks, &it, NULL, NULL)) != NULL;) {
        if (t->known == KNOWN_STARTING && t->runs_at_ms <= now_ms) {
            t->known = KNOWN_NEW;
            a->untold++;
        } else if (t->known == KNOWN_STARTING && t->runs_at_ms < next_ms) {
            next_ms = t->runs_at_ms;
        }
    }
    if (next_ms != UINT64_MAX)
        timer_start(timer, next_ms - now_ms);
    report_soon(a, 0);
}

/* A task is ready at once, runs after the fleet's start_ms, and ends at once. */
static void take(struct agent *a, const AssignedTask *x)
{
    struct id id;
    if (!id_from_bytes(x->id.data, x->id.len, &id))
        return;
    TaskState is = x->desired <= TASK_STATE__RUNNING ? x->desired : TASK_STATE__SHUTDOWN;
    struct agent_task *t = map_get(&a->tasks, id.b, ID_BYTES);
    if (t != NULL && t->is == is)
        return;
    if (t != NULL)
        forget(a, t);
    t = xcalloc(1, sizeof(*t));
    *t = (struct agent_task){.id = id, .is = is, .known = KNOWN_NEW};
    map_set(&a->tasks, id.b, ID_BYTES, t);
    if (is != TASK_STATE__RUNNING || a->fleet->start_ms == 0) {
        a->untold++;
        return;
    }
    t->known = KNOWN_STARTING;
    t->runs_at_ms = loop_now_ms(a->fleet->loop) + a->fleet->start_ms;
    if (!timer_running(&a->start_timer))
        timer_start(&a->start_timer, a->fleet->start_ms);
}

static int on_assignments(void *arg, const Assignments *m, struct err *e)
{
    struct agent *a = arg;
    if (!m->full && m->base_sequence != a->sequence)
        return err_set(e, ERR_CONFLICT, "a difference from another set than ours");
    if (m->full)
        a->whole = true;
    for (size_t i = 0; i < m->n_tasks; i++)
        take(a, m->tasks[i]);
    for (size_t i = 0; i < m->n_removed; i++) {
        struct agent_task *t =
            m->removed[i].len == ID_BYTES ? map_get(&a->tasks, m->removed[i].data, ID_BYTES) : NULL;
        if (t != NULL)
            forget(a, t);
    }
    a->sequence = m->sequence;
    report_soon(a, 1);
    return 0;
}

/* ---------------------------------------------------------------- networks */

static void note_serving(const struct agent *a, const TaskRow *t)
{
    struct fleet *f = a->fleet;
    struct spread *s = map_get(&f->spreading, t->id.data, t->id.len);
    if (!t->serving || s == NULL || s->has[a->nth])
        return;
    s->has[a->nth] = true;
    if (++s->n < f->count)
        return;
    f->known_ms = xreallocarray(f->known_ms, f->n_known + 1, sizeof(*f->known_ms));
    f->known_ms[f->n_known++] = (double)(uv_hrtime() - s->since_ns) / 1e6;
    free(map_del(&f->spreading, t->id.data, t->id.len));
}

static int on_endpoints(void *arg, const Endpoints *m, struct err *e)
{
    struct agent *a = arg;
    (void)e;
    for (size_t i = 0; i < m->n_tasks; i++)
        note_serving(a, m->tasks[i]);
    if (m->more || m->gone)
        return 0;
    EndpointsSet s = ENDPOINTS_SET__INIT;
    s.network_id = m->network_id;
    s.version = m->version;
    s.checksum = m->checksum;
    uint8_t p[64]; /* an id and two numbers */
    assert(endpoints_set__get_packed_size(&s) <= sizeof(p));
    (void)session_note(a->session, METHOD__ENDPOINTS_SET, p, endpoints_set__pack(&s, p));
    return 0;
}

/* ---------------------------------------------------------------- sessions */

static const NodeDescription *describe(void *arg)
{
    struct agent *a = arg;
    return &a->description;
}

static void on_attached(void *arg, const SessionReply *reply)
{
    (void)reply;
    report_soon(arg, 1);
}

static void on_detached(void *arg)
{
    struct agent *a = arg;
    a->whole = false;
}

static const struct session_ops session_ops = {.describe = describe,
                                               .on_assignments = on_assignments,
                                               .on_attached = on_attached,
                                               .on_detached = on_detached,
                                               .on_endpoints = on_endpoints};

static void drop(struct fleet *f)
{
    for (size_t i = 0; i < f->count; i++) {
        struct agent *a = &f->agents[i];
        if (a->session == NULL)
            continue;
        a->whole = false;
        session_stop(a->session, false);
        session_start(a->session);
    }
}

/* ---------------------------------------------------------------- joining */

static void die(const char *what, const struct err *e)
{
    fprintf(stderr, "agents_bench: %s: %s\n", what, e->msg);
    exit(EXIT_FAILURE);
}

static void on_join_closed(void *arg)
{
    struct fleet *f = arg;
    f->joining--;
    join_some(f);
}

static void on_joined(void *arg, int rv, struct identity *id, const struct err *e)
{
    struct agent *a = arg;
    struct err why = {0};
    if (rv < 0)
        die("join", e);
    CLEANUP(freep) char *dir = xasprintf("%s/%zu", a->fleet->dir, a->nth);
    if (mkdir(dir, 0700) < 0 && errno != EEXIST) {
        err_errno(&why, errno, "make %s", dir);
        die("directory", &why);
    }
    a->session = session_new(a->fleet->loop, dir, &session_ops, a);
    if (session_set_certificate(a->session, id->certificate_pem, id->key_pem, id->root_pem, &why) <
        0)
        die("certificate", &why);
    for (size_t i = 0; i < id->n_managers; i++) {
        struct id manager = {0};
        (void)id_from_bytes(id->managers[i]->node_id.data, id->managers[i]->node_id.len, &manager);
        session_add_manager(a->session, manager, id->managers[i]->addr);
    }
    session_start(a->session);
    join_close(STEAL(a->join), on_join_closed, a->fleet);
}

static void join_one(struct agent *a)
{
    const char *const addrs[] = {a->fleet->manager, NULL};
    const struct join_options opt = {.remote_addrs = addrs,
                                     .token = a->fleet->token,
                                     .advertise_addr = "",
                                     .availability = NODE_SPEC__AVAILABILITY__ACTIVE,
                                     .description = &a->description};
    struct err e = {0};
    if (join_new(&a->join, a->fleet->loop, &opt, on_joined, a, &e) < 0)
        die("join", &e);
}

static void join_some(struct fleet *f)
{
    while (f->joining < JOINING_MAX && f->next_join < f->count) {
        f->joining++;
        join_one(&f->agents[f->next_join++]);
    }
}

static void agent_init(struct agent *a, struct fleet *f, size_t nth)
{
    a->fleet = f;
    a->nth = nth;
    map_init(&a->tasks, 0);
    timer_init(&a->report_timer, f->loop, on_report_timer);
    timer_init(&a->start_timer, f->loop, on_start_timer);
    snprintf(a->hostname, sizeof(a->hostname), "fleet-%zu", nth);
    platform__init(&a->platform);
    a->platform.os = (char *)"linux";
    a->platform.architecture = (char *)"x86_64";
    resources__init(&a->resources);
    a->resources.memory_bytes = AGENT_MEMORY;
    a->resources.nano_cpus = AGENT_NANO_CPUS;
    node_description__init(&a->description);
    a->description.hostname = a->hostname;
    a->description.platform = &a->platform;
    a->description.resources = &a->resources;
}

/* ---------------------------------------------------------------- commands */

static void tell(const struct fleet *f)
{
    size_t joined = 0, attached = 0, whole = 0, tasks = 0, told = 0;
    for (size_t i = 0; i < f->count; i++) {
        const struct agent *a = &f->agents[i];
        joined += a->session != NULL;
        attached += a->session != NULL && session_is_attached(a->session);
        whole += a->whole;
        tasks += a->tasks.len;
        told += a->told;
    }
    printf("{\"joined\": %zu, \"attached\": %zu, \"whole\": %zu, \"tasks\": %zu, \"told\": %zu, "
           "\"known\": %zu, \"known_ms\": [",
           joined, attached, whole, tasks, told, f->n_known);
    for (size_t i = 0; i < f->n_known; i++)
        printf("%s%.2f", i > 0 ? ", " : "", f->known_ms[i]);
    printf("]}\n");
    fflush(stdout);
}

static void on_command(struct fleet *f, const char *word)
{
    if (strcmp(word, "drop") == 0)
        drop(f);
    if (strncmp(word, "start ", 6) == 0)
        f->start_ms = strtoull(word + 6, NULL, 10);
    f->times = f->times || strcmp(word, "time") == 0;
    f->hold = strcmp(word, "hold") == 0 || (f->hold && strcmp(word, "report") != 0);
    if (strcmp(word, "report") == 0)
        for (size_t i = 0; i < f->count; i++)
            report_soon(&f->agents[i], 0);
    tell(f);
}

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *buf)
{
    static char byte; /* read one by one: a line ends a command */
    (void)h, (void)suggested;
    *buf = (uv_buf_t){.base = &byte, .len = 1};
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
    struct fleet *f = s->data;
    if (n < 0)
        exit(EXIT_SUCCESS); /* whoever drives us has gone */
    if (n == 0 || f->command_len + 1 >= sizeof(f->command))
        return;
    f->command[f->command_len++] = buf->base[0];
    if (buf->base[0] != '\n')
        return;
    f->command[f->command_len - 1] = '\0';
    f->command_len = 0;
    on_command(f, f->command);
}

int main(int argc, char **argv)
{
    struct fleet f = {0};
    if (argc != 5) {
        fprintf(stderr, "usage: agents_bench MANAGER:PORT TOKEN COUNT DIR\n");
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    log_set_level(LOG_ERROR);
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files); /* too few show as failed connections */
    }
    uv_loop_init(&f.uv);
    f.loop = loop_uv_new(&f.uv);
    f.manager = argv[1];
    f.token = argv[2];
    f.count = strtoul(argv[3], NULL, 10);
    f.dir = argv[4];
    f.agents = xcalloc(f.count, sizeof(*f.agents));
    map_init(&f.spreading, 0);
    for (size_t i = 0; i < f.count; i++)
        agent_init(&f.agents[i], &f, i);
    uv_pipe_init(&f.uv, &f.in, 0);
    f.in.data = &f;
    if (uv_pipe_open(&f.in, STDIN_FILENO) != 0 ||
        uv_read_start((uv_stream_t *)&f.in, on_alloc, on_read) != 0) {
        fprintf(stderr, "agents_bench: stdin must be a pipe\n");
        return 1;
    }
    join_some(&f);
    uv_run(&f.uv, UV_RUN_DEFAULT); /* until stdin ends */
    return 0;
}

/* host_check.c - see host_check.h. */
#include "agent/swarmd/node/health/wiring/host_check.h"

#include <unistd.h>

#include "agent/sandbox/helper_program.h"
#include "agent/swarmd/containers/plugins/managed.h"
#include "agent/swarmd/containers/runtime/runtime.h"
#include "agent/swarmd/containers/trust/trust.h"
#include "agent/swarmd/network/peer_probe.h"
#include "agent/swarmd/network/ports/listeners.h"
#include "agent/swarmd/node/health/host_findings.h"
#include "agent/swarmd/node/health/host_security.h"
#include "agent/swarmd/node/health/oom_kills.h"
#include "agent/swarmd/node/health/peer_check.h"
#include "agent/swarmd/node/health/volume_findings.h"
#include "agent/swarmd/node/health/wiring/library_update.h"
#include "agent/swarmd/node/options/options_reload.h"
#include "agent/swarmd/node/parts/agent_internal.h"
#include "agent/swarmd/node/selftest/full_test_process.h"
#include "agent/swarmd/storage/volumes/transfer/transfers.h"
#include "common/crypto/x509.h"
#include "common/json.h"
#include "common/linux/crash_record.h"
#include "common/log.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/work.h"
#include "model/node/host_finding.h"
#include "proto/message.h"

#define PORT_OPEN_MS (2 * PEER_PROBE_MS) /* a peer may begin later than this node */
#define WAITERS_MAX  16
#define BUSY_MS      (UINT64_C(6) * 3600000) /* so long a restart waits for work to end */

/* So long a check waits for the self-test. Then it reports that the test still runs. */
#define SELF_TEST_WAIT_MS        30000
#define SELF_TEST_LEADER_WAIT_MS 2500  /* half of the deadline in node_calls.def */
#define SELF_TEST_RETRY_MS       60000 /* after a failure, so that its incident ends by itself */

struct host_check {
    struct agent *agent;
    struct validity certificate, root;
    struct host_inspection inspection; /* the thread's, while it runs */
    struct {
        host_check_cb *cb;
        void *arg;
    } waiters[WAITERS_MAX];
    size_t n_waiters;     /* not 0: a check is running */
    bool is_answering;    /* the leader */
    uint64_t last_number; /* of the leader's requests that somebody waits for */
    size_t n_security_checks;
    struct leader_request *periodic; /* the one that is being answered, or NULL */
    struct host_inspection periodic_inspection;
    HostChecked *of_volumes, *periodic_of_volumes; /* read with each of the two inspections */
    json_t *binds, *periodic_binds;                /* listed before each of them */
    struct oom_kills oom_kills;
    struct full_test_process self_test;
    struct timer self_test_wait; /* runs while a check waits for it */
    bool is_inspecting;
    struct err of_programs[HELPER_KINDS];          /* read with `inspection` */
    struct library_update update, periodic_update; /* read with each of the two inspections */
    uint64_t outdated_since_ms;                    /* 0: no library is replaced */
    struct err restart_failure;
    void (*restart)(void *arg);
    void *restart_arg;
    struct defer finish_close;
    void (*closed)(void *arg);
    void *closed_arg;
};

static void add_writable_binds(void *binds, const struct container_view *v)
{
    for (size_t i = 0; i < v->n_mounts; i++)
        if (v->mounts[i]->type == MOUNT__TYPE__BIND && !v->mounts[i]->read_only)
            json_object_set_new(binds, v->mounts[i]->source, json_string(v->mounts[i]->source));
}

static void check_volumes(const struct agent *g, json_t *take_binds, HostChecked **found)
{
    message_freep(found);
    *found =
        volume_findings(g->volumes, take_binds, g->options->data_root, g->options->disk_limits);
    json_decref(take_binds);
}

static void inspection(void *arg)
{
    struct host_check *c = arg;
    host_inspection_read(&c->inspection);
    check_volumes(c->agent, STEAL(c->binds), &c->of_volumes);
    library_update_read(&c->update);
    for (enum helper_kind kind = 0; kind < HELPER_KINDS; kind++)
        c->of_programs[kind].code =
            helper_program_find(kind, &(struct helper_program){0}, &c->of_programs[kind]);
}

/* A program that is not installed is reported by the feature that needs it. */
static void add_programs(const struct host_check *c, HostChecked *all)
{
    for (const struct err *e = c->of_programs; e < c->of_programs + HELPER_KINDS; e++)
        if (e->code == ERR_INVALID)
            host_finding_add(&all->findings, &all->n_findings, "programs",
                             HOST_FINDING__LEVEL__WARNING, e->msg, "");
}

/* A restart would apply an edit of daemon.json while nobody watches. */
static void check_edits(const struct host_check *c, struct library_update *u)
{
    CLEANUP(options_done) struct options fresh = {0};
    CLEANUP(buf_done) struct buf keys = {0};
    struct err e = {0}; /* set also if there is no file, which is no failure */
    if (options_parse(&fresh, (int)strv_len(u->argv), u->argv, &e) < 0)
        u->obstacle = e;
    else
        options_compare(c->agent->options, &fresh, &keys, &keys);
    if (keys.len > 0)
        err_set(&u->obstacle, ERR_PRECONDITION, "%s has changes that are not applied yet (%s)",
                fresh.config_file, buf_str(&keys));
}

/* A restart that cannot happen is an error, so that it raises an alert. */
static void add_library(const struct host_check *c, struct library_update *u, HostChecked *all)
{
    if (u->library.s[0] == '\0')
        return;
    if (u->obstacle.code == 0)
        check_edits(c, u);
    const struct err *obstacle = u->obstacle.code < 0 ? &u->obstacle : &c->restart_failure;
    CLEANUP(freep)
    char *message =
        xasprintf("the library %s was updated, but the old one is still in use; %s%s", u->library.s,
                  obstacle->code < 0 ? "swarmd cannot restart itself: "
                                     : "the nodes of a healthy swarm restart their daemons in turn",
                  obstacle->code < 0 ? obstacle->msg : "");
    host_finding_add(
        &all->findings, &all->n_findings, "libraries",
        obstacle->code < 0 ? HOST_FINDING__LEVEL__ERROR : HOST_FINDING__LEVEL__WARNING, message,
        "swarmd --validate && systemctl restart swarmd (with autolock, then: swarm unlock)");
}

static void add_restarts(const struct agent *g, HostChecked *all)
{
    static const char *const daemons[] = {"swarmd", "swarm-manager", "haproxy"};
    for (size_t i = 0; i < ARRAY_SIZE(daemons); i++) {
        CLEANUP(freep)
        char *crash = crash_record_recent(g->options->exec_root, daemons[i], loop_wall_ns(g->loop));
        if (crash == NULL)
            continue;
        host_finding_add(&all->findings, &all->n_findings, "restarts", HOST_FINDING__LEVEL__WARNING,
                         crash, "on that node: journalctl -u swarmd --since -1h");
        field_set(&all->findings[all->n_findings - 1]->subject, daemons[i]);
    }
}

static uint64_t self_test_age_ms(const struct host_check *c)
{
    return loop_now_ms(c->agent->loop) - c->self_test.started_ms;
}

static HostChecked *judge(struct host_check *c, const struct host_inspection *inspection,
                          const HostChecked *of_volumes)
{
    const struct agent *g = c->agent;
    CLEANUP(freep) char *plugin_warning = g->plugins != NULL ? managed_warning(g->plugins) : NULL;
    struct host_state h = {.inspection = *inspection,
                           .kernel = g->host.facts.kernel,
                           .has_wireguard = g->description.has_wireguard,
                           .host_ids_reason = runtime_host_ids_reason(g->runtime),
                           .firewall = firewall_findings(g->firewall),
                           .ports = listeners_now(g->listeners),
                           .data_root = g->options->data_root,
                           .disk = g->disk,
                           .plugin_warning = plugin_warning,
                           .has_session = session_is_attached(g->session),
                           .is_outdated = session_is_outdated(g->session),
                           .is_only_node = g->is_only_node,
                           .certificate = c->certificate,
                           .root = c->root,
                           .now_ns = loop_wall_ns(g->loop)};
    if (c->self_test.has_verdict &&
        (c->self_test.verdict.code < 0 || !child_is_running(&c->self_test.child)))
        h.self_test = &c->self_test.verdict;
    h.is_self_test_overdue =
        child_is_running(&c->self_test.child) && self_test_age_ms(c) >= SELF_TEST_WAIT_MS;
    node_info(g->node, &h.node);
    if (h.node.error[0] == '\0')
        h.node.error = session_refusal(g->session);
    HostChecked *all = host_findings(&h);
    all->findings = xreallocarray((void *)all->findings, all->n_findings + of_volumes->n_findings,
                                  sizeof(HostFinding *));
    for (size_t i = 0; i < of_volumes->n_findings; i++)
        all->findings[all->n_findings++] = message_copy(&of_volumes->findings[i]->base);
    add_restarts(g, all);
    if (g->api_fault.code < 0)
        host_finding_add(&all->findings, &all->n_findings, "api", HOST_FINDING__LEVEL__ERROR,
                         g->api_fault.msg, "see `swarm api status`");
    oom_kills_check(&c->oom_kills, g->runner, g->options->exec_root, loop_now_ms(g->loop), all);
    return all;
}

static void add_running_self_test(const struct host_check *c, HostChecked *all)
{
    if (!child_is_running(&c->self_test.child) || self_test_age_ms(c) >= SELF_TEST_WAIT_MS)
        return;
    host_finding_add(&all->findings, &all->n_findings, HOST_CHECK_SELF_TEST,
                     HOST_FINDING__LEVEL__WARNING, "it is still running",
                     "on that node: swarm doctor --local");
    field_set(&all->findings[all->n_findings - 1]->subject, HOST_SUBJECT_RUNNING);
}

static void close_if_idle(struct host_check *c)
{
    if (c->closed != NULL && c->n_waiters == 0 && !c->is_answering && c->n_security_checks == 0 &&
        c->periodic == NULL)
        defer_call(&c->finish_close);
}

static void on_scanned(void *arg)
{
    struct host_check *c = arg;
    HostChecked *result = c->closed == NULL ? judge(c, &c->inspection, c->of_volumes) : NULL;
    if (result != NULL) {
        add_running_self_test(c, result);
        add_programs(c, result);
        add_library(c, &c->update, result);
    }
    while (c->n_waiters > 0) {
        c->n_waiters--;
        c->waiters[c->n_waiters].cb(c->waiters[c->n_waiters].arg, result);
    }
    host_checked__free_unpacked(result, NULL);
    close_if_idle(c);
}

static void scan_when_ready(struct host_check *c)
{
    if (c->is_inspecting || timer_running(&c->self_test_wait))
        return;
    if (c->closed != NULL)
        on_scanned(c);
    else
        firewall_refresh(c->agent->firewall, on_scanned, c);
}

static void on_inspected(void *arg)
{
    struct host_check *c = arg;
    c->is_inspecting = false;
    scan_when_ready(c);
}

static void on_self_test_wait_over(struct timer *t)
{
    scan_when_ready(CONTAINER_OF(t, struct host_check, self_test_wait));
}

static void end_self_test_wait(struct host_check *c, uint64_t in_ms)
{
    if (timer_running(&c->self_test_wait))
        timer_start(&c->self_test_wait, in_ms);
}

static void on_self_test_ended(struct full_test_process *p)
{
    end_self_test_wait(CONTAINER_OF(p, struct host_check, self_test), 0);
}

static void begin_check(const struct agent *g, host_check_cb *cb, void *cb_arg)
{
    struct host_check *c = g->host_check;
    if (c == NULL || c->n_waiters == WAITERS_MAX) {
        cb(cb_arg, NULL);
        return;
    }
    c->waiters[c->n_waiters].cb = cb;
    c->waiters[c->n_waiters].arg = cb_arg;
    if (c->n_waiters++ > 0)
        return;
    c->update.manager = node_manager_pid(g->node);
    if (child_is_running(&c->self_test.child))
        timer_start(&c->self_test_wait, SELF_TEST_WAIT_MS);
    c->is_inspecting = true;
    c->binds = json_object();
    containers_each(g->runner, add_writable_binds, c->binds);
    work_start(g->loop, WORK_THREAD, inspection, on_inspected, c);
}

void agent_check_host(void *agent, host_check_cb *cb, void *cb_arg)
{
    const struct agent *g = agent;
    if (g->host_check != NULL && g->host_check->n_waiters == 0)
        full_test_process_start(&g->host_check->self_test, g->loop, g->options);
    begin_check(g, cb, cb_arg);
}

bool host_check_is_running(const struct host_check *c)
{
    return c->n_waiters > 0;
}

/* ---- security ---- */

struct security_check {
    struct host_check *check;
    struct benchmark_subject host;
    struct security_state state;
    struct security_paths paths;
    uint64_t number;      /* of the leader's request */
    host_security_cb *cb; /* NULL: the leader has asked */
    void *arg;
};

static void check_files(void *arg)
{
    const struct security_check *s = arg;
    host_security_check_files(&s->host, &s->paths);
}

static void check_container(void *arg, const struct container_view *v)
{
    const struct security_check *s = arg;
    host_security_check_container(&s->host, &s->state, v, s->cb != NULL);
}

static void check_daemon(struct security_check *s)
{
    const struct agent *g = s->check->agent;
    struct admission_rules rules;
    struct node_info node;
    (void)trust_admission_rules(g->trust, "", &rules, NULL); /* a damaged copy has none */
    node_info(g->node, &node);
    s->state = (struct security_state){.options = g->options,
                                       .modules = g->description.security,
                                       .host_ids_reason = runtime_host_ids_reason(g->runtime),
                                       .manager_listen = node.listen_addr,
                                       .enforces_no_new_privileges = admission_rules_enforce(
                                           &rules, ADMISSION_RULE__KIND__NO_NEW_PRIVILEGES)};
    host_security_check_settings(&s->host, &s->state);
    containers_each(g->runner, check_container, s);
}

static void on_files_checked(void *arg)
{
    CLEANUP(freep) struct security_check *s = arg;
    bool is_open = s->check->closed == NULL;
    if (is_open)
        check_daemon(s);
    if (s->cb != NULL) {
        s->cb(s->arg, is_open ? s->host.results : NULL);
    } else if (is_open) {
        HostChecked m = HOST_CHECKED__INIT;
        m.number = s->number;
        m.security = benchmark_report(s->host.results);
        agent_reply(s->check->agent, &m.base);
        message_freep(&m.security);
    }
    benchmark_free(s->host.results);
    security_paths_done(&s->paths);
    s->check->n_security_checks--;
    close_if_idle(s->check);
}

/* False: swarmd is stopping, or too many are running. */
static bool begin_security_check(const struct agent *g, struct security_check wanted)
{
    if (g->host_check == NULL || g->host_check->n_security_checks == WAITERS_MAX)
        return false;
    struct security_check *s = xmemdup(&wanted, sizeof(wanted));
    s->check = g->host_check;
    s->host = (struct benchmark_subject){benchmark_new(), "node", "", g->hostname};
    security_paths_init(&s->paths, g->options);
    s->check->n_security_checks++;
    work_start(g->loop, WORK_THREAD, check_files, on_files_checked, s);
    return true;
}

void agent_check_security(void *agent, host_security_cb *cb, void *cb_arg)
{
    if (!begin_security_check(agent, (struct security_check){.cb = cb, .arg = cb_arg}))
        cb(cb_arg, NULL);
}

/* ---- for the leader ---- */

/* The host and the paths to its peers are checked at the same time. */
struct leader_request {
    struct host_check *check;
    HostCheck *request;
    char *listen_error;
    int64_t received_at_ns;
    unsigned parts_running;
    HostChecked *of_host; /* NULL: it was not checked */
    HostChecked *of_peers;
};

static void note_running_task(void *arg, const struct container_view *v)
{
    struct id task;
    if (v->state == CONTAINER_RUNNING && id_parse(v->task_id, &task))
        (void)map_set(arg, task.b, ID_BYTES, arg); /* used as a set */
}

/* Appends those of the packed task ids that have no running container here. */
static void find_missing_tasks(struct runner *r, ProtobufCBinaryData ids, struct buf *out)
{
    struct map running;
    map_init(&running, 0);
    containers_each(r, note_running_task, &running);
    for (size_t at = 0; at + ID_BYTES <= ids.len; at += ID_BYTES)
        if (out->len < (size_t)HOST_CHECK_MISSING_MAX * ID_BYTES &&
            map_get(&running, ids.data + at, ID_BYTES) == NULL)
            buf_add(out, ids.data + at, ID_BYTES);
    map_done(&running, NULL);
}

static void answer_leader(const struct leader_request *q)
{
    const struct agent *g = q->check->agent;
    HostChecked m = *q->of_host;
    CLEANUP(buf_done) struct buf missing = {0};
    find_missing_tasks(g->runner, q->request->running_tasks, &missing);
    m.missing_tasks = (ProtobufCBinaryData){missing.len, (uint8_t *)missing.data};
    m.number = q->request->number;
    m.received_at_ns = q->received_at_ns;
    m.answered_at_ns = loop_wall_ns(g->loop);
    if (q->of_peers != NULL) {
        m.peer_findings = q->of_peers->peer_findings;
        m.n_peer_findings = q->of_peers->n_peer_findings;
    }
    agent_reply(q->check->agent, &m.base);
}

static void on_part_done(void *arg)
{
    struct leader_request *q = arg;
    if (--q->parts_running > 0)
        return;
    if (q->of_host != NULL && q->check->closed == NULL)
        answer_leader(q);
    if (q == q->check->periodic)
        q->check->periodic = NULL;
    else
        q->check->is_answering = false;
    close_if_idle(q->check);
    host_check__free_unpacked(q->request, NULL);
    host_checked__free_unpacked(q->of_host, NULL);
    host_checked__free_unpacked(q->of_peers, NULL);
    free(q->listen_error);
    free(q);
}

static void on_host_checked(void *arg, const HostChecked *result)
{
    struct leader_request *q = arg;
    q->of_host = result != NULL ? message_copy(&result->base) : NULL;
    on_part_done(q);
}

static void check_peers(void *arg)
{
    struct leader_request *q = arg;
    q->of_peers = peer_check_run(q->request, q->listen_error);
}

static void renew_inspection(void *arg)
{
    struct host_check *c = arg;
    c->periodic->of_peers = peer_check_run(c->periodic->request, c->periodic->listen_error);
    host_inspection_renew(&c->periodic_inspection);
    check_volumes(c->agent, STEAL(c->periodic_binds), &c->periodic_of_volumes);
    library_update_read(&c->periodic_update);
}

/* Tells the leader whether swarmd is ready to restart. True: it is, and has its turn. */
static bool prepare_restart(struct host_check *c, const struct leader_request *q)
{
    struct library_update *u = &c->periodic_update;
    uint64_t now_ms = loop_now_ms(c->agent->loop);
    add_library(c, u, q->of_host);
    if (u->library.s[0] == '\0' || u->obstacle.code < 0 || c->restart_failure.code < 0)
        return false;
    if (c->outdated_since_ms == 0)
        c->outdated_since_ms = now_ms;
    q->of_host->wants_restart = now_ms - c->outdated_since_ms >= BUSY_MS ||
                                (!u->is_busy && !api_has_attached_client(c->agent->api));
    if (!q->of_host->wants_restart || !q->request->may_restart ||
        node_hand_over_key_once(c->agent->node, &c->restart_failure) < 0)
        return false;
    log_info("%s was updated -> restarting; containers keep running", u->library.s);
    return true;
}

void agent_allow_restart(struct agent *g, char *const *argv, void (*restart)(void *arg), void *arg)
{
    g->host_check->update.argv = g->host_check->periodic_update.argv = argv;
    g->host_check->restart = restart;
    g->host_check->restart_arg = arg;
}

static void on_inspection_renewed(void *arg)
{
    struct host_check *c = arg;
    c->periodic->of_host =
        c->closed == NULL ? judge(c, &c->periodic_inspection, c->periodic_of_volumes) : NULL;
    bool restarts =
        c->periodic->of_host != NULL && !c->agent->is_stopping && prepare_restart(c, c->periodic);
    on_part_done(c->periodic);
    if (restarts)
        c->restart(c->restart_arg);
}

/* Why the volume port cannot be opened, or "". It is tried only if another program was seen on it,
 * because a periodic check opens no port. */
static const char *volume_port_error(struct agent *g)
{
    const HostPorts *held = listeners_now(g->listeners);
    for (size_t i = 0; g->transfers != NULL && held != NULL && i < held->n_ports; i++)
        if (held->ports[i]->protocol == PORT_CONFIG__PROTOCOL__TCP &&
            held->ports[i]->port == g->options->volume_port &&
            held->ports[i]->pid != (uint32_t)getpid())
            return transfers_open_port(g->transfers, 1);
    return "";
}

/* It runs beside a check that somebody waits for, and takes the firewall's last scan. */
static void begin_periodic_check(struct host_check *c, const HostCheck *request)
{
    if (c == NULL || c->periodic != NULL)
        return;
    if (c->self_test.verdict.code < 0 && self_test_age_ms(c) >= SELF_TEST_RETRY_MS)
        full_test_process_start(&c->self_test, c->agent->loop, c->agent->options);
    c->periodic = xmalloc(sizeof(*c->periodic));
    *c->periodic = (struct leader_request){
        .check = c,
        .request = message_copy(&request->base),
        .listen_error = xstrdup(request->n_peers > 0 ? volume_port_error(c->agent) : ""),
        .received_at_ns = loop_wall_ns(c->agent->loop),
        .parts_running = 1};
    c->periodic_update.manager = node_manager_pid(c->agent->node);
    c->periodic_binds = json_object();
    containers_each(c->agent->runner, add_writable_binds, c->periodic_binds);
    work_start(c->agent->loop, WORK_THREAD, renew_inspection, on_inspection_renewed, c);
}

void agent_on_host_check(void *arg, const HostCheck *request)
{
    struct agent *g = arg;
    g->is_only_node = request->is_only_node;
    if (request->is_security) { /* without an answer, the leader lists this node as not checked */
        (void)begin_security_check(g, (struct security_check){.number = request->number});
        return;
    }
    if (request->is_periodic) {
        begin_periodic_check(g->host_check, request);
        return;
    }
    if (g->host_check == NULL || g->host_check->is_answering)
        return; /* the leader reports this node as not checked */
    bool opens_port = request->n_peers > 0 && g->transfers != NULL;
    struct leader_request *q = xmalloc(sizeof(*q));
    *q = (struct leader_request){
        .check = g->host_check,
        .request = message_copy(&request->base),
        .listen_error = xstrdup(opens_port ? transfers_open_port(g->transfers, PORT_OPEN_MS) : ""),
        .received_at_ns = loop_wall_ns(g->loop),
        .parts_running = 2};
    g->host_check->is_answering = true;
    work_start(g->loop, WORK_THREAD, check_peers, on_part_done, q);
    if (request->number == g->host_check->last_number)
        begin_check(g, on_host_checked, q);
    else
        agent_check_host(g, on_host_checked, q);
    g->host_check->last_number = request->number;
    end_self_test_wait(g->host_check, SELF_TEST_LEADER_WAIT_MS);
}

static struct validity validity_of(const char *pem)
{
    struct x509_facts facts;
    struct err e = {0};
    if (x509_facts_pem(pem, &facts, &e) < 0)
        return (struct validity){0};
    return (struct validity){facts.not_before_ns, facts.not_after_ns};
}

void host_check_set_certificates(struct host_check *c, const char *certificate_pem,
                                 const char *root_pem)
{
    c->certificate = validity_of(certificate_pem);
    c->root = validity_of(root_pem);
}

static void on_finish_close(struct defer *d)
{
    struct host_check *c = CONTAINER_OF(d, struct host_check, finish_close);
    void (*closed)(void *arg) = c->closed;
    void *arg = c->closed_arg;
    message_freep(&c->of_volumes);
    message_freep(&c->periodic_of_volumes);
    oom_kills_done(&c->oom_kills);
    free(c);
    closed(arg);
}

struct host_check *host_check_new(struct agent *g)
{
    struct host_check *c = xcalloc(1, sizeof(*c));
    c->agent = g;
    c->self_test.ended = on_self_test_ended;
    timer_init(&c->self_test_wait, g->loop, on_self_test_wait_over);
    defer_init(&c->finish_close, g->loop, on_finish_close);
    return c;
}

void host_check_close(struct host_check *c, void (*closed)(void *arg), void *arg)
{
    c->closed = closed;
    c->closed_arg = arg;
    full_test_process_cancel(&c->self_test);
    end_self_test_wait(c, 0);
    close_if_idle(c);
}

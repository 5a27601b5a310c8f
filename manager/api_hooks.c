/* api_hooks.c - what the API asks of the rest of the manager: who leads, tokens, quorum, subnets,
 * why tasks are where they are, what nodes have in their kernels, logs. */
#include "common/ip.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/stream.h"
#include "common/time_units.h"
#include "manager/alerts/alerts.h"
#include "manager/allocator/allocator.h"
#include "manager/allocator/host_ports.h"
#include "manager/allocator/subnets.h"
#include "manager/ca/ca.h"
#include "manager/ca/rotation.h"
#include "manager/endpoints/endpoints.h"
#include "manager/gate/gate.h"
#include "manager/health/checks/host_checks.h"
#include "manager/history/history.h"
#include "manager/leader/leader.h"
#include "manager/leader/safe_mode.h"
#include "manager/logbroker/logbroker.h"
#include "manager/membership/keys.h"
#include "manager/network_policy/policy_reports.h"
#include "manager/oidc/oidc_keys.h"
#include "manager/parts/parts.h"
#include "manager/raft/raft_node.h"
#include "manager/scans/scans.h"
#include "manager/scheduler/scheduler.h"
#include "manager/volumes/volumes.h"
#include "model/logs/log_joiner.h"
#include "model/node/port.h"
#include "model/oidc/key_set.h"

#define DIAL_MS   1000 /* about as long as it takes until another leads */
#define SILENT_MS 5000 /* a leader that takes in nothing for so long is gone */

static bool is_leader(void *arg)
{
    return manager_leads(arg);
}

static struct api_safe_mode safe_mode(void *arg)
{
    const struct safe_mode *s = ((const struct manager *)arg)->safe_mode;
    return (struct api_safe_mode){safe_mode_cause(s), safe_mode_ends_soon(s)};
}

static const char *leader_addr(void *arg)
{
    struct manager *m = arg;
    const char *addr = manager_leader_addr(m);
    return addr != NULL ? addr : m->start.advertise_addr;
}

static struct id node_id(void *arg)
{
    struct manager *m = arg;
    return m->start.node_id;
}

static struct id leader_id(void *arg)
{
    struct manager *m = arg;
    if (m->raft == NULL) /* it has closed, while the API still has requests to finish */
        return (struct id){0};
    const struct node *n = manager_node_of(m, raft_node_leader(m->raft));
    return n != NULL ? n->id : (struct id){0};
}

/* The gate has let it in, and looked at its certificate's end: a request that runs for long is not
 * cut for that. */
static bool is_manager(void *arg, X509 *certificate)
{
    struct manager *m = arg;
    const struct node *node;
    struct err e = {0};
    return ca_identify_of_any_age(m->store, certificate, &node, &e) == 0 && node_manages(node);
}

static struct stream *dial_leader(void *arg, const struct stream_ops *ops, void *ops_arg)
{
    struct manager *m = arg;
    char host[HOST_BYTES];
    uint16_t port;
    const char *addr = manager_leader_addr(m);
    if (addr == NULL || addr[0] == '\0' || host_port_parse(addr, SWARM_PORT, host, &port, NULL) < 0)
        return NULL;
    const struct stream_options opt = {.tls = gate_client_tls(m->gate, "swarm-api"),
                                       .connect_timeout_ms = DIAL_MS,
                                       .handshake_timeout_ms = DIAL_MS,
                                       .tcp_user_timeout_ms = SILENT_MS};
    return stream_connect_tcp(m->loop, host, port, &opt, ops, ops_arg);
}

static char *new_token(void *arg, NodeSpec__Role role)
{
    struct manager *m = arg;
    (void)role; /* tokens differ in their secrets alone */
    const Cluster *c = store_cluster(m->store);
    return c != NULL && c->ca != NULL ? ca_new_token(m->loop, c->ca) : xstrdup("");
}

static int certify(void *arg, const void *csr_der, size_t csr_len, const struct x509_grant *grant,
                   char **ret_pem, struct err *e)
{
    struct manager *m = arg;
    return ca_certify(store_cluster(m->store), m->loop, csr_der, csr_len, grant, ret_pem, e);
}

static int rotate_root(void *arg, Cluster *c, const char *certificate_pem, const char *key_pem,
                       struct err *e)
{
    struct manager *m = arg;
    return rotation_begin(c, m->loop, certificate_pem, key_pem, e);
}

static bool has_unlock_key(void *arg, struct id node)
{
    return keys_has_unlock_key(((struct manager *)arg)->keys, node);
}

static bool would_lose_quorum(void *arg, const struct node *n)
{
    struct manager *m = arg;
    return !raft_node_may_leave(m->raft, n->o->raft_id);
}

static bool is_reachable(void *arg, const struct node *n)
{
    struct manager *m = arg;
    struct raft_node_server servers[RAFT_NODE_SERVERS_MAX];
    size_t count = raft_node_servers(m->raft, servers, ARRAY_SIZE(servers));
    for (size_t i = 0; i < count && i < ARRAY_SIZE(servers); i++)
        if (servers[i].raft_id == n->o->raft_id)
            return servers[i].healthy && n->o->membership >= NODE__MEMBERSHIP__STANDBY;
    return false;
}

static int allocate_network(void *arg, Network *n, bool wants_ipv6, struct err *e)
{
    struct manager *m = arg;
    return subnets_allocate(m->store, n, wants_ipv6, e);
}

static bool network_use(void *arg, struct id network, uint32_t *ret_used, uint32_t *ret_usable)
{
    struct manager *m = arg;
    return m->leader != NULL &&
           allocator_network_use(leader_allocator(m->leader), network, ret_used, ret_usable);
}

static char *port_user(void *arg, struct id node, const PortConfig *port, bool *ret_refuses)
{
    struct manager *m = arg;
    return m->leader != NULL
               ? host_ports_user(leader_host_ports(m->leader), node, port, ret_refuses)
               : NULL;
}

static const struct volume_reports *volume_reports(void *arg)
{
    struct manager *m = arg;
    return m->leader != NULL ? volumes_reports(leader_volumes(m->leader)) : NULL;
}

static int ask_scans(void *arg, const struct scan_question *q, struct scan_status *ret,
                     struct err *e)
{
    struct manager *m = arg;
    if (safe_mode_cause(m->safe_mode) != NULL)
        return err_set(e, ERR_UNAVAILABLE, SAFE_MODE_NOTICE);
    return m->leader != NULL ? scans_ask(leader_scans(m->leader), q, ret, e) : SCAN_WAIT;
}

static const struct image_index *image_index(void *arg)
{
    const struct manager *m = arg;
    return m->leader != NULL ? leader_image_index(m->leader) : NULL;
}

static const char *remove_volume(void *arg, struct id request, struct id node, const char *name,
                                 struct id standby)
{
    struct manager *m = arg;
    return m->leader != NULL
               ? volumes_remove(leader_volumes(m->leader), request, node, name, standby)
               : NULL;
}

static struct node_calls *node_calls(void *arg)
{
    return ((struct manager *)arg)->calls;
}

static int oidc_keys(void *arg, const OidcRule *rule, const char *key_id, json_t **ret,
                     struct err *e)
{
    struct manager *m = arg;
    if (m->leader == NULL)
        return OIDC_KEYS_WAIT;
    return oidc_keys_get(leader_oidc_keys(m->leader), rule, key_id, ret, e);
}

static const AlertState *alert_state(void *arg, struct id receiver)
{
    const struct manager *m = arg;
    return m->alerting.leading != NULL ? alerts_state(m->alerting.leading, receiver) : NULL;
}

static void test_alert(void *arg, struct id receiver, alerts_test_cb *cb, void *cb_arg)
{
    const struct manager *m = arg;
    if (m->alerting.leading != NULL)
        alerts_test(m->alerting.leading, receiver, cb, cb_arg);
    else
        cb(cb_arg, ERR_UNAVAILABLE,
           manager_leads(m) ? SAFE_MODE_NOTICE : "the leader has changed: try again");
}

/* ---------------------------------------------------------------- why here, why not there */

static bool explain(void *arg, const struct explain_question *q, struct explanation *ret)
{
    struct manager *m = arg;
    return m->leader != NULL && scheduler_explain(leader_scheduler(m->leader), q, ret);
}

static bool rebalance(void *arg, const struct rebalance_question *q, struct rebalance_plan *ret)
{
    struct manager *m = arg;
    return m->leader != NULL && scheduler_rebalance(leader_scheduler(m->leader), q, ret);
}

static bool foresee(void *arg, const struct foreseen *v, size_t n, foreseen_cb each, void *each_arg)
{
    struct manager *m = arg;
    if (m->leader == NULL) /* in safe mode a plan does without: its deploy may be the remedy */
        return manager_leads(m);
    return scheduler_foresee(leader_scheduler(m->leader), v, n, each, each_arg);
}

/* ---------------------------------------------------------------- what is in the nodes' kernels */

static void *verify(void *arg, struct id network, const struct verify_sink *sink, void *sink_arg)
{
    struct manager *m = arg;
    const struct endpoints_verify_ops ops = {sink->on_answer, sink->on_end};
    return m->leader != NULL ? endpoints_verify(leader_endpoints(m->leader), network, ops, sink_arg)
                             : NULL;
}

static void verify_stop(void *arg, void *handle)
{
    (void)arg;
    endpoints_verify_stop(handle);
}

static void *probe(void *arg, struct id network, bool all, const struct probe_sink *sink,
                   void *sink_arg)
{
    struct manager *m = arg;
    const struct endpoints_probe_ops ops = {sink->on_way, sink->on_silent, sink->on_end};
    return m->leader != NULL
               ? endpoints_probe(leader_endpoints(m->leader), network,
                                 all ? SIZE_MAX : ENDPOINTS_PROBE_PEERS, ops, sink_arg)
               : NULL;
}

static void probe_stop(void *arg, void *handle)
{
    (void)arg;
    endpoints_probe_stop(handle);
}

static void each_refusal(void *arg, void (*each)(void *each_arg, const PolicyRefusal *row),
                         void *each_arg)
{
    struct manager *m = arg;
    if (m->leader != NULL)
        policy_reports_each(leader_policy_reports(m->leader), each, each_arg);
}

static const struct proxy_reports *proxy_reports(void *arg)
{
    const struct manager *m = arg;
    return m->leader != NULL ? leader_proxy_reports(m->leader) : NULL;
}

static void each_informed(void *arg, const struct service *svc,
                          void (*each)(void *each_arg, struct id node), void *each_arg)
{
    struct manager *m = arg;
    if (m->leader != NULL) /* a request that awaits the nodes may outlast the leadership */
        endpoints_each_informed(leader_endpoints(m->leader), svc, each, each_arg);
}

static bool check_hosts(void *arg, host_checks_cb *cb, void *cb_arg)
{
    struct manager *m = arg;
    return m->leader != NULL && host_checks_run(leader_host_checks(m->leader), cb, cb_arg);
}

static bool check_security(void *arg, host_checks_security_cb *cb, void *cb_arg)
{
    struct manager *m = arg;
    return m->leader != NULL &&
           host_checks_run_security(leader_security_checks(m->leader), cb, cb_arg);
}

static int send_note(void *arg, struct id node, uint16_t method, const void *p, size_t n)
{
    struct manager *m = arg;
    return m->leader != NULL ? leader_send_note(m->leader, node, method, p, n) : ERR_UNAVAILABLE;
}

/* ---------------------------------------------------------------- the history */

static struct series_prefix series_asked_for(const struct history_question *q)
{
    if (q->is_of_routes)
        return series_of_route(q->stack, q->service, q->route);
    return q->stack != NULL ? series_of_service(q->stack, q->service) : series_of_node(q->node);
}

static struct route_traffic *route_traffic(void *arg)
{
    const struct manager *m = arg;
    return m->leader != NULL ? leader_route_traffic(m->leader) : NULL;
}

static bool lacks_memory(void *arg, struct id service)
{
    const struct manager *m = arg;
    return m->history != NULL && history_lacks_memory(m->history, service);
}

static int ask_history(void *arg, const struct history_question *q,
                       void (*done)(void *done_arg, const char *json, const struct err *e),
                       void *done_arg, struct err *e)
{
    const struct manager *m = arg;
    const struct archive_query query = {series_asked_for(q), q->since_ns / SECOND_NS,
                                        q->until_ns / SECOND_NS};
    return history_query(m->history, &query, done, done_arg, e);
}

static struct stream *dial_manager(void *arg, const struct node *n, const struct stream_ops *ops)
{
    struct manager *m = arg;
    char host[HOST_BYTES];
    uint16_t port;
    const struct stream_options opt = {.tls = gate_client_tls(m->gate, "swarm-rpc"),
                                       .connect_timeout_ms = DIAL_MS,
                                       .handshake_timeout_ms = SILENT_MS};
    const char *addr = address_book_best(&m->relocate.address_book, n->o->raft_id,
                                         manager_addr_of(m, n->o->raft_id));
    if (id_equal(n->id, m->start.node_id) || opt.tls == NULL || addr[0] == '\0' ||
        host_port_parse(addr, SWARM_PORT, host, &port, NULL) < 0)
        return NULL;
    return stream_connect_tcp(m->loop, host, port, &opt, ops, NULL);
}

const struct history_ops manager_history_ops = {
    .volume_reports = volume_reports, .route_traffic = route_traffic, .dial = dial_manager};

/* ---------------------------------------------------------------- logs */

/* One log request of the API, on the broker's subscription. */
struct log_request {
    struct log_subscription *subscription; /* NULL once it has ended */
    const struct logs_sink *sink;
    void *sink_arg;
    struct defer refuse; /* what could not be subscribed ends from the loop */
    char *error;
};

static void on_line(void *arg, const struct log_line *line)
{
    struct log_request *q = arg;
    q->sink->on_line(q->sink_arg,
                     &(struct log_entry){line->task, line->node, line->is_stderr, line->at_ns,
                                         line->details, (const char *)line->data, line->len,
                                         line->service, line->slot});
}

static void on_source_error(void *arg, struct id node, struct id task, int code, const char *why)
{
    struct log_request *q = arg;
    q->sink->on_source_error(q->sink_arg, task, node, code, why);
}

static void on_end(void *arg, const char *error)
{
    struct log_request *q = arg;
    q->subscription = NULL;
    if (error != NULL)
        q->sink->on_source_error(q->sink_arg, (struct id){0}, (struct id){0}, ERR_UNAVAILABLE,
                                 error);
    q->sink->on_end(q->sink_arg);
}

static const struct log_sink_ops sink_ops = {
    .on_line = on_line, .on_source_error = on_source_error, .on_end = on_end};

static void on_refuse(struct defer *d)
{
    struct log_request *q = CONTAINER_OF(d, struct log_request, refuse);
    on_end(q, q->error);
}

static void *logs_open(void *arg, const struct logs_query *query, const struct logs_sink *sink,
                       void *sink_arg)
{
    struct manager *m = arg;
    struct err e = {0};
    struct log_request *q = xcalloc(1, sizeof(*q));
    q->sink = sink;
    q->sink_arg = sink_arg;
    defer_init(&q->refuse, m->loop, on_refuse);
    struct log_query lq = {.services = &query->service_id,
                           .n_services = !id_is_none(query->service_id),
                           .tasks = &query->task_id,
                           .n_tasks = !id_is_none(query->task_id),
                           .follow = query->follow,
                           .want_stdout = query->with_stdout,
                           .want_stderr = query->with_stderr,
                           .health_checks = query->health_checks,
                           .since_ns = query->since_ns,
                           .until_ns = query->until_ns,
                           .tail = query->tail,
                           .is_search = query->is_search,
                           .text = query->text};
    if (query->n_services > 0) {
        lq.services = query->services;
        lq.n_services = query->n_services;
    }
    if (m->leader != NULL)
        q->subscription = logbroker_subscribe(leader_logbroker(m->leader), &lq, &sink_ops, q, &e);
    if (q->subscription == NULL) {
        q->error = xstrdup(m->leader != NULL  ? e.msg
                           : manager_leads(m) ? SAFE_MODE_NOTICE
                                              : "this manager is no longer the leader");
        defer_call(&q->refuse);
    }
    return q;
}

static void logs_pause(void *arg, void *handle)
{
    (void)arg;
    struct log_request *q = handle;
    if (q->subscription != NULL)
        logbroker_pause(q->subscription);
}

static void logs_resume(void *arg, void *handle)
{
    (void)arg;
    struct log_request *q = handle;
    if (q->subscription != NULL)
        logbroker_resume(q->subscription);
}

static void logs_close(void *arg, void *handle)
{
    (void)arg;
    struct log_request *q = handle;
    if (q->subscription != NULL)
        logbroker_unsubscribe(q->subscription);
    defer_cancel(&q->refuse);
    free(q->error);
    free(q);
}

static struct zones *zones(void *arg)
{
    const struct manager *m = arg;
    return m->zones;
}

const struct api_ops manager_api_ops = {
    .is_leader = is_leader,
    .safe_mode = safe_mode,
    .leader_addr = leader_addr,
    .leader_id = leader_id,
    .node_id = node_id,
    .is_manager = is_manager,
    .dial_leader = dial_leader,
    .new_token = new_token,
    .certify = certify,
    .rotate_root = rotate_root,
    .has_unlock_key = has_unlock_key,
    .would_lose_quorum = would_lose_quorum,
    .is_reachable = is_reachable,
    .diagnose = timeline_hooks_diagnose,
    .is_recording = timeline_hooks_is_recording,
    .explain = explain,
    .rebalance = rebalance,
    .foresee = foresee,
    .metrics = manager_write_metrics,
    .recovery = &manager_recovery_ops,
    .allocate_network = allocate_network,
    .network_use = network_use,
    .port_user = port_user,
    .volume_reports = volume_reports,
    .remove_volume = remove_volume,
    .image_index = image_index,
    .ask_scans = ask_scans,
    .node_calls = node_calls,
    .oidc_keys = oidc_keys,
    .alert_state = alert_state,
    .test_alert = test_alert,
    .verify = verify,
    .verify_stop = verify_stop,
    .probe = probe,
    .probe_stop = probe_stop,
    .each_refusal = each_refusal,
    .proxy_reports = proxy_reports,
    .each_informed = each_informed,
    .check_hosts = check_hosts,
    .check_security = check_security,
    .send_note = send_note,
    .ask_history = ask_history,
    .lacks_memory = lacks_memory,
    .zones = zones,
    .logs_open = logs_open,
    .logs_pause = logs_pause,
    .logs_resume = logs_resume,
    .logs_close = logs_close,
};

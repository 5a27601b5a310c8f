/* api.h - the cluster half of the Docker Engine API: services, tasks, nodes, the swarm itself,
 * secrets, configs, networks, events, logs.
 *
 *     docker -> swarmd --(unix socket)--> api --(store_update)--> raft
 *                                          |
 *                                          +--(ops->dial_leader)--> the leader's api
 *
 * Lives in every manager from its start to its end. The leader answers: reads after a barrier,
 * so that they are linearizable, writes with the verdict of their change. A follower hands each
 * request to the leader as it came. Everything happens on the core loop's thread.
 *
 * What lives elsewhere in the manager (raft, the CA, the log broker) is asked through `api_ops`. */
#ifndef MANAGER_API_API_H
#define MANAGER_API_API_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "manager/rules/foreseen.h"
#include "manager/store/objects/objects.h"
#include "proto/node.pb-c.h"

struct AlertState;
struct PolicyRefusal;
struct benchmark;
struct api;
struct buf;
struct image_index;
struct json_t;
struct loop;
struct node_calls;
struct proxy_reports;
struct recovery_ops;
struct scan_question;
struct scan_status;
struct store;
struct stream;
struct stream_ops;
struct volume_reports;
struct x509_grant;
struct zones;

/* For workers and tokens with a scope, which must not learn the object's name. */
#define SAFE_MODE_NOTICE                                                                           \
    "the swarm is in safe mode, because its leader crashed repeatedly. Tasks keep running, but "   \
    "none is created, updated or replaced: run `swarm doctor` on a manager"

struct api_safe_mode { /* manager/leader/safe_mode.h */
    const char *cause; /* NULL: it is off */
    bool ends_soon;
};

/* Whose logs, and which lines of them. Exactly one of the first three is given. */
struct logs_query {
    struct id service_id;
    struct id task_id;
    const struct id *services;
    size_t n_services;
    bool follow; /* goes on with new lines and new tasks until closed */
    bool with_stdout;
    bool with_stderr;
    bool health_checks; /* their results instead of the two streams: LogsStart in node.proto */
    int64_t since_ns;   /* 0: from the beginning */
    int64_t until_ns;   /* 0: to the end */
    int64_t tail;       /* the newest so many lines of each task; -1: all */
    bool is_search;     /* these two as in manager/logbroker/logbroker.h */
    const char *text;
};

struct log_entry;

/* What a subscription tells. All come from the loop, none after logs_close(). */
struct logs_sink {
    /* A line with its '\n' (of a TTY: a run of bytes), borrowed for the call. */
    void (*on_line)(void *sink_arg, const struct log_entry *line);
    /* The logs of one task cannot be had ("node is down"); the others go on. */
    void (*on_source_error)(void *sink_arg, struct id task, struct id node, int code,
                            const char *why);
    /* There will be no more. The handle must still be closed. */
    void (*on_end)(void *sink_arg);
};

/* What nodes have in their kernels: endpoints_verify_ops in manager/endpoints/endpoints.h. */
struct verify_sink {
    void (*on_answer)(void *sink_arg, struct id node, struct id network,
                      const NetworkVerified *found, const char *error);
    void (*on_end)(void *sink_arg, bool is_whole);
};

/* The way between nodes: endpoints_probe_ops there. */
struct probe_sink {
    void (*on_way)(void *sink_arg, struct id from, struct id to, const ProbeFinding *sent,
                   const ProbeFinding *got, const char *problem, bool is_of_mtu);
    void (*on_silent)(void *sink_arg, struct id node, const char *why);
    void (*on_end)(void *sink_arg, bool is_whole);
};

/* Whose samples: a service's, a stack's, or else a node's. */
struct history_question {
    const char *stack, *service; /* a service of no stack has the stack "" */
    bool is_of_routes;           /* the requests of that service, */
    const char *route;           /* through this route; NULL: through any */
    struct id node;
    int64_t since_ns, until_ns;
};

struct doctor_question {
    bool is_admin;
    bool is_fresh;  /* ask the hosts and managers now; else their last answers count */
    struct id node; /* where doctor runs; may be none */
    bool is_for_production;
};

struct explain_question; /* store/explained.h */
struct explanation;
struct rebalance_question; /* store/relocation.h */
struct rebalance_plan;

/* Questions to the rest of the manager. All are asked from the loop. */
struct api_ops {
    bool (*is_leader)(void *arg);
    const char *(*leader_addr)(void *arg); /* host:port of its 2377; "": nobody that we know of */
    struct id (*leader_id)(void *arg);     /* its node; none if unknown */
    struct id (*node_id)(void *arg);       /* this manager's node */
    /* Does this certificate, of who came over the gate, still belong to a manager? */
    bool (*is_manager)(void *arg, X509 *certificate);
    /* A stream to the leader's API, which gives up connecting soon: another may lead by then. Asked
     * on followers only. NULL: no leader is known. */
    struct stream *(*dial_leader)(void *arg, const struct stream_ops *ops, void *ops_arg);
    char *(*new_token)(void *arg, NodeSpec__Role role); /* a join token, the caller's to free */
    /* As ca_certify(), with this cluster's root. May be NULL (then that answers 501). */
    int (*certify)(void *arg, const void *csr_der, size_t csr_len, const struct x509_grant *grant,
                   char **ret_pem, struct err *e);
    /* As rotation_begin(). May be NULL (then that answers 501). */
    int (*rotate_root)(void *arg, Cluster *c, const char *certificate_pem, const char *key_pem,
                       struct err *e);
    /* As keys_has_unlock_key(); asked on the leader only. May be NULL. */
    bool (*has_unlock_key)(void *arg, struct id node);
    /* The managers that answer would be no majority any more without this one. */
    bool (*would_lose_quorum)(void *arg, const struct node *n);
    bool (*is_reachable)(void *arg, const struct node *n); /* a manager, as raft sees it */

    /* The scheduler's answers, now; asked on the leader only. False: it has just stopped to lead,
     * or its scheduler is still loading; ask again. May be NULL (then that answers 501). */
    bool (*explain)(void *arg, const struct explain_question *q, struct explanation *ret);
    bool (*rebalance)(void *arg, const struct rebalance_question *q, struct rebalance_plan *ret);

    /* The same about services as they would be. May be NULL (then plans say nothing of it). */
    bool (*foresee)(void *arg, const struct foreseen *v, size_t n, foreseen_cb each,
                    void *each_arg);

    /* Gives a network that is about to be made its VNI, gateways, and the subnets that were not
     * asked for, in place; asked on the leader only. ERR_INVALID, ERR_EXISTS, ERR_LIMIT: why it
     * cannot be. Another request may choose the same at the same time:
     * change_require_network_free() finds out. To extend a network, give it as the store has it
     * with more subnets behind its own; one with a prefix of 0 is chosen. May be NULL (then
     * networks answer 501). */
    int (*allocate_network)(void *arg, Network *n, bool wants_ipv6, struct err *e);
    /* How many addresses of a network somebody has, and how many there are to give; asked on the
     * leader only. False: not known (yet). May be NULL. */
    bool (*network_use)(void *arg, struct id network, uint32_t *ret_used, uint32_t *ret_usable);

    /* Which program of the node (none: of any node) has the port that a service publishes there, in
     * words: the caller's to free. NULL: none; asked on the leader only. `ret_refuses`: a port for
     * every node is refused for its sake. May be NULL. */
    char *(*port_user)(void *arg, struct id node, const PortConfig *port, bool *ret_refuses);

    /* Which volumes the nodes have, NULL unless this manager leads; and volumes_remove() of
     * manager/volumes/volumes.h. Both may be NULL. */
    const struct volume_reports *(*volume_reports)(void *arg);
    const char *(*remove_volume)(void *arg, struct id request, struct id node, const char *name,
                                 struct id standby);

    /* Which images the nodes have; NULL unless this manager leads. May be NULL. */
    const struct image_index *(*image_index)(void *arg);
    /* As scans_ask(); SCAN_WAIT unless this manager leads. May be NULL (then that answers 501). */
    int (*ask_scans)(void *arg, const struct scan_question *q, struct scan_status *ret,
                     struct err *e);

    /* For statistics and signatures. May be NULL. */
    struct node_calls *(*node_calls)(void *arg);

    /* As oidc_keys_get() of manager/leader; OIDC_KEYS_WAIT unless this manager leads. May be NULL.
     */
    int (*oidc_keys)(void *arg, const OidcRule *rule, const char *key_id, struct json_t **ret,
                     struct err *e);

    /* As alerts_state() and alerts_test() of manager/alerts. Both may be NULL. */
    const struct AlertState *(*alert_state)(void *arg, struct id receiver);
    void (*test_alert)(void *arg, struct id receiver,
                       void (*cb)(void *cb_arg, int rv, const char *why), void *cb_arg);

    /* Compares what nodes have of a network in their kernels (none: of all) with what they should
     * have; asked on the leader only. The handle is for verify_stop(), until on_end(). NULL:
     * another one is under way, or it has just stopped to lead. May be NULL (then verifying answers
     * 501). */
    void *(*verify)(void *arg, struct id network, const struct verify_sink *sink, void *sink_arg);
    void (*verify_stop)(void *arg, void *handle);
    /* The same for the way between the nodes of a network (none: between all). `all`: each is to
     * send to every other one. NULL: another measurement is under way. */
    void *(*probe)(void *arg, struct id network, bool all, const struct probe_sink *sink,
                   void *sink_arg);
    void (*probe_stop)(void *arg, void *handle);
    /* As policy_reports_each() of manager/leader; asked on the leader only. May be NULL. */
    void (*each_refusal)(void *arg, void (*each)(void *each_arg, const struct PolicyRefusal *row),
                         void *each_arg);
    /* The nodes' proxies, NULL unless this manager leads; and endpoints_each_informed(). Both may
     * be NULL (then the list of routes answers 501). */
    const struct proxy_reports *(*proxy_reports)(void *arg);
    void (*each_informed)(void *arg, const struct service *svc,
                          void (*each)(void *each_arg, struct id node), void *each_arg);
    /* As host_checks_run(); asked on the leader only. May be NULL (then that answers 501). */
    bool (*check_hosts)(void *arg, void (*cb)(void *cb_arg, const char *json), void *cb_arg);
    /* As host_checks_run_security(); likewise. */
    bool (*check_security)(void *arg, void (*cb)(void *cb_arg, const struct benchmark *results),
                           void *cb_arg);

    /* As dispatcher_note(); ERR_UNAVAILABLE unless this manager leads. May be NULL. */
    int (*send_note)(void *arg, struct id node, uint16_t method, const void *p, size_t n);

    /* As history_query() of manager/history. May be NULL (then that answers 501). */
    int (*ask_history)(void *arg, const struct history_question *q,
                       void (*done)(void *done_arg, const char *json, const struct err *e),
                       void *done_arg, struct err *e);
    bool (*lacks_memory)(void *arg, struct id service); /* history_lacks_memory(); may be NULL */

    /* Adds this manager's numbers, in Prometheus's text format. May be NULL. */
    void (*metrics)(void *arg, struct buf *out);

    /* The host's time zones: manager/schedule/state/zones.h. May be NULL (then only UTC is known).
     */
    struct zones *(*zones)(void *arg);

    /* The answer to GET /swarm.v1/doctor; otherwise as check_hosts(). */
    bool (*diagnose)(void *arg, const struct doctor_question *q,
                     void (*cb)(void *cb_arg, const char *json), void *cb_arg);

    /* Does what happens now reach this manager's timeline? May be NULL (then it does). */
    bool (*is_recording)(void *arg);
    struct api_safe_mode (*safe_mode)(void *arg); /* may be NULL */

    /* Backups and the state of the quorum: recovery.h. May be NULL (then those answer 501). */
    const struct recovery_ops *recovery;

    /* Logs; asked on the leader only. logs_open() may be NULL (then logs answer 501), and returns
     * a handle that logs_close() ends, also after on_end(). `sink` is static; `q` is copied. A
     * paused subscription delivers little more, and holds its sources back. */
    void *(*logs_open)(void *arg, const struct logs_query *q, const struct logs_sink *sink,
                       void *sink_arg);
    void (*logs_pause)(void *arg, void *handle);
    void (*logs_resume)(void *arg, void *handle);
    void (*logs_close)(void *arg, void *handle);
};

/* Borrows all four for its life; `ops` is static. Serves nobody before api_listen(). */
struct api *api_new(struct loop *loop, struct store *store, const struct api_ops *ops, void *arg);

/* Serves on a unix socket that only root may open (0600). Once. */
int api_listen(struct api *a, const char *unix_path, struct err *e);

/* Serves a connection that came over the gate, from another manager (a follower that forwards).
 * Takes the open stream. What comes this way is not forwarded again: who does not lead says so, and
 * the other one waits for who does. */
void api_add(struct api *a, struct stream *s);

/* Takes the connection that a node opens after a TASK_CONNECT. */
void api_add_task_stream(struct api *a, struct stream *s, struct id node);

/* Leadership was gained or lost. Lost: log and event streams end, so that clients come again and
 * reach the new leader. */
void api_on_leadership(struct api *a, bool is_leader);
/* This manager or another has begun to lead: requests that wait for a leader go on. */
void api_on_new_leader(struct api *a);

/* Roles have changed: connections over the gate whose managers are none any more end, and with them
 * their log and event streams. */
void api_check_again(struct api *a);

/* Ends streams, lets requests in hand be answered, then calls `closed` once, from the loop. */
void api_close(struct api *a, void (*closed)(void *arg), void *arg);
void api_free(struct api *a); /* after `closed`; NULL is fine */

bool api_is_in_handler(const struct api *a); /* of a request; async-signal-safe */

#endif

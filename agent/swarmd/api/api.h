/* api.h - the local half of the Docker Engine API: what this host can answer by itself (images,
 * volumes, containers, /info, joining a swarm); and the way to the other half.
 *
 *                      ┌── local: a folder per subject    ──► images, volumes, containers, node
 *     docker ──► api ──┤
 *                      └── cluster: passed on, byte for byte ──► swarm-manager's unix socket
 *
 * Who asks is known from the socket and told to the manager in X-Swarm-Caller; what a client sends
 * under that name is dropped. Where no manager runs, the cluster half answers 503 in Docker's
 * words. /info, /networks and /events are answered here and filled up with the manager's.
 *
 * Engine API 1.54, minimum 1.24. Lives as long as swarmd, on its loop; nothing here blocks it. */
#ifndef AGENT_API_API_H
#define AGENT_API_API_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>

#include "agent/image/proxies.h"
#include "agent/swarmd/containers/lifecycle/containers.h"
#include "agent/swarmd/node/membership/node.h"
#include "agent/swarmd/node/session/session.h"
#include "common/err.h"
#include "common/net/listener.h"
#include "proto/health.pb-c.h"
#include "proto/stats.pb-c.h"

struct benchmark;
struct api;
struct builder;
struct disk_status;
struct findings;
struct image_store;
struct loop;
struct managed;
struct node_restore_request;
struct peers;
struct stream;
struct transfers;
struct volumes;

/* Questions to the rest of the agent; all from the loop. */
struct api_ops {
    void (*node_info)(void *arg, struct node_info *ret);
    const char *(*manager_socket)(void *arg); /* NULL: no manager answers here */
    size_t (*managers)(void *arg, struct session_manager *out, size_t max);
    bool (*has_session)(void *arg);
    void (*init)(void *arg, const struct node_init_request *q, node_cb cb, void *cb_arg);
    void (*join)(void *arg, const struct node_join_request *q, node_cb cb, void *cb_arg);
    void (*rejoin)(void *arg, const struct node_rejoin_request *q, node_cb cb, void *cb_arg);
    void (*restore)(void *arg, const struct node_restore_request *q, node_cb cb, void *cb_arg);
    void (*leave)(void *arg, bool force, node_cb cb, void *cb_arg);
    void (*unlock)(void *arg, const char *key, node_cb cb, void *cb_arg);
    void (*each_container)(void *arg, void (*each)(void *each_arg, const struct container_view *v),
                           void *each_arg);
    int (*find_container)(void *arg, const char *ref, struct container_view *ret, struct err *e);
    /* By the whole id. */
    int (*container_stats)(void *arg, const char *id, struct cgroup_stats *ret, struct err *e);
    /* As runtime_exec(): `cb` may come after api_close(). */
    void (*exec)(void *arg, const char *id, const struct runtime_exec *exec, runtime_exec_cb cb,
                 void *cb_arg);
    /* The host's numbers of its processes, one a line. */
    int (*container_pids)(void *arg, const char *id, struct buf *ret, struct err *e);
    /* To the leader, which has asked for it: tasks/sampler.h. */
    void (*send_stats)(void *arg, const StatsReport *report);
    /* Of a network of the swarm, where containers of this host are on it; else 0. */
    unsigned (*network_mtu)(void *arg, struct id network);
    /* As overlay_each_network(). May be NULL. */
    void (*each_overlay)(void *arg,
                         void (*each)(void *arg, struct id id, const char *name, const Network *n),
                         void *each_arg);
    /* Appends the metric of connections that network policies have refused. May be NULL. */
    void (*write_refused)(void *arg, struct buf *out);
    /* What the host's firewall blocks. Both the function and its result may be NULL. */
    const struct findings *(*firewall_findings)(void *arg);
    /* For backups of volumes. Both the function and its result may be NULL. */
    struct transfers *(*transfers)(void *arg);
    struct peers *(*peers)(void *arg); /* for the image of an SBOM; likewise */
    /* As agent_check_security(). May be NULL. */
    void (*check_security)(void *arg, void (*cb)(void *cb_arg, const struct benchmark *results),
                           void *cb_arg);
    /* As agent_check_host() and session_call(). Both may be NULL. */
    void (*check_host)(void *arg, void (*cb)(void *cb_arg, const HostChecked *result),
                       void *cb_arg);
    void (*call_leader)(void *arg, uint16_t method, const void *p, size_t n, uint32_t timeout_ms,
                        rpc_reply_cb cb, void *cb_arg);
};

/* What swarmd found out about this machine. */
struct host_facts {
    char kernel[65];        /* "6.1.0-13-amd64" */
    char arch[65];          /* "x86_64" */
    const char *image_arch; /* the same as images name it: "amd64" */
    char os[128];           /* "Debian GNU/Linux 12 (bookworm)" */
    char os_version[32];    /* "12"; "" = not said */
    unsigned cpus;
    uint64_t memory_bytes;
    int cgroup_version; /* 1 or 2: where the controllers are */
};

/* What swarmd was told about this host, as /info shows it; and the facts. */
struct api_host {
    const char *name;      /* hostname */
    const char *id;        /* of this installation, for /info */
    const char *data_root; /* "/var/lib/swarm" */
    char *const *labels;   /* "k=v"; this and the next two NULL or NULL-terminated */
    char *const *insecure_registries, *const *registry_mirrors;
    struct proxies proxies;          /* as configured */
    bool defaults_to_nvidia;         /* default-runtime */
    char *const *address_pools;      /* NULL or NULL-terminated */
    char *const *cdi_spec_dirs;      /* NULL or NULL-terminated */
    const Resources *resources;      /* for its generic ones; may be NULL */
    const EngineDescription *engine; /* for its volume plugins, which change; may be NULL */
    const SecurityModules *security; /* changes; may be NULL */
    const struct disk_status *disk;  /* changes; may be NULL */
    bool debug;
    const char *log_driver;        /* the default one; NULL: json-file */
    bool no_new_privileges;        /* the default of its containers */
    struct in_addr bridge_gateway; /* the host's address on the network "bridge" */
    unsigned bridge_prefix;        /* 0 in tests without one */
    bool bridge_has_icc;
    const char *bridge_name;
    unsigned bridge_mtu;
    bool limits_pids; /* default-pids-limit */
    struct host_facts facts;
};

struct api_options {
    struct loop *loop; /* libuv's */
    const struct api_ops *ops;
    void *ops_arg;
    struct image_store *images; /* NULL in tests that need none; then no such request may come */
    struct volumes *volumes;    /* likewise */
    struct runner *runner;      /* likewise: for visits to containers */
    struct standalones *standalones; /* likewise: for commands on them */
    struct builder *builder;         /* likewise: for builds */
    struct managed *plugins;         /* likewise */
    const char *audit_dir;           /* copied; NULL in tests that need no audit log */
    struct api_host host;
};

/* Borrows everything in `o`, for its life. Serves nobody before api_listen_unix(). */
struct api *api_new(const struct api_options *o);

/* Replaces api_options.host; borrows what it points to. */
void api_set_host(struct api *a, const struct api_host *host);

/* Whether a client is attached to a container or an exec, which a restart would cut off. */
bool api_has_attached_client(struct api *a);

/* Serves on a unix socket. root alone may open it, or also `group`, unless that is (gid_t)-1. May
 * be called several times. */
int api_listen_unix(struct api *a, const char *path, gid_t group, struct err *e);

/* The same, once, for the socket that containers mount. */
int api_listen_for_containers(struct api *a, const char *path, gid_t group, struct err *e);

/* Lets containers finish the series of requests that they have begun, for a few seconds at most,
 * and ends their connections. A proxy that lists the services and then fails to list their tasks
 * would drop its routes. `finished` may be called at once. Call this once, before api_close(). */
void api_finish_polls(struct api *a, void (*finished)(void *arg), void *arg);

/* Between the two, new clients of the sockets that are open so far wait. */
void api_pause(struct api *a);
void api_resume(struct api *a);

/* Serves on plain TCP, to everybody who can reach it. */
int api_listen_tcp(struct api *a, const char *host, uint16_t port, struct err *e);

/* Whose certificates count on TLS. */
struct api_tls {
    const char *ca_path;                     /* NULL: the swarm's clients and tokens */
    const char *certificate_path, *key_path; /* NULL: from the swarm's CA */
    char *const *names; /* for the swarm's: ours beside this host's own; borrowed, or NULL */
};

/* Serves on TCP with TLS, to those who have a certificate or a token, by their roles
 * (access/remote.h). May be called several times, with the same `tls`, but not again after a
 * failure. */
int api_listen_tls(struct api *a, const char *host, uint16_t port, const struct api_tls *tls,
                   struct err *e);

/* As api_listen_tcp() and api_listen_tls(), on a listening socket, which they take. The first also
 * takes a Unix socket. */
int api_listen_fd(struct api *a, int fd, struct err *e);
int api_listen_tls_fd(struct api *a, int fd, const struct api_tls *tls, struct err *e);

/* Serves one open stream (which it takes). */
void api_add(struct api *a, struct stream *s);
/* The same for a connection of the proxy, on which only tokens count. False: it was not taken. */
bool api_add_console(struct api *a, struct stream *s);

/* Serves GET /metrics and nothing else, on plain TCP, to everybody who can reach it. Once. */
int api_listen_metrics(struct api *a, const char *host, uint16_t port, struct err *e);

/* A session with the leader has begun: audit lines that wait can be reported. */
void api_on_session(struct api *a);

/* This host's manager may have come up: readers of GET /events that began without it follow it. */
void api_on_manager(struct api *a);

/* Tells those who read GET /events. `attributes` are NULL-terminated pairs of key and value, or
 * NULL. */
void api_event(struct api *a, const char *type, const char *action, const char *id,
               const char *const *attributes);

/* Stops listening, ends streams, lets requests in hand be answered; frees, then calls `closed`.
 * What the requests wait for (node, images) must still be there. */
void api_close(struct api *a, void (*closed)(void *arg), void *arg);

#endif

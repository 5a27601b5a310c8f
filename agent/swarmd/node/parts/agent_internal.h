/* agent_internal.h - swarmd's parts, and the files that connect them. Calls go one way:
 *
 *     agent.c ──► links.c ──► *_links.c, host_check.c, shutdown.c ──► agent_internal.c */
#ifndef AGENT_PARTS_AGENT_INTERNAL_H
#define AGENT_PARTS_AGENT_INTERNAL_H

#include <jansson.h>

#include "agent/swarmd/api/api.h"
#include "agent/swarmd/containers/runtime/security/lsm_labels.h"
#include "agent/swarmd/node/membership/node.h"
#include "agent/swarmd/node/session/session.h"
#include "common/disk/disk_space.h"
#include "common/ip.h"
#include "common/linux/startup_trim.h"
#include "common/loop.h"
#include "model/node/node_calls.h"
#include "proto/image.pb-c.h"
#include "proto/lease.pb-c.h"
#include "proto/route.pb-c.h"
#include "proto/volume.pb-c.h"

struct runner_event;
struct disk_collector;
struct findings;
struct firewall;
struct host_check;
struct host_reboot;
struct image_inventory;
struct image_keeping;
struct image_store;
struct lease_links;
struct leases;
struct listeners;
struct log_server;
struct lsm_watch;
struct managed;
struct netns_lock;
struct network;
struct acme_job;
struct offsite_job;
struct options;
struct overlay;
struct overlay_ops;
struct peers;
struct plugin_watch;
struct route_proxy;
struct reporter;
struct resolver;
struct resolver_ops;
struct runner;
struct runtime;
struct secrets;
struct self_upgrade;
struct selftest;
struct shutdown;
struct tasks;
struct transfers;
struct trust;
struct volumes;

struct agent {
    struct loop *loop;
    const struct options *options;
    int lock_fd;
    struct netns_lock *netns_lock;
    struct startup_trim trim;

    /* In the order in which they are opened; NULL: not open (yet, or any more). */
    struct lsm_watch *lsm_watch;
    struct runtime *runtime;
    struct network *network;
    struct overlay *overlay;
    struct firewall *firewall;
    struct listeners *listeners;
    struct resolver *resolver;
    struct fallback *fallback;
    struct volumes *volumes;
    struct secrets *secrets;
    struct runner *runner;
    struct standalones *standalones; /* the runner frees it */
    struct image_store *images;
    struct managed *plugins;
    struct trust *trust;
    struct peers *peers;
    struct lease_links *lease_links;
    struct leases *leases; /* lease_links owns it */
    struct reporter *reporter;
    struct tasks *tasks;
    struct log_server *log_server;
    struct session *session;
    struct host_check *host_check;
    struct builder *builder;
    struct api *api;
    struct node *node;
    struct route_proxy *proxy;
    struct plugin_watch *plugin_watch;
    struct transfers *transfers;
    struct image_inventory *image_inventory;
    struct image_keeping *image_keeping;
    struct shutdown *shutdown;
    struct disk_collector *disk_collector;
    struct self_upgrade *self_upgrade;
    struct selftest *selftest;
    struct timer path_report, disk_watch;
    struct buf unsent_acts;          /* a packed NodeActs */
    struct acme_job *acme_jobs;      /* a list: orders for certificates, newest first */
    struct offsite_job *offsite_job; /* the last off-site backup; may be NULL */
    struct host_reboot *reboot;      /* may be NULL */

    /* What this host is. */
    char hostname[65];
    char *engine_id;
    struct api_host host;
    struct disk_status disk;
    NodeDescription description;
    Platform platform;
    Resources resources;
    EngineDescription engine;
    SecurityModules security;
    struct lsm_host lsm;
    KeyValue *labels, **label_ptrs;
    struct err api_fault;
    struct ip_text public_addr;
    struct timer description_check;
    struct route_report *route_report;
    char *label_texts; /* the keys; values point into the options */

    /* The leader's last word on the swarm. */
    uint16_t data_path_port; /* 0: none yet */
    uint16_t api_port;       /* 0: managers open none */
    bool is_only_node;

    void (*failed)(void *arg, const struct err *e);
    void *failed_arg;
    bool is_serving;
    uint64_t serving_since_ms;
    bool is_stopping; /* from agent_finish_polls() on, which comes before `closing` */
    bool closing;
    unsigned parts_closing; /* of the step in hand */
    void (*next_step)(struct agent *g);
    void (*closed)(void *arg);
    void *closed_arg;
};

/* agent_internal.c */
/* The path of a program of ours, which lie side by side; the caller's to free. */
char *agent_program(const char *name);
/* The overrides of swarm-image's limits; the caller's. */
json_t *agent_image_limits(const struct options *o);
/* These send to the leader. Without a session the message is dropped: nobody waits for an answer
 * any more, and the next session begins with fresh reports. */
void agent_note(void *arg, uint16_t method, const void *p, size_t n);
void agent_send_answer(struct agent *g, uint16_t method, const ProtobufCMessage *m);
void agent_reply(struct agent *g, const ProtobufCMessage *reply); /* of a row of node_calls.def */
void agent_call_for_container(void *arg, uint16_t method, const void *p, size_t n,
                              uint32_t timeout_ms, rpc_reply_cb cb, void *cb_arg);
void agent_on_description(void *arg);
/* These go to the timeline, at once or with the next session. `text` is as in NodeAct. */
void agent_report_act(struct agent *g, NodeAct__Kind kind, struct id task, const char *text);
void agent_report_cleanup(void *arg, const char *text);
void agent_send_acts(struct agent *g);

/* dispatch.c, and the handlers that it calls with the agent, never while swarmd stops. Each borrows
 * its request, and copies that one's first field into its reply. */
int agent_dispatch(void *arg, uint16_t method, const uint8_t *p, size_t n, struct err *e);
#define CALL(name, handler, method, Request, ...) void handler(void *, const Request *);
#include "model/node/node_calls.def"

/* alert_links.c */
void agent_on_manager_note(void *arg, uint16_t method, const uint8_t *p, size_t n);

/* api_port_links.c */
void agent_find_public_address(struct agent *g);
void agent_follow_api_port(struct agent *g);

/* build_links.c */
void agent_open_builder(struct agent *g);

/* lease_links.c */
void agent_open_leases(struct agent *g);
void agent_close_leases(struct lease_links *links, void (*closed)(void *arg), void *arg);
void agent_leases_on_session(struct agent *g);
void agent_on_lease_reply(void *arg, const LeaseReply *reply);

/* links.c: callbacks between the parts; `arg` is the agent. */
extern const struct node_ops agent_node_ops;
extern const struct session_ops agent_session_ops;
extern const struct api_ops agent_api_ops;
extern const struct overlay_ops agent_overlay_ops;
extern const struct resolver_ops agent_resolver_ops;
void agent_on_listeners(void *arg);
int agent_send_logs(void *arg, const void *p, size_t n);
void agent_on_container_event(void *arg, const struct container_view *v, const char *action,
                              const char *const *more);
void agent_on_other_event(void *arg, const struct runner_event *event);

/* disk_links.c */
void agent_open_disk_collector(struct agent *g);
void agent_on_image_removed(void *arg, const char *image_id);
bool agent_make_room(void *arg, const struct err *why, void (*cb)(void *arg, bool has_freed),
                     void *cb_arg);

/* fault_links.c */
void agent_watch_faults(struct agent *g);
void agent_unwatch_faults(struct agent *g); /* before the self-test is closed */

/* acme_links.c */
void agent_stop_acme_jobs(struct agent *g);

/* offsite_links.c */
void agent_offsite_on_session(struct agent *g);
void agent_stop_offsite_job(struct agent *g);

/* host_reboot.c */
void agent_forget_reboot(struct agent *g);

/* plugin_links.c */
void agent_on_plugins(void *arg);

/* proxy_links.c */
void agent_open_proxy(struct agent *g);
void agent_on_proxy_certificates(void *arg, const ProxyCertificates *m);

/* task_links.c */
extern const struct tasks_ops agent_tasks_ops;
void agent_on_task_stream(void *arg, struct stream *s);
void agent_send_stats(void *arg, const StatsReport *report);

/* trust_links.c */
void agent_open_trust(struct agent *g);
void agent_drop_trust_policy(struct agent *g);

/* volume_links.c */
void agent_open_transfers(struct agent *g);
void agent_transfers_on_identity(struct agent *g, const struct identity *id);
void agent_transfers_on_container(struct agent *g, const struct container_view *v,
                                  const char *action);
void agent_on_volume_note(void *arg, const ProtobufCMessage *m);
struct transfers *agent_transfers(void *arg); /* NULL while swarmd stops */

/* image_links.c */
void agent_open_peers(struct agent *g);
struct peers *agent_peers(void *arg); /* NULL while swarmd stops */
void agent_open_image_links(struct agent *g);
void agent_images_on_session(struct agent *g, const SessionReply *reply); /* NULL: it has ended */
void agent_on_image_orders(struct agent *g, const ImageOrders *orders);

/* firewall_links.c */
int agent_open_firewall(struct agent *g, struct err *e);
const struct findings *agent_firewall_findings(void *arg); /* NULL while swarmd stops */
/* Answers the leader, with the firewall's findings added. */
void agent_on_network_verified(void *arg, const NetworkVerified *v);

/* policy_links.c */
struct buf;
void agent_probe_network_policy(struct agent *g);
void agent_report_refused(void *arg);
void agent_write_refused(void *arg, struct buf *out);

/* overlay_links.c; for struct api_ops */
unsigned agent_network_mtu(void *arg, struct id network);
void agent_each_overlay(void *arg,
                        void (*each)(void *arg, struct id id, const char *name, const Network *n),
                        void *each_arg);

#endif

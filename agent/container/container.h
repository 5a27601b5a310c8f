/* unit.h - one container: what the executor's files share.
 *
 *  NEW ─► IMAGE ─► FILES ─► VOLUMES ─► CREATING ─► NETWORK ─► CREATED ─► RUNNING ─► ENDED
 *           └───────┴────────┴───────────┴──────────┴─► UNDOING ─┐ └─────────┴─────────┴─► REMOVING
 *                                                                └─────────► GONE ◄───────────┘
 *
 * That is the life of a task's; a standalone container's is in standalone.h.
 *
 * FILES waits for secrets and configs that no manager has sent yet; and, if it has host ports or
 * named volumes, until its task is no longer held.
 *
 * One teardown at a time: who wants a unit away that is REMOVING already waits for that one. If it
 * fails the unit is ENDED, and may be removed again.
 *
 * A unit is in the runner's list from prepare() to remove(). Callbacks of the runtime and of the
 * others hold a reference, for a unit may leave the list before they come. */
#ifndef AGENT_EXECUTOR_UNIT_H
#define AGENT_EXECUTOR_UNIT_H

#include <sys/utsname.h>
#include <uv.h>

#include "agent/container/container_volumes.h"
#include "agent/container/containers.h"
#include "agent/container/health.h"
#include "agent/container/host_dns.h"
#include "agent/container/probes.h"
#include "agent/container/runner.h"
#include "agent/container/spec/launch.h"
#include "agent/container/spec/record.h"
#include "agent/container/spec/resolve.h"
#include "agent/container/waiter.h"
#include "agent/executor/files.h"
#include "agent/network/network.h"
#include "agent/runtime/runtime.h"
#include "agent/standalone/leader_calls.h"
#include "common/linux/docker_paths.h"
#include "common/list.h"
#include "common/loop.h"
#include "proto/network/network_address.h"
#include "proto/standalone.pb-c.h"

enum unit_phase {
    UNIT_NEW,
    UNIT_IMAGE,
    UNIT_FILES,
    UNIT_VOLUMES,
    UNIT_CREATING,
    UNIT_NETWORK,
    UNIT_UNDOING,
    UNIT_CREATED,
    UNIT_RUNNING,
    UNIT_ENDED,
    UNIT_REMOVING,
    UNIT_GONE,
};

enum connecting { CONNECT_NOT, CONNECT_OVERLAY, CONNECT_BRIDGE, CONNECT_FIRST, CONNECT_NAME };

struct overlay;
struct overlay_interface;
struct reach;
struct resolver;
struct standalone;
struct unit;
enum teardown_mode { TEARDOWN_STOP_ON_ERROR, TEARDOWN_GO_ON };
enum volumes_mode { VOLUMES_FILL, VOLUMES_AS_THEY_ARE }; /* empty ones, from the image */
typedef void unit_cb(struct unit *u, int rv, const struct err *e);

struct unit {
    struct list link;
    unsigned refs;
    struct runner *runner; /* NULL: it is gone */
    char id[EXECUTOR_CONTAINER_ID_CHARS + 1];
    struct record record; /* the spec in it NULL until the image is known */
    char **mount_sources; /* unit_mount_sources() */
    enum unit_phase phase;
    bool claimed;                  /* a task has asked for it */
    struct standalone *standalone; /* NULL: it is a task's */
    struct list waiters;           /* people: commands.h */
    struct list visits;            /* visit.h */
    uint64_t n_relays;

    /* The task's requests on their way. */
    const struct executor_task *task; /* while `step` is */
    struct executor_req *step; /* prepare, start or wait; REMOVING: the prepare that comes next */
    struct executor_req *end;  /* shutdown or remove */
    bool stopping;             /* a shutdown, or unhealthy */
    bool was_killed;           /* this run ends by `docker kill`, after which no stop is told */
    bool unhealthy;
    bool waiting; /* `step` is wait */
    struct timer grace;
    int halt_signo; /* of the last run_halt() */
    int64_t halt_grace_ns;

    /* prepare */
    struct image_request *pull;
    bool tag_has_moved; /* the registry has another image under the tag than this node */
    char **layers;
    struct files files;
    uint32_t renewals;           /* the task's, when they were collected */
    struct resolve_node node;    /* as templates in files know it; for the worker */
    enum container_net net_mode; /* for the worker, too */
    struct launch launch;
    char *note;
    char *host_resolv;
    uv_work_t work;
    struct unit_volumes volumes;
    enum volumes_mode volumes_mode;
    struct buf changed_volumes; /* name, NUL, driver, NUL: the worker has made or removed them */
    unit_cb *step_done;         /* of prepare_volumes() or connect_begin() */
    struct err error;           /* of the worker; of what is being undone */

    enum teardown_mode teardown_mode;
    bool keeps_volumes; /* also the anonymous ones */
    unit_cb *torn_down;
    bool awaits_visitors; /* its teardown does */

    enum connecting connecting;       /* the step of connect.c that is on its way */
    bool on_overlay;                  /* it is, or may be, on networks of the swarm */
    bool is_taking_in;                /* connect_again() is on its way */
    bool was_nameless;                /* it found no sockets of a name server kept */
    uint8_t slots[TASK_NETWORKS_MAX]; /* overlay_place.slot, for each of record.addresses */
    struct container_network *networks;
    size_t n_networks;
    struct network_attachment net; /* on the bridge; ports NULL */
    PortConfig **ports;            /* as told to the task */
    size_t n_ports;
    char ip_text[46], gateway_text[46], mac_text[MAC_CHARS + 1];

    struct health health;
    bool is_at_gate; /* gate_try.h */

    /* For containers.h, made when first looked at. */
    char **view_args, **view_env;
    struct id_text view_task, view_service;
};

/* local_networks.c */
struct locals {
    LocalNetwork **all; /* oldest first */
    size_t n, n_made;   /* those behind `n_made` are not on disk yet: nobody sees them */
    struct list waiters;
    uint64_t n_writes;
    bool is_saving, is_dirty;
};

struct runner {
    struct loop *loop;
    struct executor executor;
    struct runtime *runtime;
    struct network *network;
    struct overlay *overlay;
    struct resolver *resolver;
    struct volumes *volumes;
    struct secrets *secrets;
    struct image_store *images;
    struct reach *reach; /* to sources of bind mounts */
    char *data_root, *bridge;
    struct docker_paths docker_paths;
    struct limits limits;
    struct resolve_node node; /* its texts are in the next two */
    struct utsname uts;
    char gateway[INET_ADDRSTRLEN];
    struct host_dns dns;
    size_t n_again;    /* containers that are not yet taken in on the swarm's networks */
    struct list units; /* oldest first */
    size_t n_standalones;
    bool holds_restarts; /* the host is shutting down: shutdown.h */
    bool is_resumed;     /* all that was there is taken in: standalone containers may move */
    struct leader_calls leader_calls;
    runner_make_room *make_room;
    void *make_room_arg;
    struct locals locals;
    struct probes probes;
    struct log_forwarders *forwarders;
    struct list answers; /* on their way to tasks */
    uv_work_t work;      /* of runner_open() */
    uv_work_t sweep;     /* deletes what removed volumes left; nobody waits for it but the end */

    runner_container_cb *on_event;
    void *on_event_arg;
    void (*on_other_event)(void *arg, const struct runner_event *event);
    void *on_other_event_arg;

    void (*opened)(void *arg, int rv, const struct err *e);
    void *opened_arg;
    struct err not_opened;
    bool closing;
    atomic_bool cancel; /* `closing`, for workers that wait for an unmount */
    size_t n_working;   /* workers that use our volumes; at the start the network, too */
    void (*closed)(void *arg);
    void *closed_arg;
    struct defer finish_close;
};

struct unit *unit_new(struct runner *r); /* in the list, with one reference */
void unit_make_id(struct runner *r, char ret[EXECUTOR_CONTAINER_ID_CHARS + 1]);
/* The task's new unit begins its prepare. */
void unit_begin(struct runner *r, const struct executor_task *t, struct executor_req *req);
struct unit *unit_ref(struct unit *u);
void unit_unref(struct unit *u);
/* Out of the list: what still refers to it finds it dead. */
void unit_drop(struct unit *u);
bool unit_is_dead(const struct unit *u);
struct unit *unit_find(struct runner *r, struct id task_id);
/* For each mount of the spec where on this host its data lies; "" for a tmpfs. Borrowed from the
 * unit. Once the volumes have their names. */
char *const *unit_mount_sources(struct unit *u);
void unit_event(struct unit *u, const char *action);
void unit_event_with(struct unit *u, const char *action, const char *const *more); /* pairs */
void unit_event_kill(struct unit *u, int signo);
/* Tells of `changed_volumes`, unless the unit is dead, and forgets them. */
void unit_event_volumes(struct unit *u, const char *action);
void unit_set_attachment(struct unit *u, const struct network_attachment *a);
void unit_set_networks(struct unit *u, const struct overlay_interface *list, size_t n);
void unit_add_network(struct unit *u, const struct overlay_interface *interface);
void unit_forget_network(struct unit *u, const char *network_id); /* unknown: no error */
void unit_forget_bridge(struct unit *u);
void unit_forget_addresses(struct unit *u); /* it is off its networks */
/* Answers a request from the loop; the unit's pointer to it is cleared at once. */
void unit_answer(struct unit *u, struct executor_req **req, int rv, const struct err *e);
/* The same for a task that has no unit, or where nothing of it is told. */
void unit_answer_none(struct runner *r, struct executor_req *req, int rv, const struct err *e);
/* The runner ends: answers on their way never come, and all units are dropped. */
void unit_drop_all(struct runner *r);

/* containers.c: what events tell of it. Of one that the runtime has removed it lacks what only the
 * runtime knew. */
struct container_view unit_view(struct unit *u);
/* As containers_find(). */
struct unit *unit_by_ref(struct runner *r, const char *ref, struct err *e);

/* runner.c */
struct runner *runner_of(struct executor *x);
void runner_tell(struct runner *r, const struct runner_event *event);
/* One less of `n_working`. */
void runner_work_done(struct runner *r);

/* prepare.c */
void prepare_begin(struct unit *u);
void prepare_go_on(struct unit *u);  /* in FILES: something has come */
void prepare_cancel(struct unit *u); /* ends in UNIT_GONE, and the step's ERR_CANCELED */
unit_cb prepare_on_step;             /* image, volumes or networks are done */
/* Makes, mounts and holds its volumes, in a worker. `done` once, unless the unit died. */
void prepare_volumes(struct unit *u, enum volumes_mode mode, unit_cb *done);
void prepare_free_scratch(struct unit *u); /* what only making it needs */

/* pull.c: pulls the task's image, or looks its tag up. False: there is nothing to do. True:
 * prepare_on_step() is called, possibly from inside this call. */
bool pull_begin(struct unit *u);

/* renew.c */
executor_step renew_begin;

/* teardown.c: off the network, the container removed, its volumes released and those that were made
 * for it alone removed. `done` once, from the loop, unless the unit died; rv < 0 only with
 * TEARDOWN_STOP_ON_ERROR, if the container could not be removed: nothing behind it was done. Not
 * again before `done`. */
void teardown_begin(struct unit *u, enum teardown_mode mode, unit_cb *done);
void teardown_go_on(struct unit *u); /* the last visitor has left */

/* run.c */
extern const struct health_ops run_health_ops;
void run_start(struct unit *u);
void run_wait(struct unit *u);
void run_watch(struct unit *u); /* health of one that runs */
void run_on_exit(struct unit *u);
void run_stop(struct unit *u); /* stop signal, grace, SIGKILL; idempotent */
/* The same with these, however often; `grace_ns` below 0: for ever. Of one that is being let go it
 * is only noted. */
void run_halt(struct unit *u, int signo, int64_t grace_ns);
int run_stop_signal(const struct unit *u);
int64_t run_grace_ns(const struct unit *u);
void run_signal(struct unit *u, int signo);
void run_on_grace(struct timer *t);
void run_remove(struct unit *u); /* answers `end`, then begins the prepare in `step`; idempotent */

#endif

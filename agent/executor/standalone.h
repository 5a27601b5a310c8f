/* standalone.h - the life of a container that a person has made: what standalone*.c, attachment.c
 * and commands.c share. It drives a unit as a task would, and keeps it over many runs.
 *
 *     NEW ─► IDLE ─► ADDRESSING ─► MOUNTING ─► MAKING ─► CONNECTING ─► STARTING ─► RUNNING
 *            │ ▲         └────────────┴──────────┴───────────┴────────────┴─► ENDING ◄─┘
 *            │ └─────────────────────── RELEASING ◄──────── CLEARING ◄──────────┘
 *            └─► REMOVING
 *
 * Commands only say what is wanted, and add a waiter; standalone_advance() gets there. */
#ifndef AGENT_EXECUTOR_STANDALONE_H
#define AGENT_EXECUTOR_STANDALONE_H

#include "agent/executor/unit.h"
#include "proto/network_address.h"
#include "proto/standalone.pb-c.h"

#define STANDALONE_NOTE "standalone" /* what the runtime keeps; all else is in our own file */

enum stage {
    STAGE_NEW,        /* its volumes are made, its file written: nobody sees it yet */
    STAGE_IDLE,       /* no process; if it is wanted, until `delay` is over */
    STAGE_ADDRESSING, /* the leader is asked for its place on networks of the swarm */
    STAGE_MOUNTING,
    STAGE_MAKING,
    STAGE_CONNECTING,
    STAGE_STARTING,
    STAGE_RUNNING,
    STAGE_ENDING,    /* until nothing of this run lives */
    STAGE_CLEARING,  /* off its networks */
    STAGE_RELEASING, /* the leader takes the addresses back */
    STAGE_REMOVING,
};

struct standalone {
    struct unit *unit; /* which owns us */
    Standalone *o;     /* as on disk, or about to be */
    enum stage stage;
    bool busy;          /* a step is on its way, and brings us back */
    struct defer kick;  /* of standalone_advance() */
    struct err failure; /* why this run does not begin; code 0: nothing against it */
    int64_t began_ns;   /* when it set out for this run */

    bool was_made;   /* somebody was told that it is there */
    bool by_command; /* the next or present start is a person's, not the policy's */
    bool must_remove;
    struct timer delay; /* before the policy's next start */
    uint64_t delay_ms;

    struct runtime_stdio joiners[RUNTIME_ATTACHED_MAX]; /* who waits for the next run */
    size_t n_joiners;
    uint16_t rows, cols; /* of its terminal; 0: not said */

    /* unit->record.spec: o->spec, with the networks that it has a place on, by their ids */
    AssignedSpec assigned;
    TaskSpec placed;
    NetworkAttachment places[TASK_NETWORKS_MAX], *place_list[TASK_NETWORKS_MAX];

    /* attachment.c */
    struct executor_req *task_step; /* of the attachment's task: start or wait */
    bool task_waits;                /* it is wait */
    bool is_claimed;                /* the leader knows of the attachment */
    struct timer ask_again;
    uint64_t asked_at_ms;
    uint64_t released_number; /* of which the leader has not been told; 0: none */

    /* standalone_file.c */
    bool is_dirty, is_saving;
    struct timer save_again;
};

/* standalone.c */
/* A unit for `o`, which is taken; IDLE. */
struct standalone *standalone_new(struct runner *r, Standalone *o);
void standalone_free(struct standalone *s); /* with its unit */
void standalone_stop_timers(struct standalone *s);
void standalone_begin(struct standalone *s);   /* of one that was asked for just now */
void standalone_advance(struct standalone *s); /* soon, from the loop */
/* The step on its way is over; `failure` (NULL: none) ends the run before it begins. */
void standalone_step_done(struct standalone *s, const struct err *failure);
/* A run that has not begun yet shall not. */
void standalone_abort(struct standalone *s, const struct err *why);
void standalone_on_exit(struct standalone *s);
void standalone_found(struct standalone *s, const struct container_info *info); /* at the start */
void standalone_resume(struct standalone *s);                                   /* and then */
/* It runs, or is about to again. */
bool standalone_is_active(const struct standalone *s);

/* standalone_stdio.c */
int standalone_keep_joiner(struct standalone *s, const struct runtime_stdio *stdio, struct err *e);
void standalone_join_all(struct standalone *s); /* to the container that is about to be let go */
void standalone_drop_joiners(struct standalone *s);

/* standalone_file.c: <data_root>/standalone/<id>, one packed Standalone each */
/* Makes a unit of each. Blocks: at the start. For a file that makes no sense there is one that can
 * only be removed. */
int standalone_load_all(struct runner *r, struct err *e);
/* `o` has changed; standalone_advance() comes when that is on disk, or has failed to. */
void standalone_save(struct standalone *s);
void standalone_on_save_again(struct timer *t);
void standalone_delete_file(struct standalone *s); /* a step */

/* standalone_name.c */
/* ERR_INVALID, or ERR_EXISTS if another container has it. Without the API's leading slash. */
int standalone_check_name(struct runner *r, const char *name, struct err *e);
char *standalone_make_name(struct runner *r); /* "brisk_heron"; the caller's to free */

/* attachment.c: its place on networks of the swarm (Attachment of proto/objects.proto) */
bool attachment_is_needed(const struct standalone *s); /* and it has none */
void attachment_place(struct standalone *s);           /* unit->record, after `o` has changed */
void attachment_ask(struct standalone *s);             /* a step */
void attachment_cancel(struct standalone *s);          /* ends that step, if it is on its way */
void attachment_on_ask_again(struct timer *t);
void attachment_on_running(struct standalone *s);
/* Forgets its addresses. Only when the disk has that, and if `released_number` is set, the leader
 * is told, which is a step: the next swarmd must not use what is another's by then. */
void attachment_release(struct standalone *s);
void attachment_tell_released(struct standalone *s);
/* The verbs for the tasks that attachments are. */
extern const struct executor attachment_executor;

#endif

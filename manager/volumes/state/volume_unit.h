/* volume_unit.h - the volumes that share one history, and switching them to another node's copies
 * (`swarm volume release --to`).
 *
 * A unit grows from one volume over the slots that write to it, to their other written volumes on
 * that node. Unlike a group that moves (volume_group.h), it also counts slots without a task, and
 * leaves out what a slot only reads: that moves after it. Volumes whose name replicas share form a
 * unit apart from those of one slot. */
#ifndef MANAGER_VOLUMES_STATE_VOLUME_UNIT_H
#define MANAGER_VOLUMES_STATE_VOLUME_UNIT_H

#include "manager/volumes/state/volume_edit.h"
#include "manager/volumes/state/volume_reports.h"

struct volume_unit {
    struct volume_edits *edits;
    const struct volume_reports *reports;
    struct id from; /* none: the volumes bind their slots to no node */
    char **names;   /* begins empty */
    size_t n;
    int64_t taken_ns; /* the instant of the copies that it switches to; 0: unknown */
};

/* Adds this volume alone. */
void volume_unit_add(struct volume_unit *u, const char *name);
/* Adds all that belong with those that it has. */
void volume_unit_grow(struct volume_unit *u);
void volume_unit_done(struct volume_unit *u);

/* ERR_CONFLICT unless the standby of `row`, which `to` reports, has all of the volumes. */
int volume_unit_check_standby(const struct volume_unit *u, struct id to, const NodeStandby *row,
                              struct err *e);
/* Makes the copies on `to` current; the first must be volume_choice_is_possible(). ERR_CONFLICT,
 * and no edit, unless that node has all of them, and of one kind: abandoned, superseded or
 * restored. */
int volume_unit_switch(struct volume_unit *u, struct id to, const char *why, struct err *e);

#endif

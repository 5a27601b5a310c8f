/* data_conditions.h - the rows of conditions.c that are about the data of tasks. */
#ifndef MANAGER_TIMELINE_DATA_CONDITIONS_H
#define MANAGER_TIMELINE_DATA_CONDITIONS_H

#include "manager/timeline/conditions.h"

/* OF_SWARM */
void check_data_losses(struct check *c);
void check_anonymous_volumes(struct check *c);

/* OF_NODE */
void check_full_volumes(struct check *c);
void check_oom_kills(struct check *c);

/* Which data a task of c->service waits for, unless its health says so; else NULL. The caller's. */
char *check_volume_wait(const struct check *c);

#endif

/* unit_log.h - joins containers to their log drivers. */
#ifndef AGENT_EXECUTOR_UNIT_LOG_H
#define AGENT_EXECUTOR_UNIT_LOG_H

#include "agent/container/container.h"

/* After launch_make(): puts the log into `u->launch`. */
int unit_log_launch(struct unit *u, struct err *e);

/* Its container has started or ended. */
void unit_log_update(struct unit *u);

/* Its container was removed, or could not be made. */
void unit_log_remove(struct unit *u);

/* When the runner opens: forwarding goes on where the last swarmd stopped. */
void unit_log_resume_all(struct runner *r);

#endif

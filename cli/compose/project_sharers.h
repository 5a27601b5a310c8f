/* project_sharers.h - tells the scheduler which services of a project will share data.
 *
 * A deploy creates its services one by one. Without SHARERS_LABEL, the first could start on a node
 * that a later one cannot join. The label only guides that first choice: the manager decides what
 * is shared (manager/volumes/state/sharers.h). */
#ifndef CLI_COMPOSE_PROJECT_SHARERS_H
#define CLI_COMPOSE_PROJECT_SHARERS_H

#include <jansson.h>

/* `services` has a ServiceSpec for each name. Those that are not of a project stay as they are. */
void project_label_sharers(json_t *services);

#endif

/* overview.h - GET /swarm.v1/overview/nodes and /services: one short row for each, with task
 * counts. A console that summed up GET /tasks instead would load hundreds of megabytes in a large
 * swarm. */
#ifndef MANAGER_API_OVERVIEW_OVERVIEW_H
#define MANAGER_API_OVERVIEW_OVERVIEW_H

struct request;

void overview_nodes(struct request *q);
void overview_services(struct request *q);

#endif

/* warnings.h - what who makes or changes a service is told beside "done". */
#ifndef MANAGER_API_WARNINGS_H
#define MANAGER_API_WARNINGS_H

struct json_writer;
struct request;
struct service;

/* The member "Warnings", null without any: ports that a program of a node has, what keeps all tasks
 * pending or has them rejected, and walls that are stored and not built. `svc` NULL: it is gone. */
void warnings_write(const struct request *q, const struct service *svc, struct json_writer *w);

#endif

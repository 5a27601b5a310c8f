/* exec.h - the handlers that connect a client to a process: exec and attach. */
#ifndef AGENT_API_EXEC_EXEC_H
#define AGENT_API_EXEC_EXEC_H

#include "agent/swarmd/api/request/context.h"

/* ---- exec.c ---- */

api_handler api_exec_create, api_exec_start, api_exec_inspect, api_exec_resize;

struct exec;
struct exec_owner;

/* Creates an exec from the body of POST /containers/{id}/exec. The api owns it. */
int exec_add(struct api *a, const struct container_view *v, const json_t *body, struct exec **ret,
             struct err *e);
/* Starts a new one that has a TTY. */
void exec_start_for(struct exec *x, const struct exec_owner *owner, void *arg);

/* Hangs up on all that run, and forgets the others. */
void api_execs_close(struct api *a);

/* ---- terminal.c, task_port.c, container_attach.c ---- */

/* /swarm.v1/tasks/{name}/terminal, /port and /attach, on the task's node. */
typedef void exec_server(struct api *a, struct http_request *r, const struct container_view *v);
exec_server exec_serve_terminal, exec_serve_port, exec_serve_one_off;

api_handler api_container_attach, api_container_resize;

/* As attach_new(). The api closes it when it stops, also if its exec has ended by then. */
struct attach *api_attach_new(struct api *a, struct http_request *r, bool framed);

#endif

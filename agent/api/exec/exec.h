/* exec.h - the handlers that connect a client to a process: exec and attach. */
#ifndef AGENT_API_EXEC_EXEC_H
#define AGENT_API_EXEC_EXEC_H

#include "agent/api/request/context.h"

/* ---- exec.c ---- */

api_handler api_exec_create, api_exec_start, api_exec_inspect, api_exec_resize;

/* Hangs up on all that run, and forgets the others. */
void api_execs_close(struct api *a);

/* ---- container_attach.c ---- */

api_handler api_container_attach, api_container_resize;

#endif

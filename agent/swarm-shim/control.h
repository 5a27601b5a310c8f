/* control.h - the shim's connections: requests in, replies and the exit out. */
#ifndef AGENT_SHIM_CONTROL_H
#define AGENT_SHIM_CONTROL_H

#include "agent/swarm-shim/shim.h"

#define CONTROL_FDS_MAX 252

struct control_message {
    struct shim_request request;
    int fds[CONTROL_FDS_MAX];
    uint32_t fd_count;
};

/* Listens on shim.sock in the working directory. False with errno. */
bool control_listen(struct shim *s);
void control_accept(struct shim *s);

/* Takes one message from connection `conn`. False if there is none; a connection that ended or
 * spoke nonsense is closed. The message's descriptors are the caller's: close what is not kept. */
bool control_receive(struct shim *s, int conn, struct control_message *ret);
void control_close_fds(struct control_message *m, uint32_t from);

/* Answers request `tag` of connection `conn` (-1: nobody listens any more). */
void control_done(struct shim *s, int conn, uint64_t tag, int error, const char *what);
/* The same, with duplicates of what is kept. */
void control_give(struct shim *s, int conn, uint64_t tag);
void control_exec_begun(struct shim *s, const struct exec_slot *x);
void control_exec_done(struct shim *s, const struct exec_slot *x, int exit_code);

/* Tells everyone connected that the container has ended. */
void control_exited(struct shim *s);

#endif

/* ssh.h - runs commands on an ssh:// host, over one login.
 *
 * It runs the user's ssh, whose configuration applies and which reports on our standard error. The
 * first session becomes a control master that later ones share, so a password is asked once, and a
 * firewall that limits logins counts one. Threads may share a `struct ssh`. */
#ifndef CLI_SSH_H
#define CLI_SSH_H

#include <sys/types.h>

#include "cli/base/address.h"

struct ssh;

/* Copies the address. It logs in with the first session, and out with the last reference. */
struct ssh *ssh_new(const struct address *a);
struct ssh *ssh_ref(struct ssh *s);
void ssh_unref(struct ssh *s); /* takes NULL too */

/* Starts a command for the host's shell, with descriptors as spawn.h takes them. Returns the pid
 * for spawn_wait(), or -1 if ssh cannot run. */
pid_t ssh_start(struct ssh *s, const char *command, int in, int out, int err_fd);

/* Ends the sessions. The next one logs in again, and so has the user's present groups. */
void ssh_logout(struct ssh *s);

/* As address_connect(): a connection to the host's API, through `docker system dial-stdio` as
 * docker makes it. Closing the socket ends the session, and so does our exit. `first` is "" or a
 * request that is safe to repeat: it is sent without waiting for the session, and its response is
 * left to read. */
int ssh_connect(struct ssh *s, int patience_ms, const char *first, int *ret_fd, struct err *e);

#endif

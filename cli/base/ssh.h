/* ssh.h - a connection to the API of an ssh:// host, as docker makes it: ssh runs `docker system
 * dial-stdio` there. ssh's own configuration applies, and it reports on our standard error. */
#ifndef CLI_SSH_H
#define CLI_SSH_H

#include "cli/base/address.h"

/* As address_connect(). Closing the socket ends the ssh process, and so does our exit. */
int ssh_connect(const struct address *a, int *ret_fd, struct err *e);

#endif

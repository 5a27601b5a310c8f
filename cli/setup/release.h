/* release.h - finds the package or tarball that `swarm setup` installs on a host. */
#ifndef CLI_SETUP_RELEASE_H
#define CLI_SETUP_RELEASE_H

#include "cli/setup/facts.h"
#include "common/buf.h"

struct release {
    char *path, *sha256;
    bool is_package;
    bool is_checked; /* against a SHA256SUMS beside it; a file that the user has built has none */
    struct buf content;
};

/* Looks in `dir`, or if that is NULL, for this program's version near it and in the current
 * directory. Call release_done() after a failure too. */
int release_find(const char *dir, const struct facts *host, struct release *ret, struct err *e);
void release_done(struct release *r);

#endif

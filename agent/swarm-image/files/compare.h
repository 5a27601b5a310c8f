/* compare.h - what a container has changed of its image.
 *
 * Compares what it sees now with what the image alone shows; its upper directory only says where
 * looking is worth it. So none of overlayfs's marks needs to be understood: whiteouts, opaque and
 * redirected directories and copies of metadata alone all come out as what they mean. What the
 * runtime puts into every container (/dev, /proc, /sys, the three files of /etc) is no change. */
#ifndef AGENT_SWARM_IMAGE_COMPARE_H
#define AGENT_SWARM_IMAGE_COMPARE_H

#include <sys/stat.h>

#include "common/err.h"

enum change_kind { CHANGE_MODIFIED, CHANGE_ADDED, CHANGE_DELETED }; /* Docker's numbers */

struct change {
    enum change_kind kind;
    const char *path; /* "/etc/passwd" */
    int dir;          /* where it is now, */
    const char *name; /* under this name, */
    struct stat st;   /* and how, unless it is deleted */
};

/* Three directories; -1 for one that is not there. */
struct sides {
    int now, image, upper;
};

typedef int (*change_cb)(void *arg, const struct change *c, struct err *e);

/* Parents before their children, by name; of a deleted directory not what it held. Ends with the
 * first error of `each`. */
int compare(struct sides roots, change_cb each, void *arg, struct err *e);

#endif

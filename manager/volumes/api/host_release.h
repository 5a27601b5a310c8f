/* host_release.h - `volume release` for a host directory (manager/volumes/state/host_data.h). */
#ifndef MANAGER_VOLUMES_API_HOST_RELEASE_H
#define MANAGER_VOLUMES_API_HOST_RELEASE_H

#include "manager/volumes/state/volume_edit.h"

struct host_release {
    const char *name;
    struct id from; /* none: the only node that is meant */
    struct id to;   /* where a person has copied the data; none: the slots go on without it */
    bool is_empty;  /* they may, although the data is within reach */
    const char *reason;
};

int host_release(struct volume_edits *edits, const struct host_release *q, struct err *e);

#endif

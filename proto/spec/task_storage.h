/* task_storage.h - where a task can keep state, as far as its mounts tell. Pure. */
#ifndef PROTO_SPEC_TASK_STORAGE_H
#define PROTO_SPEC_TASK_STORAGE_H

#include "proto/objects.pb-c.h"

enum task_storage {
    STORAGE_NONE,
    STORAGE_LOCAL, /* a volume in the node's own data root */
    /* A bind mount, a plugin's volume, or one with driver options. No node can tell whether other
     * hosts reach the same files. */
    STORAGE_SHARED,
};

enum task_storage mount_storage(const Mount *m);
/* The highest of its mounts. An image's VOLUMEs are only in a spec that a node has resolved. */
enum task_storage task_storage(const TaskSpec *spec);

#endif

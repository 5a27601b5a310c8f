/* mount.c - see mount.h. */
#include "proto/mount.h"

#include "common/mem.h"

const char *const mount_types[7] = {"bind", "volume", "tmpfs", "image", "npipe", "cluster", NULL};

const char *mount_type_name(const Mount *m)
{
    return (unsigned)m->type <= MOUNT__TYPE__CLUSTER ? mount_types[m->type] : "?";
}

const Mount *mount_first_foreign(const ContainerSpec *c)
{
    for (size_t i = 0; c != NULL && i < c->n_mounts; i++)
        if ((unsigned)c->mounts[i]->type > MOUNT__TYPE__TMPFS)
            return c->mounts[i];
    return NULL;
}

char *mount_plugin_name(const char *driver)
{
    if (driver == NULL || driver[0] == '\0' || strcmp(driver, "local") == 0)
        return NULL;
    const char *slash = strrchr(driver, '/');
    const char *name = slash != NULL ? slash + 1 : driver;
    return xstrndup(name, strcspn(name, ":"));
}

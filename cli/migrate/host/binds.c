/* binds.c - finds bind mounts of files in Docker's volumes directory. See step.h.
 *
 * Such a mount would go on using Docker's copy, which the way back overwrites and `finish` deletes.
 * swarmd redirects only the usual path of a volume that it has. */
#include "cli/migrate/host/step.h"
#include "cli/migrate/import/inventory.h"
#include "cli/migrate/import/objects.h"
#include "cli/spec/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define USUAL "/var/lib/docker/volumes/"

/* `volumes` is NULL if the mount may be on another host. */
static bool is_redirected(const char *source, const json_t *volumes)
{
    if (strncmp(source, USUAL, strlen(USUAL)) != 0)
        return false;
    const char *start = source + strlen(USUAL), *end = strchrnul(start, '/');
    CLEANUP(freep) char *name = xstrndup(start, (size_t)(end - start));
    return start[0] == '\0' ||
           ((strcmp(end, "/_data") == 0 || strncmp(end, "/_data/", strlen("/_data/")) == 0) &&
            (volumes == NULL || objects_find(volumes, "Name", name) != NULL));
}

static void note(const struct step *s, const char *source, const json_t *volumes, json_t *found)
{
    CLEANUP(freep) char *dir = xasprintf("%s/volumes/", spec_text(s->dockerd, "Root"));
    CLEANUP(freep) char *real_dir = realpath(dir, NULL), *real = realpath(source, NULL);
    CLEANUP(freep) char *below = real_dir != NULL ? xasprintf("%s/", real_dir) : xstrdup(dir);
    if (source[0] == '/' && strncmp(real != NULL ? real : source, below, strlen(below)) == 0 &&
        !is_redirected(source, volumes) && !objects_list_has(found, source))
        json_array_append_new(found, json_string(source));
}

static void note_mounts(const struct step *s, const json_t *mounts, const json_t *volumes,
                        json_t *found)
{
    for (size_t i = 0; i < json_array_size(mounts); i++) {
        const json_t *mount = json_array_get(mounts, i);
        if (spec_says(mount, "Type", "bind"))
            note(s, spec_text(mount, "Source"), volumes, found);
    }
}

int binds_check(const struct step *s, struct client *daemon, struct err *e)
{
    CLEANUP(json_decrefp) json_t *containers = NULL, *list = NULL, *services = NULL;
    CLEANUP(json_decrefp) json_t *found = json_array();
    int rv = inventory_get(daemon, "/containers/json?all=1", &containers, e);
    if (rv < 0 || (rv = inventory_get(daemon, "/volumes", &list, e)) < 0)
        return rv;
    (void)inventory_get(daemon, "/services", &services, e); /* only a manager has them */
    const json_t *volumes = spec_array(list, "Volumes");
    for (size_t i = 0; i < json_array_size(containers); i++) {
        const json_t *c = json_array_get(containers, i);
        if (spec_says(c, "State", "running") ||
            json_get(json_get(c, "Labels"), "com.docker.swarm.task.id") == NULL)
            note_mounts(s, json_get(c, "Mounts"), volumes, found);
    }
    for (size_t i = 0; i < json_array_size(services); i++)
        note_mounts(s,
                    spec_get(json_array_get(services, i), "Spec.TaskTemplate.ContainerSpec.Mounts"),
                    NULL, found);
    for (size_t i = 0; i < json_array_size(volumes); i++)
        note(s, spec_text(json_array_get(volumes, i), "Options.device"), volumes, found);
    CLEANUP(freep) char *paths = json_joined(found, ", ");
    if (json_array_size(found) == 0)
        return 0;
    return err_set(
        e, ERR_PRECONDITION,
        "containers, services or volumes bind files that stay Docker's and will be deleted: "
        "%s; mount a volume by its name instead, or move the files elsewhere",
        paths);
}

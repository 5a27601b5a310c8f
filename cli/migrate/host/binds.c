/* binds.c - finds bind mounts of Docker's data root, volumes and containers. See step.h.
 *
 * Such a mount would go on using Docker's copy, which the way back overwrites and `finish` deletes.
 * swarmd redirects only the usual paths, and a volume's only if it has that volume. */
#include <errno.h>
#include <unistd.h>

#include "cli/migrate/host/step.h"
#include "cli/migrate/import/findings.h"
#include "cli/migrate/import/inventory.h"
#include "cli/migrate/import/objects.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/path.h"

#define USUAL "/var/lib/docker"

/* What follows `dir` in `path`: "" or "/...". NULL if `path` is not at or below it. */
static const char *below(const char *path, const char *dir)
{
    size_t n = strlen(dir);
    return strncmp(path, dir, n) == 0 && (path[n] == '\0' || path[n] == '/') ? path + n : NULL;
}

/* `volumes` is NULL if the mount may be on another host. */
static bool is_redirected(const char *source, const json_t *volumes)
{
    CLEANUP(freep) char *path = path_clean(source);
    const char *rest = below(path, USUAL "/volumes");
    if (rest == NULL || rest[0] == '\0')
        return rest != NULL || strcmp(path, USUAL) == 0 || below(path, USUAL "/containers") != NULL;
    CLEANUP(freep) char *name = xstrndup(rest + 1, strcspn(rest + 1, "/"));
    return below(rest + 1 + strlen(name), "/_data") != NULL &&
           (volumes == NULL || objects_find(volumes, "Name", name) != NULL);
}

static char *resolved(const char *path)
{
    char *real = realpath(path, NULL);
    return real != NULL ? real : path_clean(path);
}

static bool is_in_dockers(const struct step *s, const char *real, const char *name)
{
    CLEANUP(freep) char *dir = xasprintf("%s/%s", spec_text(s->dockerd, "Root"), name);
    CLEANUP(freep) char *real_dir = resolved(dir);
    return below(real, real_dir) != NULL;
}

static void note(const struct step *s, const char *source, const json_t *volumes, json_t *found)
{
    CLEANUP(freep) char *real = resolved(source), *root = resolved(spec_text(s->dockerd, "Root"));
    if (source[0] == '/' &&
        (strcmp(real, root) == 0 || is_in_dockers(s, real, "volumes") ||
         is_in_dockers(s, real, "containers")) &&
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
        "%s; mount a volume by its name instead, move the files elsewhere, or bind them by way of "
        "a symbolic link " USUAL " to Docker's data root",
        paths);
}

static void find_above(const struct step *s, const char *noun, const char *name, const char *source,
                       json_t *findings)
{
    CLEANUP(freep) char *real = resolved(source), *root = resolved(spec_text(s->dockerd, "Root"));
    if (source[0] == '/' && strcmp(real, root) != 0 &&
        (strcmp(real, "/") == 0 || below(root, real) != NULL))
        findings_add(findings, "differs",
                     "%s %s binds %s, and so sees %s, where volumes and logs stay as of the "
                     "cut-over; if it reads them, as a backup does, point it to %s",
                     noun, name, source, root, spec_text(s->swarmd, "Root"));
}

static void find_mounts_above(const struct step *s, const char *noun, const char *name,
                              const json_t *mounts, json_t *findings)
{
    size_t i;
    json_t *mount;
    json_array_foreach(mounts, i, mount)
        if (spec_says(mount, "Type", "bind"))
            find_above(s, noun, name, spec_text(mount, "Source"), findings);
}

/* A running container keeps a source that was deleted or renamed, but could not start again. */
static void find_missing(const json_t *container, const char *list, const char *key,
                         json_t *findings)
{
    size_t i;
    json_t *entry;
    json_array_foreach(spec_get(container, list), i, entry) {
        const char *path = spec_text(entry, key);
        if (json_is_true(spec_get(container, "State.Running")) && path[0] == '/' &&
            access(path, F_OK) < 0 && errno == ENOENT)
            findings_add(
                findings, "blocks",
                "container %s could not start again, because %s no longer exists; restore it",
                objects_container_name(container), path);
    }
}

void binds_add_findings(const struct step *s, const json_t *host, json_t *findings)
{
    CLEANUP(json_decrefp) json_t *services = NULL, *all = json_copy(json_get(host, "Containers"));
    size_t i;
    json_t *o;
    (void)inventory_get(s->docker, "/services", &services, &(struct err){0}); /* on a manager */
    json_array_foreach(services, i, o)
        find_mounts_above(s, "service", spec_text(o, "Spec.Name"),
                          spec_get(o, "Spec." OBJECTS_CONTAINER_SPEC ".Mounts"), findings);
    json_array_foreach(json_get(host, "Volumes"), i, o)
        find_above(s, "volume", spec_text(o, "Name"), spec_text(o, "Options.device"), findings);
    json_array_extend(all, json_get(host, "TaskContainers"));
    json_array_foreach(all, i, o) {
        if (services == NULL || i < json_array_size(json_get(host, "Containers")))
            find_mounts_above(s, "container", objects_container_name(o), json_get(o, "Mounts"),
                              findings);
        find_missing(o, "HostConfig.Mounts", "Source", findings);
        find_missing(o, "HostConfig.Devices", "PathOnHost", findings);
    }
}

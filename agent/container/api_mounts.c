/* api_mounts.c - runner_rebind_api_socket(): containers that outlived the last swarmd get the new
 * API socket. */
#include "agent/container/container.h"
#include "common/linux/docker_paths.h"
#include "common/log.h"

static void on_rebound(void *arg, int rv, const struct err *e)
{
    struct unit *u = arg;
    if (rv < 0 && rv != ERR_CANCELED && rv != ERR_UNAVAILABLE)
        log_warn("container %.12s: cannot mount the new API socket: %s -> it cannot reach the API "
                 "until it is restarted",
                 u->id, e->msg);
    unit_unref(u);
}

static void rebind_unit(struct runner *r, struct unit *u)
{
    struct container_info info;
    struct err e;
    if (u->record.spec == NULL || runtime_inspect(r->runtime, u->id, &info, &e) < 0 ||
        info.state == CONTAINER_EXITED)
        return;
    const ContainerSpec *c = u->record.spec->spec->container;
    for (size_t i = 0; i < c->n_mounts; i++) {
        const Mount *m = c->mounts[i];
        if (m->type != MOUNT__TYPE__BIND ||
            !docker_paths_is_api_socket(&r->docker_paths, m->source))
            continue;
        const struct container_mount mount = {
            .source = unit_mount_sources(u)[i], .target = m->target, .read_only = m->read_only};
        runtime_rebind_socket(r->runtime, u->id, &mount, on_rebound, unit_ref(u));
    }
}

void runner_rebind_api_socket(struct runner *r)
{
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        rebind_unit(r, u);
}

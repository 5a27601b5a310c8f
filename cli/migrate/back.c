/* back.c - the way back to Docker. See cutover.h. */
#include <unistd.h>

#include "cli/base/app.h"
#include "cli/migrate/cutover.h"
#include "cli/migrate/import/inventory.h"
#include "cli/migrate/tasks.h"
#include "cli/spec/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define POLL_US   100000
#define STEADY_MS 2000
#define DOCKER_MS_MIN                                                                              \
    90000 /* its managers elect a leader slowly, and then wait for their nodes                     \
           */

static bool is_placed_elsewhere(const json_t *service, const json_t *tasks, const char *node)
{
    for (size_t i = 0; i < json_array_size(tasks); i++) {
        const json_t *task = json_array_get(tasks, i);
        if (spec_says(task, "ServiceID", spec_text(service, "ID")) &&
            !spec_says(task, "DesiredState", "shutdown") && spec_get(task, "NodeID") != NULL &&
            !spec_says(task, "NodeID", node))
            return true;
    }
    return false;
}

/* Docker gives each task new anonymous volumes, so the one with the data is mounted by its name. */
static bool name_volume(json_t *spec, const json_t *data)
{
    json_t *mounts = spec_array(spec, "TaskTemplate.ContainerSpec.Mounts"), *mount = NULL;
    CLEANUP(freep) char *with_slash = xasprintf("%s/", spec_text(data, "Target"));
    for (size_t i = 0; i < json_array_size(mounts); i++)
        if (spec_says(json_array_get(mounts, i), "Target", spec_text(data, "Target")) ||
            spec_says(json_array_get(mounts, i), "Target", with_slash))
            mount = json_array_get(mounts, i);
    if (spec_text(mount, "Source")[0] != '\0' || spec_text(data, "Volume")[0] == '\0')
        return false;
    if (mount == NULL) {
        mount = json_pack("{ss ss}", "Type", "volume", "Target", spec_text(data, "Target"));
        json_array_append_new(mounts, mount);
    }
    json_object_set(mount, "Source", json_get(data, "Volume"));
    return true;
}

/* The node with the data of a service that has one replica in Docker. NULL for other services, and
 * if it had replicas on several nodes with us. */
static const char *node_with_data(const json_t *service, const json_t *mounts)
{
    const char *node = spec_text(json_array_get(mounts, 0), "Node");
    for (size_t i = 0; i < json_array_size(mounts); i++)
        if (!spec_says(json_array_get(mounts, i), "Node", node))
            return NULL;
    return mounts != NULL && spec_number(service, "Spec.Mode.Replicated.Replicas") == 1 ? node
                                                                                        : NULL;
}

/* Docker starts a task on any node, with whatever volume of that name it finds there. While a host
 * is lost, Docker may place tasks long after this command has ended. */
static int keep_with_data(struct migration *m, json_t *service, const json_t *tasks,
                          const json_t *mounts, const char *node, struct err *e)
{
    json_t *spec = json_get(service, "Spec");
    bool is_changed = false;
    for (size_t i = 0; i < json_array_size(mounts); i++)
        is_changed |= name_volume(spec, json_array_get(mounts, i));

    json_t *constraints = spec_array(spec, "TaskTemplate.Placement.Constraints");
    CLEANUP(freep) char *pin = xasprintf("node.id==%s", node);
    CLEANUP(freep) char *present = json_joined(constraints, " ");
    if (strstr(present, pin) == NULL && (is_changed || json_object_size(m->lost) > 0 ||
                                         is_placed_elsewhere(service, tasks, node))) {
        json_array_append_new(constraints, json_string(pin));
        is_changed = true;
    }
    if (!is_changed)
        return 0;
    CLEANUP(freep)
    char *path = xasprintf("/services/%s/update?version=%lld", spec_text(service, "ID"),
                           spec_number(service, "Version.Index"));
    int rv = inventory_post(m->docker, path, spec, e);
    if (rv == 0)
        hosts_say(m,
                  "%s: Docker could start it without its data, so it now has the constraint %s "
                  "and mounts its volumes by name",
                  spec_text(spec, "Name"), pin);
    return rv;
}

/* Fails until each such service runs with its data, unless that is on a lost host. */
static int keep_all_with_data(struct migration *m, const json_t *services, const json_t *tasks,
                              struct err *e)
{
    int rv = 0;
    for (size_t i = 0; i < json_array_size(services); i++) {
        json_t *service = json_array_get(services, i);
        const json_t *mounts =
            json_object_get(json_get(m->move, "Mounts"), spec_text(service, "Spec.Name"));
        const char *node = node_with_data(service, mounts);
        if (node != NULL &&
            (keep_with_data(m, service, tasks, mounts, node, e) < 0 ||
             (json_get(m->lost, node) == NULL &&
              tasks_check_on(json_get(m->move, "Swarm"), service, tasks, node, e) < 0)))
            rv = e->code;
    }
    return rv;
}

/* The tasks that Docker ran at the cut-over have ended, unless their host never stopped it. */
static json_t *without_ended(const struct migration *m, const json_t *tasks, const json_t *stopped)
{
    const json_t *before = spec_get(m->move, "Swarm.Tasks");
    CLEANUP(json_decrefp) json_t *ended = json_object();
    for (size_t i = 0; i < json_array_size(before); i++)
        if (json_object_get(stopped, spec_text(json_array_get(before, i), "NodeID")) != NULL)
            json_object_set_new(ended, spec_text(json_array_get(before, i), "ID"), json_true());
    json_t *others = json_array();
    for (size_t i = 0; i < json_array_size(tasks); i++)
        if (json_object_get(ended, spec_text(json_array_get(tasks, i), "ID")) == NULL)
            json_array_append(others, json_array_get(tasks, i));
    return others;
}

/* With a host missing, its tasks cannot be waited for. */
static int await_tasks(struct migration *m, const json_t *stopped, struct err *e)
{
    CLEANUP(json_decrefp) json_t *seen = json_object();
    int64_t deadline_ms = app_monotonic_ms() + DOCKER_MS_MIN + m->timeout_ms;
    for (;; usleep(POLL_US)) {
        CLEANUP(json_decrefp) json_t *services = NULL, *all = NULL;
        int rv = inventory_get(m->docker, "/services", &services, e);
        if (rv == 0)
            rv = inventory_get(m->docker, "/tasks", &all, e);
        CLEANUP(json_decrefp) json_t *tasks = without_ended(m, all, stopped);
        if (rv == 0)
            rv = keep_all_with_data(m, services, tasks, e);
        if (rv == 0 && json_object_size(m->lost) == 0)
            rv = tasks_check(json_get(m->move, "Swarm"), services, tasks, seen, app_monotonic_ms(),
                             STEADY_MS, e);
        if (rv == 0 || app_monotonic_ms() > deadline_ms)
            return rv;
    }
}

static void warn_of_replicas(const struct migration *m)
{
    const json_t *services = spec_get(m->move, "Swarm.Services");
    for (size_t i = 0; i < json_array_size(services); i++) {
        const json_t *service = json_array_get(services, i);
        const char *name = spec_text(service, "Spec.Name");
        const json_t *mounts = json_object_get(json_get(m->move, "Mounts"), name);
        if (spec_number(service, "Spec.Mode.Replicated.Replicas") > 0 && mounts != NULL &&
            node_with_data(service, mounts) == NULL)
            app_warn(m->app,
                     "%s: Docker places replicas without regard to their local volumes; check "
                     "`docker service ps %s`",
                     name, name);
    }
}

static void warn_of_kept_volumes(const struct migration *m)
{
    const json_t *hosts = json_get(m->move, "Hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *kept = json_get(hosts_answer(m, json_array_get(hosts, i)), "Kept");
        for (size_t k = 0; k < json_array_size(kept); k++) {
            const json_t *volume = json_array_get(kept, k);
            app_warn(m->app,
                     "%s: Docker %s the anonymous volume %s, so its data is missing there; copy "
                     "what is needed from swarmd's volume of that name, and remove that with "
                     "`swarm volume rm`",
                     spec_text(json_array_get(hosts, i), "Name"),
                     json_is_true(json_get(volume, "IsDeleted")) ? "has deleted" : "does not mount",
                     spec_text(volume, "Name"));
        }
    }
}

static void run(struct migration *m, const char *step, json_t *members, enum hosts_which which)
{
    struct err e = {0};
    (void)hosts_run(m, step, members, which, HOSTS_THAT_CAN, &e);
}

int back_run(struct migration *m, enum hosts_need need, struct err *e)
{
    CLEANUP(json_decrefp) json_t *stopped = json_object();
    hosts_say(m, "Going back to Docker");
    run(m, "survey", json_pack("{sb}", "Brief", true), HOSTS_ALL);
    if (hosts_take_mounts(m, e) < 0)
        app_warn(m->app, "%s", e->msg);
    for (void *it = json_object_iter(m->answers); it != NULL;
         it = json_object_iter_next(m->answers, it))
        if (!spec_says(json_object_iter_value(it), "Phase", "prepared"))
            json_object_set_new(stopped, json_object_iter_key(it), json_true());
    if (need == HOSTS_EVERY && json_object_size(m->lost) > 0)
        return err_set(e, ERR_IO, "nothing was stopped: run this again when every host answers");
    if (hosts_note(m, "returning", need, e) < 0 ||
        hosts_run(m, "halt", NULL, HOSTS_ALL, need, e) < 0)
        return err_wrap(e, "Docker was not started; correct this, and run the command again, or "
                           "with --force to leave these hosts out");
    if (json_object_size(m->lost) > 0)
        app_warn(m->app, "tasks may still run on the hosts above, beside those that Docker starts; "
                         "if they share storage with others, switch these hosts off");
    hosts_say(m, "Starting Docker");
    /* Workers come first, so that the managers find every node when they place tasks. */
    run(m, "resume", NULL, HOSTS_WORKERS);
    run(m, "resume", NULL, HOSTS_MANAGERS);
    run(m, "unlock", json_pack("{ss}", "UnlockKey", m->unlock_key), HOSTS_MANAGERS);
    int rv = await_tasks(m, stopped, e);
    if (rv < 0)
        (void)err_wrap(e, "Docker is back, but does not run all that it ran; correct that %s",
                       m->is_forced ? "in Docker, as the way back has ended"
                                    : "and run `swarm migrate back` again, or with --force to "
                                      "end the way back all the same");
    bool is_over = rv == 0 || m->is_forced;
    run(m, "tidy", json_pack("{sb sO?}", "Keep", !is_over, "Mounts", json_get(m->move, "Mounts")),
        HOSTS_ALL);
    warn_of_kept_volumes(m);
    if (is_over && json_object_size(m->lost) == 0)
        run(m, "note", NULL, HOSTS_MANAGERS);
    if (json_object_size(m->lost) > 0)
        return err_set(e, ERR_IO,
                       "%zu of the hosts did not return to Docker: correct what the warnings "
                       "name, and run `swarm migrate back` again",
                       json_object_size(m->lost));
    warn_of_replicas(m);
    if (rv == 0)
        hosts_say(m, "Docker serves again. The hosts stay prepared for `swarm migrate`.");
    return rv;
}

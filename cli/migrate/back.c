/* back.c - the way back to Docker. See cutover.h. */
#include <poll.h>

#include "cli/base/app.h"
#include "cli/migrate/changes.h"
#include "cli/migrate/cutover.h"
#include "cli/migrate/host/step.h"
#include "cli/migrate/import/inventory.h"
#include "cli/migrate/import/objects.h"
#include "cli/migrate/pause.h"
#include "cli/migrate/placement.h"
#include "cli/migrate/tasks.h"
#include "cli/migrate/waiting.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define POLL_MS     100
#define POLL_MS_MAX 30000
#define STEADY_MS   2000
#define DOCKER_MS_MIN                                                                              \
    90000 /* its managers elect a leader slowly, and then wait for their nodes                     \
           */

#define IMAGE "Spec.TaskTemplate.ContainerSpec.Image"

#define REFUSALS_MIN 5 /* an update also fails if the service has just changed */

static int update(struct migration *m, const json_t *service, struct err *e)
{
    CLEANUP(freep)
    char *path = xasprintf("/services/%s/update?version=%lld", spec_text(service, "ID"),
                           spec_number(service, "Version.Index"));
    int rv = inventory_post(m->docker, path, json_get(service, "Spec"), e);
    return rv < 0 ? err_wrap(e, "update service %s", spec_text(service, "Spec.Name")) : 0;
}

/* What the stages of the way back see of Docker. Each stage is repeated until it succeeds. */
struct view {
    const json_t *stopped; /* the ids of the hosts where Docker has stopped, as keys */
    json_t *services, *tasks;
    json_t *seen;      /* for tasks_check() */
    json_t *misplaced; /* a line for each service where waiting does not help */
    int n_refusals;    /* rounds of tie_services() in which nothing but updates has failed */
    bool is_one_active;
};

/* Docker refuses to update these services. If their data is on one node, that node alone becomes
 * active until they run there. Nothing else keeps them from starting without their data. */
static int start_untied(struct migration *m, struct view *v, const json_t *refused, struct err *e)
{
    const char *home = placement_home(m->move, json_array_get(refused, 0));
    size_t i;
    json_t *service;
    json_array_foreach(refused, i, service) {
        const char *own = placement_home(m->move, service), *name = spec_text(service, "Spec.Name");
        if (home == NULL || own == NULL || strcmp(own, home) != 0)
            return err_wrap(e,
                            "%s would start without its data: correct it in Docker, or run `docker "
                            "service rm %s`, which keeps its volumes",
                            name, name);
    }
    v->is_one_active = true;
    if (pause_end(m, home, e) < 0)
        return e->code;
    json_array_foreach(refused, i, service) {
        if (placement_check(m->move, service, v->tasks, NULL, e) < 0)
            return e->code;
        if ((long long)tasks_count(service, v->tasks, TASKS_CURRENT) <
            spec_number(service, "Spec.Mode.Replicated.Replicas"))
            return err_set(e, ERR_PRECONDITION, "%s is being placed",
                           spec_text(service, "Spec.Name"));
    }
    json_array_foreach(refused, i, service)
        app_warn(m->app,
                 "%s runs with its data, but Docker refuses to update it: add the constraint "
                 "node.id==%s to keep it there",
                 spec_text(service, "Spec.Name"), home);
    return 0;
}

/* An earlier release's cut-over has not paused the nodes, so that is made up for here. */
static int tie_services(struct migration *m, struct view *v, struct err *e)
{
    CLEANUP(json_decrefp) json_t *refused = json_array();
    int rv = v->is_one_active ? 0 : pause_nodes(m, e);
    size_t i;
    json_t *untied;
    json_array_foreach(v->services, i, untied) {
        CLEANUP(json_decrefp) json_t *service = json_deep_copy(untied);
        const char *name = spec_text(service, "Spec.Name");
        const bool is_changed = placement_tie(m->move, service);
        const bool has_data = json_object_get(json_get(m->move, "Mounts"), name) != NULL;
        if (is_changed && update(m, service, e) < 0) {
            if (has_data || v->n_refusals < REFUSALS_MIN - 1)
                json_array_append(refused, untied);
            else
                app_warn(m->app, "%s starts with the image that its tag names now: %s", name,
                         e->msg);
            continue;
        }
        if (!spec_says(untied, IMAGE, spec_text(service, IMAGE)))
            hosts_say(m, "%s is now pinned to the image that it ran, %s", name,
                      spec_text(service, IMAGE));
        if (is_changed && has_data)
            hosts_say(
                m, "%s is now kept on the nodes that have its data, and mounts its volumes by name",
                name);
        if (is_changed || placement_has_untied_task(m->move, service, v->tasks))
            rv = err_set(e, ERR_PRECONDITION, "%s is not tied to its data yet", name);
    }
    if (rv < 0 || json_array_size(refused) == 0)
        return rv;
    return ++v->n_refusals < REFUSALS_MIN ? e->code : start_untied(m, v, refused, e);
}

static int activate_nodes(struct migration *m, struct view *v, struct err *e)
{
    (void)v;
    return pause_end(m, NULL, e);
}

/* Fails until each service runs with its data. With a host missing, its tasks cannot be waited for.
 */
static int place_tasks(struct migration *m, struct view *v, struct err *e)
{
    CLEANUP(json_decrefp) json_t *awaited = json_copy(json_get(m->move, "Swarm"));
    int rv = 0;
    size_t i;
    json_t *service;
    json_array_clear(v->misplaced);
    json_array_foreach(v->services, i, service) {
        struct err why = {0};
        if (placement_advance(m->move, service, v->tasks, m->lost))
            rv = update(m, service, e) < 0 ? e->code
                                           : err_set(e, ERR_PRECONDITION, "%s is being placed",
                                                     spec_text(service, "Spec.Name"));
        else if (placement_check(m->move, service, v->tasks, m->lost, &why) == 0)
            continue;
        else if (placement_is_possible(m->move, service) ||
                 (long long)tasks_count(service, v->tasks, TASKS_CURRENT) <
                     spec_number(service, "Spec.Mode.Replicated.Replicas"))
            rv = err_copy(e, why.code, &why);
        else
            json_array_append_new(v->misplaced, json_string(why.msg));
    }
    if (rv < 0 || json_object_size(m->lost) > 0)
        return rv;
    json_object_set_new(awaited, "Services", json_array());
    json_array_foreach(spec_get(m->move, "Swarm.Services"), i, service)
        if (placement_is_possible(m->move, service))
            json_array_append(json_get(awaited, "Services"), service);
    return tasks_check(awaited, v->services, v->tasks, v->seen, app_monotonic_ms(), STEADY_MS, e);
}

/* This also ends the update that has tied a service, during which a cut-over would be refused. */
static int settle_services(struct migration *m, struct view *v, struct err *e)
{
    int rv = 0;
    size_t i;
    json_t *service;
    json_array_foreach(v->services, i, service)
        if (placement_settle(m->move, service, v->tasks) && update(m, service, e) < 0)
            rv = e->code;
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

/* Lists of all tasks keep a slow dockerd busy, until its sessions time out: leave it most of its
 * time. */
static void pause_after(int64_t asked_ms)
{
    int64_t pause_ms = POLL_MS + 4 * (app_monotonic_ms() - asked_ms);
    (void)poll(NULL, 0, pause_ms < POLL_MS_MAX ? (int)pause_ms : POLL_MS_MAX);
}

static int await(struct migration *m,
                 int (*stage)(struct migration *m, struct view *v, struct err *e), struct view v,
                 struct err *e)
{
    CLEANUP(waiting_endp)
    struct waiting *w = waiting_begin(m->app->err, "Docker's managers do not answer yet");
    int64_t deadline_ms = app_monotonic_ms() + DOCKER_MS_MIN + m->timeout_ms;
    for (int64_t asked_ms;; pause_after(asked_ms)) {
        CLEANUP(json_decrefp) json_t *services = NULL, *all = NULL;
        int rv = inventory_get(m->docker, "/services", &services, e);
        asked_ms = app_monotonic_ms();
        if (rv == 0)
            rv = inventory_get(m->docker, "/tasks", &all, e);
        CLEANUP(json_decrefp) json_t *tasks = without_ended(m, all, v.stopped);
        v.services = services;
        v.tasks = tasks;
        if (rv == 0)
            rv = stage(m, &v, e);
        if (rv == 0 || app_monotonic_ms() > deadline_ms)
            return rv;
        waiting_set(w, e->msg);
    }
}

static int start_tasks(struct migration *m, const json_t *stopped, json_t *misplaced, struct err *e)
{
    CLEANUP(json_decrefp) json_t *seen = json_object();
    const struct view v = {.stopped = stopped, .seen = seen, .misplaced = misplaced};
    int rv = json_get(m->move, "AreTied") == NULL ? await(m, tie_services, v, e) : 0;
    if (rv == 0) {
        json_object_set_new(m->move, "AreTied", json_true());
        rv = hosts_note(m, "returning", HOSTS_THAT_CAN, e);
    }
    if (rv < 0 || await(m, activate_nodes, v, e) < 0)
        return err_wrap(e, "its nodes stay paused (`docker node update --availability active` "
                           "starts tasks, with or without their data)");
    rv = await(m, place_tasks, v, e);
    int settled = await(m, settle_services, v, rv == 0 ? e : &(struct err){0});
    return rv < 0 ? rv : settled;
}

static void report_kept_volumes(const struct migration *m, json_t *misplaced)
{
    const json_t *hosts = json_get(m->move, "Hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *kept = json_get(hosts_answer(m, json_array_get(hosts, i)), "Kept");
        for (size_t k = 0; k < json_array_size(kept); k++) {
            const json_t *volume = json_array_get(kept, k);
            CLEANUP(json_decrefp)
            json_t *line = json_sprintf(
                "%s: Docker %s the anonymous volume %s; copy what is needed from swarmd's volume "
                "of that name, and remove that with `swarm volume rm`",
                spec_text(json_array_get(hosts, i), "Name"),
                json_is_true(json_get(volume, "IsDeleted")) ? "has deleted" : "does not mount",
                spec_text(volume, "Name"));
            if (json_is_true(json_get(volume, "HadTask")))
                json_array_append(misplaced, line);
            else
                app_warn(m->app, "%s", json_string_value(line));
        }
    }
}

/* From "returning" on, the hosts may have renamed volumes, and Docker's tasks may use them. */
static bool is_returning(const struct migration *m)
{
    return spec_says(m->move, "State", "returning");
}

static void show_volumes_without_task(const struct migration *m, const json_t *services)
{
    const char *name;
    json_t *mounts;
    json_object_foreach(json_get(m->move, "Mounts"), name, mounts) {
        const json_t *wanted =
            spec_get(tasks_find_service(services, name), "Spec." OBJECTS_CONTAINER_SPEC ".Mounts");
        for (size_t i = 0; i < json_array_size(mounts); i++) {
            const json_t *mount = json_array_get(mounts, i);
            const char *volume = spec_text(mount, "Volume");
            if (strlen(volume) == ANONYMOUS_NAME_CHARS && json_get(mount, "Source") == NULL &&
                objects_find(wanted, "Source", volume) == NULL)
                hosts_say(m,
                          "%s: no task of Docker's gets its anonymous volume at %s. The data stays "
                          "with swarmd, and the command then exits with 1.",
                          name, spec_text(mount, "Target"));
        }
    }
}

int back_show_plan(struct migration *m, struct err *e)
{
    if (!is_returning(m)) {
        if (hosts_take_mounts(m, e) < 0 && !m->is_forced)
            return e->code;
        placement_name_volumes(m->move, NULL);
    }
    if (spec_says(m->move, "State", "done"))
        changes_show(m);
    (void)hosts_show(m, "Drops", "What the rollback undoes on the hosts");
    (void)hosts_show(
        m, "Written",
        "Written into Docker's volumes since the cut-over, and replaced by the rollback");
    const json_t *services = spec_get(m->move, "Swarm.Services");
    for (size_t i = 0; i < json_array_size(services); i++)
        if (!placement_is_possible(m->move, json_array_get(services, i)))
            hosts_say(m,
                      "%s: Docker cannot be made to start each replica where its local data is. "
                      "Such a replica is not started, and the command then exits with 1.",
                      spec_text(json_array_get(services, i), "Spec.Name"));
    show_volumes_without_task(m, services);
    return 0;
}

static void run(struct migration *m, const char *step, json_t *members, enum hosts_which which)
{
    struct err e = {0};
    (void)hosts_run(m, step, members, which, HOSTS_THAT_CAN, &e);
}

/* A task can write its first file as it stops, so the answers can add to the mounts, until the
 * volumes have got the names under which Docker may use them. */
static int halt(struct migration *m, const json_t *stopped, enum hosts_need need, struct err *e)
{
    bool is_first = !is_returning(m);
    if (spec_says(m->move, "State", "done")) /* then it has stopped on a lost host too */
        stopped = NULL;
    if (is_first) {
        if (hosts_take_mounts(m, e) < 0)
            app_warn(m->app, "%s", e->msg);
        placement_name_volumes(m->move, stopped);
    }
    int rv = hosts_note(m, "returning", need, e);
    if (rv < 0 || (rv = hosts_run(m, "halt", NULL, HOSTS_ALL, need, e)) < 0 ||
        json_is_true(json_get(m->move, "AreNamed")))
        return rv;
    json_object_set_new(m->move, "AreNamed", json_true());
    hosts_add_mounts(m);
    placement_name_volumes(m->move, stopped);
    return hosts_note(m, "returning", need, e);
}

int back_run(struct migration *m, enum hosts_need need, struct err *e)
{
    CLEANUP(json_decrefp) json_t *stopped = json_object(), *misplaced = json_array();
    hosts_say(m, "Going back to Docker");
    run(m, "survey", json_pack("{sb}", "Brief", true), HOSTS_ALL);
    for (void *it = json_object_iter(m->answers); it != NULL;
         it = json_object_iter_next(m->answers, it))
        if (!spec_says(json_object_iter_value(it), "Phase", "prepared"))
            json_object_set_new(stopped, json_object_iter_key(it), json_true());
    if (need == HOSTS_EVERY && json_object_size(m->lost) > 0)
        return err_set(e, ERR_IO, "nothing was stopped: run this again when every host answers");
    /* A cut-over that has stopped no host has left Docker's tasks with their data. */
    if (json_object_size(stopped) == 0 && spec_says(m->move, "State", "cutting"))
        json_object_del(m->move, "Mounts");
    if (halt(m, stopped, need, e) < 0)
        return err_wrap(e, "Docker was not started; correct this, and run the command again, or "
                           "with --force to leave these hosts out");
    if (json_object_size(m->lost) > 0)
        app_warn(m->app, "tasks may still run on the hosts above, beside those that Docker starts; "
                         "if they share storage with others, switch these hosts off");
    hosts_say(m, "Starting Docker");
    /* Workers come first, so that the managers find every node when they place tasks. */
    json_t *mounts = json_inside(m->move, "Mounts");
    run(m, "resume", json_pack("{sO}", "Mounts", mounts), HOSTS_WORKERS);
    run(m, "resume", json_pack("{sO}", "Mounts", mounts), HOSTS_MANAGERS);
    run(m, "unlock", json_pack("{ss}", "UnlockKey", m->unlock_key), HOSTS_MANAGERS);
    int rv = start_tasks(m, stopped, misplaced, e);
    if (rv < 0)
        (void)err_wrap(e, "Docker is back, but does not run all that it ran; correct that %s",
                       m->is_forced ? "in Docker, as the rollback has ended"
                                    : "and run `swarm migrate rollback` again, or with --force to "
                                      "end the rollback all the same");
    bool is_over = rv == 0 || m->is_forced;
    run(m, "tidy", json_pack("{sb sO}", "Keep", !is_over, "Mounts", mounts), HOSTS_ALL);
    report_kept_volumes(m, misplaced);
    for (size_t i = 0; i < json_array_size(misplaced); i++)
        app_warn(m->app, "%s", json_string_value(json_array_get(misplaced, i)));
    if (is_over && json_object_size(m->lost) == 0)
        run(m, "note", NULL, HOSTS_MANAGERS);
    if (json_object_size(m->lost) > 0)
        return err_set(e, ERR_IO,
                       "%zu of the hosts did not return to Docker: correct what the warnings "
                       "name, and run `swarm migrate rollback` again",
                       json_object_size(m->lost));
    if (rv == 0 && json_array_size(misplaced) > 0)
        return err_set(e, ERR_PRECONDITION,
                       "Docker serves again, but not with the data that the warnings name: copy it "
                       "to one node, constrain the service to that node, and scale it up");
    if (rv == 0)
        hosts_say(m, "Docker serves again. The hosts stay prepared for `swarm migrate`.");
    return rv;
}

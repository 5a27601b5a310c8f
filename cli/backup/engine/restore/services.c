/* services.c - see services.h. */
#include "cli/backup/engine/restore/services.h"

#include <string.h>

#include "cli/backup/engine/restore/mounts.h"
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/query.h"
#include "cli/schedule/spec/schedule_flags.h"
#include "cli/spec/edit/spec.h"
#include "cli/stack/stack.h"
#include "common/api/scope.h"
#include "common/json.h"
#include "common/mem.h"

#define STOPPED_BY_RESTORE_LABEL "swarm.restore.stopped"
#define POLL_MS                  200
#define STOP_MS_MAX              (INT64_C(15) * 60000)
#define UPDATE_ATTEMPTS          5

/* ---- creating ---- */

static json_t *present_mounts(const struct restore_plan *p, const json_t *item)
{
    return restore_mounts_of(
        p->services, item,
        restore_find(json_get(p->index, "Nodes"), "ID", spec_text(item, "NodeID")));
}

/* Does a service write to its data that did not at the backup? It may have been renamed. */
static bool has_successor(const struct restore_plan *p, const char *name)
{
    json_t *item, *mount;
    size_t i, k;
    json_array_foreach(p->items, i, item) {
        const json_t *then = json_get(item, "Mounts");
        CLEANUP(json_decrefp) json_t *now = present_mounts(p, item);
        json_array_foreach(now, k, mount)
            if (json_is_true(json_get(mount, "Writes")) &&
                restore_find(then, "Service", name) != NULL &&
                restore_find(then, "Service", spec_text(mount, "Service")) == NULL)
                return true;
    }
    return false;
}

int restore_services_to_create(struct restore_plan *p, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *specs = json_object();
    const char *as = spec_text(p->request, "As"), *name;
    bool is_copy = restore_plan_is_copy(p);
    json_t *it;
    size_t i;
    json_array_foreach(p->services, i, it)
        if (is_copy && json_object_size(p->chosen) > 0 &&
            strcmp(restore_stack_of(json_get(it, "Spec")), as) == 0)
            return err_set(e, ERR_EXISTS,
                           "stack %s exists: remove it, or choose another name with --as", as);
    json_object_foreach(p->chosen, name, it) {
        CLEANUP(json_decrefp)
        json_t *spec =
            is_copy ? restore_copy_spec(it, p->request, p->items, p->notes) : json_deep_copy(it);
        const json_t *now = restore_find(p->services, "Spec.Name", spec_text(spec, "Name"));
        const json_t *then = restore_find(json_get(p->state, "Services"), "Spec.Name", name);
        if (now != NULL && is_copy)
            return err_set(e, ERR_EXISTS,
                           "service %s exists: remove it, or choose another name with --as",
                           spec_text(spec, "Name"));
        if (now != NULL)
            continue;
        if (stack_is_job(spec) && (is_copy || !schedule_is_set(then))) {
            json_array_append_new(
                p->notes, json_sprintf("job %s is not created, because it would run again", name));
        } else if (!is_copy && has_successor(p, name)) {
            json_array_append_new(
                p->notes,
                json_sprintf("service %s is not created, because another one has its data now",
                             name));
        } else {
            restore_drop_stray_labels(spec, p->notes);
            restore_adapt_spec(spec, is_copy ? NULL : p->items, p->notes);
            json_object_set(specs, name, spec);
        }
    }
    *ret = STEAL(specs);
    return 0;
}

/* One service that is being prepared. */
struct creation {
    struct app *app;
    const json_t *state;
    const char *name, *stack; /* in the backup */
    const char *as;           /* "": it is no copy */
};

/* Finds or creates the object that `body` describes, under the copy's name if it is for one. Sets
 * `body`'s "ID". `kind` is "networks", "secrets" or "configs". */
static int provide(const struct creation *c, const char *kind, json_t *body, struct err *e)
{
    CLEANUP(freep) char *path = xasprintf("/%s/create", kind);
    CLEANUP(freep) char *own = restore_copy_name(spec_text(body, "Name"), c->stack, c->as);
    CLEANUP(json_decrefp) json_t *all = NULL, *made = NULL;
    bool is_network = strcmp(kind, "networks") == 0;
    if (c->as[0] != '\0') {
        spec_set(body, "Name", json_string(own));
        spec_set(body, "Labels", json_pack("{ss}", SCOPE_STACK_LABEL, c->as));
    }
    const char *name = spec_text(body, "Name");
    if (app_getf(c->app, "/%s", kind, &all, e) < 0)
        return e->code;
    const json_t *found = restore_find(all, is_network ? "Name" : "Spec.Name", name);
    if (found != NULL && c->as[0] != '\0' &&
        strcmp(restore_stack_of(is_network ? found : json_get(found, "Spec")), c->as) != 0)
        return err_set(e, ERR_EXISTS, "%s exists among the %s: choose another name with --as", name,
                       kind);
    if (found == NULL && client_json(c->app->client, "POST", path, body, &made, e) < 0)
        return err_wrap(e, "create %s", name);
    spec_set(body, "ID",
             json_string(spec_text(found != NULL ? found : made, is_network ? "Id" : "ID")));
    return 0;
}

/* A copy's networks are internal, so that it cannot reach the original, or what that writes to. */
static int provide_network(const struct creation *c, json_t *attachment, struct err *e)
{
    const char *target = spec_text(attachment, "Target");
    const json_t *old = restore_find(json_get(c->state, "Networks"), "Id", target);
    CLEANUP(json_decrefp) json_t *body = json_deep_copy(json_get(old, "Spec"));
    if (old == NULL && c->as[0] == '\0')
        return 0; /* a predefined one */
    if (c->as[0] != '\0') {
        json_decref(body);
        body = json_pack("{ss sb sb s{sO*}}", "Driver", "overlay", "Internal", true, "Attachable",
                         true, "Options", "encrypted", spec_get(old, "Spec.Options.encrypted"));
        json_array_append_new(spec_array(attachment, "Aliases"), json_string(c->name));
    }
    json_object_set_new(body, "Name", json_string(old != NULL ? spec_text(old, "Name") : target));
    if (provide(c, "networks", body, e) < 0)
        return e->code;
    spec_set(attachment, "Target", json_string(spec_text(body, "Name")));
    return 0;
}

struct file_kind {
    const char *path, *list, *id, *name;
};

static int provide_file(const struct creation *c, const struct file_kind *kind, json_t *reference,
                        struct err *e)
{
    const char *id = spec_text(reference, kind->id), *name = spec_text(reference, kind->name);
    const json_t *old = restore_find(json_get(c->state, kind->list), "ID", id);
    CLEANUP(json_decrefp) json_t *body = json_deep_copy(json_get(old, "Spec"));
    if (body == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "the backup lacks %s: deploy the service, and restore again", name);
    spec_set(body, "Name",
             json_stringn(name, strcspn(name, "@"))); /* without an old version's number */
    if (json_get(body, "Driver") == NULL)
        json_object_set(body, "Data", json_object_get(json_get(c->state, "Data"), id));
    if (provide(c, kind->path, body, e) < 0)
        return e->code;
    json_object_set(reference, kind->id, json_get(body, "ID"));
    json_object_set(reference, kind->name, json_get(body, "Name"));
    return 0;
}

int restore_service_prepare(struct app *a, const struct restore_plan *p, const char *name,
                            json_t *spec, struct err *e)
{
    static const struct file_kind kinds[] = {{"secrets", "Secrets", "SecretID", "SecretName"},
                                             {"configs", "Configs", "ConfigID", "ConfigName"}};
    const struct creation c = {a, p->state, name,
                               restore_stack_of(json_object_get(p->chosen, name)),
                               spec_text(p->request, "As")};
    json_t *networks = spec_array(spec, "TaskTemplate.Networks"), *it;
    size_t i;
    if (json_array_size(networks) == 0) /* where old clients put them */
        json_array_extend(networks, json_get(spec, "Networks"));
    spec_remove(spec, "Networks");
    if (json_array_size(networks) == 0 && restore_plan_is_copy(p))
        json_array_append_new(networks, json_pack("{ss}", "Target", "default"));
    json_array_foreach(networks, i, it)
        if (provide_network(&c, it, e) < 0)
            return e->code;
    for (size_t k = 0; k < ARRAY_SIZE(kinds); k++)
        json_array_foreach(json_get(spec_get(spec, "TaskTemplate.ContainerSpec"), kinds[k].list), i,
                           it)
            if (provide_file(&c, &kinds[k], it, e) < 0)
                return e->code;
    return 0;
}

/* ---- stopping and starting ---- */

json_t *restore_services_affected(const struct restore_plan *p, bool *ret_must_stop)
{
    json_t *names = json_object(), *item, *mount;
    size_t i, k;
    *ret_must_stop = false;
    json_array_foreach(p->items, i, item) {
        CLEANUP(json_decrefp)
        json_t *mounts = restore_plan_is_copy(p) ? NULL : present_mounts(p, item);
        json_array_foreach(mounts, k, mount) {
            json_object_set_new(names, spec_text(mount, "Service"), json_true());
            *ret_must_stop |= !json_is_true(json_get(mount, "IsPinned"));
        }
    }
    return names;
}

/* Stops the service if `stopped` is a set to add it to, and otherwise starts it. */
static int update_once(struct app *a, const char *name, json_t *stopped, const json_t *items,
                       struct err *e)
{
    CLEANUP(json_decrefp) json_t *service = NULL, *changes = json_array();
    if (app_getf(a, "/services/%s", name, &service, e) < 0)
        return e->code;
    json_t *spec = spec_object(service, "Spec"), *labels = spec_object(spec, "Labels");
    CLEANUP(json_decrefp) json_t *before = json_deep_copy(spec);
    if (stack_is_job(spec) && !schedule_is_set(service))
        return 0; /* an update would run it again */
    if (stopped != NULL && stack_stop_spec(spec)) {
        json_object_set_new(labels, STOPPED_BY_RESTORE_LABEL, json_string("true"));
        json_object_set_new(stopped, name, json_true());
    } else if (stopped == NULL && json_object_del(labels, STOPPED_BY_RESTORE_LABEL) == 0) {
        (void)stack_unstop(spec); /* somebody may have started it */
    }
    restore_adapt_spec(spec, items, changes);
    CLEANUP(freep)
    char *path = xasprintf("/services/%s/update?version=%lld&restore=true",
                           spec_text(service, "ID"), spec_number(service, "Version.Index"));
    if (!json_equal(spec, before) && client_json(a->client, "POST", path, spec, NULL, e) < 0)
        return e->code;
    for (size_t i = 0; i < json_array_size(changes); i++)
        app_warn(a, "%s", json_string_value(json_array_get(changes, i)));
    return 0;
}

static int update_all(struct app *a, json_t *names, json_t *stopped, const json_t *items,
                      struct err *e)
{
    const char *name;
    json_t *unused;
    json_object_foreach(names, name, unused) {
        int rv = ERR_CONFLICT;
        for (int i = 0; i < UPDATE_ATTEMPTS && rv == ERR_CONFLICT; i++)
            rv = update_once(a, name, stopped, items, e);
        if (rv < 0)
            return err_wrap(e, "%s service %s", stopped != NULL ? "stop" : "start", name);
    }
    return 0;
}

/* Adds the service's tasks that may have a container on a node that is up. */
static int add_live_tasks(struct app *a, const char *service, json_t *live, struct err *e)
{
    static const char *const ended[] = {"complete", "shutdown", "failed",
                                        "rejected", "orphaned", NULL};
    CLEANUP(json_decrefp) json_t *tasks = NULL, *nodes = NULL;
    CLEANUP(query_done) struct query q;
    json_t *task;
    size_t i;
    query_init(&q, "/tasks", NULL);
    query_filter(&q, "service", service);
    if (app_get(a, query_path(&q), &tasks, e) < 0 || app_get(a, "/nodes", &nodes, e) < 0)
        return e->code == ERR_NOT_FOUND ? 0 : e->code;
    json_array_foreach(tasks, i, task) {
        const json_t *node = restore_find(nodes, "ID", spec_text(task, "NodeID"));
        if (node != NULL && !spec_says(node, "Status.State", "down") &&
            !strv_has(ended, spec_text(task, "Status.State")))
            json_array_append(live, task);
    }
    return 0;
}

int restore_services_stop(struct app *a, json_t *names, json_t *stopped, struct err *e)
{
    CLEANUP(json_decrefp) json_t *live = json_array();
    int64_t end_ms = app_monotonic_ms() + STOP_MS_MAX;
    const char *name;
    json_t *unused;
    if (update_all(a, names, stopped, NULL, e) < 0)
        return e->code;
    json_object_foreach(names, name, unused) {
        do {
            json_array_clear(live);
            if (app_monotonic_ms() > end_ms || !client_pause(a->client, POLL_MS))
                return err_set(e, ERR_TIMEOUT, "service %s has not stopped: see `%s service ps %s`",
                               name, a->prog, name);
            if (add_live_tasks(a, name, live, e) < 0)
                return e->code;
        } while (json_array_size(live) > 0);
    }
    return 0;
}

int restore_services_start(struct app *a, json_t *names, const json_t *items, struct err *e)
{
    return update_all(a, names, NULL, items, e);
}

int restore_services_check_nodes(struct app *a, const json_t *items, struct err *e)
{
    json_t *item, *mount, *task;
    size_t i, k, t;
    json_array_foreach(items, i, item) {
        json_array_foreach(json_get(item, "Mounts"), k, mount) {
            CLEANUP(json_decrefp) json_t *live = json_array();
            long long slot = spec_number(mount, "Slot");
            bool runs = false, is_there = false;
            if (!json_is_true(json_get(mount, "IsPinned")) &&
                json_is_true(json_get(mount, "Writes")) && !spec_says(item, "Kind", "anonymous") &&
                add_live_tasks(a, spec_text(mount, "Service"), live, e) < 0)
                return e->code;
            json_array_foreach(live, t, task) {
                bool is_its = slot == 0 || spec_number(task, "Slot") == slot;
                runs |= is_its;
                is_there |= is_its && spec_says(task, "NodeID", spec_text(item, "To.ID"));
            }
            if (runs && !is_there)
                return err_set(
                    e, ERR_PRECONDITION,
                    "%s is restored on node %s, but service %s runs elsewhere, without it: "
                    "constrain the service to that node, or restore again with --node",
                    spec_text(item, "Name"), spec_text(item, "To.Description.Hostname"),
                    spec_text(mount, "Service"));
        }
    }
    return 0;
}

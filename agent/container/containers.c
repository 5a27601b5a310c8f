/* containers.c - see containers.h. */
#include "agent/container/containers.h"

#include <string.h>

#include "agent/standalone/standalone.h"
#include "common/mem.h"

static const char *network_mode(const struct unit *u)
{
    switch (launch_net(u->record.spec)) {
    case NET_HOST:
        return "host";
    case NET_NONE:
        return "none";
    default:
        return u->runner->bridge;
    }
}

static void fill_spec(struct container_view *v, const struct unit *u)
{
    const ContainerSpec *c = u->record.spec->spec->container;
    v->image = c->image;
    v->n_entrypoint = c->n_command;
    v->args = u->view_args;
    v->env = u->view_env;
    v->cwd = c->dir;
    v->user = c->user;
    v->hostname = c->hostname;
    v->stop_signal = c->stop_signal;
    v->tty = c->tty;
    v->open_stdin = c->open_stdin;
    v->labels = c->labels;
    v->n_labels = c->n_labels;
    v->mounts = c->mounts;
    v->n_mounts = c->n_mounts;
    v->service_name = u->record.spec->service_name;
}

/* The NULL-terminated vectors are made when they are first looked at. */
static void make_vectors(struct unit *u)
{
    const ContainerSpec *c = u->record.spec->spec->container;
    if (u->view_args != NULL)
        return;
    u->view_args = xcalloc(c->n_command + c->n_args + 1, sizeof(char *));
    for (size_t i = 0; i < c->n_command; i++)
        u->view_args[i] = c->command[i];
    for (size_t i = 0; i < c->n_args; i++)
        u->view_args[c->n_command + i] = c->args[i];
    u->view_env = xcalloc(c->n_env + 1, sizeof(char *));
    for (size_t i = 0; i < c->n_env; i++)
        u->view_env[i] = c->env[i];
    if (u->standalone != NULL)
        return;
    u->view_task = id_text(u->record.task_id);
    u->view_service = id_text(u->record.service_id);
}

/* The runtime knows of the present run, if there is one; of the others its own record tells. */
static void fill_standalone(struct container_view *v, const struct unit *u)
{
    const struct standalone *s = u->standalone;
    const Standalone *o = v->standalone = s->o;
    const LogDriver *log = o->spec->log_driver;
    v->created_ns = o->created_ns;
    v->finished_ns = v->finished_ns != 0 ? v->finished_ns : o->finished_ns;
    if (v->log_path == NULL && (log == NULL || strcmp(log->name, "none") != 0))
        v->log_path = "";
    if (v->state == CONTAINER_RUNNING ||
        (v->state == CONTAINER_EXITED && s->stage == STAGE_RUNNING))
        return;
    v->state = o->finished_ns != 0 ? CONTAINER_EXITED : CONTAINER_CREATED;
    v->restarting = o->is_wanted && v->state == CONTAINER_EXITED;
    v->finished_ns = o->finished_ns;
    v->pid = 0;
    v->started_ns = o->started_ns;
    v->exit_code = o->exit_code;
    v->oom_killed = o->oom_killed;
    v->error = o->error;
}

static struct container_view view(struct unit *u, const struct container_info *info)
{
    make_vectors(u);
    struct container_view v = {.id = u->id,
                               .name = u->record.name,
                               .image_id = u->record.image_id,
                               .task_id = u->view_task.s,
                               .service_id = u->view_service.s,
                               .state = info->state,
                               .paused = info->paused,
                               .pid = info->pid,
                               .exit_code = info->exit_code,
                               .oom_killed = info->oom_killed,
                               .error = info->error != NULL ? info->error : "",
                               .created_ns = info->created_ns,
                               .started_ns = info->started_ns,
                               .finished_ns = info->finished_ns,
                               .ports = u->ports,
                               .n_ports = u->n_ports,
                               .network_mode = network_mode(u),
                               .ip = u->ip_text,
                               .gateway = u->gateway_text,
                               .mac = u->mac_text,
                               .ip_prefix = u->net.prefix,
                               .networks = u->networks,
                               .n_networks = u->n_networks,
                               .health = u->health.state,
                               .health_log = u->health.log,
                               .n_health_log = u->health.n_log,
                               .failing_streak = u->health.streak,
                               .log_path = info->log_path,
                               .task = u->record.spec->spec,
                               .mount_sources = unit_mount_sources(u),
                               .id_base = info->id_base,
                               .host_ids_reason = info->host_ids_reason,
                               .upper_path = info->upper_path != NULL ? info->upper_path : ""};
    fill_spec(&v, u);
    if (u->standalone != NULL)
        fill_standalone(&v, u);
    return v;
}

/* False while it is still being made: nobody sees it yet. */
static bool is_seen(const struct unit *u)
{
    struct container_info info;
    if (u->standalone != NULL)
        return u->standalone->was_made;
    return u->phase >= UNIT_NETWORK && u->phase != UNIT_UNDOING && u->phase != UNIT_GONE &&
           runtime_inspect(u->runner->runtime, u->id, &info, NULL) == 0;
}

struct container_view unit_view(struct unit *u)
{
    struct container_info info = {0};
    (void)runtime_inspect(u->runner->runtime, u->id, &info, NULL);
    return view(u, &info);
}

void containers_each(struct runner *r, void (*each)(void *arg, const struct container_view *v),
                     void *arg)
{
    for (struct list *l = r->units.prev; l != &r->units; l = l->prev) {
        struct unit *u = LIST_ENTRY(l, struct unit, link);
        if (!is_seen(u))
            continue;
        const struct container_view v = unit_view(u);
        each(arg, &v);
    }
}

struct unit *unit_by_ref(struct runner *r, const char *ref, struct err *e)
{
    struct unit *found = NULL, *named = NULL;
    size_t len = strlen(ref), matches = 0;
    const char *name = ref[0] == '/' ? ref + 1 : ref;
    LIST_FOR_EACH(u, &r->units, struct unit, link) {
        if (strcmp(u->record.name, name) == 0)
            named = u;
        if (len > 0 && strncmp(u->id, ref, len) == 0) {
            found = u;
            matches++;
        }
    }
    bool is_whole_id = found != NULL && len == EXECUTOR_CONTAINER_ID_CHARS;
    if (named != NULL && !is_whole_id) { /* a name may look like another's id */
        found = named;
        matches = 1;
    }
    if (matches > 1)
        err_set(e, ERR_INVALID, "Multiple IDs found with provided prefix: %s", ref);
    else if (found == NULL || !is_seen(found))
        err_set(e, ERR_NOT_FOUND, "No such container: %s", ref);
    else
        return found;
    return NULL;
}

int containers_find(struct runner *r, const char *ref, struct container_view *ret, struct err *e)
{
    struct err why;
    struct unit *u = unit_by_ref(r, ref, &why);
    if (u == NULL)
        return err_set(e, why.code, "%s", why.msg);
    *ret = unit_view(u);
    return 0;
}

int containers_stats(const struct runner *r, const char *id, struct cgroup_stats *ret,
                     struct err *e)
{
    return runtime_stats(r->runtime, id, ret, e);
}

void containers_exec(struct runner *r, const char *id, const struct runtime_exec *exec,
                     runtime_exec_cb cb, void *arg)
{
    runtime_exec(r->runtime, id, exec, cb, arg);
}

int containers_pids(const struct runner *r, const char *id, struct buf *ret, struct err *e)
{
    return runtime_pids(r->runtime, id, ret, e);
}

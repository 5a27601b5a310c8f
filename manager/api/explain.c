/* explain.c - GET /swarm.v1/services/{id}/explain: why the tasks of a service are where they are,
 * and why those that do not run do not. Beside Docker's API, and never in its answers.
 *
 *     {"ID", "Name", "Mode", "Wanted", "Running",
 *      "Waiting": [{"ID", "Slot", "NodeID", "State", "Since", "Why"}],     the first WAITING_SHOWN
 *      "Nodes": [{"ID", "Hostname", "Tasks", "AllTasks", "FreeNanoCPUs", "FreeMemoryBytes",
 *                 "RefusedBy", "Figures", "Fails", "IsNext"}]}              "RefusedBy" may be ""
 */
#include "common/mem.h"
#include "manager/api/encode.h"
#include "manager/api/handlers.h"
#include "manager/api/request.h"
#include "manager/store/job.h"
#include "manager/store/shared.h"
#include "proto/task_state.h"

/* Of a backlog of thousands the first ones tell enough. */
#define WAITING_SHOWN 50

struct answer {
    struct json_writer w;
    const struct store *store;
    const char *full; /* why no node helps: a network has no address left; NULL */
};

static void add_node(void *arg, const struct explained_node *n)
{
    struct answer *a = arg;
    const struct node *node = store_node(a->store, n->node_id);
    const NodeDescription *d = node != NULL ? node->o->description : NULL;
    jw_begin(&a->w, '{');
    jw_key_string(&a->w, "ID", id_text(n->node_id).s);
    jw_key_string(&a->w, "Hostname", d != NULL ? d->hostname : "");
    jw_key_uint(&a->w, "Tasks", n->of_service);
    jw_key_uint(&a->w, "AllTasks", n->tasks);
    jw_key_int(&a->w, "FreeNanoCPUs", n->free_nano_cpus);
    jw_key_int(&a->w, "FreeMemoryBytes", n->free_memory_bytes);
    bool is_full = n->refused_by == NULL && a->full != NULL;
    jw_key_string(&a->w, "RefusedBy", is_full ? "addresses" : n->refused_by ? n->refused_by : "");
    jw_key_string(&a->w, "Figures", is_full ? a->full : n->figures);
    jw_key_bool(&a->w, "Fails", n->fails);
    jw_key_bool(&a->w, "IsNext", n->is_next && !is_full);
    jw_end(&a->w, '}');
}

static void add_waiting(struct json_writer *w, const struct task *t)
{
    jw_begin(w, '{');
    jw_key_string(w, "ID", id_text(t->id).s);
    jw_key_uint(w, "Slot", task_slot_shown(t));
    jw_key_string(w, "NodeID", id_is_none(t->node_id) ? "" : id_text(t->node_id).s);
    jw_key_string(w, "State", task_state_name(task_state(t)));
    jw_key_time(w, "Since", t->status_at_ns);
    jw_key_string(w, "Why", t->error[0] != '\0' ? t->error : t->message);
    jw_end(w, '}');
}

static void add_all_waiting(struct json_writer *w, const struct store *s, const struct service *svc)
{
    size_t n = 0;
    jw_key_array(w, "Waiting");
    for (const struct task *t = store_service_tasks(s, svc); t != NULL && n < WAITING_SHOWN;
         t = store_next_of_service(s, t)) {
        if (t->desired > TASK_STATE__COMPLETE || t->state >= TASK_STATE__RUNNING)
            continue;
        add_waiting(w, t);
        n++;
    }
    jw_end(w, ']');
}

/* The caller's to free; NULL: every network of the service has an address for one more task. */
static char *full_network(const struct api *api, const TaskSpec *t)
{
    for (size_t i = 0; i < t->n_networks && api->ops->network_use != NULL; i++) {
        struct id id;
        uint32_t used, usable;
        const struct resource *r =
            id_parse(t->networks[i]->target, &id) ? store_resource(api->store, id) : NULL;
        if (r != NULL && api->ops->network_use(api->arg, id, &used, &usable) && used >= usable)
            return xasprintf("network %s is full: %u of %u addresses are in use", r->o->name, used,
                             usable);
    }
    return NULL;
}

/* Those of a job are still wanted as they are when they have completed. */
static uint64_t tasks_to_run(const struct store *s, const struct service *svc)
{
    if (!spec_is_job(svc->o->spec))
        return svc->tasks_wanted;
    struct job_count n = job_count(s, svc);
    return n.begun - n.completed;
}

void services_explain(struct request *q)
{
    const struct api *api = q->api;
    const struct service *svc = NULL;
    struct answer a = {.store = api->store};
    struct err e = {0};
    if (store_find_service(api->store, q->word, &svc, &e) < 0) {
        reply_error(q, &e);
        return;
    }
    if (api->ops->explain == NULL) {
        err_set(&e, ERR_UNIMPLEMENTED, "this manager cannot explain placements");
        reply_error(q, &e);
        return;
    }
    CLEANUP(freep) char *full = full_network(api, svc->o->spec->task);
    a.full = full;
    jw_begin(&a.w, '{');
    jw_key_string(&a.w, "ID", id_text(svc->id).s);
    jw_key_string(&a.w, "Name", svc->o->spec->name);
    jw_key_string(&a.w, "Mode", service_mode_name(svc->o->spec->mode));
    jw_key_uint(&a.w, "Wanted", tasks_to_run(api->store, svc));
    jw_key_uint(&a.w, "Running", svc->tasks_running);
    add_all_waiting(&a.w, api->store, svc);
    jw_key_array(&a.w, "Nodes");
    bool leads = api->ops->explain(api->arg, svc, add_node, &a);
    jw_end(&a.w, ']');
    jw_end(&a.w, '}');
    if (leads) {
        reply_json(q, 200, &a.w);
    } else {
        jw_done(&a.w);
        reply_verdict(q, ERR_NOT_LEADER, "");
    }
}

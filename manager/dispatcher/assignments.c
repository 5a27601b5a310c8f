/* assignments.c - see assignments.h. */
#include "manager/dispatcher/assignments.h"

#include "common/mem.h"
#include "manager/store/change/renewal.h"
#include "manager/store/rules/attachment.h"
#include "manager/store/rules/job.h"
#include "manager/store/rules/login.h"
#include "manager/store/store.h"
#include "proto/node.pb-c.h"
#include "proto/task_state.h"

struct spec_key {
    struct id service;
    uint64_t version;
};

/* A value for sets: anything but NULL. */
#define YES ((void *)(uintptr_t)1)

void assignments_init(struct assignments *a, struct id node, bool takes_more)
{
    *a = (struct assignments){.node = node, .takes_more = takes_more};
    map_init(&a->specs, 0);
}

void assignments_done(struct assignments *a)
{
    id_table_done(&a->sent);
    map_done(&a->specs, NULL);
    id_table_done(&a->dirty);
    id_table_done(&a->renewed);
    id_table_done(&a->unsent);
}

void assignments_mark(struct assignments *a, struct id task)
{
    if (a->phase != ASSIGNMENTS_NEW) /* all of it is still to come */
        id_table_set(&a->dirty, task, 1);
}

void assignments_mark_renewed(struct assignments *a, struct id task)
{
    assignments_mark(a, task);
    if (a->phase != ASSIGNMENTS_NEW)
        id_table_set(&a->renewed, task, 1);
}

bool assignments_pending(const struct assignments *a)
{
    return a->phase != ASSIGNMENTS_DIFFERENCES || a->dirty.len > 0;
}

/* A message in the making; what it points to belongs to the store. */
struct draft {
    Assignments msg;
    size_t max;
    size_t cap_tasks, cap_specs, cap_removed;
    size_t spec_bytes;
};

/* A frame takes 4 MiB, and one spec alone at most 1 MiB. */
static bool has_room(const struct draft *d)
{
    return d->msg.n_tasks + d->msg.n_removed < d->max && d->spec_bytes < ASSIGNMENTS_SPEC_BYTES;
}

static void *grow(void *array, size_t n, size_t *cap, size_t item)
{
    if (n < *cap)
        return array;
    *cap = *cap != 0 ? *cap * 2 : 16;
    return xreallocarray(array, *cap, item);
}

static bool has_spec(const struct draft *d, const TaskSpec *spec)
{
    for (size_t i = 0; i < d->msg.n_specs; i++)
        if (d->msg.specs[i]->spec == spec)
            return true;
    return false;
}

/* One that can be renewed is in every message that needs it: its number does not say which it is.
 */
static void add_spec(struct draft *d, struct assignments *a, const struct store *store,
                     const struct task *t)
{
    struct spec_key key = {t->spec->service_id, t->spec->version};
    if (renewal_is_asked(t->spec->spec) ? has_spec(d, t->spec->spec)
                                        : map_get(&a->specs, &key, sizeof(key)) != NULL)
        return;
    if (!task_is_attachment(t)) /* has one task, and a node may make them without end */
        map_set(&a->specs, &key, sizeof(key), YES);
    const Service *service = store_task_service(store, t)->o;
    AssignedSpec *s = xmalloc(sizeof(*s));
    assigned_spec__init(s);
    s->service_id = (ProtobufCBinaryData){ID_BYTES, (uint8_t *)t->spec->service_id.b};
    s->spec_version = t->spec->version;
    s->spec = (TaskSpec *)t->spec->spec;
    s->service_name = service->spec->name;
    s->n_service_labels = service->spec->n_labels;
    s->service_labels = service->spec->labels;
    s->registry_auth = (char *)login_for(service, t->spec->spec);
    d->msg.specs = grow(d->msg.specs, d->msg.n_specs, &d->cap_specs, sizeof(*d->msg.specs));
    d->msg.specs[d->msg.n_specs++] = s;
    d->spec_bytes += assigned_spec__get_packed_size(s);
}

/* It runs, and its agent has not heard yet that it shall not. */
static bool is_to_be_stopped(const struct assignments *a, const struct task *t)
{
    return task_is_leaving(t) && id_table_get(&a->sent, t->id) <= TASK_STATE__SHUTDOWN;
}

/* What the agent is told. An ended task must not be started by one that has forgotten it. Of
 * one that is failing only the agent hears SHUTDOWN: in the store it holds its place until it is
 * over, and has ended by itself then. */
static TaskState wanted(const struct assignments *a, const struct task *t)
{
    TaskState desired = task_desired(t);
    if (task_state_is_over(task_state(t)) && desired < TASK_STATE__SHUTDOWN)
        return TASK_STATE__SHUTDOWN;
    if (a->may_stop != NULL && is_to_be_stopped(a, t) && !a->may_stop(a->may_stop_arg, t->id))
        return TASK_STATE__RUNNING;
    return task_is_failing(t) && desired < TASK_STATE__SHUTDOWN ? TASK_STATE__SHUTDOWN : desired;
}

static void add_task(struct draft *d, struct assignments *a, const struct store *store,
                     const struct task *t)
{
    add_spec(d, a, store, t);
    AssignedTask *x = xmalloc(sizeof(*x));
    assigned_task__init(x);
    x->id = (ProtobufCBinaryData){ID_BYTES, (uint8_t *)t->id.b};
    x->service_id = (ProtobufCBinaryData){ID_BYTES, (uint8_t *)t->spec->service_id.b};
    x->spec_version = t->spec->version;
    x->slot = task_slot_shown(t);
    x->desired = wanted(a, t);
    x->not_before_ns = t->not_before_ns;
    x->renewals = t->renewals;
    x->addresses = (uint32_t *)task_addresses(t, &x->n_addresses);
    d->msg.tasks = grow(d->msg.tasks, d->msg.n_tasks, &d->cap_tasks, sizeof(*d->msg.tasks));
    d->msg.tasks[d->msg.n_tasks++] = x;
    id_table_set(&a->sent, t->id, (uint8_t)(x->desired + 1));
}

static void add_removed(struct draft *d, struct assignments *a, struct id task)
{
    d->msg.removed =
        grow(d->msg.removed, d->msg.n_removed, &d->cap_removed, sizeof(*d->msg.removed));
    d->msg.removed[d->msg.n_removed++] = (ProtobufCBinaryData){ID_BYTES, xmemdup(task.b, ID_BYTES)};
    id_table_del(&a->sent, task);
}

static bool is_assigned(const struct assignments *a, const struct task *t)
{
    return t != NULL && id_equal(t->node_id, a->node) && task_state(t) >= TASK_STATE__ASSIGNED;
}

static void begin_full(struct assignments *a, const struct store *store)
{
    for (const struct task *t = store_tasks_on(store, a->node); t != NULL;
         t = store_next_of_node(store, t))
        if (is_assigned(a, t))
            id_table_set(&a->unsent, t->id, 1);
    a->phase = ASSIGNMENTS_FILLING;
    a->sequence++;
}

/* A part of everything: as it is now, for what has changed since the first part is marked, too. */
static void draft_full(struct draft *d, struct assignments *a, const struct store *store)
{
    struct id id;
    d->msg.full = true;
    d->max = a->takes_more ? ASSIGNMENTS_TASKS_MAX : ASSIGNMENTS_FULL_MAX;
    while (has_room(d) && id_table_pop(&a->unsent, &id)) {
        const struct task *t = store_task(store, id);
        if (is_assigned(a, t))
            add_task(d, a, store, t);
    }
    d->msg.more = a->takes_more && a->unsent.len > 0;
    while (!a->takes_more && id_table_pop(&a->unsent, &id))
        assignments_mark(a, id);
    if (!d->msg.more)
        a->phase = ASSIGNMENTS_DIFFERENCES;
}

static void draft_difference(struct draft *d, struct assignments *a, const struct store *store)
{
    struct id id;
    d->max = ASSIGNMENTS_TASKS_MAX;
    while (has_room(d) && id_table_pop(&a->dirty, &id)) {
        const struct task *t = store_task(store, id);
        uint8_t known = id_table_get(&a->sent, id);
        bool is_renewed = id_table_get(&a->renewed, id) != 0;
        if (is_renewed)
            id_table_del(&a->renewed, id);
        if (!is_assigned(a, t)) {
            if (known != 0)
                add_removed(d, a, id);
        } else if (known != (uint8_t)(wanted(a, t) + 1) || (is_renewed && renewal_is_pending(t))) {
            add_task(d, a, store, t);
        }
    }
}

static void draft_done(struct draft *d)
{
    for (size_t i = 0; i < d->msg.n_tasks; i++)
        free(d->msg.tasks[i]);
    for (size_t i = 0; i < d->msg.n_specs; i++)
        free(d->msg.specs[i]);
    for (size_t i = 0; i < d->msg.n_removed; i++)
        free(d->msg.removed[i].data);
    free(d->msg.tasks);
    free(d->msg.specs);
    free(d->msg.removed);
}

uint8_t *assignments_next(struct assignments *a, const struct store *store, size_t *ret_len)
{
    struct draft d = {.msg = ASSIGNMENTS__INIT};
    uint8_t *p = NULL;
    uint64_t base = a->sequence;
    if (a->phase == ASSIGNMENTS_NEW)
        begin_full(a, store);
    if (a->phase == ASSIGNMENTS_FILLING)
        draft_full(&d, a, store);
    else
        draft_difference(&d, a, store);
    if (d.msg.full || d.msg.n_tasks > 0 || d.msg.n_removed > 0) {
        if (!d.msg.full)
            a->sequence++;
        d.msg.base_sequence = base;
        d.msg.sequence = a->sequence;
        *ret_len = assignments__get_packed_size(&d.msg);
        p = xmalloc(*ret_len);
        assignments__pack(&d.msg, p);
    }
    /* An agent drops a spec with its last task, and the store no longer says which spec a removed
     * task had. So each is sent once more, with the next task that needs it. */
    if (d.msg.n_removed > 0) {
        map_done(&a->specs, NULL);
        map_init(&a->specs, 0);
    }
    draft_done(&d);
    return p;
}

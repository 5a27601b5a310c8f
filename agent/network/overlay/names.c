/* names.c - see names.h. */
#include "agent/network/overlay/names.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

void names_found_done(struct names_found *f)
{
    numbers_done(&f->services);
    numbers_done(&f->tasks);
}

static void push_tasks(struct names_found *f, const struct row_service *s)
{
    LIST_FOR_EACH(t, &s->tasks, struct row_task, link)
        if (t->serving)
            numbers_push(&f->tasks, t->address);
}

/* Of a service without a virtual address. An answer knows no shares, but for none and all. */
static void push_tasks_with_a_share(struct names_found *f, const struct row_service *s)
{
    size_t before = f->tasks.n;
    LIST_FOR_EACH(t, &s->tasks, struct row_task, link)
        if (t->serving && s->row->share_percent != (rows_is_sharer(t) ? 0 : 100))
            numbers_push(&f->tasks, t->address);
    if (f->tasks.n == before)
        push_tasks(f, s);
}

enum meaning {
    SERVICES,   /* their virtual addresses, where they have one */
    TASKS,      /* of services */
    CONTAINERS, /* standalone ones */
};

static bool find_bearers(const struct table *t, const char *name, enum meaning what,
                         struct names_found *ret)
{
    const struct row_bearers *b = rows_bearers(&t->rows, name);
    bool is_found = false;
    for (size_t i = 0; b != NULL && i < b->n; i++) {
        const ServiceRow *row = b->list[i]->row;
        if ((row->is_container != 0) != (what == CONTAINERS))
            continue;
        is_found = true;
        if (what == SERVICES && row->vip != 0)
            numbers_push(&ret->services, row->vip);
        else if (what == SERVICES)
            push_tasks_with_a_share(ret, b->list[i]);
        else
            push_tasks(ret, b->list[i]);
    }
    return is_found;
}

static bool find_tasks(const struct table *t, const char *name, struct names_found *ret)
{
    static const char prefix[] = "tasks.";
    size_t n = sizeof(prefix) - 1;
    return strncmp(name, prefix, n) == 0 && find_bearers(t, name + n, TASKS, ret);
}

static bool is_container(const struct row_task *t)
{
    return t->service->row != NULL && t->service->row->is_container;
}

/* As the executor calls the task's container; "" for a task without a service. */
static void task_name(const struct row_task *t, char ret[NAME_BYTES])
{
    const ServiceRow *service = t->service->row;
    ret[0] = '\0';
    if (service == NULL)
        return;
    if (is_container(t))
        snprintf(ret, NAME_BYTES, "%s", service->name);
    else if (t->slot != 0)
        snprintf(ret, NAME_BYTES, "%s.%llu.%s", service->name, (unsigned long long)t->slot,
                 id_text(t->id).s);
    else
        snprintf(ret, NAME_BYTES, "%s.%s.%s", service->name, id_text(t->node_id).s,
                 id_text(t->id).s);
}

static bool find_task(const struct table *t, const char *name, struct names_found *ret)
{
    const char *dot = strrchr(name, '.');
    struct id id;
    char own[NAME_BYTES];
    if (dot == NULL || !id_parse(dot + 1, &id))
        return false;
    const struct row_task *task = rows_task(&t->rows, id);
    if (task == NULL || is_container(task))
        return false;
    task_name(task, own);
    if (strcasecmp(own, name) != 0)
        return false;
    numbers_push(&ret->tasks, task->address);
    return true;
}

static bool find_of_services(const struct table *t, const char *name, struct names_found *ret)
{
    return find_bearers(t, name, SERVICES, ret) || find_tasks(t, name, ret) ||
           find_task(t, name, ret);
}

/* False: ".NETWORK" is not behind it. */
static bool cut_network(const struct table *t, const char *name, char ret[NAME_BYTES])
{
    size_t n = strlen(name), suffix = strlen(t->head.name) + 1;
    if (n <= suffix || n >= NAME_BYTES || name[n - suffix] != '.' ||
        strcasecmp(name + n - suffix + 1, t->head.name) != 0)
        return false;
    memcpy(ret, name, n - suffix);
    ret[n - suffix] = '\0';
    return true;
}

bool names_find(const struct table *t, const char *name, struct names_found *ret)
{
    char shorter[NAME_BYTES];
    bool is_cut = cut_network(t, name, shorter);
    *ret = (struct names_found){0};
    if (find_of_services(t, name, ret) || (is_cut && find_of_services(t, shorter, ret)))
        return true;
    ret->of_containers = find_bearers(t, name, CONTAINERS, ret) ||
                         (is_cut && find_bearers(t, shorter, CONTAINERS, ret));
    ret->is_foreign = ret->of_containers && !is_cut && strchr(name, '.') != NULL;
    return ret->of_containers;
}

bool names_is_container(const struct table *t, uint32_t number)
{
    const struct row_task *task = rows_task_at(&t->rows, number);
    return task != NULL && is_container(task);
}

void names_of(const struct table *t, uint32_t number, char ret[NAME_BYTES])
{
    const struct row_task *task = rows_task_at(&t->rows, number);
    const struct row_service *service = rows_service_at(&t->rows, number);
    char name[NAME_BYTES] = "";
    if (task != NULL)
        task_name(task, name);
    else if (service != NULL)
        snprintf(name, sizeof(name), "%s", service->row->name);
    int n = name[0] != '\0' ? snprintf(ret, NAME_BYTES, "%s.%s", name, t->head.name) : 0;
    if (n <= 0 || n >= NAME_BYTES) /* what is cut would be another's name */
        ret[0] = '\0';
}

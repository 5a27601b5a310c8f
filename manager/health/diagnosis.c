/* diagnosis.c - see diagnosis.h. */
#include "manager/health/diagnosis.h"

#include <assert.h>

#include "common/json.h"
#include "common/mem.h"
#include "proto/message.h"

#define VISITS_MAX 10000u /* these two: of one step */
#define CHECKS_MAX 100u

struct object {
    enum condition_object kind;
    struct id id;
};

static void list_objects(const struct store *s, struct buf *out)
{
    for (const struct node *n = NULL; (n = store_next_node(s, n)) != NULL;)
        buf_add(out, &(struct object){OF_NODE, n->id}, sizeof(struct object));
    for (const struct service *svc = NULL; (svc = store_next_service(s, svc)) != NULL;)
        buf_add(out, &(struct object){OF_SERVICE, svc->id}, sizeof(struct object));
    buf_add(out, &(struct object){.kind = OF_SWARM}, sizeof(struct object));
}

static void check_object(struct diagnosis *d, struct check c, struct object o)
{
    unsigned skipped = DOCTOR_MEASURES | (d->is_for_admin ? 0 : FOR_ADMINS) |
                       (d->is_for_production ? 0 : FOR_PRODUCTION);
    if (!check_find_object(&c, o.kind, o.id))
        return;
    d->n_services += o.kind == OF_SERVICE;
    if (c.health.state == HEALTH_STOPPED)
        return;
    for (c.condition = conditions; c.condition < conditions + n_conditions; c.condition++)
        if (c.condition->object == o.kind && (c.condition->flags & skipped) == 0)
            c.condition->check(&c);
    assert(c.failures.n == 0);
}

/* Adds the pair to the set. False: it was in it. */
static bool is_new(json_t *set, const char *kind, const char *subject)
{
    CLEANUP(freep) char *key = xasprintf("%s/%s", kind, subject);
    return json_object_get(set, key) == NULL && json_object_set_new(set, key, json_true()) == 0;
}

static void add_open_incidents(const struct diagnosis *d, struct check c)
{
    CLEANUP(message_freep) TimelineHead *head = timeline_head(c.store);
    CLEANUP(json_decrefp) json_t *shown = json_object();
    size_t i;
    json_t *finding;
    json_array_foreach(d->findings, i, finding)
        (void)is_new(shown, json_str(finding, "Kind"), json_str(finding, "Subject"));
    for (i = 0; i < head->n_open; i++) {
        const TimelineEntry *e = head->open[i];
        const struct failure f = {
            .is_warning = true, .subject = e->subject, .command = "swarm report"};
        c.condition = &(struct condition){.kind = e->kind, .name = "incidents"};
        if (!timeline_stands_for_more(e) && is_new(shown, e->kind, e->subject))
            check_fails(&c, f, "%s (not yet known to be over)",
                        e->is_for_admins && !d->is_for_admin ? TIMELINE_HIDDEN_MESSAGE
                                                             : e->message);
    }
}

bool diagnosis_step(struct diagnosis *d, struct check base)
{
    if (d->findings == NULL) {
        d->findings = json_array();
        list_objects(base.store, &d->objects);
    }
    assert(d->objects.len > 0 && d->objects.len % sizeof(struct object) == 0);
    base.findings = d->findings;
    base.asking_node = d->asking_node;
    base.since_ns = base.now_ns;
    base.has_incident = true;
    uint64_t visits_end = store_visits(base.store) + VISITS_MAX;
    struct object o;
    size_t at = 0;
    for (; at < d->objects.len && at < CHECKS_MAX * sizeof(o) &&
           store_visits(base.store) < visits_end;
         at += sizeof(o)) {
        memcpy(&o, d->objects.data + at, sizeof(o));
        check_object(d, base, o);
    }
    buf_consume(&d->objects, at);
    if (d->objects.len > 0)
        return true;
    base.condition = &(struct condition){.name = "services"};
    if (d->n_services > 0 && check_is_clean(&base))
        check_passes(&base, (struct failure){0},
                     "%zu checked: none is in a crash loop or has lost tasks", d->n_services);
    add_open_incidents(d, base);
    return false;
}

void diagnosis_done(struct diagnosis *d)
{
    json_decref(d->findings);
    buf_done(&d->objects);
}

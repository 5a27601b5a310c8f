/* explain.c - see explain.h. */
#include "manager/scheduler/explain.h"

#include "common/mem.h"
#include "manager/scheduler/filter.h"
#include "manager/scheduler/nodeset.h"
#include "manager/scheduler/pick.h"
#include "manager/store/job.h"

/* The node that the next task would get: the picker's own choice, taken back. */
static struct id next_node(struct nodeset *set, const struct wish *wish)
{
    struct picker *p = picker_new(set, wish);
    const struct node_view *v = picker_next(p);
    struct id id = v != NULL ? v->id : (struct id){0};
    picker_free(p);
    if (v != NULL)
        nodeset_mark(set, id); /* the task that was placed there for the question goes again */
    return id;
}

static struct node_verdict verdict_of(const struct node_view *v, const struct wish *wish,
                                      struct buf *figures)
{
    enum filter_id refused_by = filter_first_refusal(v, wish);
    filter_explain(v, wish, figures);
    return (struct node_verdict){.node_id = v->id,
                                 .of_service = node_view_wanted(v, wish->spec->service_id, 0),
                                 .tasks = v->wanted,
                                 .free_nano_cpus = v->free_nano_cpus,
                                 .free_memory_bytes = v->free_memory_bytes,
                                 .refused_by = filter_word(refused_by),
                                 .figures = buf_str(figures),
                                 .fails = node_view_fails(v, wish->spec)};
}

void explain_service(struct nodeset *set, const struct service *svc,
                     void (*each)(void *arg, const struct node_verdict *v), void *arg)
{
    struct wish wish;
    wish_init(&wish, set->store, svc, svc->spec);
    bool is_global = spec_is_global(svc->o->spec);
    struct node_verdict *verdicts = xcalloc(set->n + 1, sizeof(*verdicts));
    struct buf *figures = xcalloc(set->n + 1, sizeof(*figures));
    for (size_t i = 0; i < set->n; i++) /* before next_node() places one */
        verdicts[i] = verdict_of(set->views[i], &wish, &figures[i]);
    struct id next = is_global ? (struct id){0} : next_node(set, &wish);
    for (size_t i = 0; i < set->n; i++) {
        verdicts[i].is_next = !id_is_none(next) && id_equal(verdicts[i].node_id, next);
        each(arg, &verdicts[i]);
        buf_done(&figures[i]);
    }
    free(figures);
    free(verdicts);
    wish_done(&wish);
}

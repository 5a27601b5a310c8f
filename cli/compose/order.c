/* order.c - see wanted.h: services in the order of their depends_on. */
#include "cli/compose/compose.h"
#include "cli/compose/wanted.h"
#include "cli/spec.h"
#include "common/json.h"
#include "common/mem.h"

static json_t *depends_on(const struct compose *c, const char *name)
{
    return json_get(json_object_get(json_get(c->model, "services"), name), "depends_on");
}

static int add_need(const struct wanted *w, const char *name, const json_t *how, json_t *needs,
                    struct err *e)
{
    const json_t *spec = json_object_get(w->services, name);
    const char *condition = spec_text(how, "condition");
    bool is_required = !json_is_false(json_get(how, "required"));
    if (spec == NULL)
        return is_required ? err_set(e, ERR_INVALID, "there is no service \"%s\"", name) : 0;
    if (strcmp(condition, "service_completed_successfully") == 0 &&
        spec_get(spec, "Mode.ReplicatedJob") == NULL && spec_get(spec, "Mode.GlobalJob") == NULL)
        return err_set(e, ERR_INVALID,
                       "only a job completes: give \"%s\" the deploy.mode replicated-job", name);
    json_object_set_new(needs, spec_text(spec, "Name"),
                        json_pack("{ss sb sb}", "Condition",
                                  condition[0] != '\0' ? condition : "service_started", "Required",
                                  is_required, "Restart", json_is_true(json_get(how, "restart"))));
    return 0;
}

/* One that `name` needs and that is among `open`; NULL: none. */
static const char *open_need(const struct compose *c, const json_t *open, const char *name)
{
    const char *other;
    json_t *how;
    json_object_foreach(depends_on(c, name), other, how)
        if (json_object_get(open, other) != NULL)
            return other;
    return NULL;
}

/* Every one of `open` needs another of them: as many steps lead into a circle. */
static int blame_circle(const struct compose *c, json_t *open, struct err *e)
{
    const char *first = json_object_iter_key(json_object_iter(open));
    CLEANUP(buf_done) struct buf circle = {0};
    for (size_t i = 0; i < json_object_size(open); i++)
        first = open_need(c, open, first);
    const char *name = first;
    do {
        buf_addf(&circle, "%s -> ", name);
        name = open_need(c, open, name);
    } while (strcmp(name, first) != 0);
    (void)err_set(e, ERR_INVALID, "a circle, in which none can be first: %s%s", buf_str(&circle),
                  first);
    return compose_blame(c, "services", first, "depends_on", e);
}

int wanted_in_order(const struct wanted *w, const struct compose *c, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *open = json_copy(w->services), *ordered = json_array();
    const char *name, *other;
    json_t *spec, *how;
    while (json_object_size(open) > 0) {
        size_t before = json_object_size(open);
        json_object_foreach(w->services, name, spec) {
            if (json_object_get(open, name) == NULL || open_need(c, open, name) != NULL)
                continue;
            json_t *needs = json_object();
            json_array_append_new(ordered, json_pack("{sO so}", "Spec", spec, "Needs", needs));
            json_object_foreach(depends_on(c, name), other, how)
                if (add_need(w, other, how, needs, e) < 0)
                    return compose_blame(c, "services", name, "depends_on", e);
            json_object_del(open, name);
        }
        if (json_object_size(open) == before)
            return blame_circle(c, open, e);
    }
    *ret = STEAL(ordered);
    return 0;
}

/* task_lookup.c - see task_lookup.h. */
#include "cli/task/task_lookup.h"

#include <string.h>

#include "cli/base/app.h"
#include "cli/spec/spec.h"
#include "common/json.h"
#include "common/mem.h"

bool task_lookup_may_help(const struct err *e)
{
    return e->code == ERR_NOT_FOUND || e->code == ERR_DENIED;
}

/* "web" and "web.1" mean "/web.1.3kx7..". */
static bool is_of(const char *container_name, const char *name)
{
    size_t n = strlen(name);
    container_name += container_name[0] == '/';
    return strncmp(container_name, name, n) == 0 && container_name[n] == '.';
}

char *task_lookup_on_node(struct app *a, const char *name)
{
    CLEANUP(json_decrefp) json_t *containers = NULL;
    const char *id = NULL, *chosen = NULL;
    size_t i, n = 0;
    json_t *c;
    struct err ignored;
    if (app_get(a, "/containers/json", &containers, &ignored) < 0)
        return NULL;
    json_array_foreach(containers, i, c) {
        const char *its = json_string_value(json_array_get(json_get(c, "Names"), 0));
        if (its == NULL || !is_of(its, name))
            continue;
        n++;
        if (chosen == NULL || strverscmp(its, chosen) < 0) {
            chosen = its;
            id = spec_text(c, "Id");
        }
    }
    if (n > 1 && a->err_is_tty)
        (void)fprintf(a->err, "%zu containers of %s run on this node: using %s\n", n, name,
                      chosen + 1);
    return id != NULL ? xstrdup(id) : NULL;
}

int task_lookup_in_swarm(struct app *a, const char *name, json_t **ret, struct err *e)
{
    const struct err first = *e;
    struct err why = {0};
    int rv = app_getf(a, "/swarm.v1/tasks/%s", name, ret, &why);
    if (rv == 0) {
        *e = (struct err){0};
        return 0;
    }
    if (rv == ERR_EXISTS || rv == ERR_PRECONDITION) /* the name is known, or ambiguous */
        return err_set(e, ERR_UNKNOWN, "%s", why.msg);
    if (strstr(why.msg, "not a swarm manager") != NULL ||
        (first.code == ERR_NOT_FOUND && rv == ERR_NOT_FOUND))
        return first.code;
    return err_set(e, first.code, "%s; in the swarm: %s", first.msg, why.msg);
}

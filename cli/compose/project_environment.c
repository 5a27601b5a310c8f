/* project_environment.c - the variables of a project's service. See project.h. */
#include "cli/compose/compose.h"
#include "cli/compose/forms.h"
#include "cli/compose/project.h"
#include "cli/compose/reading.h"
#include "cli/compose/source.h"
#include "cli/compose/variables.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

static int add_env_file(struct compose *c, const json_t *file, json_t *environment, struct err *e)
{
    const char *path = spec_text(file, "path");
    CLEANUP(buf_wipe) struct buf text = {0};
    CLEANUP(json_decrefp) json_t *assigned = json_object(), *visible = json_copy(c->variables);
    int rv = compose_read_text(c, path, &text, e);
    if (rv < 0)
        return rv == ERR_NOT_FOUND && json_is_false(json_get(file, "required")) ? 0 : rv;
    if (spec_says(file, "format", "raw"))
        return forms_add_env_file(&(struct reading){.compose = c}, path, environment, e);
    json_object_update_missing(visible, environment);
    if (variables_read_env_file(visible, path, buf_str(&text), assigned, c->notes, e) < 0)
        return e->code;
    CLEANUP(freep) char *kept = variables_write_dotenv(assigned);
    source_keep(c, "Files", path, kept);
    json_object_update(environment, assigned);
    return compose_charge(&c->room_bytes, text.len + strlen(kept), e);
}

int project_adapt_environment(struct adaption *a, struct err *e)
{
    struct compose *c = a->compose;
    CLEANUP(json_decrefp) json_t *environment = json_object();
    const char *name;
    size_t i;
    json_t *value;
    json_array_foreach(json_get(a->service, "env_file"), i, value) {
        struct err why = {0};
        if (add_env_file(c, value, environment, &why) < 0) {
            project_note(a, value, "error: %s: correct the file, or create it", why.msg);
            a->n_problems++;
        }
    }
    json_object_update(environment, json_get(a->service, "environment"));
    json_object_foreach(environment, name, value) {
        json_t *ours = json_object_get(c->variables, name);
        if (ours == NULL || !json_is_null(value))
            continue;
        if (compose_charge(&c->room_bytes, json_string_length(ours), e) < 0)
            return compose_blame(c, "services", a->name, "environment", e);
        json_object_set(environment, name, ours);
        json_object_set(c->used, name, ours);
    }
    return json_object_set(a->service, "environment", environment);
}

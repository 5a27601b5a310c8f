/* network_verify.c - network verify: what differed in the nodes' kernels, row by row, and who did
 * not answer. */
#include "cli/base/app.h"
#include "cli/base/format.h"
#include "cli/flags/opt.h"
#include "cli/network/network.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

static const struct column columns[] = {
    {"Node", "NODE", true},     {"Network", "NETWORK", true}, {"Row", "ROW", true},
    {"Wanted", "WANTED", true}, {"Found", "FOUND", true},     {0},
};

static const char *node_of(const json_t *answer)
{
    const char *name = spec_text(answer, "Hostname");
    return name[0] != '\0' ? name : spec_text(answer, "NodeID");
}

static void add_row(json_t *rows, const json_t *answer, const char *name, const char *wanted,
                    const char *found)
{
    json_t *row = json_object();
    const char *network = spec_text(answer, "Network");
    row_set(row, "Node", node_of(answer));
    row_set(row, "Network", network[0] != '\0' ? network : "-");
    row_set(row, "Row", name);
    row_set(row, "Wanted", wanted[0] != '\0' ? wanted : "-");
    row_set(row, "Found", found[0] != '\0' ? found : "-");
    json_array_append_new(rows, row);
}

static void add_rows(json_t *rows, const json_t *answer)
{
    size_t i;
    json_t *r;
    json_int_t more = json_integer_value(json_get(answer, "MoreRows"));
    json_array_foreach(json_get(answer, "Rows"), i, r)
        add_row(rows, answer, spec_text(r, "Name"), spec_text(r, "Wanted"), spec_text(r, "Found"));
    if (more > 0) {
        CLEANUP(freep) char *text = xasprintf("and %" JSON_INTEGER_FORMAT " more", more);
        add_row(rows, answer, text, "", "");
    }
}

/* Each once, however many networks they are about. An answer may have several, one a line. */
static void print_errors(struct app *a, const json_t *answers)
{
    CLEANUP(json_decrefp) json_t *said = json_object();
    size_t i;
    json_t *answer;
    json_array_foreach((json_t *)answers, i, answer) {
        CLEANUP(freep) char *errors = xstrdup(spec_text(answer, "Error"));
        for (char *rest = errors; rest != NULL;) {
            const char *error = strsep(&rest, "\n");
            CLEANUP(freep) char *line = xasprintf("%s: %s\n", node_of(answer), error);
            if (error[0] == '\0' || json_object_get(said, line) != NULL)
                continue;
            json_object_set_new(said, line, json_true());
            app_print_escaped(a->err, line);
        }
    }
}

static size_t count(const json_t *answers, const char *key)
{
    CLEANUP(json_decrefp) json_t *seen = json_object();
    size_t i;
    json_t *answer;
    json_array_foreach((json_t *)answers, i, answer)
        if (spec_text(answer, key)[0] != '\0')
            json_object_set_new(seen, spec_text(answer, key), json_true());
    return json_object_size(seen);
}

int network_verify(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *answer = NULL, *rows = json_array();
    int rv = o->n_args == 0 ? app_get(a, "/swarm.v1/networks/verify", &answer, e)
                            : app_getf(a, "/swarm.v1/networks/%s/verify", o->args[0], &answer, e);
    if (rv < 0)
        return rv;
    const json_t *answers = json_get(answer, "Answers");
    bool is_clean = json_is_true(json_get(answer, "IsClean"));
    size_t i;
    json_t *one;
    if (opts_switch(o, "json")) { /* whole, for programs */
        CLEANUP(json_decrefp) json_t *all = json_pack("[O]", answer);
        rv = format_objects(a, o, all, e);
        return rv < 0 || is_clean ? rv : EXIT_ERROR;
    }
    json_array_foreach((json_t *)answers, i, one)
        add_rows(rows, one);
    if (json_array_size(rows) > 0 || opts_is_set(o, "format"))
        rv = format_rows(a, o, false, columns, rows, e);
    print_errors(a, answers);
    if (rv == 0 && is_clean && !opts_is_set(o, "format"))
        (void)fprintf(a->out, "Nodes: %zu, networks: %zu. No differences found.\n",
                      count(answers, "NodeID"), count(answers, "Network"));
    else if (rv == 0 && json_array_size(rows) > 0)
        (void)fputs("The differences have been repaired.\n", a->err);
    return rv < 0 || is_clean ? rv : EXIT_ERROR;
}

/* secret_set.c - see secret_set.h. */
#include "cli/secret_set.h"

#include "cli/app.h"
#include "cli/client.h"
#include "cli/format.h"
#include "cli/service.h"
#include "cli/spec.h"
#include "common/json.h"
#include "common/mem.h"

static json_t *those_that_roll(const json_t *answer)
{
    json_t *rolling = json_array(), *service;
    size_t i;
    json_array_foreach(json_get(answer, "Services"), i, service)
        if (json_is_true(json_get(service, "Rolls")))
            json_array_append(rolling, service);
    return rolling;
}

static void tell_beginning(struct app *a, const char *noun, const char *name, const json_t *answer,
                           const json_t *rolling)
{
    size_t i;
    json_t *service;
    (void)fprintf(a->out, "%s %s %s: %s\n", noun, name,
                  json_is_true(json_get(answer, "Changed")) ? "is set" : "is unchanged",
                  spec_text(answer, "ID"));
    json_array_foreach((json_t *)rolling, i, service)
        (void)fprintf(a->out, "service %s is being updated\n", spec_text(service, "Name"));
}

/* The rows of the services become events, and the last line is about all of them. */
static void add_summary(json_t *rows, const char *name, const json_t *answer, const char *outcome)
{
    json_t *summary = json_pack("{sssb}", "Event", "summary", "Changed",
                                json_is_true(json_get(answer, "Changed")));
    json_t *outcomes = json_inside(summary, "Services"), *row;
    size_t i;
    json_array_foreach(rows, i, row) {
        row_set(row, "Event", "service");
        row_set(outcomes, spec_text(row, "Name"), spec_text(row, "Outcome"));
    }
    row_set(summary, "ID", spec_text(answer, "ID"));
    row_set(summary, "Name", name);
    row_set(summary, "Outcome", outcome);
    json_array_append_new(rows, summary);
}

int secret_set_send(struct app *a, const struct opts *o, const char *noun, const json_t *body,
                    struct err *e)
{
    CLEANUP(json_decrefp) json_t *answer = NULL, *rolling = NULL, *rows = json_array();
    CLEANUP(freep) char *path = xasprintf("/swarm.v1/%ss/set", noun);
    int rv = client_json(a->client, "POST", path, body, &answer, e);
    if (rv < 0)
        return rv;
    rolling = those_that_roll(answer);
    if (!format_is_set(o) && !opts_switch(o, "quiet"))
        tell_beginning(a, noun, o->args[0], answer, rolling);
    const char *outcome = json_is_true(json_get(answer, "Changed")) ? "set" : "unchanged";
    rv = service_wait_all(a, o, rolling, rows, &outcome, e);
    add_summary(rows, o->args[0], answer, outcome);
    return service_print_outcomes(a, o, rows, rv, e);
}

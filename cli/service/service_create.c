/* service_create.c - service create, and what it shares with update: names and warnings. */
#include <stdlib.h>
#include <string.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/base/rerun.h"
#include "cli/flags/opt.h"
#include "cli/image/registry.h"
#include "cli/service/port_address.h"
#include "cli/service/service.h"
#include "cli/service/service_image.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

/* ---- names ---- */

static int network_id(void *arg, const char *name, char **ret_id, struct err *e)
{
    CLEANUP(json_decrefp) json_t *network = NULL;
    const char *id = NULL;
    int rv = app_getf(arg, "/networks/%s?scope=swarm", name, &network, e);
    if (rv == 0)
        rv = json_get_string(network, "Id", &id, e);
    if (rv == 0 && id == NULL)
        rv = err_set(e, ERR_CORRUPT, "the daemon returned network %s without an id", name);
    if (rv == 0)
        *ret_id = xstrdup(id);
    return rv;
}

/* The filter finds names that begin alike: the exact one is picked here. */
static int named_id(struct app *a, const char *list, const char *what, const char *name,
                    char **ret_id, struct err *e)
{
    CLEANUP(json_decrefp) json_t *found = NULL;
    struct query q;
    query_init(&q, list, NULL);
    query_filter(&q, "name", name);
    int rv = app_get(a, query_path(&q), &found, e);
    query_done(&q);
    if (rv < 0)
        return rv;
    size_t i;
    json_t *item;
    json_array_foreach(found, i, item) {
        const char *have = json_string_value(spec_get(item, "Spec.Name"));
        const char *id = json_string_value(json_get(item, "ID"));
        if (have != NULL && id != NULL && strcmp(have, name) == 0) {
            *ret_id = xstrdup(id);
            return 0;
        }
    }
    return err_set(e, ERR_NOT_FOUND, "%s not found: %s", what, name);
}

static int secret_id(void *arg, const char *name, char **ret_id, struct err *e)
{
    return named_id(arg, "/secrets", "secret", name, ret_id, e);
}

static int config_id(void *arg, const char *name, char **ret_id, struct err *e)
{
    return named_id(arg, "/configs", "config", name, ret_id, e);
}

struct spec_names service_names(struct app *a)
{
    return (struct spec_names){
        .network = network_id, .secret = secret_id, .config = config_id, .arg = a};
}

void service_print_warnings(struct app *a, const json_t *answer)
{
    size_t i;
    json_t *w;
    json_array_foreach(json_get(answer, "Warnings"), i, w) {
        (void)fputs("warning: ", a->err);
        app_print_escaped(a->err, json_is_string(w) ? json_string_value(w) : "");
        (void)fputc('\n', a->err);
    }
}

/* ---- create ---- */

static int set_mode(json_t *spec, const char *mode, struct err *e)
{
    static const struct {
        const char *name, *member;
    } modes[] = {{"replicated", "Replicated"},
                 {"global", "Global"},
                 {"replicated-job", "ReplicatedJob"},
                 {"global-job", "GlobalJob"}};
    for (size_t i = 0; i < ARRAY_SIZE(modes); i++) {
        if (strcmp(modes[i].name, mode) == 0) {
            spec_set(spec, "Mode", json_pack("{s{}}", modes[i].member));
            return 0;
        }
    }
    return err_set(e, ERR_INVALID,
                   "--mode: \"%s\" is not one of replicated, global, replicated-job, global-job",
                   mode);
}

/* A job of N runs works on all of them at once, unless said otherwise. */
static void complete_job(json_t *spec)
{
    json_t *job = spec_get(spec, "Mode.ReplicatedJob");
    json_t *total = json_get(job, "TotalCompletions");
    if (total != NULL && json_get(job, "MaxConcurrent") == NULL)
        json_object_set(job, "MaxConcurrent", total);
}

static int build_spec(struct app *a, const struct opts *o, json_t *spec, struct err *e)
{
    struct spec_names names = service_names(a);
    CLEANUP(freep) char *image = spec_image_with_tag(o->args[0]);
    const char *name = opts_text(o, "name");
    if (name != NULL)
        spec_set(spec, "Name", json_string(name));
    spec_set(spec, "TaskTemplate.ContainerSpec.Image", json_string(image));
    for (int i = 1; i < o->n_args; i++)
        json_array_append_new(spec_array(spec, "TaskTemplate.ContainerSpec.Args"),
                              json_string(o->args[i]));
    bool is_job = opts_is_set(o, "schedule") && !opts_is_set(o, "mode");
    int rv = set_mode(spec, is_job ? "replicated-job" : opts_text(o, "mode"), e);
    if (rv == 0)
        rv = spec_apply(spec, o, &names, e);
    if (rv < 0)
        return rv;
    complete_job(spec);
    return port_address_check(a, spec, e);
}

/* The name that the server gave where none was asked for. */
static char *name_of(struct app *a, const struct opts *o, const char *id)
{
    CLEANUP(json_decrefp) json_t *service = NULL;
    const char *name = opts_text(o, "name");
    if (name == NULL && app_getf(a, "/services/%s", id, &service, NULL) == 0)
        name = spec_text(service, "Spec.Name");
    return xstrdup(name != NULL ? name : id);
}

int service_create(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *spec = spec_new();
    CLEANUP(json_decrefp) json_t *answer = NULL, *rows = json_array();
    CLEANUP(rerun_done) struct rerun rerun = {0};
    if (service_wait_check(o, e) < 0 ||
        rerun_ask(a, o, "service create", rerun_command_line(o), &rerun, e) < 0 ||
        (rerun.version == 0 && build_spec(a, o, spec, e) < 0))
        return e->code;
    int refused = rerun.version == 0 && !opts_switch(o, "no-resolve-image")
                      ? service_resolve_image(a, o, spec, NULL, e)
                      : 0;
    if (refused != 0)
        return service_refuse_image(a, refused, e);
    CLEANUP(freep) char *auth = registry_auth_for_nodes(a, o, o->args[0]);
    struct request r = {
        .method = "POST", .path = "/services/create", .body = spec, .registry_auth = auth};
    int rv = rerun_send(a, &rerun, &r, &answer, e);
    const char *id = json_string_value(json_get(answer, "ID"));
    if (rv < 0)
        return rv;
    if (id == NULL)
        return err_set(e, ERR_CORRUPT, "service create: the response has no ID");
    service_print_warnings(a, answer);
    if (!format_is_set(o))
        (void)fprintf(a->out, "%s\n", id);
    CLEANUP(freep) char *name = name_of(a, o, id);
    rv = service_wait(a, o, id, name, rerun.version, rows, e);
    return service_print_outcomes(a, o, rows, rv, e);
}

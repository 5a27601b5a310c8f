/* stack_deploy.c - brings a swarm to what compose files want, in three stages:
 *
 *     read    the files become a `struct wanted`; no request yet
 *     look    what is there of the stack, and whether all that is external is; nothing changed yet
 *     change  prune, networks, secrets, configs, services, each as docker would; then perhaps wait
 *
 * So what is wrong with a file, or missing in the swarm, never leaves half a stack. */
#include <string.h>

#include "cli/app.h"
#include "cli/client.h"
#include "cli/compose/compose.h"
#include "cli/compose/wanted.h"
#include "cli/query.h"
#include "cli/service.h"
#include "cli/spec.h"
#include "cli/stack.h"
#include "common/json.h"
#include "common/mem.h"

#define IMAGE        "TaskTemplate.ContainerSpec.Image"
#define FORCE_UPDATE "TaskTemplate.ForceUpdate"
#define TRIES_MAX    5

struct deploy {
    struct app *a;
    const struct opts *o;
    const char *stack;
    struct wanted wanted;
    json_t *services, *networks;     /* of the stack, as they were found: name -> object */
    json_t *secret_ids, *config_ids; /* name -> id */
    json_t *service_ids;             /* of those that are deployed by now */
};

static void deploy_done(struct deploy *d)
{
    wanted_done(&d->wanted);
    json_decref(d->services);
    json_decref(d->networks);
    json_decref(d->secret_ids);
    json_decref(d->config_ids);
    json_decref(d->service_ids);
}

/* ---- look ---- */

static int check_external_networks(struct deploy *d, struct err *e)
{
    const char *name;
    json_t *unused;
    json_object_foreach(d->wanted.external_networks, name, unused) {
        CLEANUP(json_decrefp) json_t *network = NULL;
        if (wanted_is_node_network(name))
            continue;
        int rv = app_getf(d->a, "/networks/%s", name, &network, e);
        if (rv == ERR_NOT_FOUND)
            return err_set(e, rv,
                           "network \"%s\" is declared as external, but could not be found: make "
                           "it first, with `%s network create -d overlay`",
                           name, d->a->prog);
        if (rv < 0)
            return rv;
        if (strcmp(spec_text(network, "Scope"), "swarm") != 0)
            return err_set(e, ERR_PRECONDITION,
                           "network \"%s\" is declared as external, but is one of this node alone: "
                           "a stack needs one of the swarm",
                           name);
    }
    return 0;
}

/* The secret or config of exactly this name, or NULL in *ret: the API also answers to the beginning
 * of an id. */
static int find(struct deploy *d, const struct stack_kind *kind, const char *name, json_t **ret,
                struct err *e)
{
    CLEANUP(freep) char *fmt = xasprintf("%s/%%s", kind->list);
    CLEANUP(json_decrefp) json_t *found = NULL;
    int rv = app_getf(d->a, fmt, name, &found, e);
    if (rv == 0 && strcmp(spec_text(found, kind->name), name) == 0)
        *ret = STEAL(found);
    return rv == ERR_NOT_FOUND ? 0 : rv;
}

static int find_external(struct deploy *d, const struct stack_kind *kind, json_t *names,
                         json_t *ids, struct err *e)
{
    const char *name;
    json_t *unused;
    json_object_foreach(names, name, unused) {
        CLEANUP(json_decrefp) json_t *found = NULL;
        if (find(d, kind, name, &found, e) < 0)
            return e->code;
        if (found == NULL)
            return err_set(
                e, ERR_NOT_FOUND,
                "%s not found: %s; it is declared as external: make it first, with `%s %s create`",
                kind->word, name, d->a->prog, kind->word);
        json_object_set(ids, name, json_get(found, kind->id));
    }
    return 0;
}

static int look(struct deploy *d, struct err *e)
{
    if (stack_objects(d->a, d->stack, &stack_services, &d->services, e) < 0 ||
        stack_objects(d->a, d->stack, &stack_networks, &d->networks, e) < 0 ||
        check_external_networks(d, e) < 0 ||
        find_external(d, &stack_secrets, d->wanted.external_secrets, d->secret_ids, e) < 0 ||
        find_external(d, &stack_configs, d->wanted.external_configs, d->config_ids, e) < 0)
        return e->code;
    return 0;
}

/* ---- change ---- */

/* Makes an object or, given the one that is there, updates it. Its id goes into `ids`. */
static int put(struct deploy *d, const struct stack_kind *kind, const json_t *there,
               const json_t *body, const char *auth, json_t *ids, struct err *e)
{
    const char *name = spec_text(body, "Name");
    CLEANUP(freep)
    char *fmt = xasprintf("%s/%s", kind->list, there != NULL ? "%s/update" : "create");
    CLEANUP(freep)
    char *version = xasprintf("%lld", json_integer_value(spec_get(there, "Version.Index")));
    CLEANUP(response_done) struct response response = {0};
    CLEANUP(query_done) struct query q;
    query_init(&q, fmt, there != NULL ? spec_text(there, kind->id) : NULL);
    if (there != NULL)
        query_add(&q, "version", version);
    struct request r = {
        .method = "POST", .path = query_path(&q), .body = body, .registry_auth = auth};
    if (client_call(d->a->client, &r, &response, e) < 0 ||
        (response.status >= 400 && response_error(&response, e) < 0))
        return err_wrap(e, "%s %s %s", there != NULL ? "update" : "create", kind->word, name);
    CLEANUP(json_decrefp)
    json_t *answer = json_parse(buf_str(&response.body), response.body.len, NULL);
    service_print_warnings(d->a, answer);
    if (ids != NULL)
        json_object_set_new(ids, name,
                            json_string(spec_text(there != NULL ? there : answer, kind->id)));
    return 0;
}

static int prune(struct deploy *d, struct err *e)
{
    CLEANUP(json_decrefp) json_t *unwanted = json_copy(d->services);
    const char *name;
    json_t *v;
    json_object_foreach(d->wanted.services, name, v)
        json_object_del(unwanted, spec_text(v, "Name"));
    json_object_foreach(unwanted, name, v)
        if (stack_remove(d->a, &stack_services, v, e) < 0)
            return e->code;
    return 0;
}

/* One that is there stays as it is. */
static int put_networks(struct deploy *d, struct err *e)
{
    const char *name;
    json_t *body;
    json_object_foreach(d->wanted.networks, name, body) {
        if (json_object_get(d->networks, name) != NULL)
            continue;
        stack_say(d->a, "Creating", &stack_networks, name);
        if (put(d, &stack_networks, NULL, body, NULL, NULL, e) < 0)
            return e->code;
    }
    return 0;
}

/* One that is there is updated all the same: only the manager can tell whether its data differs. */
static int put_secrets(struct deploy *d, const struct stack_kind *kind, json_t *bodies, json_t *ids,
                       struct err *e)
{
    const char *name;
    json_t *body;
    json_object_foreach(bodies, name, body) {
        CLEANUP(json_decrefp) json_t *there = NULL;
        if (find(d, kind, name, &there, e) < 0)
            return e->code;
        if (there == NULL)
            stack_say(d->a, "Creating", kind, name);
        if (put(d, kind, there, body, NULL, ids, e) == 0)
            continue;
        if (strstr(e->msg, "only updates to Labels") != NULL)
            return err_wrap(
                e, "the data of a %s never changes: give it another `name` in the compose file",
                kind->word);
        return e->code;
    }
    return 0;
}

static void fill_ids(json_t *references, const char *name_key, const char *id_key,
                     const json_t *ids)
{
    size_t i;
    json_t *reference;
    json_array_foreach(references, i, reference)
        json_object_set(reference, id_key, json_object_get(ids, spec_text(reference, name_key)));
}

static const char *image_label(const json_t *spec)
{
    const char *image =
        json_string_value(json_object_get(json_get(spec, "Labels"), STACK_IMAGE_LABEL));
    return image != NULL ? image : "";
}

/* An image that is not looked up again stays the one that runs, with its digest. */
static void resolve_image(struct deploy *d, json_t *spec, const json_t *running)
{
    const char *when = opts_text(d->o, "resolve-image");
    bool same = running != NULL && strcmp(image_label(running), image_label(spec)) == 0;
    CLEANUP(freep) char *image = xstrdup(spec_text(spec, IMAGE));
    if (strcmp(when, "always") == 0 || (!same && strcmp(when, "changed") == 0))
        service_pin_image(d->a, spec, image);
    else if (same)
        spec_set(spec, IMAGE, json_string(spec_text(running, IMAGE)));
}

/* A service's version also moves by the manager's own hand, while an update goes on or its
 * addresses are given. That is no conflict; another spec than the one we saw is. */
static int update_service(struct deploy *d, const json_t *there, json_t *spec, const char *auth,
                          struct err *e)
{
    CLEANUP(json_decrefp) json_t *now = NULL;
    if (spec_get(json_get(there, "Spec"), FORCE_UPDATE) != NULL)
        spec_set(spec, FORCE_UPDATE, json_incref(spec_get(json_get(there, "Spec"), FORCE_UPDATE)));
    for (int tries = 1;; tries++) {
        int rv = put(d, &stack_services, now != NULL ? now : there, spec, auth, d->service_ids, e);
        if (rv != ERR_CONFLICT || tries == TRIES_MAX)
            return rv;
        json_decref(STEAL(now));
        if (app_getf(d->a, "/services/%s", spec_text(there, "ID"), &now, NULL) < 0 ||
            !json_equal(json_get(now, "Spec"), json_get(there, "Spec")))
            return rv;
    }
}

static int put_service(struct deploy *d, json_t *spec, struct err *e)
{
    const char *name = spec_text(spec, "Name");
    const json_t *there = json_object_get(d->services, name);
    const json_t *container = spec_get(spec, "TaskTemplate.ContainerSpec");
    CLEANUP(freep) char *auth = service_auth_for_nodes(d->a, d->o, spec_text(spec, IMAGE));
    stack_say(d->a, there != NULL ? "Updating" : "Creating", &stack_services, name);
    fill_ids(json_get(container, "Secrets"), "SecretName", "SecretID", d->secret_ids);
    fill_ids(json_get(container, "Configs"), "ConfigName", "ConfigID", d->config_ids);
    resolve_image(d, spec, json_get(there, "Spec"));
    if (there != NULL)
        return update_service(d, there, spec, auth, e);
    return put(d, &stack_services, NULL, spec, auth, d->service_ids, e);
}

static int change(struct deploy *d, struct err *e)
{
    const char *name;
    json_t *spec;
    if ((opts_switch(d->o, "prune") && prune(d, e) < 0) || put_networks(d, e) < 0 ||
        put_secrets(d, &stack_secrets, d->wanted.secrets, d->secret_ids, e) < 0 ||
        put_secrets(d, &stack_configs, d->wanted.configs, d->config_ids, e) < 0)
        return e->code;
    json_object_foreach(d->wanted.services, name, spec)
        if (put_service(d, spec, e) < 0)
            return e->code;
    return 0;
}

/* Ends as the first service that does not converge. */
static int await_services(struct deploy *d, struct err *e)
{
    const char *name;
    json_t *id;
    json_object_foreach(d->service_ids, name, id) {
        CLEANUP(json_decrefp) json_t *rows = json_array();
        int rv = service_wait(d->a, d->o, json_string_value(id), name, false, rows, e);
        if (rv != 0 || strcmp(spec_text(json_array_get(rows, 0), "Outcome"), "converged") != 0)
            return rv; /* 0 after Ctrl-C */
    }
    return 0;
}

int stack_deploy(struct app *a, const struct opts *o, struct err *e)
{
    const char *when = opts_text(o, "resolve-image");
    if (strcmp(when, "always") != 0 && strcmp(when, "changed") != 0 && strcmp(when, "never") != 0)
        return err_set(e, ERR_INVALID,
                       "--resolve-image: \"%s\" is not one of always, changed, never", when);
    if (service_wait_check(o, e) < 0)
        return e->code;

    CLEANUP(compose_done) struct compose c;
    CLEANUP(deploy_done)
    struct deploy d = {.a = a,
                       .o = o,
                       .secret_ids = json_object(),
                       .config_ids = json_object(),
                       .service_ids = json_object()};
    if (stack_read_files(a, o, &c, e) < 0)
        return e->code;
    d.stack = o->n_args > 0 ? o->args[0] : json_string_value(json_get(c.model, "name"));
    if (d.stack == NULL)
        return err_set(
            e, ERR_INVALID,
            "the stack has no name: give one as the argument, or as `name:` in the file");
    if (wanted_init(&d.wanted, &c, d.stack, e) < 0 || look(&d, e) < 0 || change(&d, e) < 0)
        return e->code;
    return stack_waits(o) ? await_services(&d, e) : 0;
}

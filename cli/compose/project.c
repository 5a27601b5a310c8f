/* project.c - gives a project's services the keys of a stack. See project.h. */
#include "cli/compose/project.h"

#include "cli/compose/compose.h"
#include "cli/compose/forms.h"
#include "cli/compose/reading.h"
#include "cli/compose/source.h"
#include "cli/compose/variables.h"
#include "cli/spec/edit/spec.h"
#include "common/api/database_engines.h"
#include "common/api/image_reference.h"
#include "common/api/project_labels.h"
#include "common/api/route_label.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/compare.h"

#define CPU_PERIOD_US 100000 /* the kernel's default */

/* clang-format off */
static const struct {
    const char *key, *in_stack;
} moved_keys[] = {
    {"cpus",            "deploy.resources.limits.cpus"},
    {"mem_limit",       "deploy.resources.limits.memory"},
    {"pids_limit",      "deploy.resources.limits.pids"},
    {"mem_reservation", "deploy.resources.reservations.memory"},
    {"scale",           "deploy.replicas"},
};

static const struct {
    const char *key, *reset, *why;
} impossible_keys[] = {
    {"network_mode",   "network_mode: !reset null",   "a service has a network of its own: call other services by their names, and publish ports with `ports`"},
    {"volumes_from",   "volumes_from: !reset null",   "services share no mounts: mount the same named volume in both"},
    {"gpus",           "gpus: !reset null",           "a service gets a GPU through `devices` and --allow-privileged"},
    {"runtime",        "runtime: !reset null",        "a service cannot choose its runtime"},
    {"post_start",     "post_start: !reset null",     "a service has no hooks: use its entrypoint, or a job"},
    {"pre_stop",       "pre_stop: !reset null",       "a service has no hooks: handle its stop signal"},
    {"use_api_socket", "use_api_socket: !reset null", "a service gets no API socket by itself: mount the node's"},
    {"build.ssh",      "build: {ssh: !reset null}",   "a build on a server cannot reach your ssh agent: pass a build secret"},
    {"deploy.resources.reservations.devices", "deploy: {resources: {reservations: {devices: !reset null}}}",
                                                      "a service gets a GPU through `devices` and --allow-privileged"},
};
/* clang-format on */

void project_note(const struct adaption *a, const json_t *item, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    CLEANUP(freep) char *words = xvasprintf(fmt, ap);
    va_end(ap);
    json_array_append_new(a->compose->notes,
                          json_sprintf("%s: %s", spec_text(item, READING_PLACE), words));
}

static bool is_enabled(const json_t *service, const char *active)
{
    const json_t *profiles = json_get(service, "profiles");
    CLEANUP(freep) char *copy = xstrdup(active);
    char *rest = copy;
    for (const char *word; (word = strsep(&rest, ", ")) != NULL;)
        for (size_t i = 0; i < json_array_size(profiles); i++)
            if (strcmp(word, "*") == 0 ||
                strcmp(word, json_string_value(json_array_get(profiles, i))) == 0)
                return true;
    return json_array_size(profiles) == 0;
}

static void choose_services(const struct compose *c, json_t *services)
{
    json_t *active = json_object_get(c->variables, PROJECT_PROFILES_VARIABLE);
    CLEANUP(json_decrefp) json_t *all = json_copy(services);
    const char *name;
    json_t *service;
    json_object_set(c->used, PROJECT_PROFILES_VARIABLE, active);
    json_object_foreach(all, name, service)
        if (!is_enabled(service, active != NULL ? json_string_value(active) : "")) {
            json_object_set(spec_object(c->model, PROJECT_DISABLED), name, service);
            json_object_del(services, name);
        }
}

static bool is_used(const json_t *services, const char *list, const char *key)
{
    const char *name;
    size_t i;
    json_t *service, *reference;
    json_object_foreach((json_t *)services, name, service)
        json_array_foreach(spec_get(service, list), i, reference)
            if (spec_says(reference, "source", key))
                return true;
    return false;
}

/* Compose does not read what no enabled service uses, so its file need not exist. */
static void drop_unused(json_t *model, const char *section)
{
    CLEANUP(json_decrefp) json_t *all = json_copy(json_get(model, section));
    CLEANUP(freep) char *of_build = xasprintf("build.%s", section);
    const json_t *services = json_get(model, "services");
    const char *key;
    json_t *entry;
    json_object_foreach(all, key, entry)
        if (!is_used(services, section, key) && !is_used(services, of_build, key))
            json_object_del(json_get(model, section), key);
}

/* ---- one service ---- */

static void adapt_resources(json_t *service)
{
    const long long quota = spec_number(service, "cpu_quota");
    const long long period = spec_number(service, "cpu_period");
    if (quota > 0)
        json_fill(
            service, "cpus",
            json_sprintf("%.3f", (double)quota / (double)(period > 0 ? period : CPU_PERIOD_US)));
    for (size_t i = 0; i < ARRAY_SIZE(moved_keys); i++) {
        json_t *value = json_get(service, moved_keys[i].key);
        if (value != NULL && json_integer_value(value) >= 0 && /* -1 is no limit */
            spec_get(service, moved_keys[i].in_stack) == NULL)
            spec_set(service, moved_keys[i].in_stack, json_incref(value));
    }
}

static void add_alias(json_t *service, const char *alias)
{
    json_t *networks = spec_object(service, "networks"), *how;
    const char *key;
    if (!compose_is_name(alias) || json_get(networks, "none") != NULL)
        return;
    if (json_object_size(networks) == 0)
        (void)spec_object(networks, "default");
    json_object_foreach(networks, key, how) {
        json_t *aliases = spec_array(how, "aliases");
        size_t i = 0;
        while (i < json_array_size(aliases) &&
               strcmp(json_string_value(json_array_get(aliases, i)), alias) != 0)
            i++;
        if (i == json_array_size(aliases))
            json_array_append_new(aliases, json_string(alias));
    }
}

static void adapt_names(const struct adaption *a)
{
    json_t *model = a->compose->model, *link;
    size_t i;
    const char *mode = spec_text(a->service, "network_mode");
    if (strcmp(mode, "none") == 0) {
        spec_set(a->service, "networks", json_pack("{s{}}", "none"));
        spec_set(model, "networks.none.external", json_true());
    }
    if (strv_has((const char *const[]){"", "none", "bridge", "default", NULL}, mode))
        spec_remove(a->service, "network_mode");
    add_alias(a->service, spec_text(a->service, "container_name"));
    add_alias(a->service, spec_text(a->service, "hostname"));
    json_array_foreach(json_get(a->service, "links"), i, link) {
        CLEANUP(freep) char *copy = xstrdup(json_string_value(link));
        char *alias = copy;
        const char *other = strsep(&alias, ":");
        json_t *linked = json_object_get(json_get(model, "services"), other);
        json_fill(spec_object(a->service, "depends_on"), other, json_object());
        if (linked != NULL && alias != NULL)
            add_alias(linked, alias);
    }
}

/* Nobody is there to start a server again, so it always restarts, also without `restart`. A service
 * that serves no port may be meant to end, and repeating it could damage data, so it restarts only
 * after a failure. A reboot or a lost host replaces its task whatever the policy. */
static void adapt_restart(const struct adaption *a)
{
    const char *restart = spec_text(a->service, "restart"), *name;
    json_t *other;
    if ((restart[0] != '\0' && strcasecmp(restart, "no") != 0 &&
         strcasecmp(restart, "false") != 0) ||
        spec_get(a->service, "deploy.restart_policy") != NULL ||
        strstr(spec_text(a->service, "deploy.mode"), "job") != NULL)
        return;
    json_object_foreach(json_get(a->compose->model, "services"), name, other)
        if (spec_says(json_object_get(json_get(other, "depends_on"), a->name), "condition",
                      "service_completed_successfully"))
            return;
    const bool serves = json_array_size(json_get(a->service, "ports")) > 0 ||
                        json_get(a->service, "expose") != NULL ||
                        json_get(spec_get(a->service, "deploy.labels"), ROUTE_LABEL) != NULL ||
                        (a->database != NULL && json_get(a->service, "command") == NULL &&
                         json_get(a->service, "entrypoint") == NULL);
    if (serves && restart[0] == '\0')
        return;
    compose_note(a->compose, a->name, "restart",
                 serves ? "on a server this service is restarted all the same"
                        : "this service is restarted unless it exits with 0; if it must always "
                          "run, add `restart: always`");
    spec_set(a->service, "restart", json_string(serves ? "always" : "on-failure"));
}

/* A database that the project builds itself is known by the service's name, or by its only port. */
static const struct database_engine *database_of_service(const struct adaption *a)
{
    const json_t *service = a->service;
    const struct database_engine *engine = database_engine_of(
        strstr(a->image, "mssql/server") != NULL || strstr(a->image, "azure-sql-edge") != NULL
            ? "mssql"
            : a->image);
    const json_t *ports = json_get(service, "ports");
    const long long port =
        json_array_size(ports) == 1 ? spec_number(json_array_get(ports, 0), "target") : 0;
    if (strcmp(json_str_exact(json_get(service, "labels"), "swarm.database"), "false") == 0)
        return NULL;
    if (engine != NULL || json_get(service, "build") == NULL)
        return engine;
    return database_engine_of(port == 5432    ? "postgres"
                              : port == 3306  ? "mysql"
                              : port == 27017 ? "mongo"
                                              : a->name);
}

static void report(struct adaption *a, const char *key, const char *why)
{
    CLEANUP(freep) char *note = xasprintf("error: %s", why);
    compose_note(a->compose, a->name, key, note);
    a->n_problems++;
}

static void check_needs(struct adaption *a)
{
    const char *name;
    json_t *how;
    json_object_foreach(json_get(a->service, "depends_on"), name, how) {
        const json_t *other = json_object_get(json_get(a->compose->model, PROJECT_DISABLED), name);
        if (other == NULL || json_is_false(json_get(how, "required")))
            continue;
        CLEANUP(freep)
        char *why = xasprintf("the profile of %s is not active: give --profile %s", name,
                              json_string_value(json_array_get(json_get(other, "profiles"), 0)));
        report(a, "depends_on", why);
    }
}

static int adapt_service(struct adaption *a, struct err *e)
{
    const char *own = spec_text(a->service, "image");
    const char *from = after_prefix(spec_text(a->service, "build.dockerfile_inline"), "FROM ");
    CLEANUP(freep) char *image = from != NULL ? xstrndup(from, strcspn(from, " \n")) : xstrdup(own);
    CLEANUP(reference_done) struct reference reference = {0};
    struct err why = {0};
    if (own[0] != '\0' && !starts_with(own, "sha256:") &&
        reference_parse(&reference, own, &why) < 0)
        report(a, "image", why.msg);
    a->image = image;
    a->database = database_of_service(a);
    if (project_adapt_environment(a, e) < 0)
        return e->code;
    json_object_set_new(spec_object(a->service, "deploy.labels"), PROJECT_LABEL,
                        json_string("true"));
    adapt_resources(a->service);
    adapt_names(a);
    check_needs(a);
    adapt_restart(a);
    project_adapt_mounts(a);
    project_adapt_container(a);
    project_adapt_ports(a);
    for (size_t i = 0; i < ARRAY_SIZE(impossible_keys); i++) {
        if (spec_get(a->service, impossible_keys[i].key) == NULL)
            continue;
        report(a, impossible_keys[i].key, impossible_keys[i].why);
        buf_addf(&a->lines, "    %s\n", impossible_keys[i].reset);
    }
    return 0;
}

/* ---- the whole ---- */

/* A bridge's options and addresses were chosen for one machine. */
static void adapt_networks(const struct compose *c)
{
    const char *key;
    json_t *network;
    json_object_foreach(json_get(c->model, "networks"), key, network) {
        if (!spec_says(network, "driver", "bridge"))
            continue;
        if (json_get(network, "driver_opts") != NULL || json_get(network, "ipam") != NULL)
            json_array_append_new(c->notes,
                                  json_sprintf("network %s spans the nodes, so the `ipam` and "
                                               "`driver_opts` of its bridge are ignored",
                                               key));
        spec_remove(network, "driver");
        spec_remove(network, "driver_opts");
        spec_remove(network, "ipam");
    }
}

static void check_volumes(struct adaption *a)
{
    const char *key;
    json_t *volume;
    json_object_foreach(json_get(a->compose->model, "volumes"), key, volume) {
        const char *device = spec_text(volume, "driver_opts.device");
        CLEANUP(freep) char *path = xasprintf("volumes.%s.driver_opts", key);
        const char *place = json_str_exact(a->compose->places, path);
        if (strstr(spec_text(volume, "driver_opts.o"), "bind") == NULL ||
            !project_is_local_path(a->compose, place, device))
            continue;
        json_array_append_new(a->compose->notes,
                              json_sprintf("%s: error: %s is not on the servers", place, device));
        buf_addf(&a->volume_lines, "  \"%s\": {driver_opts: !reset null} # starts empty\n", key);
        a->n_problems++;
    }
}

int project_adapt(struct compose *c, const char *stack, struct buf *override, struct err *e)
{
    json_t *services = json_get(c->model, "services");
    struct adaption a = {.compose = c, .stack = stack};
    CLEANUP(buf_done) struct buf of_services = {0};
    int rv = 0;
    choose_services(c, services);
    if (json_object_size(services) == 0)
        return err_set(e, ERR_INVALID,
                       "there is no service to deploy: add one, or choose one with --profile");
    drop_unused(c->model, "secrets");
    drop_unused(c->model, "configs");
    adapt_networks(c);
    check_volumes(&a);
    json_object_foreach(services, a.name, a.service) {
        rv = rv == 0 ? adapt_service(&a, e) : rv;
        if (a.lines.len > 0)
            buf_addf(&of_services, "  %s:\n%s", a.name, buf_str(&a.lines));
        buf_done(&a.lines);
    }
    if (of_services.len > 0)
        buf_addf(override, "services:\n%s", buf_str(&of_services));
    if (a.volume_lines.len > 0)
        buf_addf(override, "volumes:\n%s", buf_str(&a.volume_lines));
    buf_done(&a.volume_lines);
    if (rv < 0 || a.n_problems == 0)
        return rv;
    return err_set(e, ERR_INVALID, "nothing was built or changed: correct the %zu error%s above",
                   a.n_problems, a.n_problems == 1 ? "" : "s");
}

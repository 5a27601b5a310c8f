/* project_refusals.c - the keys of Compose that no service can have. See project.h.
 *
 * Without any of them the program would see something else, or be reached by others, so none may be
 * ignored. Each comes with the line that takes it out on the server. */
#include <fnmatch.h>

#include "cli/compose/compose.h"
#include "cli/compose/project.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define GPU_ADVICE  "a service gets a GPU through `devices` and --allow-privileged"
#define HOOK_ADVICE "a service has no hooks: "

static const char needs_flag[] =
    "it gives access to the host: an admin applies it with --allow-privileged";

/* clang-format off */
static const struct refusal {
    const char *key;
    const char *defaults; /* a pattern of the values that every service has anyway */
    const char *why;
} refusals[] = {
    {"network_mode",        "@(bridge|default|none)", "a service cannot use another container's network: call that service by its name"},
    {"pid",                 "private",                "a service sees only its own processes"},
    {"ipc",                 "@(private|shareable)",   "a service has its own shared memory: set its size with `shm_size`"},
    {"uts",                 "",                       "a service has its own hostname: \"{{.Node.Hostname}}\" as `hostname` gives it the node's"},
    {"cgroup",              "private",                "a service sees only its own cgroup"},
    {"runtime",             "runc",                   "a service cannot choose its runtime"},
    {"mac_address",         "",                       "the swarm assigns the addresses"},
    {"device_cgroup_rules", "",                       "a service gets devices through `devices` and --allow-privileged"},
    {"volumes_from",        "",                       "services share no mounts: mount the same named volume in both"},
    {"pre_start",           "",                       HOOK_ADVICE "let it depend on the completion of another service"},
    {"post_start",          "",                       HOOK_ADVICE "use its entrypoint, or a job"},
    {"pre_stop",            "",                       HOOK_ADVICE "handle its stop signal"},
    {"use_api_socket",      "",                       "a service gets no API socket by itself: mount the node's"},
    {"models",              "",                       "the swarm has no model runner: run the model as a service"},
    {"provider",            "",                       "the swarm runs only containers: give the service an `image`"},
    {"build.ssh",           "",                       "a build on a server cannot reach your ssh agent: pass a build secret"},
    {"gpus",                "",                       GPU_ADVICE},
    {"deploy.resources.reservations.devices", "",                       GPU_ADVICE},
    {"privileged",          "",                       needs_flag},
    {"devices",             "",                       needs_flag},
};
/* clang-format on */

void project_refuse(struct adaption *a, const char *key, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    CLEANUP(freep) char *why = xvasprintf(fmt, ap), *note = xasprintf("error: %s", why);
    va_end(ap);
    compose_note(a->compose, a->name, key, note);
    a->n_problems++;
}

static bool asks_for_something(const json_t *value, const char *defaults)
{
    if (json_is_string(value))
        return json_string_length(value) > 0 &&
               fnmatch(defaults, json_string_value(value), FNM_EXTMATCH) != 0;
    return json_is_true(value) || json_array_size(value) > 0;
}

/* For "a.b" the line is "a: {b: !reset null}". */
static void add_reset_line(struct buf *lines, const char *key)
{
    int depth = 0;
    buf_adds(lines, "    ");
    for (const char *s = key; *s != '\0'; s++) {
        buf_add(lines, *s == '.' ? ": {" : s, *s == '.' ? 3 : 1);
        depth += *s == '.';
    }
    buf_adds(lines, ": !reset null");
    while (depth-- > 0)
        buf_adds(lines, "}");
    buf_adds(lines, "\n");
}

void project_check_keys(struct adaption *a)
{
    for (const struct refusal *r = refusals; r < refusals + ARRAY_SIZE(refusals); r++) {
        const json_t *value = spec_get(a->service, r->key);
        if (!asks_for_something(value, r->defaults) ||
            (r->why == needs_flag && a->compose->allows_privileges))
            continue;
        project_refuse(a, r->key, "%s", r->why);
        add_reset_line(&a->lines, r->key);
    }
}

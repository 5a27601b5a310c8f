/* spec_values.c - the flags that set one value of a service's spec: a table from flag to path. */
#include "cli/spec/spec_values.h"

#include <string.h>

#include "cli/flags/fields.h"
#include "cli/spec/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

#define T "TaskTemplate."
#define C "TaskTemplate.ContainerSpec."

#define ACTIONS "pause|continue|rollback"
#define ORDERS  "stop-first|start-first"

const struct flag spec_flags[] = {
    /* clang-format off */
    {"cap-add", 0, FLAG_LIST, "list", "Add Linux capabilities", NULL},
    {"cap-drop", 0, FLAG_LIST, "list", "Drop Linux capabilities", NULL},
    {"endpoint-mode", 0, FLAG_TEXT, "string", "Endpoint mode: vip for a virtual IP, or dnsrr for DNS round robin (default vip)", NULL},
    {"entrypoint", 0, FLAG_TEXT, "command", "Replace the image's ENTRYPOINT", NULL},
    {"health-cmd", 0, FLAG_TEXT, "string", "Health check command", NULL},
    {"health-interval", 0, FLAG_TEXT, "duration", "Time between health checks", NULL},
    {"health-retries", 0, FLAG_TEXT, "int", "Consecutive failed checks that make the container unhealthy", NULL},
    {"health-start-interval", 0, FLAG_TEXT, "duration", "Time between health checks during the start period", NULL},
    {"health-start-period", 0, FLAG_TEXT, "duration", "Start period, during which failed checks do not count", NULL},
    {"health-timeout", 0, FLAG_TEXT, "duration", "Timeout of one health check", NULL},
    {"hostname", 0, FLAG_TEXT, "string", "Hostname of the container", NULL},
    {"init", 0, FLAG_SWITCH, NULL, "Run an init process that reaps processes and forwards signals", NULL},
    {"isolation", 0, FLAG_TEXT, "string", "Isolation mode (stored, without effect)", NULL},
    {"limit-cpu", 0, FLAG_TEXT, "decimal", "CPU limit, as a number of CPUs", NULL},
    {"limit-memory", 0, FLAG_TEXT, "bytes", "Memory limit", NULL},
    {"limit-pids", 0, FLAG_TEXT, "int", "Process limit (0 or -1 = each node's default)", NULL},
    {"log-driver", 0, FLAG_TEXT, "string", "Logging driver", NULL},
    {"log-opt", 0, FLAG_LIST, "list", "Logging driver options", NULL},
    {"max-concurrent", 0, FLAG_TEXT, "uint", "Number of job tasks that run at the same time (default: --replicas)", NULL},
    {"memory-swap", 0, FLAG_TEXT, "bytes", "Swap on top of the memory limit (-1 = unlimited)", NULL},
    {"memory-swappiness", 0, FLAG_TEXT, "int", "Tendency to swap (0 to 100; -1 = the node's)", NULL},
    {"no-healthcheck", 0, FLAG_SWITCH, NULL, "Disable the image's HEALTHCHECK", NULL},
    {"no-resolve-image", 0, FLAG_SWITCH, NULL, "Do not ask the registry for the image's digest", NULL},
    {"oom-score-adj", 0, FLAG_TEXT, "int", "OOM score adjustment (-1000 to 1000)", NULL},
    {"privileged", 0, FLAG_SWITCH, NULL, "Grant all capabilities and devices, and the host's user IDs (not in Docker)", NULL},
    {"read-only", 0, FLAG_SWITCH, NULL, "Mount the root file system read-only", NULL},
    {"replicas", 0, FLAG_TEXT, "uint", "Number of tasks", NULL},
    {"replicas-max-per-node", 0, FLAG_TEXT, "uint", "Maximum number of tasks per node (0 = unlimited)", NULL},
    {"reserve-cpu", 0, FLAG_TEXT, "decimal", "CPUs to reserve for each task", NULL},
    {"reserve-memory", 0, FLAG_TEXT, "bytes", "Memory to reserve for each task", NULL},
    {"restart-condition", 0, FLAG_TEXT, "string", "Restart condition: none, on-failure or any (default any)", NULL},
    {"restart-delay", 0, FLAG_TEXT, "duration", "Time between restarts (default 5s)", NULL},
    {"restart-max-attempts", 0, FLAG_TEXT, "uint", "Maximum number of restarts", NULL},
    {"restart-window", 0, FLAG_TEXT, "duration", "Time window in which restarts are counted", NULL},
    {"rollback-delay", 0, FLAG_TEXT, "duration", "Delay between batches of a rollback", NULL},
    {"rollback-failure-action", 0, FLAG_TEXT, "string", "Action when a rollback fails: pause or continue (default pause)", NULL},
    {"rollback-max-failure-ratio", 0, FLAG_TEXT, "float", "Fraction of tasks that may fail during a rollback", NULL},
    {"rollback-monitor", 0, FLAG_TEXT, "duration", "Time to monitor each rolled-back task for failure (default 5s)", NULL},
    {"rollback-order", 0, FLAG_TEXT, "string", "Order: start-first or stop-first (default stop-first)", NULL},
    {"rollback-parallelism", 0, FLAG_TEXT, "uint", "Tasks rolled back at once (0 = all; default 1)", NULL},
    {"security-opt", 0, FLAG_LIST, "list", "Security options: apparmor=PROFILE, label=PART:VALUE, seccomp=FILE, no-new-privileges (not in Docker)", NULL},
    {"stop-grace-period", 0, FLAG_TEXT, "duration", "Time between the stop signal and SIGKILL (default 10s)", NULL},
    {"stop-signal", 0, FLAG_TEXT, "string", "Signal that stops the container", NULL},
    {"tty", 't', FLAG_SWITCH, NULL, "Allocate a terminal (TTY)", NULL},
    {"update-delay", 0, FLAG_TEXT, "duration", "Delay between batches of an update", NULL},
    {"update-failure-action", 0, FLAG_TEXT, "string", "Action when an update fails: pause, continue or rollback (default pause)", NULL},
    {"update-max-failure-ratio", 0, FLAG_TEXT, "float", "Fraction of tasks that may fail during an update", NULL},
    {"update-monitor", 0, FLAG_TEXT, "duration", "Time to monitor each updated task for failure (default 5s); above the default or with rollback, the first batch is monitored before others start", NULL},
    {"update-order", 0, FLAG_TEXT, "string", "Order: start-first or stop-first (default stop-first)", NULL},
    {"update-parallelism", 0, FLAG_TEXT, "uint", "Tasks updated at once (0 = all; default 1)", NULL},
    {"userns", 0, FLAG_TEXT, "string", "User namespace mode: auto, private or host (not in Docker)", NULL},
    {"user", 'u', FLAG_TEXT, "string", "User: NAME|UID[:GROUP|GID]", NULL},
    {"with-registry-auth", 0, FLAG_SWITCH, NULL, "Send your registry credentials to the nodes", NULL},
    {"workdir", 'w', FLAG_TEXT, "string", "Working directory in the container", NULL},
    {0},
    /* clang-format on */
};

static const struct spec_value values[] = {
    /* clang-format off */
    {"entrypoint",                 C "Command",                        K_WORDS,    NULL},
    {"hostname",                   C "Hostname",                       K_TEXT,     NULL},
    {"workdir",                    C "Dir",                            K_TEXT,     NULL},
    {"user",                       C "User",                           K_TEXT,     NULL},
    {"init",                       C "Init",                           K_SWITCH_KEPT, NULL},
    {"stop-signal",                C "StopSignal",                     K_TEXT,     NULL},
    {"tty",                        C "TTY",                            K_SWITCH,   NULL},
    {"read-only",                  C "ReadOnly",                       K_SWITCH,   NULL},
    {"stop-grace-period",          C "StopGracePeriod",                K_DURATION, NULL},
    {"privileged",                 C "Privileged",                     K_SWITCH,   NULL},
    {"userns",                     C "UsernsMode",                     K_CHOICE,   "auto|private|host"},
    {"isolation",                  C "Isolation",                      K_TEXT,     NULL},
    {"oom-score-adj",              C "OomScoreAdj",                    K_INT,      NULL},
    {"health-interval",            C "Healthcheck.Interval",           K_DURATION, NULL},
    {"health-timeout",             C "Healthcheck.Timeout",            K_DURATION, NULL},
    {"health-start-period",        C "Healthcheck.StartPeriod",        K_DURATION, NULL},
    {"health-start-interval",      C "Healthcheck.StartInterval",      K_DURATION, NULL},
    {"health-retries",             C "Healthcheck.Retries",            K_UINT,     NULL},
    {"limit-cpu",                  T "Resources.Limits.NanoCPUs",      K_CPUS,     NULL},
    {"limit-memory",               T "Resources.Limits.MemoryBytes",   K_SIZE,     NULL},
    {"limit-pids",                 T "Resources.Limits.Pids",          K_LIMIT,    NULL},
    {"memory-swap",                T "Resources.SwapBytes",            K_SIZE_LIMIT, NULL},
    {"memory-swappiness",          T "Resources.MemorySwappiness",     K_LIMIT,    NULL},
    {"reserve-cpu",                T "Resources.Reservations.NanoCPUs", K_CPUS,    NULL},
    {"reserve-memory",             T "Resources.Reservations.MemoryBytes", K_SIZE, NULL},
    {"restart-condition",          T "RestartPolicy.Condition",        K_CHOICE,   "none|on-failure|any"},
    {"restart-delay",              T "RestartPolicy.Delay",            K_DURATION, NULL},
    {"restart-max-attempts",       T "RestartPolicy.MaxAttempts",      K_UINT,     NULL},
    {"restart-window",             T "RestartPolicy.Window",           K_DURATION, NULL},
    {"replicas-max-per-node",      T "Placement.MaxReplicas",          K_UINT,     NULL},
    {"log-driver",                 T "LogDriver.Name",                 K_TEXT,     NULL},
    {"update-parallelism",         "UpdateConfig.Parallelism",         K_UINT,     NULL},
    {"update-delay",               "UpdateConfig.Delay",               K_DURATION, NULL},
    {"update-failure-action",      "UpdateConfig.FailureAction",       K_CHOICE,   ACTIONS},
    {"update-monitor",             "UpdateConfig.Monitor",             K_DURATION, NULL},
    {"update-max-failure-ratio",   "UpdateConfig.MaxFailureRatio",     K_RATIO,    NULL},
    {"update-order",               "UpdateConfig.Order",               K_CHOICE,   ORDERS},
    {"rollback-parallelism",       "RollbackConfig.Parallelism",       K_UINT,     NULL},
    {"rollback-delay",             "RollbackConfig.Delay",             K_DURATION, NULL},
    {"rollback-failure-action",    "RollbackConfig.FailureAction",     K_CHOICE,   "pause|continue"},
    {"rollback-monitor",           "RollbackConfig.Monitor",           K_DURATION, NULL},
    {"rollback-max-failure-ratio", "RollbackConfig.MaxFailureRatio",   K_RATIO,    NULL},
    {"rollback-order",             "RollbackConfig.Order",             K_CHOICE,   ORDERS},
    {"endpoint-mode",              "EndpointSpec.Mode",                K_CHOICE,   "vip|dnsrr"},
    /* clang-format on */
};

static const char update_defaults[] =
    "{\"Parallelism\":1,\"FailureAction\":\"pause\",\"Monitor\":5000000000,"
    "\"MaxFailureRatio\":0,\"Order\":\"stop-first\"}";

/* A group that is made because one of its values was given starts from Docker's defaults, for the
 * server takes a missing value for zero. */
static const struct {
    const char *path;
    const char *defaults;
} groups[] = {
    {"UpdateConfig", update_defaults},
    {"RollbackConfig", update_defaults},
    {T "RestartPolicy", "{\"Condition\":\"any\",\"Delay\":5000000000,\"MaxAttempts\":0}"},
};

static void ensure_group(json_t *spec, const char *path)
{
    for (size_t i = 0; i < ARRAY_SIZE(groups); i++) {
        size_t n = strlen(groups[i].path);
        if (strncmp(path, groups[i].path, n) == 0 && path[n] == '.' &&
            spec_get(spec, groups[i].path) == NULL)
            spec_set(spec, groups[i].path, json_loads(groups[i].defaults, 0, NULL));
    }
}

static bool is_choice(const char *choices, const char *text)
{
    size_t n = strlen(text);
    for (const char *p = choices; p != NULL; p = strchr(p, '|')) {
        p += *p == '|';
        if (strncmp(p, text, n) == 0 && (p[n] == '|' || p[n] == '\0'))
            return n > 0;
    }
    return false;
}

static int words_value(const char *text, json_t **ret, struct err *e)
{
    char **words;
    int rv = fields_split_words(text, &words, e);
    if (rv < 0)
        return rv;
    *ret = json_array();
    for (char **w = words; *w != NULL; w++)
        json_array_append_new(*ret, json_string(*w));
    if (words[0] == NULL) { /* "" takes the entry point away */
        json_decref(*ret);
        *ret = NULL;
    }
    strv_free(words);
    return 0;
}

/* *ret is NULL if the value is to be removed. */
static int make_value(const struct spec_value *v, const char *text, json_t **ret, struct err *e)
{
    int64_t i = 0;
    uint64_t u = 0;
    double d = 0;
    int rv = 0;
    *ret = NULL;
    switch (v->kind) {
    case K_TEXT:
        *ret = text[0] != '\0' ? json_string(text) : NULL;
        return 0;
    case K_CHOICE:
        if (!is_choice(v->choices, text))
            return err_set(e, ERR_INVALID, "\"%s\" is not one of %s", text, v->choices);
        *ret = json_string(text);
        return 0;
    case K_WORDS:
        return words_value(text, ret, e);
    case K_SWITCH:
    case K_SWITCH_KEPT:
        *ret = text[0] == 't' ? json_true() : v->kind == K_SWITCH_KEPT ? json_false() : NULL;
        return 0;
    case K_RATIO:
        rv = units_parse_ratio(text, &d, e);
        *ret = rv == 0 ? json_real(d) : NULL;
        return rv;
    case K_DURATION:
        rv = units_parse_duration(text, &i, e);
        if (rv == 0 && i < 0)
            return err_set(e, ERR_INVALID, "a duration cannot be negative: \"%s\"", text);
        break;
    case K_SIZE:
    case K_SIZE_LIMIT:
        i = -1;
        if (v->kind == K_SIZE || strcmp(text, "-1") != 0)
            rv = units_parse_size(text, &i, e);
        break;
    case K_CPUS:
        rv = units_parse_cpus(text, &i, e);
        break;
    case K_INT:
        rv = units_parse_int(text, -1000, 1000, &i, e);
        break;
    case K_LIMIT: /* -1: none */
        rv = units_parse_int(text, -1, INT64_MAX, &i, e);
        break;
    case K_UINT:
        rv = units_parse_uint(text, INT64_MAX, &u, e);
        i = (int64_t)u;
        break;
    }
    *ret = rv == 0 ? json_integer(i) : NULL;
    return rv;
}

static int apply_value(json_t *spec, const struct opts *o, const struct spec_value *v,
                       struct err *e)
{
    json_t *json;
    const char *text = v->kind == K_SWITCH || v->kind == K_SWITCH_KEPT
                           ? (opts_switch(o, v->flag) ? "true" : "false")
                           : opts_text(o, v->flag);
    int rv = make_value(v, text, &json, e);
    if (rv < 0)
        return err_wrap(e, "--%s", v->flag);
    ensure_group(spec, v->path);
    if (json != NULL)
        spec_set(spec, v->path, json);
    else
        spec_remove(spec, v->path);
    return 0;
}

int spec_values_health(json_t *spec, const struct opts *o, const char *path, struct err *e)
{
    CLEANUP(freep) char *test_path = xasprintf("%s.Test", path);
    static const char *const others[] = {"health-cmd",          "health-interval",
                                         "health-retries",      "health-timeout",
                                         "health-start-period", "health-start-interval"};
    if (opts_switch(o, "no-healthcheck")) {
        for (size_t i = 0; i < ARRAY_SIZE(others); i++)
            if (opts_is_set(o, others[i]))
                return err_set(e, ERR_INVALID, "--no-healthcheck conflicts with --%s", others[i]);
        spec_set(spec, path, json_pack("{s[s]}", "Test", "NONE"));
        return 0;
    }
    const json_t *test = json_array_get(spec_get(spec, test_path), 0);
    if (json_is_string(test) && strcmp(json_string_value(test), "NONE") == 0)
        for (size_t i = 0; i < ARRAY_SIZE(others); i++)
            if (opts_is_set(o, others[i]))
                spec_remove(spec, test_path); /* the image's own check is on again */
    if (!opts_is_set(o, "health-cmd"))
        return 0;
    const char *cmd = opts_text(o, "health-cmd");
    if (cmd[0] != '\0')
        spec_set(spec, test_path, json_pack("[ss]", "CMD-SHELL", cmd));
    else
        spec_remove(spec, test_path);
    return 0;
}

static int apply_count(json_t *spec, const struct opts *o, const char *flag, const char *path,
                       struct err *e)
{
    uint64_t n;
    if (!opts_is_set(o, flag))
        return 0;
    if (units_parse_uint(opts_text(o, flag), INT64_MAX, &n, e) < 0)
        return err_wrap(e, "--%s", flag);
    spec_set(spec, path, json_integer((json_int_t)n));
    return 0;
}

/* --replicas and --max-concurrent mean something else in each mode. */
static int apply_replicas(json_t *spec, const struct opts *o, struct err *e)
{
    bool job = spec_get(spec, "Mode.ReplicatedJob") != NULL;
    bool replicated = spec_get(spec, "Mode.Replicated") != NULL;
    if (opts_is_set(o, "replicas") && !job && !replicated)
        return err_set(e, ERR_INVALID, "--replicas requires mode replicated or replicated-job");
    if (opts_is_set(o, "max-concurrent") && !job)
        return err_set(e, ERR_INVALID, "--max-concurrent requires mode replicated-job");
    if (replicated)
        return apply_count(spec, o, "replicas", "Mode.Replicated.Replicas", e);
    int rv = apply_count(spec, o, "max-concurrent", "Mode.ReplicatedJob.MaxConcurrent", e);
    return rv < 0 ? rv : apply_count(spec, o, "replicas", "Mode.ReplicatedJob.TotalCompletions", e);
}

int spec_values_set(json_t *spec, const struct opts *o, const struct spec_value *table, size_t n,
                    struct err *e)
{
    int rv = 0;
    for (size_t i = 0; i < n && rv == 0; i++)
        if (opts_is_set(o, table[i].flag))
            rv = apply_value(spec, o, &table[i], e);
    return rv;
}

int spec_apply_values(json_t *spec, const struct opts *o, struct err *e)
{
    int rv = spec_values_set(spec, o, values, ARRAY_SIZE(values), e);
    if (rv == 0)
        rv = spec_values_health(spec, o, C "Healthcheck", e);
    return rv < 0 ? rv : apply_replicas(spec, o, e);
}

/* spec_task.c - TaskTemplate, without its container. See spec.h. */
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "manager/api/spec/spec.h"
#include "manager/store/change/change.h"
#include "proto/dns_name.h"
#include "proto/network/endpoint_settings.h"
#include "proto/spec/generic.h"

static int read_resources(const json_t *j, Resources *o, struct err *e)
{
    if (json_get_int64(j, "NanoCPUs", &o->nano_cpus, e) < 0 ||
        json_get_int64(j, "MemoryBytes", &o->memory_bytes, e) < 0 ||
        json_get_int64(j, "Pids", &o->pids, e) < 0 || spec_check_resources(o, e) < 0)
        return e->code;
    if (o->pids < 0) /* no limit of its own: then each node's default is it, as with 0 */
        o->pids = 0;
    return 0;
}

static int read_both_resources(const json_t *j, TaskSpec *o, struct err *e)
{
    json_t *both = NULL, *limits = NULL, *reservations = NULL;
    if (json_get_object(j, "Resources", &both, e) < 0 || both == NULL)
        return e->code;
    if (json_get_object(both, "Limits", &limits, e) < 0 ||
        json_get_object(both, "Reservations", &reservations, e) < 0)
        return e->code;
    if (limits != NULL) {
        o->limits = SPEC_HEAP(Resources, resources);
        if (read_resources(limits, o->limits, e) < 0)
            return e->code;
    }
    if (reservations == NULL)
        return 0;
    o->reservations = SPEC_HEAP(Resources, resources);
    return read_resources(reservations, o->reservations, e) < 0
               ? e->code
               : generic_read(reservations, o->reservations, e);
}

/* After the limits and the container. SwapBytes is on top of the memory limit. */
static int read_swap(const json_t *j, TaskSpec *o, struct err *e)
{
    const json_t *resources = json_get(j, "Resources");
    int64_t swap = 0, memory = o->limits != NULL ? o->limits->memory_bytes : 0;
    if (spec_read_swappiness(resources, o->container, e) < 0 ||
        json_get_int64(resources, "SwapBytes", &swap, e) < 0 ||
        json_get(resources, "SwapBytes") == NULL)
        return e->code;
    if (memory == 0)
        return err_set(e, ERR_INVALID, "memory swap provided, but no memory-limit was set");
    if (swap < -1 || swap > INT64_MAX - memory)
        return err_set(e, ERR_INVALID,
                       "invalid SwapBytes %lld: use a number of bytes, or -1 for no limit",
                       (long long)swap);
    o->container->memory_swap_bytes = swap < 0 ? -1 : memory + swap;
    return 0;
}

static int read_restart(const json_t *j, TaskSpec *o, struct err *e)
{
    static const char *const conditions[] = {"any", "on-failure", "none", NULL};
    json_t *r = NULL;
    int condition = 0;
    if (json_get_object(j, "RestartPolicy", &r, e) < 0 || r == NULL)
        return e->code;
    o->restart = SPEC_HEAP(RestartPolicy, restart_policy);
    if (spec_word(r, "Condition", conditions, "invalid RestartCondition", &condition, e) < 0 ||
        spec_duration(r, "Delay", &o->restart->delay_ns, "TaskSpec: restart-delay", e) < 0 ||
        json_get_uint64(r, "MaxAttempts", &o->restart->max_attempts, e) < 0 ||
        spec_duration(r, "Window", &o->restart->window_ns, "TaskSpec: restart-window", e) < 0)
        return e->code;
    o->restart->condition = (RestartPolicy__Condition)condition;
    o->restart->has_delay = json_get(r, "Delay") != NULL;
    return 0;
}

static int read_preferences(const json_t *j, Placement *o, struct err *e)
{
    json_t *list = NULL;
    int rv = json_get_array(j, "Preferences", &list, e);
    if (rv < 0 || json_array_size(list) == 0)
        return rv;
    o->spread = xcalloc(json_array_size(list), sizeof(*o->spread));
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *spread = NULL;
        const char *descriptor = NULL;
        if (json_get_object(json_array_get(list, i), "Spread", &spread, e) < 0 ||
            json_get_string(spread, "SpreadDescriptor", &descriptor, e) < 0)
            return e->code;
        if (descriptor != NULL)
            o->spread[o->n_spread++] = xstrdup(descriptor);
    }
    return 0;
}

static int read_platforms(const json_t *j, Placement *o, struct err *e)
{
    json_t *list = NULL;
    int rv = json_get_array(j, "Platforms", &list, e);
    if (rv < 0 || json_array_size(list) == 0)
        return rv;
    o->platforms = xcalloc(json_array_size(list), sizeof(*o->platforms));
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *v = json_array_get(list, i);
        Platform *p = o->platforms[o->n_platforms++] = SPEC_HEAP(Platform, platform);
        if (spec_text(v, "Architecture", &p->architecture, e) < 0 ||
            spec_text(v, "OS", &p->os, e) < 0)
            return e->code;
    }
    return 0;
}

static int read_placement(const json_t *j, TaskSpec *o, struct err *e)
{
    json_t *p = NULL;
    if (json_get_object(j, "Placement", &p, e) < 0 || p == NULL)
        return e->code;
    o->placement = SPEC_HEAP(Placement, placement);
    if (spec_texts(p, "Constraints", &o->placement->n_constraints, &o->placement->constraints, e) <
            0 ||
        json_get_uint64(p, "MaxReplicas", &o->placement->max_replicas, e) < 0 ||
        read_preferences(p, o->placement, e) < 0 || read_platforms(p, o->placement, e) < 0)
        return e->code;
    for (size_t i = 0; i < o->placement->n_constraints; i++)
        if (spec_check_constraint(o->placement->constraints[i], e) < 0)
            return e->code;
    return 0;
}

int spec_read_log_driver(const json_t *j, TaskSpec *o, struct err *e)
{
    json_t *d = NULL;
    if (json_get_object(j, "LogDriver", &d, e) < 0 || d == NULL)
        return e->code;
    o->log_driver = SPEC_HEAP(LogDriver, log_driver);
    if (spec_text(d, "Name", &o->log_driver->name, e) < 0 ||
        spec_values(d, "Options", &o->log_driver->n_options, &o->log_driver->options, e) < 0)
        return e->code;
    return 0;
}

static int read_network(const json_t *j, NetworkAttachment *n, struct err *e)
{
    if (spec_text(j, "Target", &n->target, e) < 0 ||
        spec_texts(j, "Aliases", &n->n_aliases, &n->aliases, e) < 0 ||
        spec_values(j, "DriverOpts", &n->n_driver_options, &n->driver_options, e) < 0 ||
        endpoint_settings_read(n, &(struct endpoint_settings){0}, e) < 0)
        return e->code;
    size_t kept = 0; /* of the others warnings.c warns */
    for (size_t i = 0; i < n->n_aliases; i++) {
        if (dns_name_is_valid(n->aliases[i]))
            n->aliases[kept++] = n->aliases[i];
        else
            field_set(&n->aliases[i], NULL);
    }
    n->n_aliases = kept;
    return n->target[0] != '\0' ? 0 : err_set(e, ERR_INVALID, "network target must be provided");
}

/* Who shares the host's interfaces, or has none, cannot have others beside them. */
static int check_networks(const TaskSpec *o, struct err *e)
{
    for (size_t i = 0; i < o->n_networks; i++) {
        const char *target = o->networks[i]->target;
        bool is_alone = strcmp(target, "host") == 0 || strcmp(target, "none") == 0;
        if (is_alone && o->n_networks > 1)
            return err_set(e, ERR_INVALID, "network %s cannot be combined with others", target);
        for (size_t k = 0; k < i; k++)
            if (strcmp(o->networks[k]->target, target) == 0)
                return err_set(e, ERR_INVALID, "duplicate networks provided: %s", target);
    }
    return 0;
}

int spec_read_networks(const json_t *j, TaskSpec *o, struct err *e)
{
    json_t *list = NULL;
    int rv = json_get_array(j, "Networks", &list, e);
    if (rv < 0 || json_array_size(list) == 0 || o->n_networks > 0)
        return rv;
    if (json_array_size(list) > SPEC_NETWORKS_MAX)
        return err_set(e, ERR_INVALID, "%zu networks provided: a service can be on at most %d",
                       json_array_size(list), SPEC_NETWORKS_MAX);
    o->networks = xcalloc(json_array_size(list), sizeof(*o->networks));
    for (size_t i = 0; i < json_array_size(list); i++) {
        NetworkAttachment *n = SPEC_HEAP(NetworkAttachment, network_attachment);
        o->networks[o->n_networks++] = n;
        if (read_network(json_array_get(list, i), n, e) < 0)
            return e->code;
    }
    return check_networks(o, e);
}

static int check_runtime(const json_t *j, struct err *e)
{
    const char *runtime = "";
    if (json_get_string(j, "Runtime", &runtime, e) < 0)
        return e->code;
    if (strcmp(runtime, "attachment") == 0)
        return err_set(e, ERR_UNIMPLEMENTED, "network attachments are not supported");
    if (strcmp(runtime, "plugin") == 0)
        return err_set(e, ERR_UNIMPLEMENTED, "plugin services are not supported");
    if (runtime[0] != '\0' && strcmp(runtime, "container") != 0)
        return err_set(e, ERR_INVALID, "mismatched Runtime and *Spec fields");
    return 0;
}

int spec_read_task(const json_t *j, TaskSpec *o, struct err *e)
{
    json_t *container = NULL;
    if (check_runtime(j, e) < 0 || json_get_object(j, "ContainerSpec", &container, e) < 0)
        return e->code;
    if (container == NULL)
        return err_set(e, ERR_INVALID, "mismatched Runtime and *Spec fields");
    o->container = SPEC_HEAP(ContainerSpec, container_spec);
    if (read_both_resources(j, o, e) < 0 || read_restart(j, o, e) < 0 ||
        read_placement(j, o, e) < 0 || spec_read_log_driver(j, o, e) < 0 ||
        spec_read_networks(j, o, e) < 0 ||
        json_get_uint64(j, "ForceUpdate", &o->force_update, e) < 0 ||
        spec_read_container(container, o->container, e) < 0 || read_swap(j, o, e) < 0)
        return e->code;
    return 0;
}

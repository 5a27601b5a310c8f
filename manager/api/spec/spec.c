/* spec.c - ServiceSpec: mode, updates, endpoint; reading, trimming, showing. See spec.h. */
#include "manager/api/spec/spec.h"

#include <assert.h>
#include <string.h>

#include "common/api/field_effect.h"
#include "common/api/fields.h"
#include "common/api/image_reference.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/time_units.h"
#include "manager/api/json/json_write.h"
#include "manager/api/spec/labels.h"
#include "manager/api/spec/ports.h"
#include "manager/store/change/change.h"
#include "manager/store/rules/job.h"
#include "proto/message.h"
#include "proto/port.h"
#include "proto/spec/task_template.h"

/* ---------------------------------------------------------------- reading */

/* `*count` is the default, and stays if `key` is not there. */
static int read_count(const json_t *j, const char *key, const char *what, uint64_t *count,
                      struct err *e)
{
    int64_t n = (int64_t)*count;
    if (json_get_int64(j, key, &n, e) < 0)
        return e->code;
    if (n < 0)
        return err_set(e, ERR_INVALID, "%s must be non-negative", what);
    if ((uint64_t)n > SPEC_REPLICAS_MAX)
        return err_set(e, ERR_INVALID, "%s must be at most %llu", what,
                       (unsigned long long)SPEC_REPLICAS_MAX);
    *count = (uint64_t)n;
    return 0;
}

static int read_replicated_job(const json_t *mode, ServiceSpec *o, struct err *e)
{
    json_t *job = NULL;
    o->mode = SERVICE_SPEC__MODE__REPLICATED_JOB;
    o->max_concurrent = 1;
    if (json_get_object(mode, "ReplicatedJob", &job, e) < 0 ||
        read_count(job, "MaxConcurrent", "Maximum concurrent jobs", &o->max_concurrent, e) < 0)
        return e->code;
    o->total_completions = o->max_concurrent;
    return read_count(job, "TotalCompletions", "Total completed jobs", &o->total_completions, e);
}

static int read_mode(const json_t *j, ServiceSpec *o, struct err *e)
{
    json_t *mode = NULL;
    if (json_get_object(j, "Mode", &mode, e) < 0)
        return e->code;
    const json_t *replicated = json_get(mode, "Replicated");
    bool global = json_get(mode, "Global") != NULL;
    bool replicated_job = json_get(mode, "ReplicatedJob") != NULL;
    bool global_job = json_get(mode, "GlobalJob") != NULL;
    if ((replicated != NULL) + global + replicated_job + global_job > 1)
        return err_set(e, ERR_INVALID, "must specify only one service mode");
    if (replicated_job)
        return read_replicated_job(mode, o, e);
    if (global || global_job) {
        o->mode = global ? SERVICE_SPEC__MODE__GLOBAL : SERVICE_SPEC__MODE__GLOBAL_JOB;
        return 0;
    }
    o->mode = SERVICE_SPEC__MODE__REPLICATED;
    o->replicas = 1;
    return read_count(replicated, "Replicas", "Number of replicas", &o->replicas, e);
}

static int read_update(const json_t *j, const char *key, UpdateConfig **ret, struct err *e)
{
    static const char *const actions[] = {"pause", "continue", "rollback", NULL};
    static const char *const orders[] = {"stop-first", "start-first", NULL};
    json_t *u = NULL;
    int action = 0, order = 0;
    if (json_get_object(j, key, &u, e) < 0 || u == NULL)
        return e->code;
    UpdateConfig *o = *ret = SPEC_HEAP(UpdateConfig, update_config);
    if (json_get_uint64(u, "Parallelism", &o->parallelism, e) < 0 ||
        spec_duration(u, "Delay", &o->delay_ns, "TaskSpec: update-delay", e) < 0 ||
        spec_word(u, "FailureAction", actions, "unrecognized update failure action", &action, e) <
            0 ||
        spec_duration(u, "Monitor", &o->monitor_ns, "TaskSpec: update-monitor", e) < 0 ||
        json_get_double(u, "MaxFailureRatio", &o->max_failure_ratio, e) < 0 ||
        spec_word(u, "Order", orders, "unrecognized update order", &order, e) < 0)
        return e->code;
    if (!(o->max_failure_ratio >= 0 && o->max_failure_ratio <= 1))
        return err_set(e, ERR_INVALID,
                       "TaskSpec: update-maxfailureratio cannot be less than 0 or bigger than 1");
    if (action == UPDATE_CONFIG__FAILURE_ACTION__ROLLBACK && strcmp(key, "RollbackConfig") == 0)
        action = UPDATE_CONFIG__FAILURE_ACTION__PAUSE; /* a rollback is never rolled back */
    o->failure_action = (UpdateConfig__FailureAction)action;
    o->order = (UpdateConfig__Order)order;
    return 0;
}

static int read_port(const json_t *j, PortConfig *o, struct err *e)
{
    static const char *const modes[] = {"ingress", "host", NULL};
    uint64_t target = 0, published = 0;
    int protocol = 0, mode = 0;
    if (spec_text(j, "Name", &o->name, e) < 0 ||
        spec_word(j, "Protocol", spec_protocols, "invalid protocol value", &protocol, e) < 0 ||
        json_get_uint64(j, "TargetPort", &target, e) < 0 ||
        json_get_uint64(j, "PublishedPort", &published, e) < 0 ||
        spec_word(j, "PublishMode", modes, "invalid PublishMode", &mode, e) < 0)
        return e->code;
    if (target == 0 || target > UINT16_MAX || published > UINT16_MAX)
        return err_set(e, ERR_INVALID, "EndpointSpec: invalid port %llu:%llu",
                       (unsigned long long)published, (unsigned long long)target);
    o->protocol = (PortConfig__Protocol)protocol;
    o->target_port = (uint32_t)target;
    o->published_port = (uint32_t)published;
    o->mode = (PortConfig__Mode)mode;
    return 0;
}

static bool is_same_published_port(const PortConfig *a, const PortConfig *b)
{
    return a->published_port != 0 && a->published_port == b->published_port && a->mode == b->mode &&
           a->protocol == b->protocol;
}

static bool is_on_no_network_of_its_own(const TaskSpec *t)
{
    return t->n_networks == 1 && (strcmp(t->networks[0]->target, "host") == 0 ||
                                  strcmp(t->networks[0]->target, "none") == 0);
}

/* May the service have it on every node? */
static int check_ingress_port(const ServiceSpec *o, const PortConfig *p, struct err *e)
{
    if (o->endpoint_mode == SERVICE_SPEC__ENDPOINT_MODE__DNSRR)
        return err_set(e, ERR_INVALID,
                       "EndpointSpec: port published with ingress mode can't be used with "
                       "dnsrr mode");
    if (is_on_no_network_of_its_own(o->task))
        return err_set(e, ERR_INVALID,
                       "EndpointSpec: port published with ingress mode can't be used with the "
                       "network %s",
                       o->task->networks[0]->target);
    if (p->protocol == PORT_CONFIG__PROTOCOL__TCP && p->published_port == SWARM_PORT)
        return err_set(e, ERR_INVALID,
                       "EndpointSpec: port %u/tcp is reserved for the swarm's nodes: publish "
                       "another port, or this one with mode=host where it is free",
                       p->published_port);
    return 0;
}

static int read_endpoint(const json_t *j, ServiceSpec *o, struct err *e)
{
    static const char *const modes[] = {"vip", "dnsrr", NULL};
    json_t *endpoint = NULL, *ports = NULL;
    int mode = 0;
    if (json_get_object(j, "EndpointSpec", &endpoint, e) < 0 || endpoint == NULL)
        return e->code;
    if (spec_word(endpoint, "Mode", modes, "invalid resolution mode", &mode, e) < 0 ||
        json_get_array(endpoint, "Ports", &ports, e) < 0)
        return e->code;
    o->endpoint_mode = (ServiceSpec__EndpointMode)mode;
    o->ports =
        json_array_size(ports) > 0 ? xcalloc(json_array_size(ports), sizeof(*o->ports)) : NULL;
    for (size_t i = 0; i < json_array_size(ports); i++) {
        PortConfig *p = o->ports[o->n_ports++] = SPEC_HEAP(PortConfig, port_config);
        if (read_port(json_array_get(ports, i), p, e) < 0)
            return e->code;
        if (p->mode == PORT_CONFIG__MODE__INGRESS && check_ingress_port(o, p, e) < 0)
            return e->code;
        for (size_t k = 0; k < i; k++)
            if (is_same_published_port(o->ports[k], p))
                return err_set(e, ERR_INVALID, "EndpointSpec: duplicate published ports provided");
    }
    return 0;
}

/* The agent binds these itself: they belong to what a task is made from. */
static void copy_host_ports(ServiceSpec *o)
{
    for (size_t i = 0; i < o->n_ports; i++) {
        if (o->ports[i]->mode != PORT_CONFIG__MODE__HOST)
            continue;
        if (o->task->host_ports == NULL)
            o->task->host_ports = xcalloc(o->n_ports, sizeof(*o->task->host_ports));
        o->task->host_ports[o->task->n_host_ports++] = message_copy(&o->ports[i]->base);
    }
}

/* What each task will fill in, tried with the service's own name and labels, and with what might be
 * true of one. */
static int check_templates(const ServiceSpec *o, struct err *e)
{
    CLEANUP(freep) char *name = xasprintf("%s.1.task", o->name);
    const struct task_facts facts = {.node_id = "node",
                                     .node_hostname = "host",
                                     .node_os = "linux",
                                     .node_architecture = "x86_64",
                                     .service_id = "service",
                                     .service_name = o->name,
                                     .service_labels = o->labels,
                                     .n_service_labels = o->n_labels,
                                     .task_id = "task",
                                     .task_name = name,
                                     .task_slot = "1"};
    int rv = task_template_check_spec(o->task->container, &facts, e);
    return rv < 0 ? err_wrap(e, "ContainerSpec") : 0;
}

static int read_service(const json_t *j, ServiceSpec *o, struct err *e)
{
    json_t *task = NULL;
    if (!json_is_object(j))
        return err_set(e, ERR_INVALID, "invalid JSON: a service spec must be an object");
    if (field_effect_check(j, service_shape, e) < 0 || spec_text(j, "Name", &o->name, e) < 0 ||
        spec_check_name(o->name, e) < 0 ||
        spec_values(j, "Labels", &o->n_labels, &o->labels, e) < 0 ||
        json_get_object(j, "TaskTemplate", &task, e) < 0)
        return e->code;
    o->task = SPEC_HEAP(TaskSpec, task_spec);
    if (spec_read_task(task, o->task, e) < 0 || spec_read_networks(j, o->task, e) < 0 ||
        read_mode(j, o, e) < 0 || read_update(j, "UpdateConfig", &o->update, e) < 0 ||
        read_update(j, "RollbackConfig", &o->rollback, e) < 0 || read_endpoint(j, o, e) < 0 ||
        ports_read_labels(o, e) < 0 || check_templates(o, e) < 0)
        return e->code;
    if (spec_is_job(o) && o->update != NULL)
        return err_set(e, ERR_INVALID, "Jobs may not have an update config");
    copy_host_ports(o);
    return labels_read(o, e);
}

/* Earlier releases stored references that the parser refuses. Such a service can be updated without
 * changing its image. */
static int check_image(const ServiceSpec *o, const ServiceSpec *old, struct err *e)
{
    const char *image = o->task->container->image;
    struct reference r;
    if (old != NULL && strcmp(image, old->task->container->image) == 0)
        return 0;
    if (reference_parse(&r, image, NULL) < 0)
        return err_set(e, ERR_INVALID, "ContainerSpec: \"%.200s\" is not a valid repository/tag",
                       image);
    reference_done(&r);
    return 0;
}

int spec_read(const json_t *j, ServiceSpec **ret, struct err *e)
{
    return spec_read_replacing(j, NULL, ret, e);
}

int spec_read_replacing(const json_t *j, const ServiceSpec *old, ServiceSpec **ret, struct err *e)
{
    struct err local = {0};
    ServiceSpec *o = SPEC_HEAP(ServiceSpec, service_spec);
    int rv = read_service(j, o, &local);
    if (rv == 0)
        rv = check_image(o, old, &local);
    if (rv < 0) {
        service_spec__free_unpacked(o, NULL);
        return err_set(e, rv, "%s", local.msg);
    }
    o->json = json_dumps(j, JSON_COMPACT);
    assert(o->json != NULL);
    *ret = o;
    return 0;
}

/* ---------------------------------------------------------------- trimming */

void spec_trim(json_t *j, unsigned minor)
{
    json_t *task = json_get(j, "TaskTemplate");
    json_t *container = json_get(task, "ContainerSpec");
    json_t *privileges = json_get(container, "Privileges");
    json_t *limits = json_get(json_get(task, "Resources"), "Limits");
    size_t i;
    json_t *v;
    if (minor < 40) {
        json_object_del(container, "Sysctls");
        json_object_del(json_get(task, "Placement"), "MaxReplicas");
        json_object_del(json_get(privileges, "CredentialSpec"), "Config");
        json_array_foreach(json_get(container, "Configs"), i, v)
            json_object_del(v, "Runtime");
    }
    if (minor < 41) {
        json_object_del(container, "CapabilityAdd");
        json_object_del(container, "CapabilityDrop");
        json_object_del(container, "Ulimits");
        json_object_del(limits, "Pids");
        json_object_del(json_get(j, "Mode"), "ReplicatedJob");
        json_object_del(json_get(j, "Mode"), "GlobalJob");
    }
    if (minor < 44) {
        json_object_del(privileges, "Seccomp");
        json_object_del(privileges, "AppArmor");
        json_object_del(privileges, "NoNewPrivileges");
        json_object_del(json_get(container, "Healthcheck"), "StartInterval");
    }
    if (minor < 46) {
        json_object_del(container, "OomScoreAdj");
        json_array_foreach(json_get(container, "Mounts"), i, v)
            json_object_del(json_get(v, "TmpfsOptions"), "Options");
    }
}

/* ---------------------------------------------------------------- showing */

static void fill_update(json_t *spec, const char *key)
{
    bool absent = json_object_get(spec, key) == NULL;
    json_t *u = json_inside(spec, key);
    json_fill(u, "Monitor", json_integer(5 * SECOND_NS));
    if (!absent)
        return;
    json_fill(u, "Parallelism", json_integer(1));
    json_fill(u, "FailureAction", json_string("pause"));
    json_fill(u, "Order", json_string("stop-first"));
}

/* Docker Engine API 1.47, ServiceInspect: what its insertDefaults fills in. */
static void insert_defaults(json_t *spec, const ServiceSpec *o)
{
    json_t *task = json_inside(spec, "TaskTemplate");
    json_fill(json_inside(task, "ContainerSpec"), "StopGracePeriod", json_integer(10 * SECOND_NS));
    json_inside(json_inside(task, "ContainerSpec"), "DNSConfig");
    json_inside(json_inside(task, "Resources"), "Limits");
    json_inside(json_inside(task, "Resources"), "Reservations");
    json_t *restart = json_inside(task, "RestartPolicy");
    json_fill(restart, "Condition", json_string("any"));
    json_fill(restart, "Delay", json_integer(5 * SECOND_NS));
    json_inside(task, "Placement");
    if (!spec_is_job(o)) { /* Docker does so for jobs too, and then refuses what it has given */
        fill_update(spec, "UpdateConfig");
        fill_update(spec, "RollbackConfig");
    }
    json_fill(json_inside(spec, "EndpointSpec"), "Mode", json_string("vip"));
}

/* A spec that did not come through the API (a test's, an import's) has no text. */
static json_t *bare_spec(const ServiceSpec *o)
{
    json_t *j = json_object(), *task = json_inside(j, "TaskTemplate");
    json_object_set_new(j, "Name", json_string(o->name));
    json_t *labels = json_inside(j, "Labels");
    for (size_t i = 0; i < o->n_labels; i++)
        json_object_set_new(labels, o->labels[i]->key, json_string(o->labels[i]->value));
    if (o->task != NULL && o->task->container != NULL)
        json_object_set_new(json_inside(task, "ContainerSpec"), "Image",
                            json_string(o->task->container->image));
    static const char *const modes[] = {"Replicated", "Global", "ReplicatedJob", "GlobalJob"};
    json_inside(json_inside(j, "Mode"), JW_WORD(modes, o->mode));
    return j;
}

/* Where a word is absent or "". */
static void fill_word(json_t *object, const char *key, const char *word)
{
    if (json_is_object(object) && json_string_length(json_object_get(object, key)) == 0)
        json_object_set_new(object, key, json_string(word));
}

/* Of the parts that were sent, Docker always says which of their words holds. */
static void fill_words(json_t *spec)
{
    static const char *const updates[] = {"UpdateConfig", "RollbackConfig"};
    json_t *endpoint = json_object_get(spec, "EndpointSpec"), *port;
    size_t i;
    fill_word(endpoint, "Mode", "vip");
    json_array_foreach(json_object_get(endpoint, "Ports"), i, port) {
        fill_word(port, "Protocol", "tcp");
        fill_word(port, "PublishMode", "ingress");
    }
    fill_word(json_object_get(json_object_get(spec, "TaskTemplate"), "RestartPolicy"), "Condition",
              "any");
    for (i = 0; i < ARRAY_SIZE(updates); i++) {
        fill_word(json_object_get(spec, updates[i]), "FailureAction", "pause");
        fill_word(json_object_get(spec, updates[i]), "Order", "stop-first");
    }
}

json_t *spec_json(const ServiceSpec *spec, bool with_defaults)
{
    json_t *j = spec->json[0] != '\0' ? json_parse(spec->json, strlen(spec->json), NULL) : NULL;
    if (j == NULL)
        j = bare_spec(spec);
    shape_omit_zeros(j, service_shape);
    json_inside(j, "Labels");
    json_t *task = json_inside(j, "TaskTemplate");
    json_fill(json_inside(task, "ContainerSpec"), "Isolation", json_string("default"));
    json_fill(task, "Runtime", json_string("container"));
    fill_words(j);
    json_t *mode = json_inside(j, "Mode");
    if (spec->mode == SERVICE_SPEC__MODE__REPLICATED)
        json_object_set_new(json_inside(mode, "Replicated"), "Replicas",
                            json_integer((json_int_t)spec->replicas));
    if (spec->mode == SERVICE_SPEC__MODE__REPLICATED_JOB)
        json_object_set_new(mode, "ReplicatedJob",
                            json_pack("{sIsI}", "MaxConcurrent", (json_int_t)spec->max_concurrent,
                                      "TotalCompletions", (json_int_t)spec->total_completions));
    if (with_defaults)
        insert_defaults(j, spec);
    shape_fill_zeros(j, service_shape);
    return j;
}

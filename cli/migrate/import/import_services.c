/* import_services.c - the services of import_swarm.h. */
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/query.h"
#include "cli/migrate/import/cronjobs.h"
#include "cli/migrate/import/findings.h"
#include "cli/migrate/import/image_pins.h"
#include "cli/migrate/import/import_swarm.h"
#include "cli/migrate/import/objects.h"
#include "cli/spec/edit/spec.h"
#include "common/api/resume.h"
#include "common/json.h"
#include "common/mem.h"

#define PLACEMENT_WAIT_MS 30000
#define POLL_MS           50

/* What our swarm has before the first service is created. */
struct present {
    json_t *services, *secrets, *configs;
};

static void present_done(struct present *p)
{
    json_decref(p->services);
    json_decref(p->secrets);
    json_decref(p->configs);
}

static void map_ids(json_t *references, const char *name_key, const char *id_key,
                    const json_t *present)
{
    size_t i;
    json_t *reference;
    json_array_foreach(references, i, reference) {
        const json_t *ours = objects_find(present, "Spec.Name", spec_text(reference, name_key));
        json_object_set_new(reference, id_key, json_string(spec_text(ours, "ID")));
    }
}

static char *port_key(const json_t *port)
{
    return xasprintf("%lld/%s/%s", spec_number(port, "PublishedPort"), spec_text(port, "Protocol"),
                     spec_text(port, "PublishMode"));
}

/* Those that Docker has published and the spec does not name. */
static json_t *chosen_ports(const json_t *service)
{
    static const char *const keys[] = {"TargetPort", "Protocol", "PublishedPort", NULL};
    CLEANUP(json_decrefp) json_t *named = json_object();
    json_t *chosen = json_array(), *port;
    size_t i;
    json_array_foreach(spec_get(service, "Spec.EndpointSpec.Ports"), i, port) {
        CLEANUP(freep) char *key = port_key(port);
        json_object_set_new(named, key, json_true());
    }
    json_array_foreach(spec_get(service, "Endpoint.Ports"), i, port) {
        CLEANUP(freep) char *key = port_key(port);
        if (json_object_get(named, key) == NULL)
            json_array_append_new(chosen, objects_pick(port, keys));
    }
    return chosen;
}

static json_t *first_tasks(const json_t *service, const json_t *swarm, const json_t *nodes)
{
    const bool is_global = spec_get(service, "Spec.Mode.Global") != NULL ||
                           spec_get(service, "Spec.Mode.GlobalJob") != NULL;
    json_t *tasks = json_array(), *task;
    size_t i;
    json_array_foreach(json_get(swarm, "Tasks"), i, task) {
        if (!spec_says(task, "ServiceID", spec_text(service, "ID")))
            continue;
        json_t *node = json_object_get(nodes, spec_text(task, "NodeID"));
        const char *end = objects_task_has_ended(task) ? spec_text(task, "Status.State") : NULL;
        if (node != NULL || !is_global)
            json_array_append_new(tasks, json_pack("{sI sO* ss*}", "Slot",
                                                   (json_int_t)spec_number(task, "Slot"), "NodeID",
                                                   node, "State", end));
    }
    return tasks;
}

json_t *import_service_body(const json_t *service, const json_t *swarm, const json_t *nodes)
{
    const json_t *spec = json_get(service, "Spec");
    bool converts = json_is_true(json_get(swarm, CRONJOBS_KEY)) && cronjobs_is_enabled(spec);
    json_t *job = converts ? cronjobs_convert(spec, swarm, NULL) : NULL;
    json_t *body = job != NULL ? job : json_deep_copy(spec);
    if (json_get(service, IMAGE_PIN_KEY) != NULL)
        spec_set(body, OBJECTS_CONTAINER_SPEC ".Image",
                 json_copy(json_get(service, IMAGE_PIN_KEY)));
    json_object_set_new(body, RESUME_KEY,
                        json_pack("{so so}", "Tasks",
                                  job != NULL ? json_array() : first_tasks(service, swarm, nodes),
                                  "Ports", chosen_ports(service)));
    return body;
}

static int create(struct client *ours, json_t *body, const char *login, const struct present *p,
                  json_t *findings, struct err *e)
{
    const json_t *container = spec_get(body, OBJECTS_CONTAINER_SPEC);
    CLEANUP(response_done) struct response response = {0};
    map_ids(json_get(container, "Secrets"), "SecretName", "SecretID", p->secrets);
    map_ids(json_get(container, "Configs"), "ConfigName", "ConfigID", p->configs);
    const struct request r = {.method = "POST",
                              .path = "/services/create",
                              .body = body,
                              .registry_auth = login != NULL && login[0] != '\0' ? login : NULL};
    if (client_call(ours, &r, &response, e) < 0)
        return e->code;
    CLEANUP(json_decrefp)
    json_t *answer = json_parse(buf_str(&response.body), response.body.len, NULL);
    const json_t *warnings = json_get(answer, "Warnings");
    for (size_t i = 0; findings != NULL && i < json_array_size(warnings); i++)
        findings_add(findings, "differs", "service %s: %s", spec_text(body, "Name"),
                     json_string_value(json_array_get(warnings, i)));
    return response.status >= 400 ? response_error(&response, e) : 0;
}

/* A paused node takes no task, so it is paused when it has those that it had. A task that waits for
 * longer shows in the migration's check. */
static int pause_node(struct client *ours, const char *id, struct err *e)
{
    CLEANUP(json_decrefp) json_t *spec = json_pack("{ss}", "Availability", "pause");
    CLEANUP(query_done) struct query q;
    query_init(&q, "/tasks", NULL);
    query_filter(&q, "node", id);
    for (int64_t end_ms = app_monotonic_ms() + PLACEMENT_WAIT_MS; app_monotonic_ms() < end_ms;) {
        CLEANUP(json_decrefp) json_t *tasks = NULL;
        if (client_json(ours, "GET", query_path(&q), NULL, &tasks, e) < 0)
            return e->code;
        if (objects_find(tasks, "Status.State", "new") == NULL &&
            objects_find(tasks, "Status.State", "pending") == NULL)
            break;
        if (!client_pause(ours, POLL_MS))
            return err_set(e, ERR_CANCELED, "interrupted");
    }
    return objects_update_node(ours, id, spec, e);
}

int import_services(struct client *ours, const json_t *swarm, const json_t *vault,
                    const json_t *nodes, json_t *findings, struct err *e)
{
    CLEANUP(present_done) struct present p = {0};
    size_t i;
    json_t *service, *node;
    if (client_json(ours, "GET", "/services", NULL, &p.services, e) < 0 ||
        client_json(ours, "GET", "/secrets", NULL, &p.secrets, e) < 0 ||
        client_json(ours, "GET", "/configs", NULL, &p.configs, e) < 0)
        return e->code;
    json_array_foreach(json_get(swarm, "Services"), i, service) {
        const char *name = spec_text(service, "Spec.Name");
        if (objects_find(p.services, "Spec.Name", name) != NULL)
            continue;
        const char *login = json_string_value(json_object_get(vault, spec_text(service, "ID")));
        CLEANUP(json_decrefp) json_t *body = import_service_body(service, swarm, nodes);
        if (create(ours, body, login, &p, findings, e) == 0)
            continue;
        if (findings == NULL)
            return err_wrap(e, "create service %s", name);
        findings_add(findings, "blocks", "service %s: %s; change or remove it in Docker first",
                     name, e->msg);
    }
    json_array_foreach(json_get(swarm, "Nodes"), i, node) {
        const char *id = json_string_value(json_object_get(nodes, spec_text(node, "ID")));
        if (id != NULL && spec_says(node, "Spec.Availability", "pause") &&
            pause_node(ours, id, e) < 0)
            return err_wrap(e, "pause node %s", spec_text(node, "Description.Hostname"));
    }
    return 0;
}

/* inventory.c - see inventory.h. */
#include "cli/migrate/import/inventory.h"

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/migrate/import/daemon_config.h"
#include "cli/migrate/import/failing.h"
#include "cli/migrate/import/objects.h"
#include "cli/spec/edit/spec.h"
#include "common/api/json_shape.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/linux/command.h"
#include "common/mem.h"
#include "common/reason.h"
#include "common/text/units.h"

#define API_MINOR_MIN  41 /* Docker 20.10 */
#define API_MINOR_MAX  51 /* Docker 28 */
#define CTR_BYTES_MAX  (1u << 20)
#define CTR_TIMEOUT_MS 10000
#define TASK_LABEL     "com.docker.swarm.task.id"

/* Docker names its version also when it refuses the one that was asked for. */
char *inventory_versioned(struct client *docker, const char *path, struct err *e)
{
    CLEANUP(response_done) struct response pong = {0};
    uint64_t minor = 0;
    if (client_call(docker, &(struct request){.method = "GET", .path = "/v1.41/_ping"}, &pong, e) <
        0)
        return NULL;
    const char *version = spec_text(pong.headers, "api-version");
    if (strncmp(version, "1.", 2) == 0 &&
        units_parse_uint(version + 2, UINT16_MAX, &minor, NULL) == 0 && minor >= API_MINOR_MIN)
        return xasprintf("/v1.%d%s", minor < API_MINOR_MAX ? (int)minor : API_MINOR_MAX, path);
    (void)err_set(e, ERR_UNIMPLEMENTED,
                  "%s has the API version \"%.20s\": upgrade Docker to 20.10 or later",
                  client_host(docker), version);
    return NULL;
}

/* An error loses its reason, whose advice (`swarm recover`, `swarm unlock`) cannot help Docker. */
static int ask_docker(struct client *docker, const char *method, const char *path,
                      const json_t *body, json_t **ret, struct err *e)
{
    CLEANUP(freep) char *versioned = inventory_versioned(docker, path, e);
    int rv = versioned == NULL ? e->code : client_json(docker, method, versioned, body, ret, e);
    if (rv < 0)
        e->reason = REASON_NONE;
    return rv;
}

int inventory_get(struct client *docker, const char *path, json_t **ret, struct err *e)
{
    if (ask_docker(docker, "GET", path, NULL, ret, e) < 0)
        return err_wrap(e, "ask Docker for %s", path);
    return 0;
}

int inventory_post(struct client *docker, const char *path, const json_t *body, struct err *e)
{
    return ask_docker(docker, "POST", path, body, NULL, e);
}

static int add_answer(struct client *docker, json_t *inventory, const char *key, const char *path,
                      struct err *e)
{
    json_t *answer = NULL;
    int rv = inventory_get(docker, path, &answer, e);
    if (rv == 0)
        json_object_set_new(inventory, key, answer);
    return rv;
}

/* Appends the object to `list`, unless it has been removed meanwhile. */
static int add_inspected(struct client *docker, json_t *list, const char *before, const char *id,
                         const char *after, struct err *e)
{
    CLEANUP(freep) char *path = xasprintf("%s%s%s", before, id, after);
    json_t *object = NULL;
    int rv = inventory_get(docker, path, &object, e);
    if (rv == 0)
        json_array_append_new(list, object);
    return rv == ERR_NOT_FOUND ? 0 : rv;
}

static int add_networks(struct client *docker, json_t *inventory, const char *scope, struct err *e)
{
    CLEANUP(json_decrefp) json_t *all = NULL;
    json_t *kept = spec_array(inventory, "Networks"), *network;
    size_t i;
    if (inventory_get(docker, "/networks", &all, e) < 0)
        return e->code;
    json_array_foreach(all, i, network)
        if (spec_says(network, "Scope", scope) && !spec_says(network, "Name", "docker_gwbridge") &&
            !objects_is_predefined_network(spec_text(network, "Name")))
            json_array_append(kept, network);
    return 0;
}

/* ---- the swarm */

/* Specs name networks by id, also the swarm's own `host` and `bridge`, which no list has. */
static int name_networks(struct client *docker, json_t *swarm, json_t *attachments, struct err *e)
{
    CLEANUP(json_decrefp) json_t *unlisted = json_array();
    size_t i;
    json_t *attachment;
    json_array_foreach(attachments, i, attachment) {
        const char *id = spec_text(attachment, "Target");
        const json_t *network = objects_find(json_get(swarm, "Networks"), "Id", id);
        if (network == NULL && add_inspected(docker, unlisted, "/networks/", id, "", e) < 0)
            return e->code;
        network = network != NULL ? network : objects_find(unlisted, "Id", id);
        if (network != NULL)
            json_object_set(attachment, "Target", json_get(network, "Name"));
    }
    return 0;
}

static bool runs(const json_t *task)
{
    return spec_says(task, "Status.State", "running") && spec_says(task, "DesiredState", "running");
}

static bool is_wanted(const json_t *task)
{
    return !spec_says(task, "DesiredState", "shutdown") || objects_task_has_ended(task);
}

static bool is_newer(const json_t *a, const json_t *b)
{
    int64_t a_ns = 0, b_ns = 0;
    (void)time_parse_rfc3339(spec_text(a, "CreatedAt"), &a_ns); /* else it is the older */
    (void)time_parse_rfc3339(spec_text(b, "CreatedAt"), &b_ns);
    return a_ns > b_ns;
}

json_t *inventory_slots(const json_t *service, const json_t *tasks)
{
    static const char *const keys[] = {"ID", "ServiceID", "Slot", "NodeID", "DesiredState", NULL};
    CLEANUP(json_decrefp) json_t *best = json_object();
    const bool is_global = spec_get(service, "Spec.Mode.Global") != NULL ||
                           spec_get(service, "Spec.Mode.GlobalJob") != NULL;
    size_t i;
    json_t *task, *slots = json_array();
    json_array_foreach(tasks, i, task) {
        if (!spec_says(task, "ServiceID", spec_text(service, "ID")) ||
            spec_says(task, "DesiredState", "remove") ||
            spec_number(task, "JobIteration.Index") !=
                spec_number(service, "JobStatus.JobIteration.Index"))
            continue;
        CLEANUP(freep)
        char *slot = is_global ? xstrdup(spec_text(task, "NodeID"))
                               : xasprintf("%lld", spec_number(task, "Slot"));
        const json_t *other = json_object_get(best, slot);
        if (other == NULL || (runs(task) != runs(other) ? runs(task) : is_newer(task, other)))
            json_object_set(best, slot, task);
    }
    const char *slot;
    json_object_foreach(best, slot, task) {
        if (!is_wanted(task))
            continue;
        json_t *brief = objects_pick(task, keys);
        spec_set(brief, "Status.State", json_string(spec_text(task, "Status.State")));
        json_object_set(json_get(brief, "Status"), "Timestamp", spec_get(task, "Status.Timestamp"));
        json_array_append_new(slots, brief);
    }
    return slots;
}

int inventory_of_swarm(struct client *docker, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp)
    json_t *swarm = json_pack("{s[]}", "Tasks");
    CLEANUP(json_decrefp) json_t *tasks = NULL;
    size_t i;
    json_t *object;
    if (add_answer(docker, swarm, "Swarm", "/swarm", e) < 0 ||
        add_answer(docker, swarm, "Nodes", "/nodes", e) < 0 ||
        add_answer(docker, swarm, "Services", "/services", e) < 0 ||
        add_answer(docker, swarm, "Secrets", "/secrets", e) < 0 ||
        add_answer(docker, swarm, "Configs", "/configs", e) < 0 ||
        add_networks(docker, swarm, "swarm", e) < 0 ||
        inventory_get(docker, "/tasks", &tasks, e) < 0)
        return e->code;
    spec_remove(swarm, "Swarm.JoinTokens");
    json_array_foreach(json_get(swarm, "Configs"), i, object)
        spec_remove(object, "Spec.Data");
    json_array_foreach(json_get(swarm, "Services"), i, object) {
        CLEANUP(json_decrefp) json_t *slots = inventory_slots(object, tasks);
        json_array_extend(json_get(swarm, "Tasks"), slots);
        json_object_del(object, "PreviousSpec");
        objects_untie(object);
        if (name_networks(docker, swarm, spec_get(object, "Spec.TaskTemplate.Networks"), e) < 0 ||
            name_networks(docker, swarm, spec_get(object, "Spec.Networks"), e) < 0)
            return e->code;
    }
    json_array_foreach(json_get(swarm, "Nodes"), i, object)
        (void)objects_unpause(object);
    failing_mark(swarm, tasks, app_now_ns());
    *ret = STEAL(swarm);
    return 0;
}

/* ---- one host */

/* With containerd's store Docker does not say where a container's files are. containerd's own
 * client prints the command that would mount them. */
static json_t *upper_by_containerd(const json_t *info, const json_t *container)
{
    static const char option[] = "upperdir=";
    const char *const argv[] = {"ctr",
                                "--address",
                                spec_text(info, "Containerd.Address"),
                                "--namespace",
                                spec_text(info, "Containerd.Namespaces.Containers"),
                                "snapshots",
                                "--snapshotter",
                                spec_text(info, "Driver"),
                                "mounts",
                                "/",
                                spec_text(container, "Id"),
                                NULL};
    const struct command ctr = {.argv = argv,
                                .output_bytes_max = CTR_BYTES_MAX,
                                .timeout_ms = CTR_TIMEOUT_MS,
                                .cancel_fd = -1};
    CLEANUP(buf_done) struct buf output = {0};
    struct err ignored; /* the plan says that the files stay behind */
    const char *at =
        command_run(&ctr, &output, &ignored) == 0 ? strstr(buf_str(&output), option) : NULL;
    return at != NULL ? json_stringn(at + strlen(option), strcspn(at + strlen(option), ",\n"))
                      : NULL;
}

static void add_written_files(const json_t *host, json_t *container)
{
    json_t *upper = objects_has_containerd_store(host)
                        ? upper_by_containerd(json_get(host, "Info"), container)
                        : json_incref(spec_get(container, "GraphDriver.Data.UpperDir"));
    if (upper != NULL)
        json_object_set_new(container, "WrittenFiles", upper);
}

/* Also collects the ids of the containers' images in the set `used`. */
static int add_containers(struct client *docker, json_t *host, json_t *used, struct err *e)
{
    CLEANUP(json_decrefp) json_t *all = NULL;
    json_t *standalone = spec_array(host, "Containers"), *c;
    json_t *of_tasks = spec_array(host, "TaskContainers");
    size_t i;
    if (inventory_get(docker, "/containers/json?all=1", &all, e) < 0)
        return e->code;
    json_array_foreach(all, i, c) {
        bool is_task = json_object_get(json_get(c, "Labels"), TASK_LABEL) != NULL;
        json_object_set_new(used, spec_text(c, "ImageID"), json_true());
        if (spec_says(c, "State", "removing") || spec_says(c, "State", "dead") ||
            (is_task && !spec_says(c, "State", "running") && !spec_says(c, "State", "paused")))
            continue;
        if (add_inspected(docker, is_task ? of_tasks : standalone, "/containers/",
                          spec_text(c, "Id"), is_task ? "/json" : "/json?size=1", e) < 0)
            return e->code;
    }
    json_array_foreach(standalone, i, c)
        add_written_files(host, c);
    return 0;
}

/* An image without a tag that no container uses is an earlier version, or a build's leftover. */
static int add_images(struct client *docker, json_t *host, json_t *used, struct err *e)
{
    CLEANUP(json_decrefp) json_t *all = NULL;
    json_t *images = spec_array(host, "Images"), *image;
    const char *id;
    size_t i;
    if (inventory_get(docker, "/images/json", &all, e) < 0)
        return e->code;
    json_array_foreach(all, i, image)
        if (json_array_size(json_get(image, "RepoTags")) > 0 &&
            !objects_list_has(json_get(image, "RepoTags"), "<none>:<none>"))
            json_object_set_new(used, spec_text(image, "Id"), json_true());
    json_object_foreach(used, id, image)
        if (add_inspected(docker, images, "/images/", id, "/json", e) < 0)
            return e->code;
    /* In containerd's store only the list counts the unpacked layers. */
    json_array_foreach(images, i, image)
        json_object_set(image, "Size",
                        json_get(objects_find(all, "Id", spec_text(image, "Id")), "Size"));
    return 0;
}

static int add_volumes(struct client *docker, json_t *host, struct err *e)
{
    CLEANUP(json_decrefp) json_t *answer = NULL;
    json_t *volumes = spec_array(host, "Volumes"), *v;
    size_t i;
    if (inventory_get(docker, "/volumes", &answer, e) < 0)
        return e->code;
    if (json_array_size(json_get(answer, "Warnings")) > 0) {
        CLEANUP(freep) char *warnings = json_joined(json_get(answer, "Warnings"), "; ");
        return err_set(e, ERR_UNAVAILABLE,
                       "Docker cannot list all volumes: %s; start or remove that volume plugin",
                       warnings);
    }
    json_array_foreach(json_get(answer, "Volumes"), i, v) {
        bool has_data = spec_says(v, "Driver", "local") && spec_get(v, "Options.device") == NULL;
        json_object_set_new(v, "HasData", json_boolean(has_data));
        json_array_append(volumes, v);
    }
    return 0;
}

/* Values may be passwords, as of proxies and log drivers. */
static int add_daemon_keys(json_t *host, const char *daemon_json, struct err *e)
{
    CLEANUP(json_decrefp) json_t *file = NULL;
    json_t *keys = spec_array(host, "DaemonKeys"), *value;
    const char *key;
    if (daemon_config_read(daemon_json, &file, e) < 0)
        return e->code;
    json_object_foreach(file, key, value)
        if (!shape_is_zero(value))
            json_array_append_new(keys, json_string(key));
    return 0;
}

static void hide_proxy_login(json_t *host, const char *path)
{
    if (strchr(spec_text(host, path), '@') == NULL)
        return;
    spec_remove(host, path);
    json_object_set_new(host, "ProxyHasLogin", json_true());
}

int inventory_of_host(struct client *docker, const char *daemon_json, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *host = json_object();
    CLEANUP(json_decrefp) json_t *used = json_object();
    if (add_answer(docker, host, "Info", "/info", e) < 0 ||
        add_answer(docker, host, "Plugins", "/plugins", e) < 0 ||
        add_containers(docker, host, used, e) < 0 || add_images(docker, host, used, e) < 0 ||
        add_volumes(docker, host, e) < 0 || add_networks(docker, host, "local", e) < 0 ||
        add_daemon_keys(host, daemon_json, e) < 0)
        return e->code;
    hide_proxy_login(host, "Info.HttpProxy");
    hide_proxy_login(host, "Info.HttpsProxy");
    *ret = STEAL(host);
    return 0;
}

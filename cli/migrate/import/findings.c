/* findings.c - see findings.h. */
#include "cli/migrate/import/findings.h"

#include <stdarg.h>
#include <strings.h>

#include "cli/migrate/import/cronjobs.h"
#include "cli/migrate/import/failing.h"
#include "cli/migrate/import/node_overlap.h"
#include "cli/migrate/import/objects.h"
#include "cli/spec/edit/spec.h"
#include "common/api/field_effect.h"
#include "common/api/fields.h"
#include "common/api/resume.h"
#include "common/json.h"
#include "common/mem.h"

#define MOVES   "moves"
#define DIFFERS "differs"
#define BLOCKS  "blocks"
#define FAILS   "fails"

#define NAMES_SHOWN_MAX 8

static const char *const log_drivers[] = {"",     "json-file", "local", "syslog", "journald",
                                          "gelf", "fluentd",   "none",  NULL};

void findings_add(json_t *findings, const char *kind, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    CLEANUP(freep) char *text = xvasprintf(fmt, args);
    va_end(args);
    json_array_append_new(findings, json_pack("{ss ss}", "Kind", kind, "Text", text));
}

/* "2 secrets: a, b". Without `path` only the number. */
static void add_moved(json_t *findings, const json_t *list, const char *noun, const char *path)
{
    const size_t n = json_array_size(list);
    CLEANUP(buf_done) struct buf names = {0};
    for (size_t i = 0; path != NULL && i < n && i < NAMES_SHOWN_MAX; i++) {
        const char *name = spec_text(json_array_get(list, i), path);
        buf_addf(&names, "%s%.40s", i == 0 ? ": " : ", ", name + (name[0] == '/'));
    }
    if (n > 0)
        findings_add(findings, MOVES, "%zu %s%s%s%s", n, noun, n == 1 ? "" : "s", buf_str(&names),
                     path != NULL && n > NAMES_SHOWN_MAX ? ", ..." : "");
}

/* What the API would refuse or ignore in this request. */
static void check_fields(json_t *findings, const char *noun, const char *name, const json_t *body,
                         const struct shape *shape)
{
    struct err e = {0};
    CLEANUP(freep) char *warning = field_effect_warning(body, shape);
    if (field_effect_check(body, shape, &e) < 0)
        findings_add(findings, BLOCKS, "%s %s: %s; change or remove it in Docker first", noun, name,
                     e.msg);
    if (warning != NULL)
        findings_add(findings, DIFFERS, "%s %s: %s", noun, name, warning);
}

static void check_networks(json_t *findings, const json_t *networks)
{
    static const char *const drivers[] = {"overlay", "bridge", "macvlan", "ipvlan", "null", NULL};
    size_t i;
    json_t *n;
    json_array_foreach(networks, i, n) {
        const char *driver = spec_text(n, "Driver"), *ipam = spec_text(n, "IPAM.Driver");
        if (!strv_has(drivers, driver) || (ipam[0] != '\0' && strcmp(ipam, "default") != 0))
            findings_add(
                findings, BLOCKS,
                "network %s: the driver %s is not supported; move its users to an overlay, bridge, "
                "macvlan or ipvlan network with the default IPAM driver, and remove it",
                spec_text(n, "Name"), strv_has(drivers, driver) ? ipam : driver);
    }
}

/* ---- the swarm */

static void check_subnets(json_t *findings, const json_t *swarm, const json_t *network)
{
    size_t i;
    json_t *config;
    json_array_foreach(spec_get(network, "IPAM.Config"), i, config) {
        const char *subnet = spec_text(config, "Subnet");
        const char *address = node_overlap_find(swarm, subnet);
        const bool is_ingress = json_is_true(json_get(network, "Ingress"));
        if (address != NULL && spec_says(network, "Driver", "overlay"))
            findings_add(findings, is_ingress ? DIFFERS : BLOCKS,
                         "network %s: its subnet %s contains the node at %s; %s",
                         spec_text(network, "Name"), subnet, address,
                         is_ingress ? "it gets another subnet"
                                    : "recreate the network with another --subnet");
    }
}

static bool is_log_plugin(const json_t *swarm, const char *driver)
{
    CLEANUP(freep) char *latest = xasprintf("%s:latest", driver);
    size_t i;
    json_t *node;
    json_array_foreach(json_get(swarm, "Nodes"), i, node) {
        const json_t *plugins = spec_get(node, "Description.Engine.Plugins");
        if (objects_find(plugins, "Name", latest) != NULL)
            return true;
    }
    return strchr(driver, ':') != NULL;
}

static void check_mounts(json_t *findings, const json_t *spec)
{
    const bool is_global =
        spec_get(spec, "Mode.Global") != NULL || spec_get(spec, "Mode.GlobalJob") != NULL;
    size_t i;
    json_t *mount;
    json_array_foreach(spec_get(spec, OBJECTS_CONTAINER_SPEC ".Mounts"), i, mount) {
        const char *source = spec_text(mount, "Source");
        if (spec_text(mount, "Target")[0] != '/')
            findings_add(
                findings, BLOCKS,
                "service %s: the mount target %s is not an absolute path; correct it, or remove "
                "the service",
                spec_text(spec, "Name"), spec_text(mount, "Target"));
        if (spec_says(mount, "Type", "cluster") || spec_says(mount, "Type", "npipe"))
            findings_add(
                findings, BLOCKS,
                "service %s: mounts of the type %s are not supported; use a local volume or a "
                "volume plugin for %s",
                spec_text(spec, "Name"), spec_text(mount, "Type"), spec_text(mount, "Target"));
        if (strstr(source, ".Node.ID") != NULL || strstr(source, ".Service.ID") != NULL ||
            (is_global && strstr(source, ".Task.Slot") != NULL))
            findings_add(
                findings, BLOCKS,
                "service %s: the mount source %s contains an id that changes, so its tasks would "
                "not find their data; use {{.Node.Hostname}} or {{.Service.Name}} instead",
                spec_text(spec, "Name"), source);
        if (strstr(source, ".Task.ID") != NULL || strstr(source, ".Task.Name") != NULL)
            findings_add(
                findings, DIFFERS,
                "service %s: the mount source %s is new for each task, so it starts empty, as "
                "after any restart",
                spec_text(spec, "Name"), source);
    }
}

/* Docker accepts any key, and then finds no node. */
static void check_constraints(json_t *findings, const json_t *spec)
{
    static const char *const keys[] = {"node.id",       "node.hostname",  "node.ip",
                                       "node.role",     "node.platform.", "node.labels.",
                                       "engine.labels."};
    size_t i;
    json_t *constraint;
    json_array_foreach(spec_get(spec, "TaskTemplate.Placement.Constraints"), i, constraint) {
        const char *text = json_is_string(constraint) ? json_string_value(constraint) : "";
        size_t k = 0;
        text += strspn(text, " \t");
        while (k < ARRAY_SIZE(keys) && strncasecmp(text, keys[k], strlen(keys[k])) != 0)
            k++;
        if (k == ARRAY_SIZE(keys))
            findings_add(
                findings, BLOCKS,
                "service %s: the constraint \"%s\" has an unknown key; correct it, or remove the "
                "service",
                spec_text(spec, "Name"), text);
    }
}

static void check_tasks(json_t *findings, const json_t *swarm, const json_t *service)
{
    const char *name = spec_text(service, "Spec.Name");
    size_t i, n = 0, unfinished = 0;
    json_t *task;
    json_array_foreach(json_get(swarm, "Tasks"), i, task) {
        bool is_own = spec_says(task, "ServiceID", spec_text(service, "ID"));
        n += is_own;
        unfinished += is_own && !objects_task_has_ended(task);
    }
    if (n > RESUME_TASKS_MAX)
        findings_add(findings, BLOCKS, "service %s has more than %d tasks: scale it down first",
                     name, RESUME_TASKS_MAX);
    if (unfinished > 0 && json_get(service, "JobStatus") != NULL)
        findings_add(
            findings, DIFFERS,
            "job %s is running: its unfinished tasks start again; wait for it if they must not",
            name);
}

static void check_service(json_t *findings, const json_t *swarm, const json_t *service)
{
    static const char *const settled[] = {"", "completed", "rollback_completed", NULL};
    const json_t *spec = json_get(service, "Spec");
    const char *name = spec_text(spec, "Name"),
               *log = spec_text(spec, "TaskTemplate.LogDriver.Name");
    check_fields(findings, "service", name, spec, service_shape);
    check_mounts(findings, spec);
    check_constraints(findings, spec);
    check_tasks(findings, swarm, service);
    if (json_get(service, FAILING_KEY) != NULL)
        findings_add(findings, FAILS, "service %s", name);
    if (cronjobs_is_enabled(spec)) {
        CLEANUP(freep) char *offer = cronjobs_offer(spec, swarm);
        findings_add(findings, DIFFERS, "%s", offer);
    }
    if (!strv_has(settled, spec_text(service, "UpdateStatus.State")))
        findings_add(
            findings, BLOCKS,
            "service %s: its update has not finished (%s), and every task would start with the new "
            "spec; wait for it, or run `docker service update %s` or `docker service rollback %s`",
            name, spec_text(service, "UpdateStatus.State"), name, name);
    if (!strv_has(log_drivers, log) && !is_log_plugin(swarm, log))
        findings_add(
            findings, DIFFERS,
            "service %s: the log driver %s is not supported, so it logs to json-file; use a log "
            "shipper",
            name, log);
}

void findings_of_swarm(const json_t *swarm, json_t *findings)
{
    size_t i;
    json_t *object;
    add_moved(findings, json_get(swarm, "Nodes"), "node", "Description.Hostname");
    add_moved(findings, json_get(swarm, "Services"), "service", "Spec.Name");
    add_moved(findings, json_get(swarm, "Networks"), "network", "Name");
    add_moved(findings, json_get(swarm, "Secrets"), "secret", "Spec.Name");
    add_moved(findings, json_get(swarm, "Configs"), "config", "Spec.Name");
    findings_add(
        findings, DIFFERS,
        "ids, join tokens, the root CA, and the addresses of tasks and virtual IPs are new; "
        "earlier "
        "logs stay with Docker, and a service has no spec to roll back to until its next update");
    findings_add(
        findings, DIFFERS,
        "a task with a local volume waits for its node when that is down; containers get user ids "
        "of their own, and new addresses unless they have fixed ones; logs rotate by default");
    if (json_array_size(spec_get(swarm, "Swarm.Spec.CAConfig.ExternalCAs")) > 0)
        findings_add(
            findings, DIFFERS,
            "the external CA is no longer used; to install your own root, run `swarm ca --rotate "
            "--ca-cert FILE --ca-key FILE` afterwards");
    check_networks(findings, json_get(swarm, "Networks"));
    json_array_foreach(json_get(swarm, "Networks"), i, object)
        check_subnets(findings, swarm, object);
    json_array_foreach(json_get(swarm, "Nodes"), i, object)
        if (spec_says(object, "Description.Platform.OS", "windows"))
            findings_add(findings, BLOCKS,
                         "node %s runs Windows, which is not supported; remove it first",
                         spec_text(object, "Description.Hostname"));
    json_array_foreach(json_get(swarm, "Secrets"), i, object)
        if (spec_get(object, "Spec.Driver") != NULL)
            findings_add(
                findings, BLOCKS,
                "secret %s: secret drivers are not supported; replace it with an ordinary secret",
                spec_text(object, "Spec.Name"));
    json_array_foreach(json_get(swarm, "Services"), i, object)
        check_service(findings, swarm, object);
}

/* ---- one host */

static void check_daemon(json_t *findings, const json_t *host)
{
    static const struct {
        const char *key, *kind, *text;
    } keys[] = {
        {"hosts", DIFFERS,
         "`hosts` is not carried over; for an API on TCP, set it and `tlsverify` in swarmd's "
         "daemon.json"},
        {"authorization-plugins", BLOCKS,
         "authorization plugins are not supported; remove the key, and give clients roles"},
        {"seccomp-profile", BLOCKS,
         "a default seccomp profile is not supported; remove the key, and set one for each "
         "service"},
        {"runtimes", DIFFERS, "`runtimes` has no effect; for GPUs, generate a CDI file"},
        {"ipv6", DIFFERS, "the default bridge has no IPv6; use a network with --ipv6"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (objects_list_has(json_get(host, "DaemonKeys"), keys[i].key))
            findings_add(findings, keys[i].kind, "daemon.json: %s", keys[i].text);
    static const char *const ignored[] = {"allow-direct-routing",
                                          "bridge",
                                          "bridge-accept-fwmark",
                                          "cpu-rt-runtime",
                                          "default-cgroupns-mode",
                                          "default-gateway",
                                          "default-ipc-mode",
                                          "default-network-opts",
                                          "fixed-cidr",
                                          "init-path",
                                          "nri-opts",
                                          "storage-opts"};
    for (size_t i = 0; i < ARRAY_SIZE(ignored); i++)
        if (objects_list_has(json_get(host, "DaemonKeys"), ignored[i]))
            findings_add(findings, DIFFERS, "daemon.json: `%s` has no effect", ignored[i]);
    if (json_get(host, "ProxyHasLogin") != NULL &&
        !objects_list_has(json_get(host, "DaemonKeys"), "proxies"))
        findings_add(
            findings, DIFFERS,
            "Docker's proxy has a login, which Docker does not show: put its URL under `proxies` "
            "in swarmd's daemon.json, or no image can be pulled");
    const json_t *security = spec_get(host, "Info.SecurityOptions");
    if (objects_list_has(security, "name=userns") || objects_list_has(security, "name=rootless"))
        findings_add(
            findings, BLOCKS,
            "Docker runs with userns-remap or rootless, so its volumes' files have shifted owners; "
            "move this host's data with `docker cp`, and turn that off first");
}

static void check_container(json_t *findings, const json_t *host, const json_t *c)
{
    const char *name = objects_container_name(c), *log = spec_text(c, "HostConfig.LogConfig.Type");
    const char *mode = spec_text(c, "HostConfig.NetworkMode");
    CLEANUP(freep) char *latest = xasprintf("%s:latest", log);
    const json_t *plugins = json_get(host, "Plugins");
    check_fields(findings, "container", name, json_get(c, "HostConfig"), host_config_shape);
    if (failing_container(host, c))
        findings_add(findings, FAILS, "container %s", name);
    if (!strv_has(log_drivers, log) && objects_find(plugins, "Name", log) == NULL &&
        objects_find(plugins, "Name", latest) == NULL)
        findings_add(
            findings, BLOCKS,
            "container %s: the log driver %s is not supported; create it again with another", name,
            log);
    if (json_get(c, "WrittenFiles") == NULL && spec_number(c, "SizeRw") > 0)
        findings_add(
            findings, DIFFERS,
            "container %s: the files that it wrote outside its volumes cannot be read, and stay "
            "with Docker; to keep them, use `docker commit` or `docker cp`",
            name);
    if (json_is_true(spec_get(c, "HostConfig.AutoRemove")))
        findings_add(
            findings, DIFFERS,
            "container %s has --rm: Docker deletes its files and anonymous volumes when it stops, "
            "and its command starts again here",
            name);
    if (strncmp(mode, "container:", strlen("container:")) == 0 &&
        json_object_get(spec_get(c, "Config.Labels"), "com.docker.compose.project") != NULL)
        findings_add(
            findings, DIFFERS,
            "container %s: the next `compose up` recreates it, because the container whose network "
            "it uses gets a new id",
            name);
}

/* Docker ignores a mount's options if the volume exists. */
static void check_volume_options(json_t *findings, const json_t *host, const json_t *c)
{
    size_t i;
    json_t *mount;
    json_array_foreach(spec_get(c, "HostConfig.Mounts"), i, mount) {
        const json_t *asked = spec_get(mount, "VolumeOptions.DriverConfig.Options");
        const json_t *v =
            objects_find(json_get(host, "Volumes"), "Name", spec_text(mount, "Source"));
        if (json_object_size(asked) > 0 && spec_says(v, "Driver", "local") &&
            !json_equal(asked, json_get(v, "Options")))
            findings_add(
                findings, BLOCKS,
                "volume %s has other options than task %s asks for, and here the task's would "
                "apply; correct driver_opts in the stack file, and deploy it",
                spec_text(v, "Name"), objects_container_name(c));
    }
}

/* containerd's store can drop an image whose tag has moved, even while a container runs it. */
static void check_image_exists(json_t *findings, const json_t *host, const json_t *c)
{
    if (objects_find(json_get(host, "Images"), "Id", spec_text(c, "Image")) == NULL)
        findings_add(
            findings, BLOCKS,
            "container %s: Docker no longer has the image that it was created from as %s; load "
            "that image, or create the container again (for a task: `docker service update "
            "--force`)",
            objects_container_name(c), spec_text(c, "Config.Image"));
}

static void check_plugin(json_t *findings, const json_t *plugin)
{
    CLEANUP(freep) char *types = json_joined(spec_get(plugin, "Config.Interface.Types"), " ");
    const char *name = spec_text(plugin, "Name");
    if (strstr(types, "volumedriver") == NULL && strstr(types, "logdriver") == NULL)
        findings_add(findings, BLOCKS,
                     "plugin %s: only volume and log plugins are supported; remove it first", name);
    else
        findings_add(
            findings, DIFFERS,
            "plugin %s is pulled again%s; it keeps its settings and volumes, but not the files "
            "that "
            "it has written inside itself",
            name,
            spec_text(plugin, "PluginReference")[0] != '\0'
                ? ""
                : ", so push it to a registry and install it here first");
}

void findings_of_host(const json_t *host, json_t *findings)
{
    size_t i;
    json_t *object;
    add_moved(findings, json_get(host, "Images"), "tagged or used image", NULL);
    add_moved(findings, json_get(host, "Volumes"), "volume", "Name");
    add_moved(findings, json_get(host, "Containers"), "standalone container", "Name");
    add_moved(findings, json_get(host, "Networks"), "local network", "Name");
    add_moved(findings, json_get(host, "Plugins"), "plugin", "Name");
    check_daemon(findings, host);
    json_array_foreach(json_get(host, "Plugins"), i, object)
        check_plugin(findings, object);
    check_networks(findings, json_get(host, "Networks"));
    json_array_foreach(json_get(host, "Containers"), i, object) {
        check_container(findings, host, object);
        check_image_exists(findings, host, object);
    }
    json_array_foreach(json_get(host, "TaskContainers"), i, object) {
        check_volume_options(findings, host, object);
        if (strchr(spec_text(object, "Config.Image"), '@') == NULL) /* else it can be pulled */
            check_image_exists(findings, host, object);
    }
    json_array_foreach(json_get(host, "Volumes"), i, object)
        if (spec_says(object, "Driver", "local") && spec_get(object, "Options.size") != NULL)
            findings_add(
                findings, BLOCKS,
                "volume %s: the option size is not supported; copy its data to a volume without it",
                spec_text(object, "Name"));
}

/* The text has no value, which may be a password. */
static void check_flag(json_t *findings, const char *flag, const char *value, const json_t *config)
{
    /* clang-format off */
    /* Carried over from Docker's info, or about Docker's own files and processes. */
    static const char *const settled[] = {
        "--label", "--insecure-registry", "--registry-mirror", "--http-proxy", "--https-proxy",
        "--no-proxy", "--config-file", "--data-root", "--graph", "-g", "--exec-root", "--exec-opt",
        "--pidfile", "-p", "--containerd", "--storage-driver", "-s", "--storage-opt",
        "--live-restore", "--log-level", "-l", "--debug", "-D", NULL};
    /* Without these, containers or the API are more exposed; unless they have Docker's default. */
    static const struct {
        const char *flag, *default_value;
        bool is_supported;
    } guards[] = {
        {"--ip",                   "0.0.0.0", true},
        {"--icc",                  "true",    true},
        {"--no-new-privileges",    "false",   true},
        {"--selinux-enabled",      "false",   true},
        {"--seccomp-profile",      "builtin", false},
        {"--authorization-plugin", "",        false},
    };
    /* clang-format on */
    const bool is_host = strcmp(flag, "-H") == 0 || strcmp(flag, "--host") == 0;
    if (strv_has(settled, flag) || (flag[1] == '-' && json_object_get(config, flag + 2) != NULL) ||
        (is_host && (strncmp(value, "fd:", 3) == 0 || strncmp(value, "unix:", 5) == 0)))
        return;
    for (size_t i = 0; i < ARRAY_SIZE(guards); i++) {
        if (strcmp(flag, guards[i].flag) != 0)
            continue;
        if (strcmp(value, guards[i].default_value) != 0)
            findings_add(
                findings, BLOCKS, "dockerd's flag %s %s", flag,
                guards[i].is_supported
                    ? "is not carried over, which would expose containers; set that key in "
                      "swarmd's daemon.json"
                    : "is not supported; remove it, and restart Docker");
        return;
    }
    findings_add(
        findings, DIFFERS,
        "dockerd's flag %s is not carried over; if it is needed, set it in swarmd's daemon.json",
        flag);
}

/* Every daemon has addresses of its own, so those flags do not count. */
static bool has_flag(const json_t *argv, const char *flag)
{
    for (size_t i = 1; i < json_array_size(argv); i++) {
        const char *word = json_string_value(json_array_get(argv, i));
        if (strcspn(word, "=") == strlen(flag) && strncmp(word, flag, strlen(flag)) == 0)
            return strcmp(flag, "-H") != 0 && strcmp(flag, "--host") != 0;
    }
    return false;
}

void findings_of_flags(const json_t *dockerd_argv, const json_t *swarmd_argv, const json_t *config,
                       json_t *findings)
{
    for (size_t i = 1; i < json_array_size(dockerd_argv); i++) {
        const char *word = json_string_value(json_array_get(dockerd_argv, i));
        const char *next = json_string_value(json_array_get(dockerd_argv, i + 1));
        if (word[0] != '-' || word[1] == '\0')
            continue;
        const char *end = word[1] == '-' ? strchrnul(word, '=') : word + 2;
        const char *value = *end != '\0'                     ? end + (*end == '=')
                            : next != NULL && next[0] != '-' ? next
                                                             : "true";
        CLEANUP(freep) char *flag = xstrndup(word, (size_t)(end - word));
        if (!has_flag(swarmd_argv, flag))
            check_flag(findings, flag, value, config);
    }
}

/* A layer is kept as it was received and unpacked, and a load unpacks its archive first. */
uint64_t findings_image_bytes(const json_t *host)
{
    uint64_t sum = 0, largest = 0;
    size_t i;
    json_t *object;
    json_array_foreach(json_get(host, "Images"), i, object) {
        const uint64_t size = (uint64_t)spec_number(object, "Size");
        sum += 2 * size;
        largest = size > largest ? size : largest;
    }
    json_array_foreach(json_get(host, "Containers"), i, object)
        sum += spec_number(object, "SizeRw") > 0 ? (uint64_t)spec_number(object, "SizeRw") : 0;
    return sum + largest;
}

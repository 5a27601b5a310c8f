/* schema.c - see schema.h. The keys are those of the file formats 3.0 to 3.13, and the ones of the
 * Compose Specification that a file made for `docker compose` is likely to have. */
#include "cli/compose/schema.h"

#include <stdio.h>
#include <string.h>

#include "cli/compose/forms.h"
#include "common/mem.h"

/* clang-format off */
#define KEY(key, of)        {.name = key, .shape = SHAPE_##of}
#define WITH(key, of, ...)  {.name = key, .shape = SHAPE_##of, __VA_ARGS__}
#define CHOICE(key, list)   WITH(key, CHOICE, .words = list)
#define OBJECT(key, table)  WITH(key, OBJECT, .inside = table)
#define IGNORED(key, why)   WITH(key, IGNORED, .words = "ignored: " why)
#define REFUSED(key, why)   WITH(key, REFUSED, .words = "refused: " why)
#define NO_SERVICE_HAS(key) IGNORED(key, "swarm services do not support this setting")
#define A_RESOURCE(key)     REFUSED(key, "set limits in deploy.resources")
#define AN_ADDRESS(key)     IGNORED(key, "the swarm assigns the addresses")

static const struct key update[] = {
    KEY("parallelism", COUNT), KEY("delay", DURATION), KEY("monitor", DURATION),
    CHOICE("failure_action", "continue, pause, rollback"), KEY("max_failure_ratio", RATIO),
    CHOICE("order", "start-first, stop-first"), {0}};
static const struct key limits[] = {KEY("cpus", CPUS), KEY("memory", SIZE), KEY("pids", INTEGER), {0}};
static const struct key discrete[] = {KEY("kind", TEXT), KEY("value", COUNT), {0}};
static const struct key generic[] = {OBJECT("discrete_resource_spec", discrete), {0}};
static const struct key reservations[] = {
    KEY("cpus", CPUS), KEY("memory", SIZE), WITH("generic_resources", LIST, .inside = generic),
    REFUSED("devices", "request them in generic_resources"), {0}};
static const struct key resources[] = {OBJECT("limits", limits), OBJECT("reservations", reservations), {0}};
static const struct key restart_policy[] = {
    CHOICE("condition", "none, on-failure, any"), KEY("delay", DURATION), KEY("max_attempts", COUNT),
    KEY("window", DURATION), {0}};
static const struct key preference[] = {KEY("spread", TEXT), {0}};
static const struct key placement[] = {
    KEY("constraints", TEXTS), WITH("preferences", LIST, .inside = preference),
    KEY("max_replicas_per_node", COUNT), {0}};
static const struct key deploy[] = {
    CHOICE("mode", "replicated, global, replicated-job, global-job"), KEY("replicas", COUNT),
    CHOICE("endpoint_mode", "vip, dnsrr"), KEY("labels", PAIRS), OBJECT("update_config", update),
    OBJECT("rollback_config", update), OBJECT("resources", resources),
    OBJECT("restart_policy", restart_policy), OBJECT("placement", placement), {0}};

static const struct key healthcheck[] = {
    WITH("test", COMMAND, .short_form = forms_shell_test), KEY("interval", DURATION),
    KEY("timeout", DURATION), KEY("retries", COUNT), KEY("start_period", DURATION),
    KEY("start_interval", DURATION), KEY("disable", BOOL), {0}};
static const struct key port[] = {
    KEY("target", COUNT), KEY("published", COUNT), CHOICE("protocol", "tcp, udp, sctp"),
    CHOICE("mode", "ingress, host"), IGNORED("name", "ports have no names"),
    IGNORED("app_protocol", "ports are forwarded regardless of the application protocol"),
    REFUSED("host_ip", "a service listens on all addresses, unless the label swarm.port.PORT/PROTOCOL.listen restricts it"),
    {0}};
static const struct key bind[] = {
    CHOICE("propagation", "private, rprivate, shared, rshared, slave, rslave"),
    IGNORED("create_host_path", "the path must already exist on the node"), KEY("selinux", TEXT), {0}};
static const struct key of_volume[] = {KEY("nocopy", BOOL), KEY("subpath", TEXT), KEY("selinux", TEXT), {0}};
static const struct key of_image[] = {KEY("subpath", TEXT), {0}};
static const struct key tmpfs[] = {KEY("size", SIZE), KEY("mode", COUNT), {0}};
static const struct key mount[] = {
    CHOICE("type", "volume, bind, tmpfs, image, npipe, cluster"), KEY("source", TEXT), KEY("target", TEXT),
    KEY("read_only", BOOL), KEY("consistency", TEXT), OBJECT("bind", bind), OBJECT("volume", of_volume),
    OBJECT("tmpfs", tmpfs), OBJECT("image", of_image), {0}};
static const struct key reference[] = {
    KEY("source", TEXT), KEY("target", TEXT), KEY("uid", TEXT), KEY("gid", TEXT), KEY("mode", COUNT), {0}};
static const struct key attachment[] = {
    KEY("aliases", TEXTS), KEY("driver_opts", PAIRS), AN_ADDRESS("ipv4_address"), AN_ADDRESS("ipv6_address"),
    AN_ADDRESS("link_local_ips"), AN_ADDRESS("mac_address"), NO_SERVICE_HAS("priority"), {0}};
static const struct key dependency[] = {
    CHOICE("condition", "service_started, service_healthy, service_completed_successfully"),
    KEY("restart", BOOL), KEY("required", BOOL), {0}};
static const struct key ulimit[] = {KEY("soft", INTEGER), KEY("hard", INTEGER), {0}};
static const struct key logging[] = {KEY("driver", TEXT), KEY("options", PAIRS), {0}};
static const struct key credential_spec[] = {
    KEY("file", TEXT), KEY("registry", TEXT), REFUSED("config", "it applies only to Windows nodes"), {0}};

static const struct key build_secret[] = {KEY("source", TEXT), KEY("target", TEXT), {0}};
static const struct key build_keys[] = {
    KEY("context", TEXT), KEY("dockerfile", TEXT), KEY("dockerfile_inline", TEXT), KEY("target", TEXT),
    KEY("args", PAIRS), KEY("labels", PAIRS), KEY("additional_contexts", PAIRS), KEY("tags", TEXTS),
    KEY("network", TEXT), KEY("extra_hosts", HOSTS), KEY("platforms", TEXTS), KEY("cache_from", TEXTS),
    KEY("no_cache", BOOL), KEY("pull", BOOL), KEY("shm_size", SIZE),
    KEY("entitlements", TEXTS), KEY("privileged", BOOL),
    WITH("secrets", LIST,  .inside = build_secret, .short_form = forms_reference, .finish = forms_finish_reference, .identity = forms_source),
    WITH("ulimits", NAMED, .inside = ulimit, .short_form = forms_ulimit, .finish = forms_finish_ulimit, .replaces = true),
    IGNORED("cache_to", "the cache stays on the node that builds"),
    IGNORED("isolation", "it applies only to Windows"),
    IGNORED("provenance", "builds write no attestations"),
    IGNORED("sbom", "builds write no attestations; see `swarm image scan`"),
    REFUSED("ssh", "build with `docker compose build`, and deploy without --build"),
    {0}};
static const struct key build = WITH("build", OBJECT, .inside = build_keys, .short_form = forms_build);

static const struct key service[] = {
    KEY("image", TEXT), KEY("hostname", TEXT), KEY("user", TEXT), KEY("working_dir", TEXT),
    KEY("stop_signal", TEXT), KEY("stop_grace_period", DURATION), KEY("isolation", TEXT),
    KEY("init", BOOL), KEY("read_only", BOOL), KEY("stdin_open", BOOL), KEY("tty", BOOL),
    KEY("environment", PAIRS), KEY("env_file", TEXTS), KEY("labels", PAIRS), KEY("sysctls", PAIRS),
    KEY("cap_add", TEXTS), KEY("cap_drop", TEXTS), KEY("dns", TEXTS), KEY("dns_search", TEXTS),
    KEY("extra_hosts", HOSTS), KEY("oom_score_adj", INTEGER), KEY("userns_mode", TEXT),
    OBJECT("deploy", deploy), OBJECT("healthcheck", healthcheck), OBJECT("logging", logging),
    OBJECT("credential_spec", credential_spec),
    WITH("command",    COMMAND, .short_form = forms_words),
    WITH("entrypoint", COMMAND, .short_form = forms_words),
    WITH("ports",      LIST,  .inside = port, .short_form = forms_port, .finish = forms_finish_port, .identity = forms_port_identity),
    WITH("volumes",    LIST,  .inside = mount, .short_form = forms_mount, .finish = forms_finish_mount, .identity = forms_target),
    WITH("secrets",    LIST,  .inside = reference, .short_form = forms_reference, .finish = forms_finish_reference, .identity = forms_source),
    WITH("configs",    LIST,  .inside = reference, .short_form = forms_reference, .finish = forms_finish_reference, .identity = forms_source),
    WITH("ulimits",    NAMED, .inside = ulimit, .short_form = forms_ulimit, .finish = forms_finish_ulimit, .replaces = true),
    WITH("networks",   NAMES, .inside = attachment, .replaces = true),
    WITH("depends_on", NAMES, .inside = dependency),
    WITH("restart",    TEXT,  .words = "applies only without deploy.restart_policy, and \"no\" never applies: use deploy.restart_policy"),

    WITH("build", IGNORED, .words = "ignored: add --build to build the image", .with_build = &build),
    IGNORED("container_name", "containers are named after their service and slot"),
    IGNORED("expose", "all ports are open to the services on the same network"),
    IGNORED("links", "services on the same network find each other by name"),
    IGNORED("external_links", "services on the same network find each other by name"),
    IGNORED("network_mode", "name an external network (host, say) in `networks`"),
    IGNORED("privileged", "a stack has no privileged containers; see cap_add and security_opt"),
    KEY("security_opt", TEXTS),
    IGNORED("shm_size", "mount a volume of type tmpfs on /dev/shm"),
    IGNORED("tmpfs", "docker stack deploy ignores it too; mount a volume of type tmpfs"),
    IGNORED("develop", "it is for `docker compose watch`"),
    IGNORED("pull_policy", "see --resolve-image"),
    IGNORED("platform", "the image determines the platform"),
    NO_SERVICE_HAS("cgroupns_mode"), NO_SERVICE_HAS("cgroup_parent"), NO_SERVICE_HAS("devices"),
    NO_SERVICE_HAS("domainname"), NO_SERVICE_HAS("ipc"), NO_SERVICE_HAS("pid"),
    AN_ADDRESS("mac_address"),

    REFUSED("extends", "use an anchor and <<, or a second -c"),
    REFUSED("profiles", "put the service into a separate file, and pass it with a second -c"),
    REFUSED("scale", "use deploy.replicas"),
    REFUSED("volume_driver", "give the volume a `driver` under the file's `volumes`"),
    REFUSED("volumes_from", "mount the same named volume in both services"),
    A_RESOURCE("cpus"), A_RESOURCE("cpu_quota"), A_RESOURCE("cpu_shares"), A_RESOURCE("cpuset"),
    A_RESOURCE("mem_limit"), A_RESOURCE("mem_reservation"), A_RESOURCE("memswap_limit"), A_RESOURCE("pids_limit"),
    {0}};

static const struct key external[] = {KEY("name", TEXT), {0}};
#define OF_ALL_OBJECTS KEY("name", TEXT), KEY("labels", PAIRS), WITH("external", OBJECT, .inside = external, .short_form = forms_external)
static const struct key pool[] = {
    KEY("subnet", TEXT), KEY("gateway", TEXT), KEY("ip_range", TEXT), KEY("aux_addresses", PAIRS), {0}};
static const struct key ipam[] = {KEY("driver", TEXT), WITH("config", LIST, .inside = pool), {0}};
static const struct key network[] = {
    OF_ALL_OBJECTS, KEY("driver", TEXT), KEY("driver_opts", PAIRS), OBJECT("ipam", ipam),
    KEY("internal", BOOL), KEY("attachable", BOOL), KEY("enable_ipv6", BOOL), {0}};
static const struct key volume[] = {
    OF_ALL_OBJECTS, KEY("driver", TEXT), KEY("driver_opts", PAIRS), {0}};
static const struct key secret_variable = KEY("environment", TEXT);
static const struct key secret[] = {
    OF_ALL_OBJECTS, KEY("file", PATH), KEY("driver", TEXT), KEY("driver_opts", PAIRS), KEY("template_driver", TEXT),
    WITH("environment", REFUSED, .words = "refused: put the value into a `file`", .with_build = &secret_variable), {0}};
static const struct key config[] = {
    OF_ALL_OBJECTS, KEY("file", PATH), KEY("template_driver", TEXT),
    REFUSED("environment", "put the value into a `file`"), REFUSED("content", "put it into a `file`"), {0}};

static const struct key file[] = {
    CHOICE("version", "3, 3.0, 3.1, 3.2, 3.3, 3.4, 3.5, 3.6, 3.7, 3.8, 3.9, 3.10, 3.11, 3.12, 3.13"),
    KEY("name", TEXT),
    WITH("services", NAMED, .inside = service, .finish = forms_finish_service),
    WITH("networks", NAMED, .inside = network, .finish = forms_finish_object, .replaces = true),
    WITH("volumes",  NAMED, .inside = volume,  .finish = forms_finish_object, .replaces = true),
    WITH("secrets",  NAMED, .inside = secret,  .finish = forms_finish_object, .replaces = true),
    WITH("configs",  NAMED, .inside = config,  .finish = forms_finish_object, .replaces = true),
    REFUSED("include", "pass each file with a separate -c"),
    {0}};

const struct key schema_file = OBJECT("", file);
/* clang-format on */

const struct key *schema_find(const struct key *table, const char *name)
{
    while (table->name != NULL && strcmp(table->name, name) != 0)
        table++;
    return table->name != NULL ? table : NULL;
}

/* `replicas` belongs into `deploy`: it is spelled right, and lacks its indentation. */
static void offer_inner_keys(struct suggestion *s, const char *path, const struct key *table)
{
    for (const struct key *k = table; k->name != NULL; k++) {
        if (k->shape != SHAPE_OBJECT)
            continue;
        CLEANUP(freep) char *inner = xasprintf("%s%s.", path, k->name);
        if (schema_find(k->inside, s->word) != NULL)
            suggestion_offer(s, inner, s->word);
        offer_inner_keys(s, inner, k->inside);
    }
}

struct suggestion schema_hint(const struct key *table, const char *name)
{
    struct suggestion s = {.word = name};
    for (const struct key *k = table; k->name != NULL; k++)
        suggestion_offer_longer(&s, "", k->name);
    if (s.text[0] == '\0' || s.distance > 1)
        offer_inner_keys(&s, "", table);
    if (s.text[0] == '\0')
        (void)snprintf(s.text, sizeof(s.text), " (custom keys must begin with x-)");
    return s;
}

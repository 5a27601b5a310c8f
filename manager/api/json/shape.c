/* shape.c - see shape.h. The tables follow docker's api/types/swarm. */
#include "manager/api/json/shape.h"

#include <stddef.h>

#include "common/api/json_shape_table.h"
#include "common/json.h"

/* clang-format off */
static const struct shape spread[] = {TEXT("SpreadDescriptor"), {0}};
static const struct shape preference[] = {OBJECT("Spread", spread), {0}};
static const struct shape platform[] = {TEXT("Architecture"), TEXT("OS"), {0}};
static const struct shape placement[] = {
    TEXTS("Constraints"), OBJECTS("Preferences", preference), UINT("MaxReplicas"), OBJECTS("Platforms", platform), {0}};
static const struct shape named_resource[] = {TEXT("Kind"), TEXT("Value"), {0}};
static const struct shape discrete_resource[] = {TEXT("Kind"), INT("Value"), {0}};
static const struct shape generic_resource[] = {
    OBJECT("NamedResourceSpec", named_resource), OBJECT("DiscreteResourceSpec", discrete_resource), {0}};
static const struct shape amounts[] = {
    INT("NanoCPUs"), INT("MemoryBytes"), INT("Pids"), OBJECTS("GenericResources", generic_resource), {0}};
static const struct shape resources[] = {
    OBJECT("Limits", amounts), OBJECT("Reservations", amounts), INT("SwapBytes"), INT("MemorySwappiness"), {0}};
static const struct shape restart[] = {TEXT("Condition"), INT("Delay"), UINT("MaxAttempts"), INT("Window"), {0}};
static const struct shape driver[] = {TEXT("Name"), LABELS("Options"), {0}};
static const struct shape health[] = {
    TEXTS("Test"), INT("Interval"), INT("Timeout"), INT("StartPeriod"), INT("StartInterval"), INT("Retries"), {0}};
static const struct shape bind_options[] = {
    TEXT("Propagation"), BOOL("NonRecursive"), BOOL("CreateMountpoint"), BOOL("ReadOnlyNonRecursive"),
    BOOL("ReadOnlyForceRecursive"), {0}};
static const struct shape volume_options[] = {
    BOOL("NoCopy"), LABELS("Labels"), TEXT("Subpath"), OBJECT("DriverConfig", driver), {0}};
static const struct shape tmpfs_options[] = {INT("SizeBytes"), UINT32("Mode"), ANY("Options"), {0}};
static const struct shape subpath[] = {TEXT("Subpath"), {0}};
static const struct shape mount[] = {
    TEXT("Type"), TEXT("Source"), TEXT("Target"), BOOL("ReadOnly"), TEXT("Consistency"),
    OBJECT("BindOptions", bind_options), OBJECT("VolumeOptions", volume_options), OBJECT("TmpfsOptions", tmpfs_options),
    OBJECT("ImageOptions", subpath), OBJECT("ClusterOptions", NULL), {0}};
static const struct shape file[] = {TEXT("Name"), TEXT("UID"), TEXT("GID"), UINT32("Mode"), {0}};
static const struct shape secret[] = {OBJECT("File", file), TEXT("SecretID"), TEXT("SecretName"), {0}};
static const struct shape config[] = {
    OBJECT("File", file), OBJECT("Runtime", NULL), TEXT("ConfigID"), TEXT("ConfigName"), {0}};
static const struct shape dns[] = {TEXTS("Nameservers"), TEXTS("Search"), TEXTS("Options"), {0}};
static const struct shape ulimit[] = {TEXT("Name"), INT("Hard"), INT("Soft"), {0}};
static const struct shape credential[] = {TEXT("Config"), TEXT("File"), TEXT("Registry"), {0}};
static const struct shape selinux[] = {BOOL("Disable"), TEXT("User"), TEXT("Role"), TEXT("Type"), TEXT("Level"), {0}};
static const struct shape profile[] = {TEXT("Mode"), BASE64("Profile"), {0}};
static const struct shape privileges[] = {
    OBJECT("CredentialSpec", credential), OBJECT("SELinuxContext", selinux), OBJECT("Seccomp", profile),
    OBJECT("AppArmor", profile), BOOL("NoNewPrivileges"), {0}};
static const struct shape container[] = {
    TEXT("Image"), LABELS("Labels"), TEXTS("Command"), TEXTS("Args"), TEXT("Hostname"), TEXTS("Env"), TEXT("Dir"),
    TEXT("User"), TEXTS("Groups"), OBJECT("Privileges", privileges), BOOL("Init"), TEXT("StopSignal"), BOOL("TTY"),
    BOOL("OpenStdin"), BOOL("ReadOnly"), OBJECTS("Mounts", mount), INT("StopGracePeriod"),
    OBJECT("Healthcheck", health), TEXTS("Hosts"), OBJECT("DNSConfig", dns), OBJECTS("Secrets", secret),
    OBJECTS("Configs", config), TEXT("Isolation"), LABELS("Sysctls"), TEXTS("CapabilityAdd"), TEXTS("CapabilityDrop"),
    OBJECTS("Ulimits", ulimit), INT("OomScoreAdj"), BOOL("Privileged"), TEXT("UsernsMode"), {0}};
static const struct shape network[] = {TEXT("Target"), TEXTS("Aliases"), LABELS("DriverOpts"), {0}};
static const struct shape task[] = {
    OBJECT("ContainerSpec", container), OBJECT("PluginSpec", NULL), OBJECT("NetworkAttachmentSpec", NULL),
    OBJECT("Resources", resources), OBJECT("RestartPolicy", restart), OBJECT("Placement", placement),
    OBJECTS("Networks", network), OBJECT("LogDriver", driver), UINT("ForceUpdate"), TEXT("Runtime"), {0}};
static const struct shape replicated[] = {UINT("Replicas"), {0}};
static const struct shape replicated_job[] = {UINT("MaxConcurrent"), UINT("TotalCompletions"), {0}};
static const struct shape mode[] = {
    OBJECT("Replicated", replicated), OBJECT("Global", NULL), OBJECT("ReplicatedJob", replicated_job),
    OBJECT("GlobalJob", NULL), {0}};
static const struct shape update[] = {
    UINT("Parallelism"), INT("Delay"), TEXT("FailureAction"), INT("Monitor"), FLOAT32("MaxFailureRatio"), TEXT("Order"),
    {0}};
static const struct shape port[] = {
    TEXT("Name"), TEXT("Protocol"), UINT32("TargetPort"), UINT32("PublishedPort"), TEXT("PublishMode"), {0}};
static const struct shape endpoint[] = {TEXT("Mode"), OBJECTS("Ports", port), {0}};

const struct shape service_shape[] = {
    TEXT("Name"), LABELS("Labels"), OBJECT("TaskTemplate", task), OBJECT("Mode", mode), OBJECT("UpdateConfig", update),
    OBJECT("RollbackConfig", update), OBJECTS("Networks", network), OBJECT("EndpointSpec", endpoint), {0}};

static const struct shape orchestration[] = {INT("TaskHistoryRetentionLimit"), {0}};
static const struct shape raft[] = {
    UINT("SnapshotInterval"), UINT("KeepOldSnapshots"), UINT("LogEntriesForSlowFollowers"), INT("ElectionTick"),
    INT("HeartbeatTick"), {0}};
static const struct shape dispatcher[] = {INT("HeartbeatPeriod"), {0}};
static const struct shape external_ca[] = {TEXT("Protocol"), TEXT("URL"), LABELS("Options"), TEXT("CACert"), {0}};
static const struct shape ca[] = {
    INT("NodeCertExpiry"), OBJECTS("ExternalCAs", external_ca), TEXT("SigningCACert"), TEXT("SigningCAKey"),
    UINT("ForceRotate"), {0}};
static const struct shape task_defaults[] = {OBJECT("LogDriver", driver), {0}};
static const struct shape encryption[] = {BOOL("AutoLockManagers"), {0}};
const struct shape swarm_shape[] = {
    TEXT("Name"), LABELS("Labels"), OBJECT("Orchestration", orchestration), OBJECT("Raft", raft),
    OBJECT("Dispatcher", dispatcher), OBJECT("CAConfig", ca), OBJECT("TaskDefaults", task_defaults),
    OBJECT("EncryptionConfig", encryption), {0}};

const struct shape node_shape[] = {TEXT("Name"), LABELS("Labels"), TEXT("Role"), TEXT("Availability"), {0}};
const struct shape resource_shape[] = {
    TEXT("Name"), LABELS("Labels"), TEXT("Data"), OBJECT("Driver", driver), OBJECT("Templating", driver), {0}};

const struct shape subnet_shape[] = {
    TEXT("Subnet"), TEXT("IPRange"), TEXT("Gateway"), LABELS("AuxiliaryAddresses"), {0}};
static const struct shape ipam[] = {TEXT("Driver"), LABELS("Options"), OBJECTS("Config", subnet_shape), {0}};
static const struct shape config_from[] = {TEXT("Network"), {0}};
const struct shape network_shape[] = {
    TEXT("Name"), TEXT("Driver"), TEXT("Scope"), BOOL("EnableIPv4"), BOOL("EnableIPv6"), OBJECT("IPAM", ipam),
    BOOL("Internal"), BOOL("Attachable"), BOOL("Ingress"), BOOL("ConfigOnly"), OBJECT("ConfigFrom", config_from),
    LABELS("Options"), LABELS("Labels"), BOOL("CheckDuplicate"), {0}};

const struct shape stack_file_shape[] = {
    TEXT("Name"), LABELS("Labels"), TEXT("Data"), OBJECT("Driver", driver), OBJECT("Templating", driver),
    TEXT("From"), TEXT("Digest"), UINT("Size"), {0}};
static const struct shape need[] = {TEXT("Condition"), BOOL("Required"), BOOL("Restart"), {0}};
static const struct shape wanted_service[] = {OBJECT("Spec", service_shape), BY_NAME("Needs", need), {0}};
static const struct shape wanted[] = {
    OBJECTS("Services", wanted_service), BY_NAME("Networks", network_shape), BY_NAME("Secrets", stack_file_shape),
    BY_NAME("Configs", stack_file_shape), {"Left", SHAPE_BOOL | SHAPE_MAP, NULL}, {0}};
const struct shape stack_plan_shape[] = {OBJECT("Wanted", wanted), BOOL("Prune"), BOOL("RunJobs"), {0}};
const struct shape stack_revision_shape[] = {
    OBJECT("Wanted", wanted), TEXT("Message"), TEXT("Action"), TEXT("Changes"), TEXT("Request"), {0}};
const struct shape stack_turn_shape[] = {TEXT("OnConflict"), INT("LeaseMs"), TEXT("Message"), {0}};
/* clang-format on */

static json_t *normalise_array(const json_t *j, const struct shape *shape)
{
    json_t *ret = json_array();
    size_t i;
    json_t *v;
    json_array_foreach(j, i, v)
        json_array_append_new(ret, shape_normalise(v, shape));
    return ret;
}

json_t *shape_normalise(const json_t *j, const struct shape *shape)
{
    if (shape == NULL || (!json_is_object(j) && !json_is_array(j)))
        return json_deep_copy(j);
    if (json_is_array(j))
        return normalise_array(j, shape);
    json_t *ret = json_object();
    const char *key;
    json_t *v;
    json_object_foreach((json_t *)j, key, v) {
        const struct shape *s = shape_member(shape, key);
        int64_t n;
        if (s != NULL && s->type != SHAPE_FLOAT32 && json_to_int64(v, &n))
            json_object_set_new(ret, s->key, json_integer(n)); /* Go reads no 1e9 as an integer */
        else if (!json_is_null(v))
            json_object_set_new(ret, s != NULL ? s->key : key,
                                shape_normalise(v, s != NULL ? s->inner : NULL));
    }
    return ret;
}

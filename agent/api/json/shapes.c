/* shapes.c - see shapes.h. The tables follow docker's api/types/container and network. */
#include "agent/api/json/shapes.h"

#include "common/api/json_shape_table.h"

// clang-format off
const struct shape api_host_config_shape[] = {
    TEXTS("Links"), TEXTS("VolumesFrom"), TEXTS("DeviceCgroupRules"), TEXTS("MaskedPaths"), TEXTS("ReadonlyPaths"),
    TEXT("PidMode"), TEXT("UTSMode"), TEXT("IpcMode"), TEXT("CgroupnsMode"), TEXT("CgroupParent"), TEXT("Runtime"),
    TEXT("Isolation"), TEXT("VolumeDriver"), TEXT("CpusetMems"), LABELS("StorageOpt"), LABELS("Annotations"),
    OBJECTS("DeviceRequests", NULL), OBJECTS("Ulimits", NULL), OBJECTS("BlkioWeightDevice", NULL),
    OBJECTS("BlkioDeviceReadBps", NULL), OBJECTS("BlkioDeviceWriteBps", NULL), OBJECTS("BlkioDeviceReadIOps", NULL),
    OBJECTS("BlkioDeviceWriteIOps", NULL), UINT("BlkioWeight"), INT("CpuRealtimePeriod"), INT("CpuRealtimeRuntime"),
    INT("KernelMemory"), INT("MemorySwap"), INT("MemorySwappiness"), BOOL("OomKillDisable"), UINTS("ConsoleSize"), {0}};
static const struct shape networking[] = {BY_NAME("EndpointsConfig", NULL), {0}};
const struct shape api_container_shape[] = {
    BOOL("Tty"), BOOL("AttachStdin"), BOOL("AttachStdout"), BOOL("AttachStderr"), BOOL("NetworkDisabled"),
    BY_NAME("ExposedPorts", NULL), BY_NAME("Volumes", NULL), OBJECT("HostConfig", api_host_config_shape),
    OBJECT("NetworkingConfig", networking), {0}};
const struct shape api_exec_shape[] = {UINTS("ConsoleSize"), {0}};
const struct shape api_network_shape[] = {TEXT("Driver"), TEXT("Scope"), BOOL("Ingress"), BOOL("Force"), {0}};
// clang-format on

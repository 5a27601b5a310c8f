/* container_body.c - see container_body.h. */
#include "cli/container/container_body.h"

#include <string.h>

#include "cli/container/bindings.h"
#include "cli/container/container_items.h"
#include "cli/container/devices.h"
#include "cli/container/endpoints.h"
#include "cli/spec/spec.h"
#include "cli/spec/spec_items.h"
#include "cli/spec/spec_lists.h"
#include "cli/spec/spec_values.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"
#include "common/utf8.h"

#define H "HostConfig."

/* clang-format off */
const struct flag container_body_flags[] = {
    {"add-host", 0, FLAG_LIST, "list", "Add /etc/hosts entries: NAME:IP", NULL},
    {"annotation", 0, FLAG_LIST, "list", "Annotations for the runtime: KEY=VALUE", NULL},
    {"attach", 'a', FLAG_LIST, "list", "Attach only to these streams: stdin, stdout, stderr", NULL},
    {"blkio-weight-device", 0, FLAG_LIST, "list", "Relative I/O weight on a device: PATH:WEIGHT", NULL},
    {"cap-add", 0, FLAG_LIST, "list", "Add Linux capabilities", NULL},
    {"cap-drop", 0, FLAG_LIST, "list", "Drop Linux capabilities", NULL},
    {"cgroup-parent", 0, FLAG_TEXT, "string", "Parent of the container's cgroup", NULL},
    {"cgroupns", 0, FLAG_TEXT, "string", "Cgroup namespace: private or host", NULL},
    {"device", 0, FLAG_LIST, "list", "Add devices: PATH[:TARGET][:rwm], or a CDI name, VENDOR/CLASS=NAME", NULL},
    {"device-cgroup-rule", 0, FLAG_LIST, "list", "Allow access to devices, such as 'c 188:* rwm'", NULL},
    {"device-read-bps", 0, FLAG_LIST, "list", "Limit the bytes read from a device per second: PATH:SIZE", NULL},
    {"device-read-iops", 0, FLAG_LIST, "list", "Limit the reads from a device per second: PATH:NUMBER", NULL},
    {"device-write-bps", 0, FLAG_LIST, "list", "Limit the bytes written to a device per second: PATH:SIZE", NULL},
    {"device-write-iops", 0, FLAG_LIST, "list", "Limit the writes to a device per second: PATH:NUMBER", NULL},
    {"dns", 0, FLAG_LIST, "list", "DNS servers", NULL},
    {"dns-opt", 0, FLAG_LIST, "list", "Alias of --dns-option", NULL},
    {"dns-option", 0, FLAG_LIST, "list", "DNS options", NULL},
    {"dns-search", 0, FLAG_LIST, "list", "DNS search domains", NULL},
    {"domainname", 0, FLAG_TEXT, "string", "NIS domain name of the container", NULL},
    {"entrypoint", 0, FLAG_TEXT, "string", "Replace the image's ENTRYPOINT with this program", NULL},
    {"env", 'e', FLAG_LIST, "list", "Set environment variables: NAME=VALUE, or NAME to pass on the current value", NULL},
    {"env-file", 0, FLAG_LIST, "list", "Read environment variables from files", NULL},
    {"expose", 0, FLAG_LIST, "list", "Expose ports in addition to the image's: PORT[-PORT][/PROTOCOL]", NULL},
    {"gpus", 0, FLAG_LIST, "list", "Add GPUs: all, a number, or device=ID", NULL},
    {"group-add", 0, FLAG_LIST, "list", "Supplementary groups", NULL},
    {"health-cmd", 0, FLAG_TEXT, "string", "Health check command", NULL},
    {"health-interval", 0, FLAG_TEXT, "duration", "Time between health checks", NULL},
    {"health-retries", 0, FLAG_TEXT, "int", "Consecutive failed checks that make the container unhealthy", NULL},
    {"health-start-interval", 0, FLAG_TEXT, "duration", "Time between health checks during the start period", NULL},
    {"health-start-period", 0, FLAG_TEXT, "duration", "Start period, during which failed checks do not count", NULL},
    {"health-timeout", 0, FLAG_TEXT, "duration", "Timeout of one health check", NULL},
    {"hostname", 'h', FLAG_TEXT, "string", "Hostname of the container", NULL},
    {"init", 0, FLAG_SWITCH, NULL, "Run an init process that reaps processes and forwards signals", NULL},
    {"interactive", 'i', FLAG_SWITCH, NULL, "Keep standard input open and attach to it", NULL},
    {"ipc", 0, FLAG_TEXT, "string", "IPC namespace: private, shareable, none, host or container:NAME", NULL},
    {"isolation", 0, FLAG_TEXT, "string", "Isolation technology; Linux has only default", NULL},
    {"label", 'l', FLAG_LIST, "list", "Labels: KEY=VALUE", NULL},
    {"label-file", 0, FLAG_LIST, "list", "Read labels from files", NULL},
    {"log-driver", 0, FLAG_TEXT, "string", "Logging driver", NULL},
    {"log-opt", 0, FLAG_LIST, "list", "Logging driver options", NULL},
    {"memory-swappiness", 0, FLAG_TEXT, "int", "Tendency to swap (0 to 100; -1 = the host's)", NULL},
    {"mount", 0, FLAG_LIST, "mount", "Mounts: type=bind|volume|tmpfs,source=,target=,...", NULL},
    {"no-healthcheck", 0, FLAG_SWITCH, NULL, "Disable the image's HEALTHCHECK", NULL},
    {"oom-kill-disable", 0, FLAG_SWITCH, NULL, "Disable the OOM killer", NULL},
    {"oom-score-adj", 0, FLAG_TEXT, "int", "OOM score adjustment (-1000 to 1000)", NULL},
    {"pid", 0, FLAG_TEXT, "string", "PID namespace: host or container:NAME", NULL},
    {"privileged", 0, FLAG_SWITCH, NULL, "Grant all capabilities and devices", NULL},
    {"publish", 'p', FLAG_LIST, "list", "Publish ports: [[ADDRESS:]HOST_PORT:]PORT[/PROTOCOL]", NULL},
    {"publish-all", 'P', FLAG_SWITCH, NULL, "Publish every exposed port on a free host port", NULL},
    {"read-only", 0, FLAG_SWITCH, NULL, "Mount the root file system read-only", NULL},
    {"rm", 0, FLAG_SWITCH, NULL, "Remove the container and its anonymous volumes when it exits", NULL},
    {"runtime", 0, FLAG_TEXT, "string", "Container runtime", NULL},
    {"security-opt", 0, FLAG_LIST, "list", "Security options: apparmor=PROFILE, label=PART:VALUE, seccomp=FILE, no-new-privileges, ...", NULL},
    {"shm-size", 0, FLAG_TEXT, "bytes", "Size of /dev/shm", NULL},
    {"stop-signal", 0, FLAG_TEXT, "string", "Signal that stops the container", NULL},
    {"stop-timeout", 0, FLAG_TEXT, "int", "Seconds between the stop signal and SIGKILL (-1 = never kill)", NULL},
    {"storage-opt", 0, FLAG_LIST, "list", "Storage driver options: KEY=VALUE", NULL},
    {"sysctl", 0, FLAG_LIST, "list", "Kernel parameters: NAME=VALUE", NULL},
    {"tmpfs", 0, FLAG_LIST, "list", "Mount tmpfs file systems: TARGET[:OPTIONS]", NULL},
    {"tty", 't', FLAG_SWITCH, NULL, "Allocate a terminal (TTY)", NULL},
    {"ulimit", 0, FLAG_LIST, "ulimit", "Resource limits: NAME=SOFT[:HARD]", NULL},
    {"user", 'u', FLAG_TEXT, "string", "User: NAME|UID[:GROUP|GID]", NULL},
    {"userns", 0, FLAG_TEXT, "string", "User namespace mode: auto, private or host", NULL},
    {"uts", 0, FLAG_TEXT, "string", "UTS namespace: host shares the host's hostname", NULL},
    {"volume", 'v', FLAG_LIST, "list", "Volumes and bind mounts: [NAME|PATH:]TARGET[:OPTIONS]", NULL},
    {"volume-driver", 0, FLAG_TEXT, "string", "Driver of the volumes that are created for the container", NULL},
    {"volumes-from", 0, FLAG_LIST, "list", "Mount the volumes and bind mounts of other containers: NAME[:ro]", NULL},
    {"workdir", 'w', FLAG_TEXT, "string", "Working directory in the container", NULL},
    {0},
};

const struct flag container_limit_flags[] = {
    {"blkio-weight", 0, FLAG_TEXT, "int", "Relative I/O weight (10 to 1000)", NULL},
    {"cpu-period", 0, FLAG_TEXT, "int", "Period of --cpu-quota, in microseconds (default 100000)", NULL},
    {"cpu-quota", 0, FLAG_TEXT, "int", "CPU time per period, in microseconds (-1 = unlimited)", NULL},
    {"cpu-rt-period", 0, FLAG_TEXT, "int", "Period of --cpu-rt-runtime, in microseconds", NULL},
    {"cpu-rt-runtime", 0, FLAG_TEXT, "int", "Real-time CPU time per period, in microseconds", NULL},
    {"cpu-shares", 'c', FLAG_TEXT, "int", "Relative CPU weight (default 1024)", NULL},
    {"cpus", 0, FLAG_TEXT, "decimal", "CPU limit, as a number of CPUs", NULL},
    {"cpuset-cpus", 0, FLAG_TEXT, "string", "CPUs that the container may use, such as 0-3 or 0,1", NULL},
    {"cpuset-mems", 0, FLAG_TEXT, "string", "Memory nodes that the container may use, such as 0-3 or 0,1", NULL},
    {"memory", 'm', FLAG_TEXT, "bytes", "Memory limit", NULL},
    {"memory-reservation", 0, FLAG_TEXT, "bytes", "Memory that the container keeps under memory pressure", NULL},
    {"memory-swap", 0, FLAG_TEXT, "bytes", "Limit of memory plus swap (-1 = unlimited)", NULL},
    {"pids-limit", 0, FLAG_TEXT, "int", "Process limit (-1 = unlimited)", NULL},
    {"restart", 0, FLAG_TEXT, "string", "Restart policy: no, always, unless-stopped or on-failure[:TIMES] (default no)", NULL},
    {0},
};

static const struct spec_value limits[] = {
    {"blkio-weight",       "BlkioWeight",       K_UINT,  NULL},
    {"cpu-period",         "CpuPeriod",         K_UINT,  NULL},
    {"cpu-quota",          "CpuQuota",          K_LIMIT, NULL},
    {"cpu-rt-period",      "CpuRealtimePeriod", K_UINT,  NULL},
    {"cpu-rt-runtime",     "CpuRealtimeRuntime", K_LIMIT, NULL},
    {"cpu-shares",         "CpuShares",         K_UINT,  NULL},
    {"cpus",               "NanoCpus",          K_CPUS,  NULL},
    {"cpuset-cpus",        "CpusetCpus",        K_TEXT,  NULL},
    {"cpuset-mems",        "CpusetMems",        K_TEXT,  NULL},
    {"memory",             "Memory",            K_SIZE,  NULL},
    {"memory-reservation", "MemoryReservation", K_SIZE,  NULL},
    {"memory-swap",        "MemorySwap",        K_SIZE_LIMIT, NULL},
    {"pids-limit",         "PidsLimit",         K_LIMIT, NULL},
};

static const struct spec_value values[] = {
    {"hostname",              "Hostname",                  K_TEXT,        NULL},
    {"domainname",            "Domainname",                K_TEXT,        NULL},
    {"user",                  "User",                      K_TEXT,        NULL},
    {"workdir",               "WorkingDir",                K_TEXT,        NULL},
    {"tty",                   "Tty",                       K_SWITCH,      NULL},
    {"interactive",           "OpenStdin",                 K_SWITCH,      NULL},
    {"stop-signal",           "StopSignal",                K_TEXT,        NULL},
    {"stop-timeout",          "StopTimeout",               K_LIMIT,       NULL},
    {"health-interval",       "Healthcheck.Interval",      K_DURATION,    NULL},
    {"health-timeout",        "Healthcheck.Timeout",       K_DURATION,    NULL},
    {"health-start-period",   "Healthcheck.StartPeriod",   K_DURATION,    NULL},
    {"health-start-interval", "Healthcheck.StartInterval", K_DURATION,    NULL},
    {"health-retries",        "Healthcheck.Retries",       K_UINT,        NULL},
    {"rm",                    H "AutoRemove",              K_SWITCH,      NULL},
    {"init",                  H "Init",                    K_SWITCH_KEPT, NULL},
    {"privileged",            H "Privileged",              K_SWITCH,      NULL},
    {"publish-all",           H "PublishAllPorts",         K_SWITCH,      NULL},
    {"read-only",             H "ReadonlyRootfs",          K_SWITCH,      NULL},
    {"shm-size",              H "ShmSize",                 K_SIZE,        NULL},
    {"oom-score-adj",         H "OomScoreAdj",             K_INT,         NULL},
    {"userns",                H "UsernsMode",              K_CHOICE,      "auto|private|host"},
    {"pid",                   H "PidMode",                 K_TEXT,        NULL},
    {"ipc",                   H "IpcMode",                 K_TEXT,        NULL},
    {"uts",                   H "UTSMode",                 K_TEXT,        NULL},
    {"cgroupns",              H "CgroupnsMode",            K_CHOICE,      "private|host"},
    {"cgroup-parent",         H "CgroupParent",            K_TEXT,        NULL},
    {"memory-swappiness",     H "MemorySwappiness",        K_LIMIT,       NULL},
    {"oom-kill-disable",      H "OomKillDisable",          K_SWITCH,      NULL},
    {"isolation",             H "Isolation",               K_TEXT,        NULL},
    {"runtime",               H "Runtime",                 K_TEXT,        NULL},
    {"volume-driver",         H "VolumeDriver",            K_TEXT,        NULL},
    {"log-driver",            H "LogConfig.Type",          K_TEXT,        NULL},
};

static const struct spec_list lists[] = {
    {"label",      "Labels",             &item_pair},
    {"sysctl",     H "Sysctls",          &item_pair},
    {"log-opt",    H "LogConfig.Config", &item_pair},
    {"group-add",  H "GroupAdd",         &item_word},
    {"dns",        H "Dns",              &item_address},
    {"dns-search", H "DnsSearch",        &item_word},
    {"dns-option", H "DnsOptions",       &item_word},
    {"dns-opt",    H "DnsOptions",       &item_word},
    {"ulimit",     H "Ulimits",          &item_ulimit},
    {"volumes-from", H "VolumesFrom",    &item_word},
    {"annotation",          H "Annotations",          &item_pair},
    {"storage-opt",         H "StorageOpt",           &item_pair},
    {"device-cgroup-rule",  H "DeviceCgroupRules",    &item_word},
    {"blkio-weight-device", H "BlkioWeightDevice",    &devices_weight},
    {"device-read-bps",     H "BlkioDeviceReadBps",   &devices_byte_rate},
    {"device-write-bps",    H "BlkioDeviceWriteBps",  &devices_byte_rate},
    {"device-read-iops",    H "BlkioDeviceReadIOps",  &devices_io_rate},
    {"device-write-iops",   H "BlkioDeviceWriteIOps", &devices_io_rate},
};
/* clang-format on */

static int add_stream(json_t *body, const char *text, struct err *e)
{
    static const char *const members[] = {"AttachStdin", "AttachStdout", "AttachStderr"};
    for (size_t i = 0; i < ARRAY_SIZE(members); i++)
        if (strcasecmp(members[i] + strlen("Attach"), text) == 0)
            return json_object_set_new(body, members[i], json_true());
    return err_set(e, ERR_INVALID, "\"%s\" is not one of stdin, stdout and stderr", text);
}

static const struct {
    const char *flag;
    int (*add)(json_t *body, const char *text, struct err *e);
} items[] = {
    /* clang-format off */
    {"attach",       add_stream},
    {"env",          container_add_env},
    {"volume",       container_add_volume},
    {"mount",        container_add_mount},
    {"tmpfs",        container_add_tmpfs},
    {"gpus",         devices_add_gpus},
    {"device",       devices_add},
    {"add-host",     container_add_host},
    {"security-opt", container_add_security},
    {"publish",      bindings_publish},
    {"expose",       bindings_expose},
    /* clang-format on */
};

static int add_items(json_t *body, const struct opts *o, struct err *e)
{
    const char *text;
    for (size_t i = 0; i < ARRAY_SIZE(items); i++)
        for (size_t it = 0; (text = opts_next(o, items[i].flag, &it)) != NULL;)
            if (items[i].add(body, text, e) < 0)
                return err_wrap(e, "--%s", items[i].flag);
    return 0;
}

/* Before --label, which overrides them. */
static int add_label_files(json_t *body, const struct opts *o, struct err *e)
{
    const char *path;
    for (size_t it = 0; (path = opts_next(o, "label-file", &it)) != NULL;) {
        char **lines = NULL;
        int rv = item_read_env_file(path, &lines, e);
        for (char **line = lines; rv == 0 && *line != NULL; line++)
            rv = utf8_is_whole(*line) ? spec_set_pair(spec_object(body, "Labels"), *line, e)
                                      : err_set(e, ERR_INVALID, "the file is not UTF-8");
        strv_free(lines);
        if (rv < 0)
            return err_wrap(e, "--label-file %s", path);
    }
    return 0;
}

/* The streams that -a has not named. */
static int set_streams(json_t *body, const struct opts *o, struct err *e)
{
    if (opts_has_flag(o, "detach") && opts_switch(o, "detach"))
        return opts_is_set(o, "attach")
                   ? err_set(e, ERR_INVALID,
                             "conflicting options: cannot specify both --attach and --detach")
                   : 0;
    if (!opts_is_set(o, "attach")) {
        spec_set(body, "AttachStdout", json_true());
        spec_set(body, "AttachStderr", json_true());
    }
    if (opts_switch(o, "interactive")) {
        spec_set(body, "AttachStdin", json_true());
        spec_set(body, "StdinOnce", json_true()); /* the end of ours is the end of its */
    }
    return 0;
}

static int set_restart(json_t *host_config, const char *text, struct err *e)
{
    static const char *const policies[] = {"no", "always", "unless-stopped", "on-failure"};
    uint64_t times = 0;
    if (strncmp(text, "on-failure:", 11) == 0) {
        if (units_parse_uint(text + 11, INT32_MAX, &times, e) < 0)
            return ERR_INVALID;
        text = "on-failure";
    }
    for (size_t i = 0; i < ARRAY_SIZE(policies); i++)
        if (strcmp(policies[i], text) == 0)
            return json_object_set_new(
                host_config, "RestartPolicy",
                json_pack("{ss si}", "Name", text, "MaximumRetryCount", (int)times));
    return err_set(e, ERR_INVALID,
                   "\"%s\" is not one of no, always, unless-stopped and on-failure[:TIMES]", text);
}

int container_body_limits(json_t *host_config, const struct opts *o, struct err *e)
{
    if (opts_is_set(o, "restart") && set_restart(host_config, opts_text(o, "restart"), e) < 0)
        return err_wrap(e, "--restart");
    return spec_values_set(host_config, o, limits, ARRAY_SIZE(limits), e);
}

int container_body_of_create(const struct opts *o, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{ss s{s{ss}}}", "Image", o->args[0], "HostConfig", "RestartPolicy",
                             "Name", "no");
    if (o->n_args > 1)
        spec_set(body, "Cmd", json_strings(o->args + 1));
    if (opts_is_set(o, "entrypoint")) /* one word, whatever is in it; "" takes the image's away */
        spec_set(body, "Entrypoint", json_pack("[s]", opts_text(o, "entrypoint")));
    spec_lists_capabilities(body, o, "cap-add", H "CapAdd", H "CapDrop");
    spec_lists_capabilities(body, o, "cap-drop", H "CapDrop", H "CapAdd");
    if (spec_values_set(body, o, values, ARRAY_SIZE(values), e) < 0 ||
        spec_values_health(body, o, "Healthcheck", e) < 0 ||
        container_body_limits(spec_get(body, "HostConfig"), o, e) < 0 ||
        add_label_files(body, o, e) < 0 ||
        spec_lists_add(body, o, lists, ARRAY_SIZE(lists), e) < 0 ||
        spec_lists_env_files(body, o, "Env", e) < 0 || add_items(body, o, e) < 0 ||
        set_streams(body, o, e) < 0 || endpoints_of_create(body, o, e) < 0)
        return ERR_INVALID;
    if (opts_switch(o, "rm") && strcmp(spec_text(body, H "RestartPolicy.Name"), "no") != 0)
        return err_set(e, ERR_INVALID,
                       "conflicting options: cannot specify both --restart and --rm");
    *ret = STEAL(body);
    return 0;
}

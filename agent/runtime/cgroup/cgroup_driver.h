/* cgroup_driver.h - what cgroup.c asks of the two drivers. Not for others. */
#ifndef AGENT_RUNTIME_CGROUP_DRIVER_H
#define AGENT_RUNTIME_CGROUP_DRIVER_H

#include "agent/runtime/cgroup/cgroup.h"

/* The v1 hierarchy that has this controller, NULL if none. */
const struct cgroup_tree *cgroup_v1_tree(const struct cgroups *cg, const char *controller);

int cgroup_v1_limit(const struct cgroups *cg, const char *path, const struct cgroup_limits *l,
                    const struct cgroup_device *devices, size_t device_count, struct err *e);
int cgroup_v1_stats(const struct cgroups *cg, const char *path, struct cgroup_stats *ret,
                    struct err *e);

/* Microseconds of each 100 ms; cpu.weight. */
int64_t cgroup_cpu_quota_us(int64_t nano_cpus);
int64_t cgroup_v2_weight(uint64_t shares);

/* Makes controllers available on the way down to `path`, before it is made. */
int cgroup_v2_enable(const struct cgroups *cg, const char *path, struct err *e);
int cgroup_v2_limit(const struct cgroups *cg, const char *path, const struct cgroup_limits *l,
                    const struct cgroup_device *devices, size_t device_count, struct err *e);
int cgroup_v2_stats(const struct cgroups *cg, const char *path, struct cgroup_stats *ret,
                    struct err *e);

/* Fills the two counters of disks from `file`, of either version, if it is there. */
void cgroup_io_stats(const char *mount, const char *path, const char *file,
                     struct cgroup_stats *ret);

/* Attaches a BPF_PROG_TYPE_CGROUP_DEVICE program that allows just these to a v2 directory. */
int cgroup_bpf_devices(int dir, const struct cgroup_device *devices, size_t count, struct err *e);

/* Attaches programs that let user `uid` (the host's number) bind any port, to a v2 directory. */
int cgroup_bpf_low_ports(int dir, uint32_t uid, struct err *e);

/* <mount><path>/<file>; the caller's to free. */
char *cgroup_file(const char *mount, const char *path, const char *file);
int cgroup_write(const char *mount, const char *path, const char *file, const char *value,
                 struct err *e);
/* A file's text; the caller's to free. */
int cgroup_read(const char *mount, const char *path, const char *file, char **ret, struct err *e);
/* Writes cpuset.cpus; ERR_INVALID for CPUs that are not to be had. */
int cgroup_write_cpus(const char *mount, const char *path, const char *cpus, struct err *e);
/* A file's number; "max" is 0. */
int cgroup_read_u64(const char *mount, const char *path, const char *file, uint64_t *ret,
                    struct err *e);
/* The number behind `key` in a file of "key number" lines; 0 if there is no such line. */
int cgroup_read_key(const char *mount, const char *path, const char *file, const char *key,
                    uint64_t *ret, struct err *e);

#endif

/* stats_json.c - see stats_json.h. Names follow docker's api/types/container: StatsResponse. */
#include "agent/swarmd/api/json/stats_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/mem.h"
#include "common/time_units.h"

#define NO_TIME "0001-01-01T00:00:00Z"

void stats_read_links(const char *text, struct stats_sample *ret)
{
    ret->n_links = 0;
    for (const char *line = text; *line != '\0' && ret->n_links < STATS_LINKS_MAX;) {
        struct stats_link *l = &ret->links[ret->n_links];
        if (sscanf(line,
                   " %15[^: ]: %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64
                   " %*u %*u %*u %*u %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64,
                   l->name, &l->rx_bytes, &l->rx_packets, &l->rx_errors, &l->rx_dropped,
                   &l->tx_bytes, &l->tx_packets, &l->tx_errors, &l->tx_dropped) == 9 &&
            strcmp(l->name, "lo") != 0)
            ret->n_links++;
        line += strcspn(line, "\n");
        line += *line == '\n';
    }
}

uint64_t stats_read_system(const char *text, unsigned ticks)
{
    uint64_t sum = 0, v;
    int n;
    if (strncmp(text, "cpu ", 4) != 0 || ticks == 0)
        return 0;
    text += 3;
    /* user nice system idle iowait irq softirq steal; guest time is in user's already */
    for (int i = 0; i < 8 && sscanf(text, " %" SCNu64 "%n", &v, &n) == 1; i++) {
        sum += v;
        text += n;
    }
    return sum * ((uint64_t)SECOND_NS / ticks);
}

static json_t *number(uint64_t n)
{
    return json_integer(n <= INT64_MAX ? (json_int_t)n : INT64_MAX);
}

static json_t *cpu_json(const struct stats_sample *s, unsigned cpus)
{
    const struct cgroup_stats *g = &s->group;
    json_t *per_cpu = g->n_cpus > 0 ? json_array() : NULL;
    for (size_t i = 0; i < g->n_cpus; i++)
        json_array_append_new(per_cpu, number(g->per_cpu_ns[i]));
    json_t *j =
        json_pack("{s:{s:o s:o* s:o s:o} s:{s:o s:o s:o}}", "cpu_usage", "total_usage",
                  number(g->cpu_ns), "percpu_usage", per_cpu, "usage_in_kernelmode",
                  number(g->cpu_system_ns), "usage_in_usermode", number(g->cpu_user_ns),
                  "throttling_data", "periods", number(g->cpu_periods), "throttled_periods",
                  number(g->cpu_throttled_periods), "throttled_time", number(g->cpu_throttled_ns));
    if (s->at_ns != 0) {
        json_object_set_new(j, "system_cpu_usage", number(s->system_ns));
        json_object_set_new(j, "online_cpus", number(cpus));
    }
    return j;
}

/* Docker has these keys also where the kernel, by its age or its options, has no such line. */
static void add_missing_kinds(json_t *kinds)
{
    static const char *const v1[] = {"hierarchical_memsw_limit", "rss_huge", "total_rss_huge",
                                     NULL};
    static const char *const v2[] = {"workingset_refault", "workingset_activate", "anon_thp",
                                     "thp_fault_alloc",    "thp_collapse_alloc",  NULL};
    const char *const *names = json_object_get(kinds, "anon") != NULL ? v2 : v1;
    for (; *names != NULL; names++)
        if (json_object_get(kinds, *names) == NULL)
            json_object_set_new(kinds, *names, json_integer(0));
}

/* Empty without a memory controller. As in Docker, max_usage and failcnt are left out when 0. */
static json_t *memory_json(const struct cgroup_stats *g, const struct stats_host *host)
{
    uint64_t limit = g->memory_limit;
    if (g->n_memory_kinds == 0)
        return json_object();
    if (limit == 0 || limit > host->memory_bytes)
        limit = host->memory_bytes;
    json_t *kinds = json_object();
    for (size_t i = 0; i < g->n_memory_kinds; i++)
        json_object_set_new(kinds, g->memory_kinds[i].name, number(g->memory_kinds[i].value));
    add_missing_kinds(kinds);
    return json_pack("{s:o s:o* s:o* s:o s:o}", "usage", number(g->memory_bytes), "max_usage",
                     g->memory_bytes_max > 0 ? number(g->memory_bytes_max) : NULL, "failcnt",
                     g->memory_failures > 0 ? number(g->memory_failures) : NULL, "limit",
                     number(limit), "stats", kinds);
}

static void add_disk(json_t *list, const struct cgroup_disk_stats *d, const char *op, uint64_t n)
{
    json_array_append_new(list, json_pack("{s:o s:o s:s s:o}", "major", number(d->major), "minor",
                                          number(d->minor), "op", op, "value", number(n)));
}

static void add_sums(json_t *list, const struct cgroup_disk_stats *d,
                     const struct cgroup_disk_sums *sums)
{
    if (d->bytes.total == 0 && d->operations.total == 0) /* cgroup v2 */
        return;
    add_disk(list, d, "sync", sums->sync);
    add_disk(list, d, "async", sums->async);
    add_disk(list, d, "discard", sums->discard);
    add_disk(list, d, "total", sums->total);
}

/* The other lists are of an I/O scheduler that Linux no longer has. */
static json_t *disks_json(const struct stats_sample *s)
{
    json_t *bytes = s->at_ns != 0 ? json_array() : NULL;
    json_t *operations = s->at_ns != 0 ? json_array() : NULL;
    for (size_t i = 0; i < s->group.n_disks; i++) {
        const struct cgroup_disk_stats *d = &s->group.disks[i];
        add_disk(bytes, d, "read", d->read_bytes);
        add_disk(bytes, d, "write", d->written_bytes);
        add_disk(operations, d, "read", d->reads);
        add_disk(operations, d, "write", d->writes);
        add_sums(bytes, d, &d->bytes);
        add_sums(operations, d, &d->operations);
    }
    return json_pack("{s:o? s:o? s:n s:n s:n s:n s:n s:n}", "io_service_bytes_recursive", bytes,
                     "io_serviced_recursive", operations, "io_queue_recursive",
                     "io_service_time_recursive", "io_wait_time_recursive", "io_merged_recursive",
                     "io_time_recursive", "sectors_recursive");
}

static json_t *links_json(const struct stats_sample *s)
{
    json_t *j = json_object();
    for (size_t i = 0; i < s->n_links; i++) {
        const struct stats_link *l = &s->links[i];
        json_object_set_new(j, l->name,
                            json_pack("{s:o s:o s:o s:o s:o s:o s:o s:o}", "rx_bytes",
                                      number(l->rx_bytes), "rx_packets", number(l->rx_packets),
                                      "rx_errors", number(l->rx_errors), "rx_dropped",
                                      number(l->rx_dropped), "tx_bytes", number(l->tx_bytes),
                                      "tx_packets", number(l->tx_packets), "tx_errors",
                                      number(l->tx_errors), "tx_dropped", number(l->tx_dropped)));
    }
    return j;
}

json_t *stats_json(const struct container_view *v, const struct stats_host *host,
                   const struct stats_sample *now, const struct stats_sample *before)
{
    CLEANUP(freep) char *slashed = xasprintf("/%s", v->name);
    json_t *pids = json_object();
    if (now->group.pids != 0)
        json_object_set_new(pids, "current", number(now->group.pids));
    if (now->group.pids_limit != 0)
        json_object_set_new(pids, "limit", number(now->group.pids_limit));
    json_t *j =
        json_pack("{s:s s:s s:s s:s s:o s:o s:i s:{} s:o s:o s:o}", "name", slashed, "id", v->id,
                  "read", now->at_ns != 0 ? time_rfc3339(now->at_ns).s : NO_TIME, "preread",
                  before->at_ns != 0 ? time_rfc3339(before->at_ns).s : NO_TIME, "pids_stats", pids,
                  "blkio_stats", disks_json(now), "num_procs", 0, "storage_stats", "cpu_stats",
                  cpu_json(now, host->cpus), "precpu_stats", cpu_json(before, host->cpus),
                  "memory_stats", memory_json(&now->group, host));
    if (now->n_links > 0)
        json_object_set_new(j, "networks", links_json(now));
    return j;
}

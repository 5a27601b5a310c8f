/* stats_json.c - see stats_json.h. Names follow docker's api/types/container: StatsResponse. */
#include "agent/api/json/stats_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/mem.h"

#define SECOND  UINT64_C(1000000000)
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
    return sum * (SECOND / ticks);
}

static json_t *number(uint64_t n)
{
    return json_integer(n <= INT64_MAX ? (json_int_t)n : INT64_MAX);
}

static json_t *cpu_json(const struct stats_sample *s, unsigned cpus)
{
    if (s->at_ns == 0)
        return json_pack("{s:{s:i s:i s:i} s:{s:i s:i s:i}}", "cpu_usage", "total_usage", 0,
                         "usage_in_kernelmode", 0, "usage_in_usermode", 0, "throttling_data",
                         "periods", 0, "throttled_periods", 0, "throttled_time", 0);
    return json_pack("{s:{s:o s:o s:o} s:o s:i s:{s:i s:i s:i}}", "cpu_usage", "total_usage",
                     number(s->group.cpu_ns), "usage_in_kernelmode", number(s->group.cpu_system_ns),
                     "usage_in_usermode", number(s->group.cpu_user_ns), "system_cpu_usage",
                     number(s->system_ns), "online_cpus", (int)cpus, "throttling_data", "periods",
                     0, "throttled_periods", 0, "throttled_time", 0);
}

/* Clients take what the kernel would give back at once (inactive_file) off the usage. */
static json_t *memory_json(const struct stats_sample *s, const struct stats_host *host)
{
    uint64_t limit = s->group.memory_limit;
    if (s->at_ns == 0)
        return json_object();
    if (limit == 0 || limit > host->memory_bytes)
        limit = host->memory_bytes;
    return json_pack("{s:o s:o s:{s:o}}", "usage", number(s->group.memory_bytes), "limit",
                     number(limit), "stats",
                     host->cgroup_version == 2 ? "inactive_file" : "total_inactive_file",
                     number(s->group.memory_inactive_file));
}

/* All disks as one. */
static json_t *disks_json(const struct stats_sample *s)
{
    if (s->at_ns == 0)
        return json_null();
    return json_pack("[{s:i s:i s:s s:o} {s:i s:i s:s s:o}]", "major", 0, "minor", 0, "op", "read",
                     "value", number(s->group.io_read_bytes), "major", 0, "minor", 0, "op", "write",
                     "value", number(s->group.io_written_bytes));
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
    if (now->at_ns != 0)
        json_object_set_new(pids, "current", number(now->group.pids));
    if (now->group.pids_limit != 0)
        json_object_set_new(pids, "limit", number(now->group.pids_limit));
    json_t *j =
        json_pack("{s:s s:s s:s s:s s:o s:{s:o} s:i s:{} s:o s:o s:o}", "name", slashed, "id",
                  v->id, "read", now->at_ns != 0 ? time_rfc3339(now->at_ns).s : NO_TIME, "preread",
                  before->at_ns != 0 ? time_rfc3339(before->at_ns).s : NO_TIME, "pids_stats", pids,
                  "blkio_stats", "io_service_bytes_recursive", disks_json(now), "num_procs", 0,
                  "storage_stats", "cpu_stats", cpu_json(now, host->cpus), "precpu_stats",
                  cpu_json(before, host->cpus), "memory_stats", memory_json(now, host));
    if (now->n_links > 0)
        json_object_set_new(j, "networks", links_json(now));
    return j;
}

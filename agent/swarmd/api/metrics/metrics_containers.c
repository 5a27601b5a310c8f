/* metrics_containers.c - see metrics_containers.h. */
#include "agent/swarmd/api/metrics/metrics_containers.h"

#include <string.h>

#include "agent/swarmd/api/containers/containers.h"
#include "agent/swarmd/api/json/stats_json.h"
#include "agent/swarmd/api/metrics/metrics.h"
#include "common/mem.h"
#include "common/text/metrics.h"

enum use { CPU, MEMORY, MEMORY_LIMIT, OOM_KILLS, PIDS, RX_BYTES, TX_BYTES, RX_LOST, TX_LOST, USES };

// clang-format off
static const struct metric uses[USES] = {
    [CPU]          = {"swarm_container_cpu_seconds_total",              METRIC_COUNTER, "CPU time that the container has used."},
    [MEMORY]       = {"swarm_container_memory_bytes",                   METRIC_GAUGE,   "Memory usage of the container without inactive file cache, as in docker stats."},
    [MEMORY_LIMIT] = {"swarm_container_memory_limit_bytes",             METRIC_GAUGE,   "Memory limit of the container, or the host's memory if it has no limit."},
    [OOM_KILLS]    = {"swarm_container_oom_kills_total",                METRIC_COUNTER, "Processes of the container that the OOM killer has killed."},
    [PIDS]         = {"swarm_container_pids",                           METRIC_GAUGE,   "Processes and threads of the container; 0 on a host without the pids controller."},
    [RX_BYTES]     = {"swarm_container_network_receive_bytes_total",    METRIC_COUNTER, "Bytes that the container has received."},
    [TX_BYTES]     = {"swarm_container_network_transmit_bytes_total",   METRIC_COUNTER, "Bytes that the container has sent."},
    [RX_LOST]      = {"swarm_container_network_receive_drops_total",    METRIC_COUNTER, "Inbound packets of the container that were dropped or had errors."},
    [TX_LOST]      = {"swarm_container_network_transmit_drops_total",   METRIC_COUNTER, "Outbound packets of the container that were dropped or had errors."},
};
// clang-format on

enum state { CREATED, RUNNING, PAUSED, RESTARTING, EXITED, STATES };
static const char *const states[STATES] = {"created", "running", "paused", "restarting", "exited"};

struct survey {
    struct api *api;
    uint64_t in_state[STATES], unhealthy;
    char *ids[METRICS_CONTAINERS_MAX];
    size_t n, at;
    struct buf lines[USES]; /* for the samples of a metric must stand together */
};

static enum state state_of(const struct container_view *v)
{
    if (v->state == CONTAINER_RUNNING)
        return v->paused ? PAUSED : RUNNING;
    if (v->state == CONTAINER_EXITED)
        return v->restarting ? RESTARTING : EXITED;
    return CREATED;
}

static void note(void *arg, const struct container_view *v)
{
    struct survey *s = arg;
    s->in_state[state_of(v)]++;
    if (v->state != CONTAINER_RUNNING)
        return;
    s->unhealthy += v->health == HEALTH_UNHEALTHY;
    if (s->n < ARRAY_SIZE(s->ids))
        s->ids[s->n++] = xstrdup(v->id);
}

struct survey *survey_new(struct api *a, struct buf *out)
{
    static const struct metric containers = {
        "swarm_containers", METRIC_GAUGE,
        "Containers on this host; the newest 2,000 running ones have their own series."};
    struct survey *s = xcalloc(1, sizeof(*s));
    s->api = a;
    a->ops->each_container(a->ops_arg, note, s);
    metric_begin(out, &containers);
    for (size_t i = 0; i < STATES; i++)
        metric_add(out, &containers, LABELS("state", states[i]), s->in_state[i]);
    metric_single(out, "swarm_containers_unhealthy", METRIC_GAUGE,
                  "Running containers that fail their health check.", s->unhealthy);
    return s;
}

static void add(struct survey *s, enum use use, const char *const *labels, uint64_t value)
{
    metric_add(&s->lines[use], &uses[use], labels, value);
}

/* A container that may name its interfaces may give them any bytes, and one that is no UTF-8 would
 * make Prometheus refuse the whole scrape. */
static bool is_plain(const char *name)
{
    for (; *name != '\0'; name++)
        if (*name <= ' ' || *name > '~')
            return false;
    return true;
}

static void measure(struct survey *s, const char *id)
{
    struct api *a = s->api;
    struct container_view v;
    if (a->ops->find_container(a->ops_arg, id, &v, NULL) < 0 || strcmp(v.id, id) != 0)
        return;
    const struct stats_sample now = api_stats_sample(a, &v);
    if (now.at_ns == 0)
        return;
    const struct cgroup_stats *g = &now.group;
    const char *const *labels = LABELS("name", v.name, "service", v.service_name);
    uint64_t cache = g->memory_inactive_file < g->memory_bytes ? g->memory_inactive_file : 0;
    metric_add_ns(&s->lines[CPU], &uses[CPU], labels, g->cpu_ns);
    add(s, MEMORY, labels, g->memory_bytes - cache);
    bool is_limited = g->memory_limit > 0 && g->memory_limit < a->host.facts.memory_bytes;
    add(s, MEMORY_LIMIT, labels, is_limited ? g->memory_limit : a->host.facts.memory_bytes);
    add(s, OOM_KILLS, labels, g->oom_kills);
    add(s, PIDS, labels, g->pids);
    for (const struct stats_link *l = now.links; l < now.links + now.n_links; l++) {
        if (!is_plain(l->name))
            continue;
        const char *const *of_link =
            LABELS("interface", l->name, "name", v.name, "service", v.service_name);
        add(s, RX_BYTES, of_link, l->rx_bytes);
        add(s, TX_BYTES, of_link, l->tx_bytes);
        add(s, RX_LOST, of_link, l->rx_dropped + l->rx_errors);
        add(s, TX_LOST, of_link, l->tx_dropped + l->tx_errors);
    }
}

bool survey_step(struct survey *s, struct buf *out)
{
    for (size_t i = 0; i < METRICS_PER_TURN && s->at < s->n; i++)
        measure(s, s->ids[s->at++]);
    if (s->at < s->n)
        return false;
    for (size_t i = 0; i < USES; i++) {
        metric_begin(out, &uses[i]);
        buf_adds(out, buf_str(&s->lines[i]));
    }
    return true;
}

void survey_free(struct survey *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->n; i++)
        free(s->ids[i]);
    for (size_t i = 0; i < USES; i++)
        buf_done(&s->lines[i]);
    free(s);
}

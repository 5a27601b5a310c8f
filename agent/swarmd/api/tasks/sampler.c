/* sampler.c - see sampler.h. */
#include "agent/swarmd/api/tasks/sampler.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agent/swarmd/api/containers/containers.h"
#include "agent/swarmd/api/tasks/rates.h"
#include "common/disk/disk_space.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/text/metrics.h"
#include "common/time_units.h"
#include "proto/message.h"

#define SAMPLES_PER_TURN 20 /* of some 100 microseconds each */
#define REQUESTS_MAX     128

struct sampled_task {
    struct id id, service;
    char container_id[CONTAINER_ID_CHARS + 1];
    struct rate_counters counters;
    struct rates rates;
    uint64_t memory_bytes, memory_limit_bytes;
};

struct sampler {
    struct api_stream stream;
    struct api *api;
    bool is_for_history;
    struct timer timer;
    StatsRequest *requests[REQUESTS_MAX]; /* that wait */
    size_t n_requests;

    unsigned rounds; /* that have ended */
    uint64_t ended_at_ms;
    struct map tasks; /* id -> struct sampled_task, of the last round and the present one */
    struct rate_counters host;
    uint64_t host_nano_cpus, host_memory_bytes;

    bool is_sampling;
    size_t next; /* for map_next() */
};

static void sampler_free(struct api_stream *stream)
{
    struct sampler *s = CONTAINER_OF(stream, struct sampler, stream);
    s->api->samplers[s->is_for_history] = NULL;
    list_remove(&s->stream.link);
    timer_stop(&s->timer);
    for (size_t i = 0; i < s->n_requests; i++)
        stats_request__free_unpacked(s->requests[i], NULL);
    map_done(&s->tasks, free);
    free(s);
}

/* ---- a round ---- */

/* A task that is new is compared with its start, when its counters were 0. */
static void add_if_new(void *arg, const struct container_view *v)
{
    struct sampler *s = arg;
    struct id id, service;
    if (v->standalone != NULL || v->state != CONTAINER_RUNNING || !id_parse(v->task_id, &id) ||
        !id_parse(v->service_id, &service) || map_get(&s->tasks, id.b, ID_BYTES) != NULL)
        return;
    struct sampled_task *t = xmalloc(sizeof(*t));
    int64_t age_ns = loop_wall_ns(s->api->loop) - v->started_ns;
    uint64_t least_ns = SAMPLER_PERIOD_MS * (uint64_t)MS_NS;
    *t = (struct sampled_task){.id = id, .service = service};
    t->counters.at_ns =
        metrics_now_ns() - (age_ns > (int64_t)least_ns ? (uint64_t)age_ns : least_ns);
    (void)snprintf(t->container_id, sizeof(t->container_id), "%s", v->id);
    map_set(&s->tasks, id.b, ID_BYTES, t);
}

/* False: it runs no more. */
static bool sample_task(struct api *a, struct sampled_task *t)
{
    struct container_view v;
    if (a->ops->find_container(a->ops_arg, t->container_id, &v, NULL) < 0)
        return false;
    const struct stats_sample sample = api_stats_sample(a, &v);
    const struct cgroup_stats *g = &sample.group;
    const struct rate_counters now = rates_of_sample(&sample, metrics_now_ns());
    t->rates = rates_between(&t->counters, &now);
    t->counters = now;
    t->memory_bytes =
        g->memory_bytes - (g->memory_inactive_file < g->memory_bytes ? g->memory_inactive_file : 0);
    t->memory_limit_bytes = g->memory_limit < a->host.facts.memory_bytes ? g->memory_limit : 0;
    return sample.at_ns != 0;
}

/* What is wanted is in its first lines. Empty if it cannot be read. */
static void read_head(const char *path, char *text, size_t size)
{
    CLEANUP(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? 0 : read(fd, text, size - 1);
    text[n > 0 ? n : 0] = '\0';
}

static void sample_host(struct sampler *s)
{
    char text[512];
    read_head("/proc/stat", text, sizeof(text));
    const struct rate_counters now = {.at_ns = metrics_now_ns(),
                                      .cpu_ns =
                                          rates_read_busy_ns(text, (unsigned)sysconf(_SC_CLK_TCK))};
    s->host_nano_cpus = rates_between(&s->host, &now).nano_cpus;
    s->host = now;
    read_head("/proc/meminfo", text, sizeof(text));
    s->host_memory_bytes = rates_read_used_memory(text);
}

/* False: there is more to do. */
static bool sample_some(struct sampler *s)
{
    if (!s->is_sampling) {
        s->is_sampling = true;
        s->next = 0;
        s->api->ops->each_container(s->api->ops_arg, add_if_new, s);
    }
    for (int i = 0; i < SAMPLES_PER_TURN; i++) {
        struct sampled_task *t = map_next(&s->tasks, &s->next, NULL, NULL);
        if (t == NULL) {
            sample_host(s);
            s->is_sampling = false;
            s->rounds++;
            s->ended_at_ms = loop_now_ms(s->api->loop);
            return true;
        }
        if (!sample_task(s->api, t))
            free(map_del(&s->tasks, t->id.b, ID_BYTES));
    }
    return false;
}

/* ---- requests ---- */

static bool is_asked_for(const StatsRequest *q, struct id service)
{
    for (size_t at = 0; at + ID_BYTES <= q->service_ids.len; at += ID_BYTES)
        if (memcmp(q->service_ids.data + at, service.b, ID_BYTES) == 0)
            return true;
    return q->service_ids.len == 0;
}

static void add_to_row(TaskStats *row, const struct sampled_task *t)
{
    row->summed_tasks++;
    row->nano_cpus += t->rates.nano_cpus;
    row->memory_bytes += t->memory_bytes;
    row->rx_bytes_per_second += t->rates.rx_bytes_per_second;
    row->tx_bytes_per_second += t->rates.tx_bytes_per_second;
    row->read_bytes_per_second += t->rates.read_bytes_per_second;
    row->written_bytes_per_second += t->rates.written_bytes_per_second;
}

static void answer(const struct sampler *s, const StatsRequest *q)
{
    CLEANUP(freep) TaskStats *rows = xcalloc(s->tasks.len + 1, sizeof(*rows));
    CLEANUP(freep) TaskStats **list = xcalloc(s->tasks.len + 1, sizeof(TaskStats *));
    const struct disk_status *disk = s->api->host.disk;
    struct map rows_by_service; /* for the history */
    StatsReport report = STATS_REPORT__INIT;
    report.number = q->number;
    report.host_nano_cpus = s->host_nano_cpus;
    report.host_memory_bytes = s->host_memory_bytes;
    report.disk_bytes = disk != NULL ? disk->space.bytes : 0;
    report.disk_free_bytes = disk != NULL ? disk->space.free_bytes : 0;
    report.tasks = list;
    map_init(&rows_by_service, 0);
    struct sampled_task *t;
    for (size_t it = 0; (t = map_next(&s->tasks, &it, NULL, NULL)) != NULL;) {
        if (!is_asked_for(q, t->service))
            continue;
        TaskStats *row = map_get(&rows_by_service, t->service.b, ID_BYTES);
        if (row == NULL) {
            row = &rows[report.n_tasks];
            list[report.n_tasks++] = row;
            task_stats__init(row);
            row->task_id = (ProtobufCBinaryData){ID_BYTES, t->id.b};
            row->memory_limit_bytes = t->memory_limit_bytes;
        }
        if (s->is_for_history) {
            row->service_id = (ProtobufCBinaryData){ID_BYTES, t->service.b};
            map_set(&rows_by_service, t->service.b, ID_BYTES, row);
        }
        add_to_row(row, t);
    }
    map_done(&rows_by_service, NULL);
    s->api->ops->send_stats(s->api->ops_arg, &report);
}

static void advance(struct timer *timer)
{
    struct sampler *s = CONTAINER_OF(timer, struct sampler, timer);
    if (s->n_requests == 0) {
        sampler_free(&s->stream);
    } else if (!sample_some(s)) {
        timer_start(timer, 0);
    } else if (s->rounds == 1) {
        timer_start(timer, SAMPLER_PERIOD_MS);
    } else {
        for (size_t i = 0; i < s->n_requests; i++) {
            answer(s, s->requests[i]);
            stats_request__free_unpacked(s->requests[i], NULL);
        }
        s->n_requests = 0;
        timer_start(timer, s->is_for_history ? SAMPLER_HISTORY_IDLE_MS : SAMPLER_IDLE_MS);
    }
}

static struct sampler *sampler_new(struct api *a, bool is_for_history)
{
    struct sampler *s = xcalloc(1, sizeof(*s));
    s->api = a;
    s->is_for_history = is_for_history;
    s->stream.stop = sampler_free;
    list_add_tail(&a->streams, &s->stream.link);
    map_init(&s->tasks, 0);
    timer_init(&s->timer, a->loop, advance);
    return s;
}

void sampler_ask(struct api *a, const StatsRequest *q)
{
    bool is_for_history = q->is_for_history != 0;
    if (a->samplers[is_for_history] == NULL)
        a->samplers[is_for_history] = sampler_new(a, is_for_history);
    struct sampler *s = a->samplers[is_for_history];
    if (s->n_requests == 0 && s->rounds > 1 &&
        loop_now_ms(a->loop) - s->ended_at_ms < SAMPLER_PERIOD_MS) {
        answer(s, q);
        return;
    }
    if (s->n_requests == REQUESTS_MAX) /* more than a leader has in progress */
        return;
    if (s->n_requests == 0)
        timer_start(&s->timer, 0);
    s->requests[s->n_requests++] = message_copy(&q->base);
}

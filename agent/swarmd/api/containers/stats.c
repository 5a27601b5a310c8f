/* stats.c - GET /containers/{id}/stats: what a container uses, each second or once.
 *
 * Two samples a second apart make one answer; `one-shot` asks for one without the other. A
 * container that does not run uses nothing, and its stream ends.
 *
 * A sample is a few files of the kernel's, some 100 microseconds on the loop; what all containers
 * share is read once for those who ask at the same time. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agent/swarmd/api/containers/containers.h"
#include "agent/swarmd/api/json/stats_json.h"
#include "agent/swarmd/api/request/reply.h"
#include "common/fs.h"
#include "common/mem.h"

#define PERIOD_MS      1000
#define PROC_BYTES_MAX (256u << 10)
#define SYSTEM_FOR_MS                                                                              \
    200                  /* /proc/stat sums up every interrupt of every processor: milliseconds    \
                          */
#define WATCHERS_MAX 256 /* whose samples together must leave the loop to the heartbeats */

struct watcher {
    struct api_stream stream;
    struct api *api;
    struct http_request *r;
    char *container_id;
    bool goes_on;
    bool stalled; /* the client does not keep up */
    struct stats_sample before;
    struct timer timer;
};

/* ---- samples ---- */

static void read_proc(const char *path, struct buf *ret)
{
    if (fs_read_file(AT_FDCWD, path, PROC_BYTES_MAX, ret, NULL) < 0)
        buf_done(ret); /* its process has ended: it uses nothing */
}

/* Its first line is all that is wanted, and how long the rest is depends on the machine. */
static uint64_t system_ns(struct api *a)
{
    char line[512];
    uint64_t now = loop_now_ms(a->loop);
    if (a->system_at_ms != 0 && now - a->system_at_ms < SYSTEM_FOR_MS)
        return a->system_ns;
    CLEANUP(closep) int fd = open("/proc/stat", O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? -1 : read(fd, line, sizeof(line) - 1);
    if (n <= 0)
        return a->system_ns;
    line[n] = '\0';
    a->system_ns = stats_read_system(line, (unsigned)sysconf(_SC_CLK_TCK));
    a->system_at_ms = now;
    return a->system_ns;
}

struct stats_sample api_stats_sample(struct api *a, const struct container_view *v)
{
    struct stats_sample s = {0};
    struct buf links = {0};
    if (v->state != CONTAINER_RUNNING ||
        a->ops->container_stats(a->ops_arg, v->id, &s.group, NULL) < 0)
        return (struct stats_sample){0};
    s.at_ns = loop_wall_ns(a->loop);
    s.system_ns = system_ns(a);
    if (strcmp(v->network_mode, "host") != 0) { /* the host's links are not the container's */
        CLEANUP(freep) char *path = xasprintf("/proc/%d/net/dev", (int)v->pid);
        read_proc(path, &links);
        stats_read_links(buf_str(&links), &s);
        buf_done(&links);
    }
    return s;
}

static json_t *answer(struct api *a, const struct http_request *r, const struct container_view *v,
                      const struct stats_sample *now, const struct stats_sample *before)
{
    const struct host_facts *f = &a->host.facts;
    const struct stats_host host = {.cpus = f->cpus, .memory_bytes = f->memory_bytes};
    json_t *j = stats_json(v, &host, now, before);
    if (api_minor(r) >= 52)
        json_object_set_new(j, "os_type", json_string("linux"));
    return j;
}

/* ---- the stream ---- */

static void watcher_end(struct watcher *w)
{
    struct api *a = w->api;
    list_remove(&w->stream.link);
    a->n_watchers--;
    timer_stop(&w->timer);
    free(w->container_id);
    free(w);
    api_unref(a);
}

static void on_abort(struct http_request *r, void *arg)
{
    http_drop(r);
    watcher_end(arg);
}

static void on_drain(struct http_request *r, void *arg)
{
    struct watcher *w = arg;
    (void)r;
    w->stalled = false;
}

static const struct http_watch watch = {.on_abort = on_abort, .on_drain = on_drain};

static void on_api_stops(struct api_stream *stream)
{
    struct watcher *w = CONTAINER_OF(stream, struct watcher, stream);
    http_reply_end(w->r);
    watcher_end(w);
}

static void on_timer(struct timer *t)
{
    struct watcher *w = CONTAINER_OF(t, struct watcher, timer);
    struct container_view v;
    if (w->stalled) { /* it is not told what it has no room for */
        timer_start(&w->timer, PERIOD_MS);
        return;
    }
    bool there = w->api->ops->find_container(w->api->ops_arg, w->container_id, &v, NULL) == 0;
    if (there) {
        struct stats_sample now = api_stats_sample(w->api, &v);
        json_t *j = answer(w->api, w->r, &v, &now, &w->before);
        CLEANUP(freep) char *dumped = json_dumps(j, JSON_COMPACT);
        CLEANUP(freep) char *text = xasprintf("%s\n", dumped);
        json_decref(j);
        w->before = now;
        w->stalled = !http_reply_chunk(w->r, text, strlen(text));
        if (w->goes_on && v.state == CONTAINER_RUNNING) {
            timer_start(&w->timer, PERIOD_MS);
            return;
        }
    }
    http_reply_end(w->r);
    watcher_end(w);
}

void api_container_stats(struct api *a, struct http_request *r, const char *name)
{
    struct container_view v;
    struct err e;
    static const struct stats_sample none;
    if (a->ops->find_container(a->ops_arg, name, &v, &e) < 0) {
        api_reply_err(r, &e);
        return;
    }
    bool goes_on = http_param_bool(&r->query, "stream", true);
    struct stats_sample first = api_stats_sample(a, &v);
    if (v.state != CONTAINER_RUNNING ||
        (!goes_on && http_param_bool(&r->query, "one-shot", false))) {
        api_reply_json(r, 200, answer(a, r, &v, &first, &none));
        return;
    }
    if (a->n_watchers == WATCHERS_MAX) {
        err_set(&e, ERR_LIMIT,
                "the limit of %d clients streaming container statistics is reached: use "
                "stream=false&one-shot=true",
                WATCHERS_MAX);
        api_reply_err(r, &e);
        return;
    }
    a->n_watchers++;
    struct watcher *w = xcalloc(1, sizeof(*w));
    w->api = a;
    w->r = r;
    w->container_id = xstrdup(v.id);
    w->goes_on = goes_on;
    w->before = first;
    w->stream.stop = on_api_stops;
    timer_init(&w->timer, a->loop, on_timer);
    list_add_tail(&a->streams, &w->stream.link);
    a->pending++;
    http_watch(r, &watch, w);
    http_reply_begin(r, 200, API_JSON);
    timer_start(&w->timer, PERIOD_MS);
}

/* outliers.c - see outliers.h. */
#include "agent/swarmd/network/routes/outliers.h"

#include "agent/swarmd/network/routes/answers.h"
#include "common/log.h"
#include "common/mem.h"

#define ASK_MS       2000
#define WATCH_FOR_MS 120000
#define REQUESTS_MIN 5  /* for a verdict on a server */
#define REQUESTS_MAX 10 /* earlier ones fade */
#define SILENCE_MS   4000

/* The columns of `show stat`. */
enum { STAT_SERVER = 1, STAT_REQUESTS = 7, STAT_1XX = 39, STAT_5XX = 43, STAT_COLUMNS };

/* One task's port, in all backends. */
struct server {
    uint64_t requests, answers, errors; /* HAProxy's counters */
    double recent_answers, recent_errors;
    uint64_t new_answers; /* since the last reading */
    struct silence {
        uint64_t requests;     /* that it has been given since its last answer */
        uint64_t crowded_ms;   /* when they reached REQUESTS_MIN */
        uint64_t peer_answers; /* since then, up to the last reading */
    } silence;
    uint64_t new_peer_answers;
    bool hangs, is_outlier;
};

void outliers_done(struct outliers *o)
{
    map_done(&o->servers, free);
    o->servers = (struct map){0};
}

static bool has_equal_tasks(const struct served_route *s)
{
    return s->n_tasks > 1 && s->newest == s->oldest && s->updating_to == 0 &&
           s->console_version == 0;
}

void outliers_count(struct outliers *o, const RouteTraffic *t, const struct routing *r,
                    uint64_t now_ms)
{
    for (size_t i = 0; i < t->n_rows; i++) {
        const RouteCounts *row = t->rows[i];
        const struct served_route *s = map_gets(&r->routes, row->route);
        const bool is_slow = row->n_latencies > 0 && row->latencies[row->n_latencies - 1] > 0;
        if ((row->errors > 0 || is_slow) && s != NULL && has_equal_tasks(s))
            o->watch_until_ms = now_ms + WATCH_FOR_MS;
    }
    if (now_ms >= o->watch_until_ms)
        outliers_done(o);
}

bool outliers_are_due(const struct outliers *o, uint64_t now_ms)
{
    return now_ms < o->watch_until_ms && now_ms - o->asked_ms >= ASK_MS;
}

/* "r0,SERVER,0,0,3,..." */
static void add_counters(struct map *servers, char *line)
{
    const char *columns[STAT_COLUMNS];
    for (size_t i = 0; i < STAT_COLUMNS; i++)
        columns[i] = line != NULL ? strsep(&line, ",") : "";
    struct server *x = map_gets(servers, columns[STAT_SERVER]);
    if (x == NULL) {
        x = xcalloc(1, sizeof(*x));
        map_sets(servers, columns[STAT_SERVER], x);
    }
    x->requests += answer_number(columns[STAT_REQUESTS]);
    for (size_t i = STAT_1XX; i <= STAT_5XX; i++)
        x->answers += answer_number(columns[i]);
    x->errors += answer_number(columns[STAT_5XX]);
}

/* Long polls and uploads leave all replicas silent, so only a peer's answers show a hang. */
static void follow_silence(struct server *x, const struct server *before, uint64_t now_ms)
{
    struct silence *s = &x->silence;
    if (x->new_answers > 0)
        *s = (struct silence){0};
    else if (s->requests < REQUESTS_MIN)
        *s = (struct silence){s->requests + (x->requests - before->requests), now_ms, 0};
    else
        s->peer_answers += before->new_peer_answers;
    x->hangs = s->peer_answers >= REQUESTS_MIN && now_ms - s->crowded_ms >= SILENCE_MS;
}

static void carry_over(struct server *x, const struct server *before, uint64_t now_ms)
{
    x->recent_answers = before->recent_answers;
    x->recent_errors = before->recent_errors;
    x->silence = before->silence;
    x->hangs = before->hangs;
    if (x->requests < before->requests || x->answers < before->answers ||
        x->errors < before->errors)
        return; /* a new HAProxy counts anew */
    x->new_answers = x->answers - before->answers;
    follow_silence(x, before, now_ms);
    x->recent_answers += (double)x->new_answers;
    x->recent_errors += (double)(x->errors - before->errors);
    if (x->recent_answers > REQUESTS_MAX) {
        x->recent_errors *= REQUESTS_MAX / x->recent_answers;
        x->recent_answers = REQUESTS_MAX;
    }
}

static bool fails(const struct server *x)
{
    return x != NULL && (x->hangs || (x->recent_answers >= REQUESTS_MIN &&
                                      2 * x->recent_errors > x->recent_answers));
}

static bool succeeds(const struct server *x)
{
    return x != NULL && !x->hangs && x->recent_answers >= REQUESTS_MIN &&
           5 * x->recent_errors < x->recent_answers;
}

static bool is_outlier(const struct map *servers, const struct routed_task *t)
{
    const struct server *x = map_gets(servers, t->name);
    return x != NULL && x->is_outlier;
}

/* If all replicas fail, the fault is not theirs, and none is avoided. */
static void judge(struct map *servers, const struct served_route *s, uint64_t now_ms)
{
    bool has_good_task = false;
    uint64_t new_answers = 0;
    for (size_t i = 0; i < s->n_tasks; i++) {
        const struct server *x = map_gets(servers, s->tasks[i].name);
        has_good_task |= succeeds(x);
        new_answers += x != NULL ? x->new_answers : 0;
    }
    for (size_t i = 0; has_good_task && i < s->n_tasks; i++) {
        struct server *x = map_gets(servers, s->tasks[i].name);
        if (x != NULL && x->silence.crowded_ms != now_ms && new_answers > x->new_peer_answers)
            x->new_peer_answers = new_answers; /* the most among its routes */
        if (fails(x))
            x->is_outlier = true;
    }
}

bool outliers_take(struct outliers *o, char *answer, const struct routing *r, uint64_t now_ms)
{
    struct map servers = {0};
    const struct served_route *s = NULL;
    struct server *x = NULL;
    const void *name = NULL;
    size_t n = 0;
    bool has_changed = false;
    for (char *line = NULL; (line = strsep(&answer, "\n")) != NULL;)
        if (line[0] == 'r')
            add_counters(&servers, line);
    for (size_t it = 0; (x = map_next(&servers, &it, &name, &n)) != NULL;) {
        const struct server *before = map_get(&o->servers, name, n);
        if (before != NULL)
            carry_over(x, before, now_ms);
    }
    for (size_t it = 0; (s = map_next(&r->routes, &it, NULL, NULL)) != NULL;) {
        if (has_equal_tasks(s))
            judge(&servers, s, now_ms);
        for (const struct routed_task *t = s->tasks; t < s->tasks + s->n_tasks; t++) {
            const bool is = is_outlier(&servers, t);
            if (is)
                o->watch_until_ms = now_ms + WATCH_FOR_MS;
            if (is == is_outlier(&o->servers, t))
                continue;
            has_changed = true;
            log_warn("proxy: route %s: the task of %s at %s %s", s->route->name, s->service_name,
                     ip_text(t->ip).s,
                     is ? "fails or hangs, and another succeeds -> it is avoided"
                        : "is no longer avoided");
        }
    }
    outliers_done(o);
    o->servers = servers;
    o->asked_ms = now_ms;
    return has_changed;
}

void outliers_apply(const struct outliers *o, struct routing *r)
{
    struct served_route *s = NULL;
    for (size_t it = 0; (s = map_next(&r->routes, &it, NULL, NULL)) != NULL;) {
        bool has_outlier = false;
        if (!has_equal_tasks(s))
            continue;
        for (size_t i = 0; i < s->n_tasks; i++)
            has_outlier |= is_outlier(&o->servers, &s->tasks[i]);
        for (struct routed_task *t = s->tasks; t < s->tasks + s->n_tasks; t++)
            t->weight = has_outlier && !is_outlier(&o->servers, t) ? ROUTING_WEIGHT_MAX : 1;
    }
}

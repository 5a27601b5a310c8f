/* offsite_runs.c - see offsite_runs.h. */
#include "manager/recovery/offsite_runs.h"

#include <inttypes.h>
#include <string.h>

#include "common/api/offsite.h"
#include "common/json.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/time_units.h"
#include "manager/store/offsite/offsite.h"
#include "manager/store/rules/recovery.h"
#include "proto/message.h"
#include "proto/node.pb-c.h"

#define LOOK_MS_MAX       60000 /* the clock may be set */
#define AGAIN_MS          500
#define RESULT_FIELDS_MAX 8

struct offsite_runs {
    struct loop *loop;
    struct store *store;
    offsite_send *send;
    void *arg;
    struct store_watcher watcher;
    struct timer timer;
    struct attempt {
        uint64_t number; /* 0: there is no attempt */
        struct id node;
        bool only_verifies;
        uint64_t requested; /* of the record: `verify_requested` if it only verifies */
        int64_t since_ns;   /* of the record: it tells the repositories apart */
        int64_t began_ns;
        json_t *result;           /* NULL: it runs */
        struct id without_restic; /* another manager, which could not take over */
    } attempt;
};

static int send_order(const struct offsite_runs *r, struct id node, uint64_t number, char *job)
{
    OffsiteOrder order = OFFSITE_ORDER__INIT;
    order.number = number;
    order.job = job;
    CLEANUP(buf_wipe) struct buf packed = {0};
    message_pack(&order.base, &packed);
    return r->send(r->arg, node, METHOD__OFFSITE_ORDER, packed.data, packed.len);
}

/* A repository that has vanished, as below a lost mount, must not be replaced by an empty one.
 * Each backup checks the same part of the repository until that has passed. */
static void write_job(const Offsite *o, bool only_verifies, struct buf *out)
{
    uint32_t parts = only_verifies ? 1 : offsite_check_parts(o);
    buf_reserve(out, strlen(o->access) + 512);
    buf_addf(out,
             "{\"Access\":%s,\"Keep\":%u,\"KeepDaily\":%u,\"KeepWeekly\":%u,\"KeepMonthly\":%u,"
             "\"KeepEmptied\":%u,\"MayCreate\":%s,\"OnlyVerifies\":%s,\"Since\":%" PRId64 ","
             "\"CheckSubset\":\"%u/%u\",\"CheckPart\":%u}",
             o->access, o->keep, o->keep_daily, o->keep_weekly, o->keep_monthly, o->keep_emptied,
             o->backups[0] == '\0' ? "true" : "false", only_verifies ? "true" : "false",
             o->since_ns, o->checks % parts + 1, parts, o->checks % OFFSITE_CHECK_PARTS + 1);
}

static const struct node *manager_after(const struct store *s, const struct node *n)
{
    const struct node *next = n != NULL ? store_next_manager(s, n) : NULL;
    return next != NULL ? next : store_next_manager(s, NULL);
}

/* It also stops a backup that an earlier leader has ordered from them. */
static void ask_other_managers(const struct offsite_runs *r)
{
    for (const struct node *n = store_next_manager(r->store, NULL); n != NULL;
         n = store_next_manager(r->store, n))
        if (!id_equal(n->id, r->attempt.node) && n->o->spec->role == NODE_SPEC__ROLE__MANAGER)
            (void)send_order(r, n->id, r->attempt.number, (char *)""); /* it may be down */
}

/* Does nothing if no manager has a session, as just after an election. */
static void begin(struct offsite_runs *r, const Offsite *o, int64_t now_ns)
{
    CLEANUP(buf_wipe) struct buf job = {0};
    uint64_t number = loop_random_below(r->loop, UINT64_MAX) + 1; /* no earlier leader's */
    const struct node *first = store_node(r->store, field_id(o->node_id));
    if (first != NULL && first->o->spec->role != NODE_SPEC__ROLE__MANAGER)
        first = NULL;
    if (first == NULL || o->failures > 0)
        first = manager_after(r->store, first);
    bool only_verifies = o->verify_requested != o->verify_served;
    write_job(o, only_verifies, &job);
    for (const struct node *n = first; n != NULL;) {
        if (n->o->spec->role == NODE_SPEC__ROLE__MANAGER &&
            send_order(r, n->id, number, (char *)buf_str(&job)) == 0) {
            r->attempt =
                (struct attempt){.number = number,
                                 .node = n->id,
                                 .only_verifies = only_verifies,
                                 .requested = only_verifies ? o->verify_requested : o->requested,
                                 .since_ns = o->since_ns,
                                 .began_ns = now_ns};
            ask_other_managers(r);
            log_info("off-site backup: due -> node %s makes it", id_text(n->id).s);
            return;
        }
        n = manager_after(r->store, n);
        if (n == first)
            return;
    }
}

static const char *text_of(const json_t *result, const char *key, const char *otherwise)
{
    (void)json_get_string(result, key, &otherwise, NULL); /* it stays for another type */
    return otherwise;
}

static const char *hostname_of(const struct offsite_runs *r, struct id node)
{
    const struct node *n = store_node(r->store, node);
    return n != NULL && n->o->description != NULL ? n->o->description->hostname : "(removed)";
}

static void note_verification(const struct offsite_runs *r, Offsite *o)
{
    o->verify_served = r->attempt.requested;
    field_set(&o->verify_error, text_of(r->attempt.result, "Error", "its result cannot be read"));
    if (o->verify_error[0] == '\0')
        o->checked_ns = r->attempt.began_ns;
}

static void note_backup(const struct offsite_runs *r, Offsite *o, int64_t now_ns)
{
    const json_t *result = r->attempt.result, *backups = json_get(result, "Backups");
    const char *error = text_of(result, "Error", "its result cannot be read");
    CLEANUP(freep)
    char *placed = xasprintf("%s (on manager %s)", error, hostname_of(r, r->attempt.node));
    CLEANUP(buf_done) struct buf warning = {0};
    buf_adds(&warning, text_of(result, "Warning", ""));
    if (!id_is_none(r->attempt.without_restic))
        buf_addf(&warning, "%smanager %s could not make a backup: install the package restic there",
                 warning.len > 0 ? "; " : "", hostname_of(r, r->attempt.without_restic));
    CLEANUP(freep) char *listed = json_is_array(backups) ? json_text(backups) : NULL;
    o->served = r->attempt.requested;
    o->began_ns = r->attempt.began_ns;
    o->ended_ns = now_ns;
    o->failures = error[0] != '\0' ? o->failures + 1 : 0;
    if (o->failures == 0)
        o->complete_ns = o->began_ns;
    if (json_is_true(json_get(result, "IsChecked"))) {
        o->checked_ns = o->began_ns;
        o->checks++;
        field_set(&o->verify_error, "");
    }
    free(o->node_id.data);
    o->node_id = (ProtobufCBinaryData){ID_BYTES, xmemdup(r->attempt.node.b, ID_BYTES)};
    field_set(&o->error, o->failures > 0 ? placed : "");
    field_set(&o->warning, buf_str(&warning));
    if (listed != NULL)
        field_set(&o->backups, listed);
    if (o->cron_since_ns > now_ns) /* the clock was set back */
        o->cron_since_ns = now_ns;
}

static void record(struct offsite_runs *r, Offsite *o, int64_t now_ns)
{
    if (r->attempt.only_verifies)
        note_verification(r, o);
    else
        note_backup(r, o, now_ns);
    field_set(&o->waiting, "");
    Change *c = change_new(now_ns);
    offsite_put(c, r->store, o);
    store_update(r->store, c, NULL, NULL); /* repeated until the record shows it */
}

/* Is it recorded, or was it for a repository that is no longer wanted? */
static bool is_attempt_over(const struct offsite_runs *r, const Offsite *o)
{
    return o == NULL || o->since_ns != r->attempt.since_ns ||
           (r->attempt.result != NULL &&
            (r->attempt.only_verifies ? o->verify_served == r->attempt.requested
                                      : o->began_ns == r->attempt.began_ns));
}

static void on_timer(struct timer *t)
{
    struct offsite_runs *r = CONTAINER_OF(t, struct offsite_runs, timer);
    CLEANUP(offsite_freep) Offsite *o = offsite_read(r->store);
    int64_t now_ns = loop_wall_ns(r->loop);
    if (r->attempt.number != 0 && is_attempt_over(r, o)) {
        if (r->attempt.result == NULL)
            (void)send_order(r, r->attempt.node, 0, (char *)""); /* or its session's end stops it */
        json_decref(STEAL(r->attempt.result));
        r->attempt.number = 0;
    }
    /* After a restore the volumes are not back yet: their absence must not be backed up. */
    if (o == NULL || store_is_in_grace(r->store))
        return;
    int64_t due_ns = o->verify_requested != o->verify_served ? now_ns : offsite_due_ns(o, now_ns);
    int64_t wait_ms = (due_ns - now_ns + MS_NS - 1) / MS_NS; /* too early, it would be due again */
    if (r->attempt.result != NULL)
        record(r, o, now_ns);
    else if (r->attempt.number == 0 && wait_ms <= 0)
        begin(r, o, now_ns);
    if (r->attempt.result != NULL || (r->attempt.number == 0 && wait_ms <= 0))
        timer_start(t, AGAIN_MS);
    else if (r->attempt.number == 0)
        timer_start(t, wait_ms < LOOK_MS_MAX ? (uint64_t)wait_ms : LOOK_MS_MAX);
}

static void on_reset(struct store_watcher *w)
{
    timer_start(&CONTAINER_OF(w, struct offsite_runs, watcher)->timer, 0);
}

static void on_event(struct store_watcher *w, const struct store_event *e)
{
    if (e->kind == OBJECT_KIND__OBJECT_CLUSTER ||
        (e->kind == OBJECT_KIND__OBJECT_RESOURCE && e->resource == RESOURCE__KIND__OFFSITE))
        on_reset(w);
}

struct offsite_runs *offsite_runs_new(struct loop *loop, struct store *store, offsite_send *send,
                                      void *arg)
{
    struct offsite_runs *r = xmalloc(sizeof(*r));
    *r = (struct offsite_runs){.loop = loop,
                               .store = store,
                               .send = send,
                               .arg = arg,
                               .watcher = {.on_event = on_event, .on_reset = on_reset}};
    timer_init(&r->timer, loop, on_timer);
    timer_start(&r->timer, AGAIN_MS);
    store_watch(store, &r->watcher);
    return r;
}

void offsite_runs_free(struct offsite_runs *r)
{
    timer_stop(&r->timer);
    store_unwatch(r->store, &r->watcher);
    json_decref(r->attempt.result);
    free(r);
}

static bool is_running_on(const struct offsite_runs *r, struct id node)
{
    return r->attempt.number != 0 && r->attempt.result == NULL && id_equal(r->attempt.node, node);
}

static void end_attempt(struct offsite_runs *r, json_t *take)
{
    r->attempt.result = take != NULL ? take : json_object();
    const char *error = text_of(r->attempt.result, "Error", "its result cannot be read");
    if (error[0] != '\0')
        log_error("off-site backup: %s -> tried again later", error);
    else
        log_info("off-site backup: complete");
    timer_start(&r->timer, 0);
}

void offsite_runs_on_session(struct offsite_runs *r, struct id node)
{
    if (is_running_on(r, node))
        end_attempt(r, json_pack("{ss}", "Error", "swarmd restarted, or lost its connection"));
}

void offsite_runs_on_result(struct offsite_runs *r, struct id node, const uint8_t *p, size_t n)
{
    if (r->attempt.number == 0 || n > 2 * (size_t)OFFSITE_RESULT_BYTES_MAX)
        return;
    CLEANUP(message_freep)
    OffsiteResult *m =
        message_unpack_within(&offsite_result__descriptor, RESULT_FIELDS_MAX, n, p, NULL);
    if (m == NULL || m->number != r->attempt.number)
        return;
    if (m->lacks_restic)
        r->attempt.without_restic = node;
    else if (is_running_on(r, node))
        end_attempt(r, json_parse(m->result, strlen(m->result), NULL));
}

/* attachment.c - a standalone container's place on networks of the swarm.
 *
 *     container ── ATTACH ──► leader ── a task, with addresses ──► prepare: they are the
 * container's runs                                               start is done: its names answer
 *               rests ── DETACH ──► leader                         wait is done
 *
 * The task's end alone would do; DETACH is for who removes the network right after the container. A
 * task that no container wants is rejected, and a container whose task the leader has no more is
 * taken off the networks: so whatever is lost on the way, no address stays taken or is used twice.
 * A container keeps its place from one run to the next, for which it needs no manager. */
#include "agent/executor/connect.h"
#include "agent/executor/standalone.h"
#include "common/log.h"
#include "common/mem.h"
#include "proto/message.h"

#define PATIENCE_MS  20000 /* for a leader, and then for its word; Docker's */
#define TAKEN_MS     2000  /* for an address: who had it may have ended this moment */
#define ASK_AGAIN_MS 250

static bool is_of_the_swarm(const NetworkAttachment *n)
{
    return strcmp(n->target, "bridge") != 0 && strcmp(n->target, "host") != 0 &&
           strcmp(n->target, "none") != 0;
}

static size_t wanted_networks(const struct standalone *s, NetworkAttachment *ret[TASK_NETWORKS_MAX])
{
    size_t n = 0;
    for (size_t i = 0; i < s->o->spec->n_networks; i++)
        if (is_of_the_swarm(s->o->spec->networks[i]))
            ret[n++] = s->o->spec->networks[i];
    return n;
}

bool attachment_is_needed(const struct standalone *s)
{
    NetworkAttachment *wanted[TASK_NETWORKS_MAX];
    return s->o->n_addresses != wanted_networks(s, wanted);
}

void attachment_place(struct standalone *s)
{
    const Standalone *o = s->o;
    struct record *record = &s->unit->record;
    size_t n = 0, n_placed = 0;
    for (size_t i = 0; i < o->spec->n_networks; i++) {
        NetworkAttachment place = *o->spec->networks[i];
        if (is_of_the_swarm(&place) && n_placed == o->n_network_ids)
            continue;
        if (is_of_the_swarm(&place))
            place.target = o->network_ids[n_placed++];
        s->places[n] = place;
        s->place_list[n] = &s->places[n];
        n++;
    }
    s->placed = *o->spec;
    s->placed.networks = s->place_list;
    s->placed.n_networks = n;
    s->assigned = (AssignedSpec)ASSIGNED_SPEC__INIT;
    s->assigned.spec = &s->placed;
    record->spec = &s->assigned;
    free(record->addresses);
    record->addresses = xmemdup(o->addresses, o->n_addresses * sizeof(*o->addresses));
    record->n_addresses = o->n_addresses;
}

static void answer_task(struct standalone *s, int rv, const struct err *e)
{
    if (s->task_step != NULL)
        unit_answer_none(s->unit->runner, STEAL(s->task_step), rv, e);
}

static void forget(struct standalone *s)
{
    Standalone *o = s->o;
    while (o->n_network_ids > 0)
        free(o->network_ids[--o->n_network_ids]);
    free(STEAL(o->network_ids));
    free(STEAL(o->addresses));
    o->n_addresses = 0;
    o->attachment_number = 0;
    s->is_claimed = false;
    attachment_place(s);
}

/* ---------------------------------------------------------------- calls to the leader */

struct call {
    struct unit *unit;
    uint64_t number;
};

static Attachment attachment_of(const struct standalone *s)
{
    Attachment a = ATTACHMENT__INIT;
    a.container_id = s->o->id;
    a.name = s->o->name;
    a.number = s->o->attachment_number;
    return a;
}

static void call(struct standalone *s, uint16_t method, const ProtobufCMessage *m, runtime_cb cb)
{
    struct call *c = xcalloc(1, sizeof(*c));
    *c = (struct call){unit_ref(s->unit), s->o->attachment_number};
    leader_calls_add(&s->unit->runner->leader_calls, method, m, cb, c);
}

static bool is_asking(const struct standalone *s)
{
    return s->stage == STAGE_ADDRESSING && s->busy;
}

static uint64_t asked_for_ms(const struct standalone *s)
{
    return loop_now_ms(s->unit->runner->loop) - s->asked_at_ms;
}

static void end_asking(struct standalone *s, const struct err *why)
{
    timer_stop(&s->ask_again);
    standalone_step_done(s, why);
}

static void heard(struct standalone *s, int rv, const struct err *e)
{
    bool may_pass = rv == ERR_UNAVAILABLE || rv == ERR_NOT_LEADER || rv == ERR_UNKNOWN_OUTCOME ||
                    rv == ERR_TIMEOUT || rv == ERR_EOF || rv == ERR_IO || rv == ERR_CANCELED ||
                    (rv == ERR_EXISTS && asked_for_ms(s) < TAKEN_MS);
    if (rv == 0)
        return; /* the task comes, or the end of our patience */
    if (may_pass) {
        timer_start(&s->ask_again, ASK_AGAIN_MS);
        return;
    }
    struct err why = *e;
    why.code = rv;
    end_asking(s, &why);
}

static void on_asked(void *arg, int rv, const struct err *e)
{
    CLEANUP(freep) struct call *c = arg;
    struct standalone *s = c->unit->standalone;
    if (!unit_is_dead(c->unit) && is_asking(s) && s->o->attachment_number == c->number)
        heard(s, rv, e);
    unit_unref(c->unit);
}

static void ask(struct standalone *s)
{
    NetworkAttachment *wanted[TASK_NETWORKS_MAX];
    Attachment a = attachment_of(s);
    AttachRequest q = ATTACH_REQUEST__INIT;
    q.attachment = &a;
    q.networks = wanted;
    q.n_networks = wanted_networks(s, wanted);
    timer_start(&s->ask_again, PATIENCE_MS - asked_for_ms(s));
    call(s, METHOD__ATTACH, &q.base, on_asked);
}

void attachment_ask(struct standalone *s)
{
    struct loop *loop = s->unit->runner->loop;
    answer_task(s, 0, NULL);
    forget(s);
    s->busy = true;
    s->o->attachment_number = 1 + loop_random_below(loop, UINT64_MAX - 1);
    s->asked_at_ms = loop_now_ms(loop);
    ask(s);
}

void attachment_on_ask_again(struct timer *t)
{
    struct standalone *s = CONTAINER_OF(t, struct standalone, ask_again);
    struct err e;
    if (asked_for_ms(s) < PATIENCE_MS) {
        ask(s);
        return;
    }
    err_set(&e, ERR_TIMEOUT,
            "attaching to network failed: no manager has given the container its addresses within "
            "%d s; `node ls` on a manager says whether the swarm has a leader and sees this node",
            PATIENCE_MS / 1000);
    end_asking(s, &e);
}

void attachment_cancel(struct standalone *s)
{
    if (is_asking(s))
        end_asking(s, NULL);
}

static void on_released(void *arg, int rv, const struct err *e)
{
    CLEANUP(freep) struct call *c = arg;
    (void)rv, (void)e; /* if it did not hear us it hears of the task's end */
    if (!unit_is_dead(c->unit))
        standalone_step_done(c->unit->standalone, NULL);
    unit_unref(c->unit);
}

void attachment_release(struct standalone *s)
{
    s->released_number = s->o->attachment_number;
    if (s->released_number == 0)
        return;
    forget(s);
    standalone_save(s);
}

void attachment_tell_released(struct standalone *s)
{
    Attachment a = attachment_of(s);
    a.number = s->released_number;
    s->released_number = 0;
    s->busy = true;
    call(s, METHOD__DETACH, &a.base, on_released);
    answer_task(s, 0, NULL);
}

void attachment_on_running(struct standalone *s)
{
    if (!s->task_waits)
        answer_task(s, 0, NULL);
}

/* The addresses may be another's soon. */
static void lose(struct standalone *s)
{
    struct err e;
    answer_task(s, 0, NULL);
    if (s->o->n_addresses > 0)
        log_warn(
            "container %.12s: the swarm keeps no addresses for it any more -> off its networks",
            s->o->id);
    err_set(&e, ERR_UNAVAILABLE, "the swarm has taken the container's addresses back");
    standalone_abort(s, &e);
    if (s->stage == STAGE_STARTING || s->stage == STAGE_RUNNING)
        disconnect_overlay(s->unit);
    forget(s);
    standalone_save(s);
}

/* ---------------------------------------------------------------- the task's verbs */

/* Whose it is; NULL: nobody's any more. */
static struct standalone *claim(struct executor *x, const struct executor_task *t)
{
    const Attachment *a = t->spec->spec->attachment;
    LIST_FOR_EACH(u, &runner_of(x)->units, struct unit, link) {
        struct standalone *s = u->standalone;
        if (s != NULL && a->number != 0 && s->o->attachment_number == a->number &&
            strcmp(u->id, a->container_id) == 0) {
            s->is_claimed = true;
            return s;
        }
    }
    return NULL;
}

static int take_addresses(struct standalone *s, const struct executor_task *t, struct err *e)
{
    NetworkAttachment *wanted[TASK_NETWORKS_MAX];
    struct id ids[TASK_NETWORKS_MAX];
    Standalone *o = s->o;
    size_t n = task_networks(t->spec->spec, ids);
    if (n != t->n_addresses || n != wanted_networks(s, wanted))
        return err_set(e, ERR_CORRUPT, "the leader has given %zu addresses on %zu networks",
                       t->n_addresses, n);
    o->network_ids = xcalloc(n + 1, sizeof(*o->network_ids));
    for (size_t i = 0; i < n; i++)
        o->network_ids[i] = xstrdup(id_text(ids[i]).s);
    o->addresses = xmemdup(t->addresses, n * sizeof(*t->addresses));
    o->n_network_ids = o->n_addresses = n;
    attachment_place(s);
    standalone_save(s);
    return 0;
}

static void x_prepare(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct standalone *s = claim(x, t);
    struct err e = {0};
    if (s != NULL && is_asking(s))
        end_asking(s, take_addresses(s, t, &e) < 0 ? &e : NULL);
    if (s == NULL || s->o->n_addresses == 0)
        err_set(&e, ERR_NOT_FOUND, "its container wants no addresses any more");
    unit_answer_none(runner_of(x), req, e.code, &e);
}

static void x_start(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct standalone *s = claim(x, t);
    if (s == NULL || s->stage == STAGE_RUNNING) {
        unit_answer_none(runner_of(x), req, 0, NULL);
        return;
    }
    s->task_step = req;
    s->task_waits = false;
}

static void x_wait(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct standalone *s = claim(x, t);
    if (s == NULL) {
        unit_answer_none(runner_of(x), req, 0, NULL);
        return;
    }
    s->task_step = req;
    s->task_waits = true;
}

/* Shutdown and remove: neither touches the container's process or its files. */
static void x_end(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct standalone *s = claim(x, t);
    if (s != NULL)
        lose(s);
    unit_answer_none(runner_of(x), req, 0, NULL);
}

static void x_adopt(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    req->found = claim(x, t) != NULL ? FOUND_RUNNING : FOUND_NOTHING;
    unit_answer_none(runner_of(x), req, 0, NULL);
}

static void x_sweep(struct executor *x)
{
    LIST_FOR_EACH(u, &runner_of(x)->units, struct unit, link)
        if (u->standalone != NULL && u->standalone->o->n_addresses > 0 &&
            !u->standalone->is_claimed)
            lose(u->standalone);
}

const struct executor attachment_executor = {.prepare = x_prepare,
                                             .start = x_start,
                                             .wait = x_wait,
                                             .shutdown = x_end,
                                             .remove = x_end,
                                             .adopt = x_adopt,
                                             .sweep = x_sweep};

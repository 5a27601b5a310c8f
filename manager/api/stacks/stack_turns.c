/* stack_turns.c - one pipeline at a time changes a stack. See stack.h.
 *
 *     POST   turns {"OnConflict", "LeaseMs", "Message"}   joins the queue, or puts earlier ones out
 *     POST   turn?id=ID                                   is alive, and moves up if it can
 *     DELETE turn?id=ID&outcome=WORDS                     is done
 *
 * Both POSTs answer {"ID", "State": "yours" | "waiting" | "lost", "Holder": {"Who", "Message"}}.
 *
 * The turn that holds the stack bears the stack's name, which the store gives to one alone; those
 * that wait are STACK@ID, and the oldest is next. One that was not renewed within its lease goes
 * when another wants the stack. Clocks decide only when that is: that two never
 * change the stack at once is ensured by ?turn=ID (request.c), which also renews a turn while its
 * request waits for the image policy. */
#include "common/json.h"
#include "common/mem.h"
#include "manager/api/json/shape.h"
#include "manager/api/stacks/stack.h"
#include "manager/rules/deploys.h"

#define TURN              RESOURCE__KIND__STACK_TURN
#define LEASE_MS_MIN      1000
#define LEASE_MS_MAX      600000
#define TURNS_MAX         1024 /* of all stacks; others cannot keep an admin out by taking them */
#define OUTCOME_BYTES_MAX 32

/* Also of one from the future: the leader before had another time. */
static int64_t silent_ms(const struct request *q, const struct resource *r)
{
    return llabs(loop_wall_ns(q->api->loop) - r->o->updated_at_ns) / 1000000;
}

char *stack_stamp(const struct request *q)
{
    return xasprintf("%020llu-%020lld", (unsigned long long)store_index(q->api->store),
                     (long long)loop_wall_ns(q->api->loop));
}

const char *stack_began(const struct request *q, const json_t *about)
{
    CLEANUP(freep) char *now = stack_stamp(q);
    const char *began = json_str(about, "Began");
    return strlen(began) == strlen(now) && strcmp(began, now) <= 0 ? began : "";
}

static bool began_later(const struct request *q, const struct resource *r, const json_t *than)
{
    CLEANUP(json_decrefp) json_t *about = stack_record_about(r);
    return strcmp(stack_began(q, about), json_str(than, "Began")) > 0;
}

static const struct resource *next_turn(const struct request *q, const struct resource *after)
{
    return stack_next_record(q->api->store, TURN, q->word, after);
}

static const struct resource *find(const struct request *q, struct id id)
{
    const struct resource *r = next_turn(q, NULL);
    while (r != NULL && !id_equal(r->id, id))
        r = next_turn(q, r);
    return r;
}

static struct id own_id(const struct request *q)
{
    return request_param(q, "id") != NULL ? request_id_param(q, "id") : q->id;
}

static void answer(struct request *q)
{
    const struct resource *own = find(q, own_id(q));
    const struct resource *holder = store_resource_named(q->api->store, TURN, q->word);
    const char *state = own == NULL ? "lost" : own == holder ? "yours" : "waiting";
    reply_value(q, 200,
                json_pack("{ss ss so* so*}", "ID", id_text(own_id(q)).s, "State", state, "Holder",
                          holder != NULL ? stack_record_about(holder) : NULL, "History",
                          request_flag(q, "history") ? stack_history(q) : NULL));
}

/* `own` NULL: a new one. */
static bool is_ahead(const struct request *q, const struct resource *r, const struct resource *own)
{
    if (own == NULL || strcmp(r->o->name, q->word) == 0)
        return true;
    return strcmp(own->o->name, q->word) != 0 && r->o->created_at_ns < own->o->created_at_ns;
}

/* Puts the asker's turn, as the holder if nobody is ahead. Takes `about`. */
static Change *line_up(struct request *q, json_t *about, bool supersedes)
{
    const struct resource *own = find(q, own_id(q));
    Change *c = change_new(loop_wall_ns(q->api->loop));
    bool waits = false;
    for (const struct resource *r = next_turn(q, NULL); r != NULL; r = next_turn(q, r)) {
        if (r == own)
            continue;
        if ((supersedes && !began_later(q, r, about)) || !deploy_lock_lives(r, c->at_ns))
            change_remove_resource(c, r->id);
        else
            waits = waits || is_ahead(q, r, own);
    }
    CLEANUP(freep)
    char *name = waits ? xasprintf("%s@%s", q->word, id_text(own_id(q)).s) : xstrdup(q->word);
    if (own != NULL) /* if it is put out meanwhile, this change must not bring it back */
        change_require_exists(c, OBJECT_KIND__OBJECT_RESOURCE, own->id);
    change_put_resource(c, stack_record_new(TURN, own_id(q), name, about));
    return c;
}

static size_t count_turns(const struct request *q)
{
    const struct store *s = q->api->store;
    size_t n = 0;
    for (const struct resource *r = store_next_resource(s, NULL); r != NULL;
         r = store_next_resource(s, r))
        n += r->o->kind == TURN && silent_ms(q, r) <= LEASE_MS_MAX;
    return n;
}

/* What pipelines that died, and other clients, have left behind. One that is merely slow keeps its
 * turn while nobody wants its stack. */
static void sweep(const struct request *q, Change *c)
{
    const struct store *s = q->api->store;
    for (const struct resource *r = store_next_resource(s, NULL); r != NULL;
         r = store_next_resource(s, r))
        if (r->o->kind == TURN && !id_equal(r->id, own_id(q)) && silent_ms(q, r) > LEASE_MS_MAX)
            change_remove_resource(c, r->id);
    stack_revisions_sweep(q, c);
}

void stacks_turn_begin(struct request *q)
{
    if (repeat_is_answered(q, answer))
        return;
    CLEANUP(json_decrefp) json_t *body = stack_body(q, stack_turn_shape);
    struct err e = {0};
    if (body == NULL)
        return;
    const char *how = json_str(body, "OnConflict");
    json_int_t lease_ms = json_integer_value(json_get(body, "LeaseMs"));
    if (strcmp(how, "wait") != 0 && strcmp(how, "supersede") != 0)
        err_set(&e, ERR_INVALID, "OnConflict must be wait or supersede");
    else if (lease_ms < LEASE_MS_MIN || lease_ms > LEASE_MS_MAX)
        err_set(&e, ERR_INVALID, "LeaseMs must be from %d to %d", LEASE_MS_MIN, LEASE_MS_MAX);
    else if (request_param(q, "id") != NULL)
        err_set(&e, ERR_INVALID, "a client cannot choose the id of a new deploy lock");
    else if (q->role != ROLE_ADMIN && count_turns(q) >= TURNS_MAX)
        err_set(&e, ERR_LIMIT, "%d deploys are already running or waiting: try again later",
                TURNS_MAX);
    if (e.code != 0) {
        reply_error(q, &e);
        return;
    }
    json_t *about = stack_signature(q, body);
    json_object_set_new(about, "LeaseMs", json_integer(lease_ms));
    CLEANUP(freep) char *now = stack_stamp(q);
    const char *began = stack_began(q, body);
    json_object_set_new(about, "Began", json_string(began[0] != '\0' ? began : now));
    Change *c = line_up(q, about, strcmp(how, "supersede") == 0);
    sweep(q, c);
    propose_choice(q, c, answer);
}

/* As stack_admit(), for a request about a turn that was begun. */
static bool admit_turn(struct request *q)
{
    struct err e;
    if (!id_is_none(request_id_param(q, "id")))
        return stack_admit(q);
    err_set(&e, ERR_INVALID,
            "id must be the ID that was returned when the deploy lock was requested");
    reply_error(q, &e);
    return false;
}

void stacks_turn_renew(struct request *q)
{
    if (!admit_turn(q))
        return;
    const struct resource *own = find(q, own_id(q));
    if (own == NULL)
        answer(q);
    else
        propose_choice(q, line_up(q, stack_record_about(own), false), answer);
}

static void on_ended(struct request *q)
{
    reply_nothing(q, 204);
}

/* Also of one that is gone: who was superseded says so. */
void stacks_turn_end(struct request *q)
{
    if (repeat_is_answered(q, on_ended))
        return;
    const char *outcome = request_param(q, "outcome");
    struct err e;
    if (!admit_turn(q))
        return;
    if (outcome == NULL || outcome[0] == '\0' || strlen(outcome) > OUTCOME_BYTES_MAX ||
        outcome[strspn(outcome, "abcdefghijklmnopqrstuvwxyz ")] != '\0') {
        err_set(&e, ERR_INVALID, "outcome must be a few lowercase words");
        reply_error(q, &e);
        return;
    }
    Change *c = change_new(loop_wall_ns(q->api->loop));
    stack_revision_end(q->api->store, q->word, own_id(q), outcome, c);
    if (find(q, own_id(q)) != NULL)
        change_remove_resource(c, own_id(q));
    if (!change_is_empty(c)) {
        propose(q, c, on_ended);
        return;
    }
    change_free(c);
    on_ended(q);
}

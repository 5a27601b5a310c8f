/* listing.c - see listing.h. */
#include "manager/api/request/listing.h"

#include <assert.h>

#include "common/mem.h"
#include "manager/api/request/request.h"

#define VISITS_PER_COST 32 /* so many objects are read in the time that one task is rendered */

struct listing {
    struct list link; /* listings.ready; alone while the client is slow */
    struct request *q;
    const struct listing_kind *kind;
    void *wanted;
    struct id *ids;
    size_t n, cap, next;
    bool is_gathered;
    struct json_writer w;
    bool begun;         /* in chunks */
    struct timer stall; /* runs while the client does not read */
};

static void on_turn(struct defer *d);
static void on_drain(struct http_request *http, void *arg);
static void on_abort(struct http_request *http, void *arg);
static void on_stall(struct timer *t);

static const struct http_watch watch = {.on_drain = on_drain, .on_abort = on_abort};

void listings_init(struct listings *l, struct loop *loop)
{
    list_init(&l->ready);
    defer_init(&l->turn, loop, on_turn);
    l->stall_ms = LISTING_STALL_MS;
}

void listings_done(struct listings *l)
{
    assert(list_empty(&l->ready));
    defer_cancel(&l->turn);
}

struct listing *listing_new(struct request *q, const struct listing_kind *kind, void *wanted)
{
    struct listing *l = xcalloc(1, sizeof(*l));
    list_init(&l->link);
    l->q = q;
    l->kind = kind;
    l->wanted = wanted;
    l->is_gathered = kind->gather == NULL && kind->write == NULL;
    timer_init(&l->stall, q->api->loop, on_stall);
    return l;
}

void listing_add(struct listing *l, struct id id)
{
    l->ids = xgrow(l->ids, l->n, &l->cap, sizeof(*l->ids));
    l->ids[l->n++] = id;
}

static void listing_free(struct listing *l)
{
    list_remove(&l->link);
    timer_stop(&l->stall);
    jw_done(&l->w);
    l->kind->free_wanted(l->wanted);
    free(l->ids);
    free(l);
}

static void be_ready(struct listing *l)
{
    struct listings *all = &l->q->api->listings;
    if (list_empty(&l->link))
        list_add_tail(&all->ready, &l->link);
    defer_call(&all->turn);
}

void listing_send(struct listing *l)
{
    http_watch(l->q->http, &watch, l);
    if (l->kind->write == NULL)
        jw_begin(&l->w, '[');
    be_ready(l);
}

static void on_drain(struct http_request *http, void *arg)
{
    struct listing *l = arg;
    (void)http;
    timer_stop(&l->stall);
    be_ready(l);
}

static void drop(struct listing *l)
{
    struct request *q = l->q;
    listing_free(l);
    http_drop(request_release(q));
}

static void on_abort(struct http_request *http, void *arg)
{
    if (http_request_stream(http) ==
        NULL) /* else no further request comes, but the answer is read */
        drop(arg);
}

static void on_stall(struct timer *t)
{
    drop(CONTAINER_OF(t, struct listing, stall));
}

static bool is_rendered(const struct listing *l)
{
    return l->is_gathered && l->next == l->n;
}

/* Renders for at most `cost`; returns what is left of it. */
static unsigned render(struct listing *l, unsigned cost)
{
    const struct store *s = l->q->api->store;
    while (!is_rendered(l) && cost > 0) {
        uint64_t visits = store_visits(s);
        if (l->kind->write != NULL) {
            l->is_gathered = !l->kind->write(l->q, l->wanted, &l->w);
        } else if (l->next < l->n) {
            l->kind->add(l->q, l->wanted, l->ids[l->next++], &l->w);
        } else {
            l->n = l->next = 0;
            l->is_gathered = !l->kind->gather(l, l->wanted);
        }
        uint64_t spent = l->kind->cost + ((store_visits(s) - visits) / VISITS_PER_COST);
        cost = cost > spent ? cost - (unsigned)spent : 0;
    }
    return cost;
}

/* All is rendered. */
static void finish(struct listing *l)
{
    struct request *q = l->q;
    if (l->kind->write == NULL)
        jw_end(&l->w, ']');
    if (!l->begun) {
        reply_json(q, 200, &l->w);
        listing_free(l);
        return;
    }
    buf_add(&l->w.out, "\n", 1);
    (void)http_reply_chunk(q->http, l->w.out.data, l->w.out.len);
    listing_free(l);
    http_reply_end(request_release(q));
}

/* What is rendered so far goes out; false: the client must read first. */
static bool flush(struct listing *l)
{
    if (!l->begun)
        (void)http_reply_begin(l->q->http, 200, "application/json");
    l->begun = true;
    bool more = http_reply_chunk(l->q->http, l->w.out.data, l->w.out.len);
    l->w.out.len = 0; /* its memory is used again */
    return more;
}

static void on_turn(struct defer *d)
{
    struct listings *all = CONTAINER_OF(d, struct listings, turn);
    unsigned cost = LISTING_TURN_COST;
    while (cost > 0 && !list_empty(&all->ready)) {
        struct listing *l = LIST_FIRST(&all->ready, struct listing, link);
        list_remove(&l->link);
        cost = render(l, cost);
        if (is_rendered(l)) {
            finish(l);
            cost = cost > 0 ? cost - 1 : 0; /* an empty one costs too */
        } else if (flush(l)) {
            list_add_tail(&all->ready, &l->link);
        } else {
            timer_start(&l->stall, all->stall_ms);
        }
    }
    if (!list_empty(&all->ready))
        defer_call(&all->turn);
}

/* share.c - see share.h. */
#include "agent/swarmd/network/overlay/table/share.h"

#include <stdbool.h>

#include "agent/swarmd/network/overlay/table/rows.h"

static void push_all(struct numbers *to, const struct numbers *from)
{
    for (size_t i = 0; i < from->n; i++)
        numbers_push(to, from->v[i]);
}

static bool is_even(size_t turns, unsigned percent, size_t n_sharers, size_t n_others)
{
    size_t theirs = turns * percent / 100;
    return turns * percent % 100 == 0 && theirs % n_sharers == 0 &&
           (turns - theirs) % n_others == 0;
}

static size_t count_turns(unsigned percent, size_t n_sharers, size_t n_others)
{
    size_t turns = n_sharers + n_others;
    while (turns < SHARE_TURNS_MAX && !is_even(turns, percent, n_sharers, n_others))
        turns++;
    return turns < SHARE_TURNS_MAX ? turns : (turns + 99) / 100 * 100;
}

void share_turns(const struct numbers *sharers, unsigned percent, const struct numbers *others,
                 struct numbers *turns)
{
    if (sharers->n == 0 || (percent == 0 && others->n > 0)) {
        push_all(turns, others);
        return;
    }
    if (others->n == 0 || percent >= 100) {
        push_all(turns, sharers);
        return;
    }
    size_t n = count_turns(percent, sharers->n, others->n);
    for (size_t i = 0, theirs = 0; i < n; i++) {
        if ((i + 1) * percent / 100 > theirs)
            numbers_push(turns, sharers->v[theirs++ % sharers->n]);
        else
            numbers_push(turns, others->v[(i - theirs) % others->n]);
    }
}

static bool takes_clients(const struct row_task *t, int family)
{
    return t->serving && rows_verdict(t) == ROW_WORKS &&
           (ip_is_none(t->host) || t->host.family == family);
}

void share_service_turns(const struct row_service *s, int family, struct numbers *turns)
{
    struct numbers sharers = {0}, others = {0};
    LIST_FOR_EACH(t, &s->tasks, struct row_task, link)
        if (takes_clients(t, family))
            numbers_push(rows_is_sharer(t) ? &sharers : &others, t->address);
    share_turns(&sharers, s->row->share_percent, &others, turns);
    numbers_done(&sharers);
    numbers_done(&others);
}

/* The best bid for a bucket so far. */
struct bid {
    uint64_t score;
    uint32_t address; /* 0: nobody has bid */
};

/* Two tasks of one slot bid the same, and the lower address wins. */
static void bid_for_buckets(const struct row_task *t, struct bid *bids)
{
    uint64_t slot = t->slot != 0 ? t->slot : hash_bytes(t->node_id.b, ID_BYTES, 0);
    uint64_t seed = hash_bytes(&slot, sizeof(slot), 0);
    for (uint64_t i = 0; i < SHARE_BUCKETS; i++) {
        uint64_t score = hash_bytes(&i, sizeof(i), seed);
        if (bids[i].address == 0 || score > bids[i].score ||
            (score == bids[i].score && t->address < bids[i].address))
            bids[i] = (struct bid){score, t->address};
    }
}

void share_service_buckets(const struct row_service *s, int family, struct numbers *buckets)
{
    struct bid sharers[SHARE_BUCKETS] = {0}, others[SHARE_BUCKETS] = {0};
    LIST_FOR_EACH(t, &s->tasks, struct row_task, link)
        if (takes_clients(t, family))
            bid_for_buckets(t, rows_is_sharer(t) ? sharers : others);
    for (size_t i = 0; i < SHARE_BUCKETS; i++) {
        bool is_shared = i * 100 < (size_t)s->row->share_percent * SHARE_BUCKETS;
        uint32_t task = (is_shared && sharers[i].address != 0) || others[i].address == 0
                            ? sharers[i].address
                            : others[i].address;
        if (task != 0)
            numbers_push(buckets, task);
    }
}

size_t share_bucket_of(uint32_t address)
{
    return (size_t)(hash_bytes(&address, sizeof(address), 0) % SHARE_BUCKETS);
}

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

void share_service_turns(const struct row_service *s, int family, struct numbers *turns)
{
    struct numbers sharers = {0}, others = {0};
    LIST_FOR_EACH(t, &s->tasks, struct row_task, link)
        if (t->serving && (ip_is_none(t->host) || t->host.family == family))
            numbers_push(rows_is_sharer(t) ? &sharers : &others, t->address);
    share_turns(&sharers, s->row->share_percent, &others, turns);
    numbers_done(&sharers);
    numbers_done(&others);
}

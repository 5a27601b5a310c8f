/* writer.c - see writer.h. */
#include "manager/health/writer.h"

#include <assert.h>

#include "common/mem.h"
#include "common/time_units.h"
#include "manager/health/entry.h"

#define BUCKETS_CHANGED_MAX 12
#define FOLD_DISTANCE       64 /* entries that are searched for the one that is repeated */

void writer_init(struct writer *w, const struct store *s)
{
    *w = (struct writer){.store = s, .head = timeline_head(s)};
}

void writer_done(struct writer *w)
{
    message_freep(&w->head);
    for (size_t i = 0; i < TIMELINE_BUCKETS; i++)
        message_freep(&w->buckets[i]);
}

static TimelineBucket *bucket_of(struct writer *w, uint64_t number)
{
    unsigned i = timeline_bucket_of(number);
    if (w->buckets[i] == NULL)
        w->buckets[i] = timeline_bucket(w->store, i);
    return w->buckets[i];
}

static void mark_changed(struct writer *w, uint64_t number)
{
    w->n_changed += !w->is_changed[timeline_bucket_of(number)];
    w->is_changed[timeline_bucket_of(number)] = true;
}

static TimelineEntry *recent_entry(struct writer *w, uint64_t number)
{
    const TimelineBucket *b = bucket_of(w, number);
    for (size_t i = b->n_entries; i-- > 0 && b->entries[i]->number >= number;)
        if (b->entries[i]->number == number)
            return b->entries[i];
    return NULL;
}

/* A crash after a deploy is one of another spec, and has other last lines. */
static TimelineEntry *find_repeated(struct writer *w, const TimelineEntry *e)
{
    if (!entry_repeats(e, e))
        return NULL;
    for (uint64_t i = 0; i < FOLD_DISTANCE && i < w->head->last_number; i++) {
        TimelineEntry *earlier = recent_entry(w, w->head->last_number - i);
        if (earlier == NULL || earlier->phase != TIMELINE_ENTRY__PHASE__EVENT)
            continue;
        if (entry_repeats(e, earlier))
            return earlier;
        if (earlier->task_id.len == 0 && !entry_is_act(earlier) && e->service_id.len > 0 &&
            id_equal(field_id(earlier->service_id), field_id(e->service_id)))
            break;
    }
    return NULL;
}

bool writer_would_fold(struct writer *w, const TimelineEntry *e)
{
    return find_repeated(w, e) != NULL;
}

static TimelineEntry *append(TimelineEntry ***v, size_t *n, const TimelineEntry *e)
{
    *v = xreallocarray(*v, *n + 1, sizeof(TimelineEntry *));
    (*v)[*n] = message_copy(&e->base);
    return (*v)[(*n)++];
}

static void remove_at(TimelineEntry **v, size_t *n, size_t i)
{
    message_freep(&v[i]);
    memmove(v + i, v + i + 1, (--*n - i) * sizeof(TimelineEntry *));
}

static void close_incident(TimelineHead *head, TimelineEntry *end)
{
    for (size_t i = 0; i < head->n_open; i++) {
        if (strcmp(head->open[i]->kind, end->kind) != 0 ||
            strcmp(head->open[i]->key, end->key) != 0)
            continue;
        end->incident = head->open[i]->number;
        remove_at(head->open, &head->n_open, i);
        return;
    }
}

void writer_add(struct writer *w, const TimelineEntry *e)
{
    TimelineEntry *earlier = find_repeated(w, e);
    if (earlier != NULL) {
        entry_fold(e, earlier);
        mark_changed(w, earlier->number);
        return;
    }
    uint64_t number = ++w->head->last_number;
    TimelineBucket *b = bucket_of(w, number);
    TimelineEntry *added = append(&b->entries, &b->n_entries, e);
    added->number = number;
    mark_changed(w, number);
    if (e->phase == TIMELINE_ENTRY__PHASE__BEGIN)
        (void)append(&w->head->open, &w->head->n_open, added);
    if (e->phase == TIMELINE_ENTRY__PHASE__END)
        close_incident(w->head, added);
}

bool writer_is_full(const struct writer *w)
{
    return w->n_changed >= BUCKETS_CHANGED_MAX;
}

/* How much `other` adds to the noise of `e`. */
static size_t weight(const TimelineEntry *e, const TimelineEntry *other, size_t other_bytes)
{
    if (strcmp(e->kind, other->kind) != 0)
        return 0;
    return strcmp(e->subject, other->subject) == 0 ? 2 * other_bytes : other_bytes;
}

static void drop_expired(TimelineHead *head, TimelineBucket *b, int64_t now_ns)
{
    while (b->n_entries > TIMELINE_RUN &&
           now_ns - b->entries[0]->last_at_ns > TIMELINE_KEPT_DAYS * DAY_NS) {
        if (b->entries[0]->last_at_ns > head->began_at_ns)
            head->began_at_ns = b->entries[0]->last_at_ns;
        remove_at(b->entries, &b->n_entries, 0);
    }
}

/* The newest TIMELINE_RUN entries stay, and always fit: a reader's cursor may not have passed them.
 */
static void drop_noise(TimelineHead *head, TimelineBucket *b)
{
    CLEANUP(freep) size_t *noise = xcalloc(b->n_entries, sizeof(*noise));
    for (size_t k = 0; k < b->n_entries; k++) {
        size_t bytes = timeline_entry__get_packed_size(b->entries[k]);
        for (size_t i = 0; i < b->n_entries; i++)
            noise[i] += weight(b->entries[i], b->entries[k], bytes);
    }
    while (b->n_entries > TIMELINE_RUN &&
           timeline_bucket__get_packed_size(b) > TIMELINE_BUCKET_BYTES) {
        size_t worst = 0;
        for (size_t i = 1; i < b->n_entries - TIMELINE_RUN; i++)
            worst = noise[i] > noise[worst] ? i : worst;
        const TimelineEntry *dropped = b->entries[worst];
        size_t bytes = timeline_entry__get_packed_size(dropped);
        for (size_t i = 0; i < b->n_entries; i++)
            noise[i] -= weight(b->entries[i], dropped, bytes);
        if (dropped->last_at_ns > head->dropped_until_ns)
            head->dropped_until_ns = dropped->last_at_ns;
        remove_at(b->entries, &b->n_entries, worst);
        memmove(noise + worst, noise + worst + 1, (b->n_entries - worst) * sizeof(*noise));
    }
}

void writer_finish(struct writer *w, uint64_t seen_index, Change *c)
{
    TimelineHead *head = w->head;
    assert(head->format <= TIMELINE_FORMAT);
    if (head->format == 0 || head->began_at_ns > c->at_ns) /* or the clock was set back */
        head->began_at_ns = c->at_ns;
    head->format = TIMELINE_FORMAT;
    head->seen_index = seen_index;
    for (unsigned i = 0; i < TIMELINE_BUCKETS; i++) {
        TimelineBucket *b = w->buckets[i];
        if (!w->is_changed[i])
            continue;
        if (timeline_bucket__get_packed_size(b) > TIMELINE_BUCKET_BYTES)
            drop_expired(head, b, c->at_ns);
        if (timeline_bucket__get_packed_size(b) > TIMELINE_BUCKET_BYTES)
            drop_noise(head, b);
        change_put_resource(c, timeline_bucket_resource(i, b));
    }
    change_put_resource(c, timeline_head_resource(head));
}

/* event_memory.h - what nodes and services were before a change, so that their events can say
 * "availability.old" beside "availability.new".
 *
 * The store tells what changed, not from what. Of each node, service and object of a stack a few
 * bytes are kept; they follow the store's events. */
#ifndef MANAGER_API_EVENT_MEMORY_H
#define MANAGER_API_EVENT_MEMORY_H

#include "common/map.h"
#include "manager/api/json/json_write.h"
#include "manager/store/store.h"

struct event_memory {
    struct map by_id; /* struct remembered */
};

void event_memory_init(struct event_memory *m);
void event_memory_done(struct event_memory *m);

/* All is different: learns what there is now. */
void event_memory_reset(struct event_memory *m, const struct store *s);

/* The stack of an object, also of one that has just been removed; "": none. Borrowed. */
const char *event_memory_stack(const struct event_memory *m, const struct store *s, struct id id);

/* Writes the attributes of `e` into the open object, `name` first, as Docker calls them. */
void event_memory_attributes(const struct event_memory *m, struct json_writer *w,
                             const struct store *s, const struct store_event *e);

/* Writes "WHAT.new" and "WHAT.old", if they differ. `old` NULL: not known; "": there was none. */
void event_memory_add_change(struct json_writer *w, const char *what, const char *old,
                             const char *new);

/* Takes `e` in, after its attributes were written. */
void event_memory_note(struct event_memory *m, const struct store *s, const struct store_event *e);

#endif

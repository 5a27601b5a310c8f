/* events.h - gathers what an entry changed, and tells the watchers. */
#ifndef MANAGER_STORE_EVENTS_H
#define MANAGER_STORE_EVENTS_H

#include "manager/store/objects/text.h"
#include "manager/store/store.h"

struct watching;

struct watching *watching_new(void);
void watching_free(struct watching *w); /* nobody watches any more */

/* Adds an event, told by watching_commit(). `e->name` is copied. Costs nothing while nobody
 * watches. */
void watching_note(struct watching *w, struct text_pool *texts, const struct store_event *e);
/* The same for an address that is nobody's any more. 0 is none. */
void watching_note_freed(struct watching *w, struct id network, uint32_t number);
/* The same for a service whose withdrawn addresses have changed. */
void watching_note_withdrawn(struct watching *w, struct id service);
/* Tells all watchers what was gathered, then that `index` is applied. */
void watching_commit(struct watching *w, struct text_pool *texts, uint64_t index);
void watching_reset(struct watching *w);

void watching_add(struct watching *w, struct store_watcher *watcher);
void watching_remove(struct watching *w, struct store_watcher *watcher);

#endif

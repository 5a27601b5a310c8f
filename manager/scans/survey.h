/* survey.h - one order to all managers, and what each then has for scanning. */
#ifndef MANAGER_SCANS_SURVEY_H
#define MANAGER_SCANS_SURVEY_H

#include "manager/scans/orders.h"

struct survey {
    uint64_t began_ms;
    struct scan_manager *managers;
    size_t n_managers;
    size_t pending; /* answers */
    void (*done)(void *arg);
    void *arg;
};

/* `done` comes once, from the loop. Free it after that, or after scan_orders_done(). */
struct survey *survey_start(struct scan_orders *orders, const struct store *store,
                            const ScanOrder *order, void (*done)(void *arg), void *arg);
void survey_free(struct survey *s);

/* The manager that has both programs and the newest advisories; NULL, and why, if none has them. */
const struct scan_manager *survey_scanner(const struct survey *s, const struct store *store,
                                          struct err *e);
/* Takes a manager out of the choice. */
void survey_drop(struct survey *s, struct id node, const char *why);

/* Would `scanner`, which may be NULL, match the record against newer advisories? */
bool survey_outdates(const struct scan_manager *scanner, const ScanRecord *record);

const char *survey_hostname(const struct store *store, struct id node);

#endif

/* conditions.h - what counts as an incident. To add a condition, add a function and a row to the
 * table in conditions.c; incidents.c does the rest.
 *
 * A function looks at one service, one node or the swarm, and says one of three things:
 *
 *     check_fails()     the condition holds: its incident begins, or goes on
 *     check_unknown()   it cannot tell, as before a node has reported: an open incident stays open
 *     nothing           all is well: an open incident ends
 *
 * A service or node is checked after it has changed, and regularly while it has an incident. The
 * swarm is checked every few seconds. */
#ifndef MANAGER_TIMELINE_CONDITIONS_H
#define MANAGER_TIMELINE_CONDITIONS_H

#include <jansson.h>

#include "manager/store/rules/service_health.h"
#include "manager/store/timeline/timeline.h"
#include "manager/timeline/tracker.h"

enum condition_object { OF_SWARM, OF_NODE, OF_SERVICE };

struct check {
    const struct store *store;
    int64_t now_ns;
    int64_t since_ns;     /* what happened to the object until then has been checked */
    bool has_incident;    /* of this kind, for any object */
    bool may_have_losses; /* a volume's record has changed since the swarm's last check */
    const struct tracker_ops *ops;
    void *arg;

    const struct service *service; /* these two: OF_SERVICE */
    struct service_health health;
    const struct node *node; /* these three: OF_NODE */
    const json_t *host;    /* its row of manager/leader/host_checks.h; NULL: it has not answered */
    const json_t *backups; /* its row of GET /swarm.v1/backups; likewise */

    /* The result. */
    const struct condition *condition;
    struct timeline_entries failures;
    bool is_unknown;
};

struct condition {
    const char *kind;
    enum condition_object object;
    unsigned begin_s, end_s; /* how long it must hold, and not hold, before that is recorded */
    unsigned flags;
    void (*check)(struct check *c);
};

enum {
    ASKS_HOSTS = 1 << 0, /* while it holds, the hosts are checked more often */
    FOR_ADMINS = 1 << 1, /* its message tells what other roles may not read */
    /* A failure with a key is the worse grade of the one without. An object's first incident lasts
     * through both, and a second one begins only if the first was recorded as the milder. */
    ESCALATES = 1 << 2,
};

extern const struct condition conditions[];
extern const size_t n_conditions;

/* All are optional. */
struct failure {
    bool is_warning;
    const char *key;             /* tells several incidents of one object apart */
    const char *subject, *stack; /* if they are not the object's */
    const char *command;         /* what to run next */
    int64_t since_ns;            /* if it is known to have begun before now */
};

/* The message follows the subject: "is down". */
__attribute__((format(printf, 3, 4))) void check_fails(struct check *c, struct failure f,
                                                       const char *format, ...);
void check_unknown(struct check *c);

#endif

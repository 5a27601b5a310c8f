/* rerun.h - a command that is run again with the same --request-id changes nothing again
 * (docs/ci.md).
 *
 * Its request would not be the same, for it is built from what the first has left: another version,
 * another count of --force. So it goes under a *name*, which follows from the id and from what was
 * asked for, and the managers are asked first whether a request of that name was done. */
#ifndef CLI_RERUN_H
#define CLI_RERUN_H

#include <jansson.h>

#include "common/err.h"

struct app;
struct opts;
struct request;

#define RERUN_FLAG                                                                                 \
    {                                                                                              \
        "request-id", 0, FLAG_TEXT, "string",                                                      \
            "Idempotency key: a rerun with the same ID only waits and reports (default "           \
            "$SWARM_REQUEST_ID)",                                                                  \
            NULL                                                                                   \
    }

/* Begins as {0}, which is a command without an id. */
struct rerun {
    char *name;
    char *id;        /* of the request, and of what it makes */
    int64_t version; /* that it gave to what it changed; 0: it was not done before */
};

void rerun_done(struct rerun *r);

/* Names a change and asks about it, unless the command has no id. Takes `what` (or NULL), which
 * with `verb` tells it from all others under the id. ERR_UNIMPLEMENTED: the daemon knows no names.
 */
int rerun_ask(struct app *a, const struct opts *o, const char *verb, json_t *what,
              struct rerun *ret, struct err *e);

/* Arguments and flags, but for those of waiting and printing; a new value. */
json_t *rerun_command_line(const struct opts *o);

/* Sends `request` under the name, unless it was done; says so if it was. Then *ret, which is the
 * caller's, has an "ID" and nothing else. */
int rerun_send(struct app *a, struct rerun *r, struct request *request, json_t **ret,
               struct err *e);

/* Notes what the answer to a named request says: somebody may have been quicker. */
void rerun_note(struct rerun *r, const json_t *answer);

/* Says on stderr, once, that nothing is changed again. */
void rerun_tell(struct app *a);

#endif

/* transfer.h - one document or blob on its way into a file: attempts, resumption, refusals.
 *
 *     transfer_begin -> curl runs it -> transfer_end -> DONE
 *          ^                               |-> AGAIN at `not_before_ms`, resumed by Range
 *          |                               |-> CHALLENGED (401): get credentials, begin again
 *          +-------------------------------+-> FAILED */
#ifndef AGENT_SWARM_IMAGE_TRANSFER_H
#define AGENT_SWARM_IMAGE_TRANSFER_H

#include "agent/swarm-image/registry/challenge.h"
#include "agent/swarm-image/registry/fetcher.h"
#include "agent/swarm-image/registry/http.h"

struct transfer {
    bool used;
    struct fetch_request request;
    int file;
    const struct endpoint *endpoint; /* asked last */
    CURL *curl;                      /* NULL between attempts */
    struct curl_slist *headers;
    int64_t have;          /* bytes in the file */
    int64_t have_max;      /* the most there ever were, for registries that begin anew each time */
    int64_t have_at_begin; /* of this attempt: what was asked to be left out */
    unsigned attempts;     /* in a row without a new byte */
    unsigned challenges;
    int64_t not_before_ms;
    bool restarted, too_large, bad_range, io_failed;
    /* of the answer */
    bool body_begun;
    struct challenge challenge;
    int64_t range_start;
    char media_type[128];
    char digest[DIGEST_TEXT_BYTES];
    struct buf refusal;
    char curl_error[CURL_ERROR_SIZE];
    /* called for each piece written, and when the file is emptied */
    void (*on_bytes)(struct transfer *t, bool restarted);
    void *arg;
};

enum transfer_outcome { TRANSFER_DONE, TRANSFER_AGAIN, TRANSFER_CHALLENGED, TRANSFER_FAILED };

/* Makes t->curl, ready to be run. */
void transfer_begin(struct transfer *t, const struct job *job, const struct endpoint *ep,
                    const struct http_auth *auth);

/* Judges a finished attempt and frees t->curl. On TRANSFER_AGAIN t->not_before_ms is `now_ms` plus
 * the back-off. On TRANSFER_FAILED `e` says why. *ret_no_contact: it failed so early that another
 * protocol or endpoint is worth a try. */
enum transfer_outcome transfer_end(struct transfer *t, CURLcode code, const struct job *job,
                                   int64_t now_ms, bool *ret_no_contact, struct err *e);
/* Forgets what came so far: the next attempt asks somebody else, from the beginning. */
void transfer_restart(struct transfer *t);
void transfer_done(struct transfer *t);

#endif

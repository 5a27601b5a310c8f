/* transfer.h - one document or blob on its way into a file: requests, resumption, refusals.
 *
 *     transfer_aim -> transfer_begin -> curl runs it -> transfer_end -> DONE
 *          ^               ^                               |-> REDIRECTED
 *          |               +-------------------------------+
 *          |                                               |-> CHALLENGED (401): get credentials
 *          +-----------------------------------------------+-> FAILED: perhaps later, or elsewhere
 */
#ifndef AGENT_SWARM_IMAGE_TRANSFER_H
#define AGENT_SWARM_IMAGE_TRANSFER_H

#include "agent/swarm-image/registry/auth.h"
#include "agent/swarm-image/registry/fetcher.h"

#define TRANSFER_QUERY_BYTES 4096

struct transfer {
    bool used;
    struct fetch_request request;
    int file;
    int64_t size;     /* bytes that are expected of a blob, and the most of a document */
    int64_t have;     /* bytes in the file */
    int64_t have_max; /* the most there ever were, for registries that begin anew each time */
    const struct endpoint *filled_by; /* where they came from, and can be resumed; or NULL */
    bool was_resumed;
    struct retry retry;
    int64_t not_before_ms;
    /* of the attempt */
    size_t endpoint;
    enum retry_class mirrors_retry; /* the most patient one among the mirrors' failures */
    unsigned challenges;
    /* of the request */
    struct http_call call;
    struct curl_slist *headers;
    bool is_head, had_credentials;
    int64_t offset; /* of its Range */
    /* of the answer */
    bool body_begun, has_advanced, too_large, bad_range;
    int io_errno;
    struct challenge challenge;
    int64_t range_start, range_total;
    char next_page[TRANSFER_QUERY_BYTES]; /* the query of a Link header; "": it is the last */
    char media_type[128];
    char digest[DIGEST_TEXT_BYTES];
    struct buf refusal;
    /* called for each piece written, and when it starts over */
    void (*on_bytes)(struct transfer *t, bool restarted);
    void *arg;
};

enum transfer_outcome { TRANSFER_DONE, TRANSFER_REDIRECTED, TRANSFER_CHALLENGED, TRANSFER_FAILED };

/* The next request goes to the endpoint of `auth`. `page` is the query for a list of tags. */
void transfer_aim(struct transfer *t, const struct auth *auth, const char *page);
/* Makes t->call.curl, ready to be run. */
void transfer_begin(struct transfer *t, const struct auth *auth);
/* Judges a finished request. If it is CHALLENGED or FAILED, `e` and t->call.failure say why. */
enum transfer_outcome transfer_end(struct transfer *t, CURLcode code, struct err *e);
void transfer_done(struct transfer *t);

#endif

/* bare_request.h - an HTTP request without a connection, for code that only sets reply headers.
 *
 * It has a file of its own because the HTTP server and the manager's API each define a `struct
 * request`. */
#ifndef TESTS_LIB_BARE_REQUEST_H
#define TESTS_LIB_BARE_REQUEST_H

#include "common/http/http_server.h"

struct http_request *bare_request_new(void);
void bare_request_free(struct http_request *r); /* NULL is fine */

/* What http_reply_header() has set, borrowed; "" if it has not. */
const char *bare_request_reply_header(struct http_request *r, const char *name);

#endif

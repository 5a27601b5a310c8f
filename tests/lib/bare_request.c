/* bare_request.c - see bare_request.h. */
#include "tests/lib/bare_request.h"

#include "common/http/http_internal.h"
#include "common/mem.h"

struct http_request *bare_request_new(void)
{
    struct request *q = xcalloc(1, sizeof(*q));
    return &q->pub;
}

void bare_request_free(struct http_request *r)
{
    if (r == NULL)
        return;
    http_fields_done(&REQUEST_OF(r)->reply_headers);
    free(REQUEST_OF(r));
}

const char *bare_request_reply_header(struct http_request *r, const char *name)
{
    const char *value = http_header_get(&REQUEST_OF(r)->reply_headers, name);
    return value != NULL ? value : "";
}

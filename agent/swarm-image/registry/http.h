/* http.h - one HTTP request over libcurl, with the same manners every time: limits on redirects,
 * connect time, stalls and header size; certificates of the endpoint; no cookies, no compression,
 * no credentials carried to another host. */
#ifndef AGENT_SWARM_IMAGE_HTTP_H
#define AGENT_SWARM_IMAGE_HTTP_H

#include <curl/curl.h>
#include <stdbool.h>

#include "agent/swarm-image/registry/endpoint.h"

/* A new easy handle for `url` at `ep`; never NULL. `ep`'s certificates are borrowed. */
CURL *http_new(const struct endpoint *ep, const char *url, uint64_t stall_ms);

struct http_auth {
    const char *token;               /* bearer; NULL if none */
    const char *username, *password; /* basic; NULL if not asked for */
};
void http_set_auth(CURL *c, const struct http_auth *auth);

/* Is `url` of `ep`: the same scheme, host and port? A registry may send us elsewhere, by a redirect
 * or with a place to upload to. Nobody there is shown credentials, nor heeded who asks for some. */
bool http_is_at(const struct endpoint *ep, const char *url);
/* Was it `ep` that gave the answer to this request, at the end of all redirects? */
bool http_is_from(CURL *c, const struct endpoint *ep);

/* Copies a header's value if the line, as curl hands it over, is that header. */
bool http_header_is(const char *line, size_t n, const char *name, char *out, size_t size);

/* True for failures of the network that may pass: worth another attempt. */
bool http_may_pass(CURLcode code);
/* True if the other side does not speak this protocol (TLS) or is not there at all. */
bool http_no_contact(CURLcode code);

#endif

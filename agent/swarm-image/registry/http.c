/* http.c - see http.h. */
#include "agent/swarm-image/registry/http.h"

#include <string.h>
#include <strings.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/tls/ca_bundle.h"

#define CONNECT_MS_MAX 15000
#define REDIRECTS_MAX  5

static void set_certificates(CURL *c, const struct endpoint *ep)
{
    const struct {
        CURLoption option;
        const struct buf *pem;
    } blobs[] = {
        {CURLOPT_CAINFO_BLOB, &ep->authorities}, /* CURLOPT_CAPATH, the system's, stays in force */
        {CURLOPT_SSLCERT_BLOB, &ep->certificate},
        {CURLOPT_SSLKEY_BLOB, &ep->key},
    };
    curl_easy_setopt(c, CURLOPT_CAINFO, ca_bundle_path()); /* a blob replaces it */
    for (size_t i = 0; i < sizeof(blobs) / sizeof(blobs[0]); i++) {
        struct curl_blob b = {
            .data = blobs[i].pem->data, .len = blobs[i].pem->len, .flags = CURL_BLOB_NOCOPY};
        if (b.len > 0)
            curl_easy_setopt(c, blobs[i].option, &b);
    }
}

CURL *http_new(const struct endpoint *ep, const char *url, uint64_t stall_ms)
{
    CURL *c = curl_easy_init();
    if (c == NULL)
        fail_stop("curl_easy_init failed");
    const char *protocols = ep->insecure ? "http,https" : "https";
    long connect_ms = stall_ms < CONNECT_MS_MAX ? (long)stall_ms : CONNECT_MS_MAX;
    curl_easy_setopt(c, CURLOPT_URL, url);
    curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, protocols);
    curl_easy_setopt(c, CURLOPT_REDIR_PROTOCOLS_STR, protocols);
    curl_easy_setopt(c, CURLOPT_FOLLOWLOCATION, 1L);
    curl_easy_setopt(c, CURLOPT_MAXREDIRS, (long)REDIRECTS_MAX);
    curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(c, CURLOPT_USERAGENT, "swarm/" SWARM_VERSION);
    curl_easy_setopt(c, CURLOPT_CONNECTTIMEOUT_MS, connect_ms);
    curl_easy_setopt(c, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(c, CURLOPT_LOW_SPEED_TIME, (long)((stall_ms + 999) / 1000));
    curl_easy_setopt(c, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    curl_easy_setopt(c, CURLOPT_SSL_VERIFYPEER, ep->verify ? 1L : 0L);
    curl_easy_setopt(c, CURLOPT_SSL_VERIFYHOST, ep->verify ? 2L : 0L);
    curl_easy_setopt(c, CURLOPT_BUFFERSIZE, 256L * 1024);
    const char *host = strstr(ep->base, "://");
    if (host != NULL && endpoint_is_loopback(host + 3))
        curl_easy_setopt(c, CURLOPT_NOPROXY, "*"); /* a proxy's loopback is another one */
    set_certificates(c, ep);
    return c;
}

void http_set_auth(CURL *c, const struct http_auth *auth)
{
    if (auth->token != NULL) {
        curl_easy_setopt(c, CURLOPT_HTTPAUTH, (long)CURLAUTH_BEARER);
        curl_easy_setopt(c, CURLOPT_XOAUTH2_BEARER, auth->token);
    } else if (auth->username != NULL) {
        curl_easy_setopt(c, CURLOPT_HTTPAUTH, (long)CURLAUTH_BASIC);
        curl_easy_setopt(c, CURLOPT_USERNAME, auth->username);
        curl_easy_setopt(c, CURLOPT_PASSWORD, auth->password != NULL ? auth->password : "");
    }
}

/* "https://host:443", the port always said; NULL if it is no such URL. The caller's. */
static char *origin_of(const char *url)
{
    char *scheme = NULL, *host = NULL, *port = NULL, *origin = NULL;
    CURLU *u = curl_url();
    if (u != NULL && curl_url_set(u, CURLUPART_URL, url, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK)
        origin = xasprintf("%s://%s:%s", scheme, host, port);
    curl_free(scheme);
    curl_free(host);
    curl_free(port);
    curl_url_cleanup(u);
    return origin;
}

bool http_is_at(const struct endpoint *ep, const char *url)
{
    CLEANUP(freep) char *ours = origin_of(ep->base);
    CLEANUP(freep) char *other = origin_of(url);
    return ours != NULL && other != NULL && strcasecmp(ours, other) == 0;
}

bool http_is_from(CURL *c, const struct endpoint *ep)
{
    char *url = NULL;
    return curl_easy_getinfo(c, CURLINFO_EFFECTIVE_URL, &url) == CURLE_OK && url != NULL &&
           http_is_at(ep, url);
}

bool http_header_is(const char *line, size_t n, const char *name, char *out, size_t size)
{
    size_t len = strlen(name);
    if (n <= len || strncasecmp(line, name, len) != 0 || line[len] != ':')
        return false;
    line += len + 1;
    n -= len + 1;
    while (n > 0 && (*line == ' ' || *line == '\t'))
        line++, n--;
    while (n > 0 && (line[n - 1] == '\r' || line[n - 1] == '\n' || line[n - 1] == ' '))
        n--;
    if (n >= size)
        n = 0; /* nothing sensible is that long */
    memcpy(out, line, n);
    out[n] = '\0';
    return true;
}

bool http_may_pass(CURLcode code)
{
    switch (code) {
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_CONNECT:
    case CURLE_PARTIAL_FILE:
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_GOT_NOTHING:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_HTTP2:
    case CURLE_HTTP2_STREAM:
        return true;
    default:
        return false;
    }
}

bool http_no_contact(CURLcode code)
{
    return code == CURLE_SSL_CONNECT_ERROR || code == CURLE_COULDNT_CONNECT ||
           code == CURLE_RECV_ERROR || code == CURLE_GOT_NOTHING;
}

/* token.c - see token.h. */
#include "agent/swarm-image/registry/token.h"

#include <string.h>

#include "agent/swarm-image/registry/http.h"
#include "common/json.h"
#include "common/mem.h"

#define ANSWER_BYTES_MAX (256u * 1024)

static size_t on_body(char *p, size_t size, size_t n, void *arg)
{
    struct buf *b = arg;
    if (b->len + size * n > ANSWER_BYTES_MAX)
        return 0;
    buf_add(b, p, size * n);
    return size * n;
}

static void add_parameter(struct buf *to, CURL *c, const char *name, const char *value)
{
    char *escaped = curl_easy_escape(c, value, 0);
    if (escaped != NULL)
        buf_addf(to, "%s%s=%s", to->len > 0 ? "&" : "", name, escaped);
    curl_free(escaped);
}

/* A token travels in a header line: nothing in it may end that line. */
static bool token_ok(const char *s)
{
    for (const char *c = s; *c != '\0'; c++)
        if ((unsigned char)*c <= 0x20 || (unsigned char)*c >= 0x7f)
            return false;
    return s[0] != '\0';
}

int token_read(const struct buf *answer, char **ret_token, struct err *e)
{
    const char *token = "";
    CLEANUP(json_decrefp)
    json_t *j = json_parse((const char *)answer->data, answer->len, NULL);
    if (j == NULL) /* the parser's words would quote it: a token, or what steers a terminal */
        return err_set(e, ERR_INVALID, "token server's response: invalid JSON");
    if (json_get_string(j, "token", &token, e) < 0 ||
        (token[0] == '\0' && json_get_string(j, "access_token", &token, e) < 0))
        return err_wrap(e, "token server's response");
    if (!token_ok(token))
        return err_set(e, ERR_CORRUPT,
                       "authorization server did not include a token in the response");
    *ret_token = xstrdup(token);
    return 0;
}

static void add_scopes(struct buf *to, CURL *c, const struct job *job)
{
    CLEANUP(freep)
    char *ours = xasprintf("repository:%s:%s", job->ref.path,
                           job->purpose == TO_PUSH ? "pull,push" : "pull");
    if (job->purpose == TO_LOG_IN)
        return;
    add_parameter(to, c, "scope", ours);
    if (job->mount_from != NULL) {
        CLEANUP(freep) char *other = xasprintf("repository:%s:pull", job->mount_from);
        add_parameter(to, c, "scope", other);
    }
}

static int ask(const struct job *job, const struct endpoint *ep, const struct challenge *c,
               struct buf *answer, struct err *e)
{
    struct buf query = {0};
    CURL *curl = http_new(ep, c->realm, job->limits.stall_ms);
    if (c->service[0] != '\0')
        add_parameter(&query, curl, "service", c->service);
    add_scopes(&query, curl, job);
    bool ours = ep->credentials;
    if (ours && job->identity_token != NULL) {
        add_parameter(&query, curl, "grant_type", "refresh_token");
        add_parameter(&query, curl, "client_id", "swarm");
        add_parameter(&query, curl, "refresh_token", job->identity_token);
        curl_easy_setopt(curl, CURLOPT_COPYPOSTFIELDS, buf_str(&query));
    } else {
        CLEANUP(freep)
        char *url = xasprintf("%s%c%s", c->realm, strchr(c->realm, '?') != NULL ? '&' : '?',
                              buf_str(&query));
        curl_easy_setopt(curl, CURLOPT_URL, url);
        if (ours && job->username != NULL) {
            curl_easy_setopt(curl, CURLOPT_HTTPAUTH, (long)CURLAUTH_BASIC);
            curl_easy_setopt(curl, CURLOPT_USERNAME, job->username);
            curl_easy_setopt(curl, CURLOPT_PASSWORD, job->password != NULL ? job->password : "");
        }
    }
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, answer);
    CURLcode code = curl_easy_perform(curl);
    long status = 0;
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_cleanup(curl);
    if (query.data != NULL)
        mem_wipe(query.data, query.len);
    buf_done(&query);
    if (code != CURLE_OK)
        return err_set(e, ERR_UNAVAILABLE, "get a token from %s: %s", c->realm,
                       curl_easy_strerror(code));
    if (status == 404) /* said of the realm, not of the image */
        return err_set(e, ERR_UNKNOWN, "get a token from %s: HTTP status 404", c->realm);
    if (status != 200 && job->purpose != TO_PULL)
        return registry_denial(status, c, answer->data, answer->len, e);
    if (status != 200)
        return registry_refusal(&job->ref, false, status, c, answer->data, answer->len, e);
    return 0;
}

int token_get(const struct job *job, const struct endpoint *ep, const struct challenge *c,
              char **ret_token, struct err *e)
{
    struct buf answer = {0};
    int rv = ask(job, ep, c, &answer, e);
    if (rv == 0)
        rv = token_read(&answer, ret_token, e);
    if (answer.data != NULL)
        mem_wipe(answer.data, answer.len);
    buf_done(&answer);
    return rv;
}

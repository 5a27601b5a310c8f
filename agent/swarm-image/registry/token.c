/* token.c - see token.h. */
#include "agent/swarm-image/registry/token.h"

#include <string.h>

#include "agent/swarm-image/registry/http.h"
#include "common/json.h"
#include "common/mem.h"

#define CLIENT_ID "swarm"

static size_t on_body(char *p, size_t size, size_t n, void *arg)
{
    struct buf *b = arg;
    if (b->len + size * n > TOKEN_ANSWER_BYTES_MAX)
        return 0;
    buf_add(b, p, size * n);
    return size * n;
}

static void add_parameter(struct buf *to, const char *name, const char *value)
{
    char *escaped = curl_easy_escape(NULL, value, 0);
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

/* A query repeats the parameter; OAuth's form has one, with spaces between the scopes. */
static void add_scopes(struct buf *to, const struct token_request *r, bool is_oauth)
{
    const struct job *job = r->job;
    CLEANUP(buf_done) struct buf scope = {0};
    if (job->purpose == TO_LOG_IN)
        return;
    buf_addf(&scope, "repository:%s:%s", job->ref.path,
             job->purpose == TO_PUSH ? "pull,push" : "pull");
    if ((r->mount_from != NULL || job->is_plugin) && !is_oauth) {
        add_parameter(to, "scope", buf_str(&scope));
        scope.len = 0;
    }
    if (r->mount_from != NULL)
        buf_addf(&scope, "%srepository:%s:pull", is_oauth ? " " : "", r->mount_from);
    if (job->is_plugin) /* Docker Hub keeps plugins in repositories of another class */
        buf_addf(&scope, "%srepository(plugin):%s:pull", is_oauth ? " " : "", job->ref.path);
    add_parameter(to, "scope", buf_str(&scope));
}

static void read_refresh_token(const struct buf *answer, char **ret)
{
    CLEANUP(json_decrefp) json_t *j = json_parse((const char *)answer->data, answer->len, NULL);
    const char *token = json_string_value(json_get(j, "refresh_token"));
    if (token != NULL && token_ok(token))
        *ret = xstrdup(token);
}

/* The login goes to the realm, and to no other origin that it redirects to. */
static void ask(const struct token_request *r, struct http_call *call, struct buf *answer)
{
    const struct job *job = r->job;
    const char *realm = r->challenge->realm;
    bool is_oauth = r->with_login && job->identity_token != NULL;
    CLEANUP(buf_wipe) struct buf query = {0};
    if (r->challenge->service[0] != '\0')
        add_parameter(&query, "service", r->challenge->service);
    add_scopes(&query, r, is_oauth);
    if (job->purpose == TO_LOG_IN && r->with_login && !is_oauth) {
        add_parameter(&query, "account", job->username);
        add_parameter(&query, "client_id", CLIENT_ID);
        add_parameter(&query, "offline_token", "true");
    }
    CLEANUP(freep)
    char *url = xasprintf("%s%c%s", realm, strchr(realm, '?') != NULL ? '&' : '?', buf_str(&query));
    if (is_oauth) {
        add_parameter(&query, "grant_type", "refresh_token");
        add_parameter(&query, "client_id", CLIENT_ID);
        add_parameter(&query, "refresh_token", job->identity_token);
    }
    http_call_aim(call, job, r->endpoint, is_oauth ? realm : url);
    do {
        CURL *curl = http_call_begin(call);
        bool with_login = r->with_login && http_same_origin(realm, call->url);
        if (with_login && is_oauth)
            curl_easy_setopt(curl, CURLOPT_POSTFIELDS, buf_str(&query));
        else if (with_login)
            http_set_basic(curl, job->username, job->password);
        answer->len = 0;
        curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
        curl_easy_setopt(curl, CURLOPT_WRITEDATA, answer);
    } while (http_call_end(call, curl_easy_perform(call->curl)));
}

int token_get(const struct token_request *r, char **ret_token, struct failure *ret_failure,
              struct err *e)
{
    const struct challenge *c = r->challenge;
    CLEANUP(buf_wipe) struct buf answer = {0};
    CLEANUP(http_call_done) struct http_call call = {0};
    *ret_failure = (struct failure){.retry = RETRY_NEVER};
    if (r->with_login && !http_is_safe_for_login(r->endpoint, c->realm))
        return err_set(e, ERR_DENIED,
                       "get a token from %s: the login would be sent unencrypted; give the token "
                       "server an https:// address, or add the registry to \"insecure-registries\"",
                       c->realm);
    ask(r, &call, &answer);
    *ret_failure = call.failure;
    /* The registry itself has named this server, so it is not a typing mistake. */
    if (call.failure.retry == RETRY_BRIEFLY && call.code != CURLE_COULDNT_RESOLVE_HOST)
        ret_failure->retry = RETRY_OUTAGE;
    if (call.code != CURLE_OK)
        return err_set(e, ERR_UNAVAILABLE, "get a token from %s: %s", c->realm, call.why);
    if (call.status == 404) /* said of the realm, not of the image */
        return err_set(e, ERR_UNKNOWN, "get a token from %s: HTTP status 404", c->realm);
    if (call.status == 200 && r->job->purpose == TO_LOG_IN)
        read_refresh_token(&answer, r->ret_identity_token);
    if (call.status == 200)
        return token_read(&answer, ret_token, e);
    int rv = r->job->purpose == TO_PULL
                 ? registry_refusal(&r->job->ref, false, call.status, c, answer.data, answer.len, e)
                 : registry_denial(call.status, c, answer.data, answer.len, e);
    return call.status >= 500 ? err_wrap(e, "get a token from %s", c->realm) : rv;
}

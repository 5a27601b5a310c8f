/* auth.c - see auth.h. */
#include "agent/swarm-image/registry/auth.h"

#include <string.h>

#include "agent/swarm-image/registry/token.h"
#include "common/mem.h"

#define PING_BYTES_MAX 65536

void auth_init(struct auth *a, const struct job *job, const struct endpoint *ep)
{
    *a = (struct auth){.job = job, .endpoint = ep, .mount_from = job->mount_from};
}

static void forget_token(struct auth *a)
{
    if (a->token != NULL)
        mem_wipe(a->token, strlen(a->token));
    free(STEAL(a->token));
}

void auth_done(struct auth *a)
{
    forget_token(a);
    free(a->moved_to);
    *a = (struct auth){0};
}

static bool is_registry(const struct auth *a, const char *url)
{
    return http_same_origin(a->endpoint->base, url) ||
           (a->moved_to != NULL && http_same_origin(a->moved_to, url) &&
            http_is_safe_for_login(a->endpoint, url));
}

bool auth_apply(const struct auth *a, const struct http_call *call)
{
    if ((a->token == NULL && !a->basic) || !is_registry(a, call->url))
        return false;
    if (a->token != NULL) {
        curl_easy_setopt(call->curl, CURLOPT_HTTPAUTH, (long)CURLAUTH_BEARER);
        curl_easy_setopt(call->curl, CURLOPT_XOAUTH2_BEARER, a->token);
    } else {
        http_set_basic(call->curl, a->job->username, a->job->password);
    }
    return true;
}

static size_t skip_body(const char *p, size_t size, size_t n, void *arg)
{
    size_t *total = arg;
    (void)p;
    *total += size * n;
    return *total <= PING_BYTES_MAX ? size * n : 0;
}

static void find_move(struct auth *a)
{
    CLEANUP(http_call_done) struct http_call call = {0};
    CLEANUP(freep) char *url = xasprintf("%s/v2/", a->endpoint->base);
    size_t total = 0;
    http_call_aim(&call, a->job, a->endpoint, url);
    do {
        CURL *curl = http_call_begin(&call);
        curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, skip_body);
        curl_easy_setopt(curl, CURLOPT_WRITEDATA, &total);
    } while (http_call_end(&call, curl_easy_perform(call.curl)));
    a->moved_to = STEAL(call.url);
}

/* A token server may refuse the whole request for a part that the job can do without: the scope of
 * a mount, or Docker Hub's login at a public mirror. */
static int get_token(struct auth *a, const struct challenge *c, struct failure *ret_failure,
                     struct err *e)
{
    struct token_request r = {.job = a->job,
                              .endpoint = a->endpoint,
                              .challenge = c,
                              .with_login =
                                  a->job->username != NULL || a->job->identity_token != NULL,
                              .mount_from = a->mount_from};
    int rv = token_get(&r, &a->token, ret_failure, e);
    if (rv == 0 || ret_failure->retry != RETRY_NEVER)
        return rv;
    if (r.mount_from != NULL)
        r.mount_from = a->mount_from = NULL;
    else if (r.with_login && a->endpoint->is_mirror)
        r.with_login = false;
    else
        return rv;
    return token_get(&r, &a->token, ret_failure, e);
}

int auth_answer(struct auth *a, const struct challenge *c, const char *url, bool had_credentials,
                struct failure *ret_failure, struct err *e)
{
    if (c->scheme == CHALLENGE_NONE)
        return 0;
    if (a->moved_to == NULL && !is_registry(a, url))
        find_move(a);
    if (!is_registry(a, url))
        return 0;
    if (c->scheme == CHALLENGE_BASIC) {
        a->basic = a->job->username != NULL;
        return a->basic && !had_credentials;
    }
    forget_token(a);
    if (a->job->registry_token != NULL && !had_credentials) {
        a->token = xstrdup(a->job->registry_token);
        return 1;
    }
    return get_token(a, c, ret_failure, e) < 0 ? e->code : 1;
}

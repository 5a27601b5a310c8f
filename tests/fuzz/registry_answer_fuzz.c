/* registry_answer_fuzz.c - what a registry says besides manifests (image_manifest_fuzz.c): the same
 * bytes as a challenge, as a token server's answer and as the body of a refusal. Nothing of them
 * may end a header line of ours, or steer the terminal that an error is shown on. */
#include <assert.h>
#include <string.h>

#include "agent/swarm-image/registry/challenge.h"
#include "agent/swarm-image/registry/http.h"
#include "agent/swarm-image/registry/token.h"
#include "common/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static bool is_printable(const char *s)
{
    while (*s >= ' ' && *s <= '~')
        s++;
    return *s == '\0';
}

static bool has_controls(const char *s)
{
    while ((unsigned char)*s >= ' ' && *s != '\x7f')
        s++;
    return *s != '\0';
}

static void add_quoted(struct buf *b, const char *name, const char *value)
{
    buf_addf(b, " %s=\"", name);
    for (; *value != '\0'; value++)
        buf_addf(b, "%s%c", strchr("\"\\", *value) != NULL ? "\\" : "", *value);
    buf_adds(b, "\",");
}

static void as_challenge(const char *text, struct challenge *c)
{
    CLEANUP(buf_done) struct buf written = {0};
    struct challenge again;
    if (!challenge_parse(c, text))
        return;
    assert(c->scheme == CHALLENGE_BASIC || (c->scheme == CHALLENGE_BEARER && c->realm[0] != '\0'));
    assert(!has_controls(c->realm)); /* errors name it */
    buf_adds(&written, c->scheme == CHALLENGE_BASIC ? "Basic" : "Bearer");
    add_quoted(&written, "error", c->error);
    add_quoted(&written, "service", c->service);
    add_quoted(&written, "realm", c->realm);
    assert(challenge_parse(&again, buf_str(&written)) && again.scheme == c->scheme);
    assert(strcmp(again.realm, c->realm) == 0 && strcmp(again.service, c->service) == 0 &&
           strcmp(again.error, c->error) == 0);
}

static void as_token(const uint8_t *p, size_t n)
{
    CLEANUP(buf_done) struct buf answer = {0};
    CLEANUP(freep) char *token = NULL;
    struct err e = {0};
    buf_add(&answer, p, n);
    if (token_read(&answer, &token, &e) < 0)
        assert(token == NULL && e.code < 0 && e.msg[0] != '\0' && !has_controls(e.msg));
    else
        assert(token[0] != '\0' && is_printable(token) && strchr(token, ' ') == NULL);
}

static void as_refusal(const uint8_t *p, size_t n, const struct challenge *c)
{
    static const long statuses[] = {400, 401, 403, 404, 429, 503};
    const struct reference ref = {(char *)"docker.io", (char *)"library/a", (char *)"1", NULL};
    for (size_t i = 0; i < ARRAY_SIZE(statuses); i++) {
        struct err pull = {0}, push = {0};
        bool passes = statuses[i] >= 429; /* whether it is tried again, no body decides */
        assert(registry_refusal(&ref, n % 2 == 0, statuses[i], c, p, n, &pull) < 0);
        assert(registry_denial(statuses[i], c, p, n, &push) < 0);
        assert((pull.code == ERR_UNAVAILABLE) == passes && is_printable(pull.msg));
        assert((push.code == ERR_UNAVAILABLE) == passes && is_printable(push.msg));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    CLEANUP(freep) char *text = xstrndup((const char *)p, n);
    struct challenge c = {0};
    as_challenge(text, &c);
    assert(is_printable(http_url_text(text).s)); /* as the target of a redirect */
    as_token(p, n);
    as_refusal(p, n, &c);
    return 0;
}

/* reference.c - see reference.h. */
#include "common/api/image_reference.h"

#include <assert.h>
#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#include "agent/image/digest.h"
#include "common/mem.h"

#define DEFAULT_DOMAIN "docker.io"
#define OFFICIAL       "library/"

static const char lower_alnum[] = "abcdefghijklmnopqrstuvwxyz0123456789";

static int invalid(struct err *e)
{
    return err_set(e, ERR_INVALID, "invalid reference format");
}

static bool is_alnum(char c)
{
    return isalnum((unsigned char)c) && (unsigned char)c < 0x80;
}

/* path-component: alphanumerics joined by one '.', one or two '_', or any number of '-'. */
static bool component_ok(const char *s, size_t n)
{
    size_t i = 0;
    for (;;) {
        size_t start = i;
        while (i < n && strchr(lower_alnum, s[i]) != NULL)
            i++;
        if (i == start)
            return false;
        if (i == n)
            return true;
        if (s[i] == '.') {
            i++;
        } else if (s[i] == '_') {
            i += i + 1 < n && s[i + 1] == '_' ? 2 : 1;
        } else if (s[i] == '-') {
            while (i < n && s[i] == '-')
                i++;
        } else {
            return false;
        }
    }
}

static bool path_ok(const char *s)
{
    for (;;) {
        size_t n = strcspn(s, "/");
        if (n == 0 || !component_ok(s, n))
            return false;
        if (s[n] == '\0')
            return true;
        s += n + 1;
    }
}

/* Labels of letters, digits and inner '-', joined by '.', or an IPv6 address in brackets; then
 * perhaps a port. */
static bool domain_ok(const char *s)
{
    if (*s == '[') {
        size_t n = strspn(s + 1, "0123456789abcdefABCDEF:");
        if (n < 2 || s[1 + n] != ']')
            return false;
        s += n + 2;
    } else {
        for (;;) {
            size_t n = 0;
            while (is_alnum(s[n]) || s[n] == '-')
                n++;
            if (n == 0 || s[0] == '-' || s[n - 1] == '-')
                return false;
            s += n;
            if (*s != '.')
                break;
            s++;
        }
    }
    if (*s == '\0')
        return true;
    size_t digits = strspn(s + 1, "0123456789");
    return *s == ':' && digits > 0 && digits <= 5 && s[1 + digits] == '\0';
}

static bool tag_ok(const char *s)
{
    size_t n = strlen(s);
    if (n == 0 || n > REFERENCE_TAG_CHARS_MAX || (!is_alnum(s[0]) && s[0] != '_'))
        return false;
    for (size_t i = 1; i < n; i++)
        if (!is_alnum(s[i]) && strchr("_.-", s[i]) == NULL)
            return false;
    return true;
}

/* True if the text before the first '/' (n characters) names a registry. */
static bool is_domain(const char *s, size_t n)
{
    if (n == 9 && memcmp(s, "localhost", 9) == 0)
        return true;
    for (size_t i = 0; i < n; i++)
        if (s[i] == '.' || s[i] == ':' || isupper((unsigned char)s[i]))
            return true;
    return false;
}

/* Cuts "@digest" and ":tag" off `s`, which then is the name alone. */
static int split_tail(struct reference *r, char *s, struct err *e)
{
    char *at = strchr(s, '@');
    if (at != NULL) {
        struct digest d;
        *at = '\0';
        if (!digest_parse(at + 1, &d))
            return strncmp(at + 1, "sha256:", 7) == 0
                       ? err_set(e, ERR_INVALID, "invalid reference format")
                       : err_set(e, ERR_INVALID, "unsupported digest algorithm");
        r->digest = xstrdup(at + 1);
    }
    char *slash = strrchr(s, '/');
    char *colon = strrchr(s, ':');
    if (colon != NULL && (slash == NULL || colon > slash)) {
        *colon = '\0';
        if (!tag_ok(colon + 1))
            return invalid(e);
        r->tag = xstrdup(colon + 1);
    }
    return 0;
}

static int split_name(struct reference *r, const char *s, struct err *e)
{
    const char *slash = strchr(s, '/');
    const char *rest = s;
    if (slash != NULL && is_domain(s, (size_t)(slash - s))) {
        r->domain = xstrndup(s, (size_t)(slash - s));
        rest = slash + 1;
    } else {
        r->domain = xstrdup(DEFAULT_DOMAIN);
    }
    if (strcmp(r->domain, "index.docker.io") == 0) {
        free(r->domain);
        r->domain = xstrdup(DEFAULT_DOMAIN);
    }
    bool official = strcmp(r->domain, DEFAULT_DOMAIN) == 0 && strchr(rest, '/') == NULL;
    r->path = xasprintf("%s%s", official ? OFFICIAL : "", rest);
    if (!domain_ok(r->domain))
        return invalid(e);
    for (const char *c = rest; *c != '\0'; c++)
        if (isupper((unsigned char)*c))
            return err_set(e, ERR_INVALID,
                           "invalid reference format: repository name (%s) must be lowercase",
                           rest);
    if (!path_ok(r->path))
        return invalid(e);
    if (strlen(r->domain) + 1 + strlen(r->path) > REFERENCE_NAME_CHARS_MAX)
        return err_set(e, ERR_INVALID, "repository name must not be more than %d characters",
                       REFERENCE_NAME_CHARS_MAX);
    return 0;
}

int reference_parse(struct reference *ret, const char *text, struct err *e)
{
    *ret = (struct reference){0};
    size_t n = strlen(text);
    if (n == 0 || n > REFERENCE_CHARS_MAX)
        return invalid(e);
    struct digest id;
    if (digest_parse_hex(text, &id))
        return err_set(e, ERR_INVALID,
                       "invalid repository name (%s), cannot specify 64-byte hexadecimal strings",
                       text);
    CLEANUP(freep) char *s = xstrdup(text);
    int rv = split_tail(ret, s, e);
    if (rv == 0)
        rv = split_name(ret, s, e);
    if (rv < 0)
        reference_done(ret);
    return rv;
}

void reference_done(struct reference *r)
{
    free(r->domain);
    free(r->path);
    free(r->tag);
    free(r->digest);
    *r = (struct reference){0};
}

void reference_default_tag(struct reference *r)
{
    if (r->tag == NULL && r->digest == NULL)
        r->tag = xstrdup("latest");
}

char *reference_name(const struct reference *r)
{
    return xasprintf("%s/%s", r->domain, r->path);
}

char *reference_tagged(const struct reference *r)
{
    assert(r->tag != NULL);
    return xasprintf("%s/%s:%s", r->domain, r->path, r->tag);
}

char *reference_familiar_name(const struct reference *r)
{
    CLEANUP(freep) char *name = reference_name(r);
    return reference_shorten(name);
}

char *reference_familiar(const struct reference *r)
{
    CLEANUP(freep) char *name = reference_familiar_name(r);
    return xasprintf("%s%s%s%s%s", name, r->tag != NULL ? ":" : "", r->tag != NULL ? r->tag : "",
                     r->digest != NULL ? "@" : "", r->digest != NULL ? r->digest : "");
}

char *reference_shorten(const char *normalised)
{
    const char *s = normalised;
    size_t domain = sizeof(DEFAULT_DOMAIN "/") - 1, official = sizeof(OFFICIAL) - 1;
    struct digest id;
    if (strncmp(s, DEFAULT_DOMAIN "/", domain) != 0)
        return xstrdup(s);
    s += domain;
    /* What would be read as something else keeps what makes it clear: a first part that looks like
     * a registry, "library/a/b", a name like an image id. */
    const char *slash = strchr(s, '/');
    if (slash != NULL && is_domain(s, (size_t)(slash - s)))
        return xstrdup(normalised);
    if (strncmp(s, OFFICIAL, official) == 0 && strchr(s + official, '/') == NULL &&
        !digest_parse_hex(s + official, &id))
        s += official;
    return xstrdup(s);
}

/* platforms.c - see platforms.h. */
#include "agent/swarmd/api/images/platforms.h"

#include <string.h>

#include "agent/image/image.h"
#include "agent/image/manifest.h"
#include "agent/swarmd/api/request/reply.h"
#include "common/json.h"
#include "common/mem.h"

struct choice {
    size_t n_asked;
    struct platform first;
    bool is_met;
};

static int from_parts(const char *os, const char *architecture, const char *variant,
                      struct platform *ret, struct err *e)
{
    CLEANUP(freep)
    char *text = xasprintf("%s/%s%s%s", os, architecture, variant[0] != '\0' ? "/" : "", variant);
    return platform_parse(text, ret, e);
}

/* "linux/arm64" is accepted too, as in a pull. */
static int read_platform(const char *text, struct platform *ret, struct err *e)
{
    const char *os = "", *architecture = "", *variant = "";
    if (text[0] != '{')
        return platform_parse(text, ret, e);
    CLEANUP(json_decrefp) json_t *j = json_parse(text, strlen(text), e);
    if (j == NULL || json_get_string(j, "os", &os, e) < 0 ||
        json_get_string(j, "architecture", &architecture, e) < 0 ||
        json_get_string(j, "variant", &variant, e) < 0)
        return err_wrap(e, "failed to parse platform");
    return from_parts(os, architecture, variant, ret, e);
}

static bool fits(const struct platform *asked, const struct platform *have)
{
    return strcmp(asked->os, have->os) == 0 &&
           strcmp(asked->architecture, have->architecture) == 0 &&
           (asked->variant[0] == '\0' || have->variant[0] == '\0' ||
            strcmp(asked->variant, have->variant) == 0);
}

/* False: answered. */
static bool choose(struct http_request *r, const char *key, const struct platform *have,
                   struct choice *ret)
{
    *ret = (struct choice){0};
    for (size_t i = 0; i < r->query.n; i++) {
        struct platform asked = {0};
        struct err e = {0};
        if (strcmp(r->query.v[i].name, key) != 0 || r->query.v[i].value[0] == '\0')
            continue;
        if (read_platform(r->query.v[i].value, &asked, &e) < 0) {
            http_reply_error(r, 400, e.msg);
            return false;
        }
        if (ret->n_asked++ == 0)
            ret->first = asked;
        ret->is_met = ret->is_met || fits(&asked, have);
    }
    return true;
}

bool api_image_has_platform(struct api *a, struct http_request *r, const char *name,
                            const char *key, unsigned since_minor)
{
    if (api_minor(r) < since_minor || http_param_get(&r->query, key) == NULL)
        return true;
    struct err e = {0};
    struct platform have = {0};
    struct choice choice;
    const struct image *image = image_resolve(a->images, name, &e);
    if (image == NULL)
        return true; /* the caller has its own message for that */
    const struct image_config *c = image->config;
    if (from_parts(c->os, c->architecture, c->variant, &have, &e) < 0)
        have = platform_host(); /* an image that names none runs here */
    if (!choose(r, key, &have, &choice))
        return false;
    if (choice.n_asked == 0 || choice.is_met)
        return true;
    err_set(&e, ERR_NOT_FOUND,
            "image with reference %.200s was found but does not provide the specified platform "
            "(%s): it is for %s",
            name, platform_text(&choice.first).s, platform_text(&have).s);
    api_reply_err(r, &e);
    return false;
}

char *api_platform_to_load(struct http_request *r)
{
    const struct platform host = platform_host();
    struct choice choice;
    if (!choose(r, "platform", &host, &choice))
        return NULL;
    bool is_open = choice.n_asked == 0 || (choice.n_asked > 1 && choice.is_met);
    return xstrdup(is_open ? "" : platform_text(&choice.first).s);
}

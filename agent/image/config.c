/* config.c - see config.h. */
#include "agent/image/config.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "agent/image/manifest.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/path.h"
#include "common/utf8.h"

#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD */

static int read_text(const json_t *j, const char *key, char **ret, struct err *e)
{
    const char *s = "";
    if (json_get_string(j, key, &s, e) < 0)
        return ERR_INVALID;
    *ret = xstrdup(s);
    return 0;
}

/* A single string is a list of one, as with Docker's StrSlice. */
static int read_list(const json_t *j, const char *key, char ***ret, struct err *e)
{
    const json_t *a = json_get(j, key);
    if (a == NULL)
        return 0;
    if (!json_is_array(a) && !json_is_string(a))
        return json_wrong_type(a, key, "array", e);
    size_t n = json_is_array(a) ? json_array_size(a) : 1;
    if (n > IMAGE_LIST_MAX)
        return err_set(e, ERR_LIMIT, "%s has more than %d entries", key, IMAGE_LIST_MAX);
    char **v = *ret = xcalloc(n + 1, sizeof(*v));
    for (size_t i = 0; i < n; i++) {
        const json_t *item = json_is_array(a) ? json_array_get(a, i) : a;
        if (!json_is_string(item) && !json_is_null(item))
            return json_wrong_type(item, key, "array of strings", e);
        v[i] = xstrdup(json_is_string(item) ? json_string_value(item) : "");
    }
    return 0;
}

/* "80", "80/tcp" or "8000-8010/udp", with the protocol in any case; NULL for anything else. */
static char *port_text(const char *key, const json_t *value)
{
    static const char *const protocols[] = {"/tcp", "/udp", "/sctp"};
    (void)value;
    size_t n = strspn(key, "0123456789-");
    if (!isdigit((unsigned char)key[0]))
        return NULL;
    if (key[n] == '\0')
        return xstrdup(key);
    for (size_t i = 0; i < ARRAY_SIZE(protocols); i++)
        if (strcasecmp(key + n, protocols[i]) == 0 || strcmp(key + n, "/") == 0)
            return xasprintf("%.*s%s", (int)n, key, protocols[i]);
    return NULL;
}

static char *volume_text(const char *key, const json_t *value)
{
    (void)value;
    return key[0] != '\0' ? path_clean(key) : NULL;
}

static char *key_text(const char *key, const json_t *value)
{
    (void)value;
    return xstrdup(key);
}

static char *label_text(const char *key, const json_t *value)
{
    return xasprintf("%s=%s", key, json_is_string(value) ? json_string_value(value) : "");
}

/* The members of an object, each once, as `text_of` writes them; where that is NULL, not at all. */
static int read_keys(const json_t *j, const char *key, size_t max,
                     char *(*text_of)(const char *key, const json_t *value), char ***ret,
                     struct err *e)
{
    json_t *o, *value;
    const char *k;
    size_t n = 0;
    if (json_get_object(j, key, &o, e) < 0)
        return ERR_INVALID;
    if (o == NULL)
        return 0;
    if (json_object_size(o) > max)
        return err_set(e, ERR_LIMIT, "%s has more than %zu entries", key, max);
    CLEANUP(json_decrefp) json_t *seen = json_object();
    char **v = *ret = xcalloc(json_object_size(o) + 1, sizeof(*v));
    json_object_foreach(o, k, value) {
        CLEANUP(freep) char *text = text_of(k, value);
        if (text == NULL || json_object_get(seen, text) != NULL)
            continue;
        json_object_set_new(seen, text, json_true());
        v[n++] = STEAL(text);
    }
    return 0;
}

static int read_healthcheck(struct image_healthcheck *h, const json_t *config, struct err *e)
{
    json_t *j;
    if (json_get_object(config, "Healthcheck", &j, e) < 0)
        return ERR_INVALID;
    if (j == NULL)
        return 0;
    if (read_list(j, "Test", &h->test, e) < 0 ||
        json_get_int64(j, "Interval", &h->interval_ns, e) < 0 ||
        json_get_int64(j, "Timeout", &h->timeout_ns, e) < 0 ||
        json_get_int64(j, "StartPeriod", &h->start_period_ns, e) < 0 ||
        json_get_int64(j, "StartInterval", &h->start_interval_ns, e) < 0 ||
        json_get_int64(j, "Retries", &h->retries, e) < 0)
        return err_wrap(e, "healthcheck");
    int64_t *numbers[] = {&h->interval_ns, &h->timeout_ns, &h->start_period_ns,
                          &h->start_interval_ns, &h->retries};
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
        *numbers[i] = *numbers[i] < 0 ? 0 : *numbers[i];
    return 0;
}

static int read_run(struct image_config *c, const json_t *j, struct err *e)
{
    json_t *run;
    CLEANUP(freep) char *dir = NULL;
    if (json_get_object(j, "config", &run, e) < 0)
        return ERR_INVALID;
    /* json_get() of NULL is "absent" */
    if (read_list(run, "Env", &c->env, e) < 0 || read_list(run, "Cmd", &c->cmd, e) < 0 ||
        read_list(run, "Entrypoint", &c->entrypoint, e) < 0 ||
        read_list(run, "Shell", &c->shell, e) < 0 ||
        read_list(run, "OnBuild", &c->on_build, e) < 0 ||
        read_keys(run, "ExposedPorts", (size_t)IMAGE_PORTS_MAX, port_text, &c->exposed_ports, e) <
            0 ||
        read_keys(run, "Volumes", IMAGE_LIST_MAX, volume_text, &c->volumes, e) < 0 ||
        read_keys(run, "Volumes", IMAGE_LIST_MAX, key_text, &c->volume_keys, e) < 0 ||
        read_keys(run, "Labels", IMAGE_LIST_MAX, label_text, &c->labels, e) < 0 ||
        read_text(run, "User", &c->user, e) < 0 ||
        read_text(run, "StopSignal", &c->stop_signal, e) < 0 ||
        read_text(run, "WorkingDir", &dir, e) < 0 || read_healthcheck(&c->healthcheck, run, e) < 0)
        return e != NULL ? e->code : ERR_INVALID;
    c->working_dir = dir[0] != '\0' ? path_clean(dir) : xstrdup("");
    return 0;
}

static int read_diff_ids(struct image_config *c, const json_t *j, struct err *e)
{
    json_t *rootfs, *ids;
    const char *type = "";
    if (json_get_object(j, "rootfs", &rootfs, e) < 0 || rootfs == NULL)
        return err_set(e, ERR_INVALID, "no rootfs");
    if (json_get_string(rootfs, "type", &type, e) < 0 ||
        json_get_array(rootfs, "diff_ids", &ids, e) < 0)
        return ERR_INVALID;
    if (strcmp(type, "layers") != 0)
        return err_set(e, ERR_INVALID, "rootfs of type \"%.40s\"", type);
    if (json_array_size(ids) > MANIFEST_LAYERS_MAX)
        return err_set(e, ERR_LIMIT, "more than %d layers", MANIFEST_LAYERS_MAX);
    c->layers_len = json_array_size(ids);
    c->diff_ids = xcalloc(c->layers_len + 1, sizeof(*c->diff_ids));
    for (size_t i = 0; i < c->layers_len; i++) {
        const char *s = json_string_value(json_array_get(ids, i));
        if (s == NULL || !digest_parse(s, &c->diff_ids[i]))
            return err_set(e, ERR_INVALID, "diff id %zu is not a sha256 digest", i);
    }
    return 0;
}

/* Docker shows the last step's comment if the image itself has none. */
static int read_comment(struct image_config *c, const json_t *j, struct err *e)
{
    json_t *history;
    const char *s = "";
    if (json_get_string(j, "comment", &s, e) < 0 || json_get_array(j, "history", &history, e) < 0)
        return ERR_INVALID;
    size_t n = json_array_size(history);
    if (s[0] == '\0' && n > 0 &&
        json_get_string(json_array_get(history, n - 1), "comment", &s, e) < 0)
        return ERR_INVALID;
    c->comment = xstrdup(s);
    return 0;
}

static int parse(struct image_config *c, const json_t *j, struct err *e)
{
    if (!json_is_object(j))
        return err_set(e, ERR_INVALID, "not a JSON object");
    /* A manifest served as a config must not pass for one (CVE-2021-41190). */
    if (json_get(j, "layers") != NULL || json_get(j, "manifests") != NULL)
        return err_set(e, ERR_INVALID, "this is a manifest, not an image config");
    if (read_text(j, "os", &c->os, e) < 0 ||
        read_text(j, "architecture", &c->architecture, e) < 0 ||
        read_text(j, "variant", &c->variant, e) < 0 || read_text(j, "author", &c->author, e) < 0 ||
        read_text(j, "created", &c->created, e) < 0 || read_comment(c, j, e) < 0 ||
        read_run(c, j, e) < 0 || read_diff_ids(c, j, e) < 0)
        return e != NULL ? e->code : ERR_INVALID;
    (void)time_parse_rfc3339(c->created, &c->created_ns); /* distroless images say year 1 */
    for (char *s = c->os; *s != '\0'; s++)
        *s = (char)tolower((unsigned char)*s);
    if (c->os[0] == '\0') {
        free(c->os);
        c->os = xstrdup("linux"); /* Docker's images of old do not say it */
    }
    return 0;
}

int image_config_parse(struct image_config **ret, const void *p, size_t n, struct err *e)
{
    struct err local;
    if (e == NULL)
        e = &local;
    if (n > IMAGE_CONFIG_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "%zu bytes, more than %u", n, IMAGE_CONFIG_BYTES_MAX);
    CLEANUP(json_decrefp) json_t *j = image_config_json(p, n, e);
    if (j == NULL)
        return ERR_INVALID;
    CLEANUP(image_config_freep) struct image_config *c = xcalloc(1, sizeof(*c));
    if (parse(c, j, e) < 0)
        return e->code;
    c->bytes = n;
    *ret = STEAL(c);
    return 0;
}

/* The code unit of the "\uXXXX" at `s`; -1 if there is none. */
static long escaped_unit(const char *s, size_t n)
{
    char hex[5] = "";
    if (n < 6 || s[0] != '\\' || s[1] != 'u')
        return -1;
    memcpy(hex, s + 2, 4);
    return strspn(hex, "0123456789abcdefABCDEF") == 4 ? strtol(hex, NULL, 16) : -1;
}

/* Copies one character or escape, or U+FFFD in its place. Returns its length in `s`. */
static size_t copy_character(struct buf *to, const char *s, size_t n)
{
    long unit = escaped_unit(s, n);
    size_t len = unit >= 0 ? 6 : n > 1 && s[0] == '\\' && s[1] == '\\' ? 2 : utf8_char(s, n);
    bool is_valid = len > 0 && unit != 0;
    if (unit >= 0xd800 && unit <= 0xdfff) {
        long low = escaped_unit(s + 6, n - 6);
        is_valid = unit <= 0xdbff && low >= 0xdc00 && low <= 0xdfff;
        len = is_valid ? 12 : 6;
    }
    if (is_valid)
        buf_add(to, s, len);
    else
        buf_adds(to, REPLACEMENT);
    return len > 0 ? len : 1;
}

json_t *image_config_json(const void *p, size_t n, struct err *e)
{
    json_t *j = json_parse(p, n, e);
    if (j != NULL)
        return j;
    CLEANUP(buf_done) struct buf text = {0};
    for (size_t at = 0; at < n;)
        at += copy_character(&text, (const char *)p + at, n - at);
    j = json_loadb(buf_str(&text), text.len, 0, NULL);
    if (j != NULL && e != NULL)
        *e = (struct err){0};
    return j;
}

void image_config_free(struct image_config *c)
{
    if (c == NULL)
        return;
    char *texts[] = {c->os,      c->architecture, c->variant, c->author,     c->comment,
                     c->created, c->working_dir,  c->user,    c->stop_signal};
    char **lists[] = {c->env,           c->cmd,     c->entrypoint,  c->shell,  c->on_build,
                      c->exposed_ports, c->volumes, c->volume_keys, c->labels, c->healthcheck.test};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        free(texts[i]);
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        strv_free(lists[i]);
    free(c->diff_ids);
    free(c);
}

void image_config_freep(struct image_config **c)
{
    image_config_free(*c);
}

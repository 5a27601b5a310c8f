/* config.c - see config.h. */
#include "agent/image/config.h"

#include <ctype.h>
#include <string.h>

#include "agent/image/manifest.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/path.h"

static int read_text(const json_t *j, const char *key, char **ret, struct err *e)
{
    const char *s = "";
    if (json_get_string(j, key, &s, e) < 0)
        return ERR_INVALID;
    *ret = xstrdup(s);
    return 0;
}

static int read_list(const json_t *j, const char *key, char ***ret, struct err *e)
{
    json_t *a;
    if (json_get_array(j, key, &a, e) < 0)
        return ERR_INVALID;
    if (json_array_size(a) > IMAGE_LIST_MAX)
        return err_set(e, ERR_LIMIT, "%s has more than %d entries", key, IMAGE_LIST_MAX);
    return json_get_strings(j, key, ret, e);
}

/* "80", "80/tcp", "8000-8010/udp" */
static bool port_ok(const char *s)
{
    size_t n = strspn(s, "0123456789-");
    return n > 0 && isdigit((unsigned char)s[0]) &&
           (s[n] == '\0' || strcmp(s + n, "/tcp") == 0 || strcmp(s + n, "/udp") == 0 ||
            strcmp(s + n, "/sctp") == 0);
}

enum keys_kind { KEYS_PORTS, KEYS_VOLUMES, KEYS_LABELS };

/* The members of an object, as texts. */
static int read_keys(const json_t *j, const char *key, enum keys_kind kind, char ***ret,
                     struct err *e)
{
    json_t *o, *value;
    const char *k;
    size_t n = 0;
    if (json_get_object(j, key, &o, e) < 0)
        return ERR_INVALID;
    if (o == NULL)
        return 0;
    if (json_object_size(o) > IMAGE_LIST_MAX)
        return err_set(e, ERR_LIMIT, "%s has more than %d entries", key, IMAGE_LIST_MAX);
    char **v = *ret = xcalloc(json_object_size(o) + 1, sizeof(*v));
    json_object_foreach(o, k, value) {
        if (kind == KEYS_PORTS && !port_ok(k))
            return err_set(e, ERR_INVALID, "bad exposed port \"%.40s\"", k);
        if (kind == KEYS_VOLUMES && k[0] != '/')
            return err_set(e, ERR_INVALID, "volume \"%.100s\" is not an absolute path", k);
        if (kind == KEYS_LABELS && (!json_is_string(value) ||
                                    strlen(json_string_value(value)) != json_string_length(value)))
            return err_set(e, ERR_INVALID, "label \"%.100s\" is not a string", k);
        v[n++] = kind == KEYS_PORTS     ? xstrdup(k)
                 : kind == KEYS_VOLUMES ? path_clean(k)
                                        : xasprintf("%s=%s", k, json_string_value(value));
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
    if (h->interval_ns < 0 || h->timeout_ns < 0 || h->start_period_ns < 0 ||
        h->start_interval_ns < 0 || h->retries < 0)
        return err_set(e, ERR_INVALID, "healthcheck: a negative time or count");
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
        read_keys(run, "ExposedPorts", KEYS_PORTS, &c->exposed_ports, e) < 0 ||
        read_keys(run, "Volumes", KEYS_VOLUMES, &c->volumes, e) < 0 ||
        read_keys(run, "Labels", KEYS_LABELS, &c->labels, e) < 0 ||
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
    CLEANUP(json_decrefp) json_t *j = json_parse(p, n, e);
    if (j == NULL)
        return ERR_INVALID;
    CLEANUP(image_config_freep) struct image_config *c = xcalloc(1, sizeof(*c));
    if (parse(c, j, e) < 0)
        return e->code;
    *ret = STEAL(c);
    return 0;
}

void image_config_free(struct image_config *c)
{
    if (c == NULL)
        return;
    char *texts[] = {c->os,      c->architecture, c->variant, c->author,     c->comment,
                     c->created, c->working_dir,  c->user,    c->stop_signal};
    char **lists[] = {c->env,           c->cmd,     c->entrypoint, c->shell,           c->on_build,
                      c->exposed_ports, c->volumes, c->labels,     c->healthcheck.test};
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

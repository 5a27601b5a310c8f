/* keys.c - see keys.h. Each change reads the policy, edits its `keys` and writes it back at the
 * version that it read. The answer's "Keys" describe them, in the same order. */
#include "cli/trust/keys.h"

#include "cli/base/app.h"
#include "cli/base/format.h"
#include "cli/spec/edit/spec.h"
#include "cli/trust/policy.h"
#include "cli/trust/policy_file.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

#define FINGERPRINT_CHARS_MIN 12 /* as lists and messages show it */

static json_t *keys_of(const json_t *answer)
{
    return spec_get(answer, "Policy.keys");
}

static bool is_named(const json_t *key, const char *name)
{
    return strcmp(spec_text(key, "name"), name) == 0;
}

/* The index of the newest key of that name; -1: there is none. */
static long newest_named(const json_t *keys, const char *name)
{
    for (size_t i = json_array_size(keys); i-- > 0;)
        if (is_named(json_array_get(keys, i), name))
            return (long)i;
    return -1;
}

int trust_keys_ls(struct app *a, const struct opts *o, struct err *e)
{
    static const struct column columns[] = {
        {"Name", "NAME", true},           {"Fingerprint", "FINGERPRINT", true},
        {"Algorithm", "ALGORITHM", true}, {"Status", "STATUS", true},
        {"Expires", "EXPIRES", true},     {0}};
    CLEANUP(json_decrefp) json_t *answer = NULL;
    size_t i;
    json_t *row;
    if (policy_get(a, &answer, e) < 0)
        return e->code;
    json_array_foreach(json_get(answer, "Keys"), i, row) {
        CLEANUP(freep)
        char *fingerprint = xstrndup(spec_text(row, "Fingerprint"), FINGERPRINT_CHARS_MIN);
        if (!opts_switch(o, "no-trunc"))
            row_set(row, "Fingerprint", fingerprint);
        row_set(row, "Expires", spec_text(json_array_get(keys_of(answer), i), "expires"));
    }
    return format_rows(a, o, opts_switch(o, "quiet"), columns, json_get(answer, "Keys"), e);
}

static int append_key(json_t *keys, const char *name, const char *path, struct err *e)
{
    json_t *pem = NULL;
    if (policy_file_read_key(path, &pem, e) < 0)
        return e->code;
    json_array_append_new(keys, json_pack("{ss so}", "name", name, "public_key", pem));
    return 0;
}

int trust_keys_add(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *answer = NULL;
    const char *name = o->args[0];
    if (policy_get(a, &answer, e) < 0)
        return e->code;
    if (json_get(answer, "Policy") == NULL)
        json_object_set_new(answer, "Policy", json_pack("{s[]}", "keys"));
    if (newest_named(keys_of(answer), name) >= 0)
        return err_set(e, ERR_EXISTS,
                       "the policy already has a key named %s: use `%s trust rotate-key`", name,
                       a->prog);
    if (append_key(keys_of(answer), name, o->args[1], e) < 0 ||
        policy_put(a, json_get(answer, "Policy"), answer, e) < 0)
        return e->code;
    (void)fprintf(a->out, "Key %s is added. It has no effect until a rule names it.\n", name);
    return 0;
}

/* An earlier end stays. */
static void expire_keys(const json_t *keys, const char *name, int64_t at_ns)
{
    size_t i;
    json_t *key;
    json_array_foreach(keys, i, key) {
        int64_t end_ns = INT64_MAX;
        (void)time_parse_rfc3339(spec_text(key, "expires"), &end_ns); /* else it has no end */
        if (is_named(key, name) && at_ns < end_ns)
            json_object_set_new(key, "expires", json_sprintf("%.19sZ", time_rfc3339(at_ns).s));
    }
}

int trust_keys_rotate(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *answer = NULL;
    const char *name = o->args[0], *grace = opts_text(o, "grace");
    int64_t grace_ns = 0, end_ns = 0;
    if (grace != NULL && units_parse_duration(grace, &grace_ns, e) < 0)
        return err_wrap(e, "--grace");
    if (grace_ns < 0 || __builtin_add_overflow(app_now_ns(), grace_ns, &end_ns))
        return err_set(e, ERR_INVALID, "--grace: %s is out of range", grace);
    if (policy_get(a, &answer, e) < 0)
        return e->code;
    if (newest_named(keys_of(answer), name) < 0)
        return err_set(e, ERR_NOT_FOUND, "the policy has no key named %s: see `%s trust keys`",
                       name, a->prog);
    if (grace != NULL)
        expire_keys(keys_of(answer), name, end_ns);
    if (append_key(keys_of(answer), name, o->args[1], e) < 0 ||
        policy_put(a, json_get(answer, "Policy"), answer, e) < 0)
        return e->code;
    if (grace != NULL)
        (void)fprintf(a->out, "Key %s is rotated. Its earlier keys are valid until %.19sZ.\n", name,
                      time_rfc3339(end_ns).s);
    else
        (void)fprintf(a->out,
                      "Key %s is rotated. Its earlier keys stay valid: sign your images with the "
                      "new one, then run\n\n    %s trust revoke-key --previous %s\n",
                      name, a->prog, name);
    (void)fflush(a->out);
    policy_warn_of_failures(a);
    return 0;
}

/* A name goes before a fingerprint. */
static bool is_meant(const json_t *answer, size_t i, const char *word, bool previous_only)
{
    long newest = newest_named(keys_of(answer), word);
    if (newest >= 0)
        return is_named(json_array_get(keys_of(answer), i), word) &&
               !(previous_only && (long)i == newest);
    const char *fingerprint = spec_text(json_array_get(json_get(answer, "Keys"), i), "Fingerprint");
    return !previous_only && strlen(word) >= FINGERPRINT_CHARS_MIN &&
           strncmp(fingerprint, word, strlen(word)) == 0;
}

int trust_keys_revoke(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *answer = NULL;
    CLEANUP(buf_done) struct buf report = {0};
    bool previous_only = opts_switch(o, "previous");
    size_t i;
    json_t *key;
    if (policy_get(a, &answer, e) < 0)
        return e->code;
    json_array_foreach(keys_of(answer), i, key) {
        if (!is_meant(answer, i, o->args[0], previous_only))
            continue;
        json_object_set_new(key, "revoked", json_true());
        buf_addf(&report, "Key %s (%.*s) is revoked.\n", spec_text(key, "name"),
                 FINGERPRINT_CHARS_MIN,
                 spec_text(json_array_get(json_get(answer, "Keys"), i), "Fingerprint"));
    }
    if (report.len == 0)
        return err_set(e, ERR_NOT_FOUND, "the policy has no %s %s: see `%s trust keys`",
                       previous_only ? "earlier key named" : "key with the name or fingerprint",
                       o->args[0], a->prog);
    if (policy_put(a, json_get(answer, "Policy"), answer, e) < 0)
        return e->code;
    app_print_escaped(a->out, buf_str(&report));
    (void)fflush(a->out);
    policy_warn_of_failures(a);
    return 0;
}

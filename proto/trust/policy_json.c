/* policy_json.c - see policy_json.h. */
#include "proto/trust/policy_json.h"

#include "common/buf.h"
#include "common/clock.h"
#include "common/mem.h"
#include "common/text/near_miss.h"
#include "proto/message.h"
#include "proto/trust/public_key.h"
#include "proto/trust/repository.h"

#define KEY_NAME_CHARS_MAX 64
#define KEY_NAME_CHARS     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

typedef int text_reader(const char *text, char **ret, struct err *e);

/* ---- values ---- */

static int unknown_member(const char *name, const char *const *known, struct err *e)
{
    CLEANUP(buf_done) struct buf all = {0};
    for (const char *const *k = known; *k != NULL; k++) {
        if (near_miss_distance(name, *k) <= NEAR_MISS_DISTANCE_MAX)
            return err_set(e, ERR_INVALID, "unknown key \"%.80s\": did you mean \"%s\"?", name, *k);
        buf_addf(&all, "%s%s", k > known ? ", " : "", *k);
    }
    return err_set(e, ERR_INVALID, "unknown key \"%.80s\": the keys here are %s", name,
                   buf_str(&all));
}

static int check_members(const json_t *object, const char *const *known, struct err *e)
{
    const char *name;
    json_t *value;
    if (!json_is_object(object))
        return err_set(e, ERR_INVALID, "expected a mapping with keys such as \"%s\"", known[0]);
    json_object_foreach((json_t *)object, name, value) {
        const char *const *k = known;
        while (*k != NULL && strcmp(*k, name) != 0)
            k++;
        if (*k == NULL)
            return unknown_member(name, known, e);
        if (json_is_null(value))
            return err_set(e, ERR_INVALID, "%s has no value: give it one, or remove it", name);
    }
    return 0;
}

/* *ret is left alone if the member is absent, here and in read_switch(). */
static int read_text(const json_t *object, const char *name, const char **ret, struct err *e)
{
    const json_t *value = json_object_get(object, name);
    if (value != NULL && !json_is_string(value))
        return err_set(e, ERR_INVALID, "%s: expected a string", name);
    if (value != NULL)
        *ret = json_string_value(value);
    return 0;
}

/* The CLI sends the scalars of a YAML file as strings. */
static int read_switch(const json_t *object, const char *name, bool *ret, struct err *e)
{
    const json_t *value = json_object_get(object, name);
    const char *text = json_is_string(value) ? json_string_value(value) : "";
    if (json_is_true(value) || strcasecmp(text, "true") == 0)
        *ret = true;
    else if (json_is_false(value) || strcasecmp(text, "false") == 0)
        *ret = false;
    else if (value != NULL)
        return err_set(e, ERR_INVALID, "%s: expected true or false", name);
    return 0;
}

static int check_list(const json_t *list, const char *name, size_t max, struct err *e)
{
    if (list != NULL && !json_is_array(list))
        return err_set(e, ERR_INVALID, "%s: expected a list", name);
    if (json_array_size(list) > max)
        return err_set(e, ERR_INVALID, "%s: the limit is %zu entries", name, max);
    return 0;
}

/* A list of strings, or one string. What was read before an error is in *ret, too. */
static int read_texts(const json_t *object, const char *name, text_reader *reader, char ***ret,
                      size_t *ret_n, struct err *e)
{
    json_t *value = json_object_get(object, name);
    CLEANUP(json_decrefp)
    json_t *list = json_is_string(value) ? json_pack("[O]", value) : json_incref(value);
    if (check_list(list, name, TRUST_PATTERNS_MAX, e) < 0)
        return e->code;
    *ret = xcalloc(json_array_size(list) + 1, sizeof(**ret));
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *text = json_string_value(json_array_get(list, i));
        if (text == NULL)
            return err_set(e, ERR_INVALID, "%s[%zu]: expected a string", name, i);
        if (reader(text, &(*ret)[i], e) < 0)
            return err_wrap(e, "%s", name);
        ++*ret_n;
    }
    return 0;
}

/* ---- keys ---- */

static int read_key_name(const char *text, char **ret, struct err *e)
{
    size_t n = strspn(text, KEY_NAME_CHARS);
    if (n == 0 || n > KEY_NAME_CHARS_MAX || text[n] != '\0')
        return err_set(e, ERR_INVALID,
                       "\"%.80s\" is not a key's name: use 1 to %d letters, digits, '_', '.' and "
                       "'-'",
                       text, KEY_NAME_CHARS_MAX);
    *ret = xstrdup(text);
    return 0;
}

static int read_expiry(const char *text, int64_t *ret_ns, struct err *e)
{
    bool is_date = strlen(text) == strlen("2030-01-31");
    CLEANUP(freep) char *moment = xasprintf("%s%s", text, is_date ? "T00:00:00Z" : "");
    if (!time_parse_rfc3339(moment, ret_ns) || *ret_ns <= 0)
        return err_set(e, ERR_INVALID,
                       "expires: \"%.80s\" is neither a date (2030-01-31) nor a time "
                       "(2030-01-31T12:00:00Z)",
                       text);
    return 0;
}

static int read_key(const json_t *j, TrustKey *key, struct err *e)
{
    static const char *const known[] = {"name", "public_key", "expires", "revoked", NULL};
    const char *name = NULL, *pem = NULL, *expires = NULL;
    bool revoked = false;
    if (check_members(j, known, e) < 0 || read_text(j, "name", &name, e) < 0 ||
        read_text(j, "public_key", &pem, e) < 0 || read_text(j, "expires", &expires, e) < 0 ||
        read_switch(j, "revoked", &revoked, e) < 0)
        return e->code;
    if (name == NULL || pem == NULL)
        return err_set(e, ERR_INVALID, "a key needs a name and a public_key");
    key->revoked = revoked;
    if (read_key_name(name, &key->name, e) < 0 || public_key_from_pem(pem, &key->public_key, e) < 0)
        return e->code;
    return expires != NULL ? read_expiry(expires, &key->expires_at_ns, e) : 0;
}

/* With two entries, revoking one would leave the key valid. */
static int check_last_key_is_new(const TrustPolicy *p, struct err *e)
{
    ProtobufCBinaryData last = p->keys[p->n_keys - 1]->public_key;
    for (size_t i = 0; i + 1 < p->n_keys; i++)
        if (p->keys[i]->public_key.len == last.len &&
            memcmp(p->keys[i]->public_key.data, last.data, last.len) == 0)
            return err_set(e, ERR_INVALID, "this public key is already listed, as %s",
                           p->keys[i]->name);
    return 0;
}

static int read_keys(const json_t *list, TrustPolicy *p, struct err *e)
{
    if (check_list(list, "keys", TRUST_KEYS_MAX, e) < 0)
        return e->code;
    p->keys = xcalloc(json_array_size(list) + 1, sizeof(*p->keys));
    for (size_t i = 0; i < json_array_size(list); i++) {
        TrustKey *key = p->keys[p->n_keys++] = xmalloc(sizeof(*key));
        trust_key__init(key);
        if (read_key(json_array_get(list, i), key, e) < 0 || check_last_key_is_new(p, e) < 0)
            return err_wrap(e, "keys[%zu]", i);
    }
    return 0;
}

/* ---- rules ---- */

static bool has_key(const TrustPolicy *p, const char *name)
{
    for (size_t i = 0; i < p->n_keys; i++)
        if (strcmp(p->keys[i]->name, name) == 0)
            return true;
    return false;
}

static int read_rule(const json_t *j, const TrustPolicy *p, TrustRule *r, struct err *e)
{
    static const char *const known[] = {"repositories", "keys", "signed_as", "allow_unsigned",
                                        NULL};
    bool allows_unsigned = false;
    if (check_members(j, known, e) < 0 ||
        read_texts(j, "repositories", repository_pattern_read, &r->repositories, &r->n_repositories,
                   e) < 0 ||
        read_texts(j, "keys", read_key_name, &r->keys, &r->n_keys, e) < 0 ||
        read_texts(j, "signed_as", repository_pattern_read, &r->signed_as, &r->n_signed_as, e) <
            0 ||
        read_switch(j, "allow_unsigned", &allows_unsigned, e) < 0)
        return e->code;
    if (r->n_repositories == 0)
        return err_set(e, ERR_INVALID, "a rule needs repositories; \"*\" means all");
    if (allows_unsigned == (r->n_keys > 0) || (allows_unsigned && r->n_signed_as > 0))
        return err_set(e, ERR_INVALID,
                       "a rule has either keys (and perhaps signed_as) or allow_unsigned: true");
    for (size_t i = 0; i < r->n_keys; i++)
        if (!has_key(p, r->keys[i]))
            return err_set(e, ERR_INVALID, "keys: the policy has no key named %s", r->keys[i]);
    return 0;
}

/* A pattern, read as a name, that an earlier one matches can never apply. */
static int check_last_rule_is_reached(const TrustPolicy *p, struct err *e)
{
    const TrustRule *last = p->rules[p->n_rules - 1];
    for (size_t i = 0; i + 1 < p->n_rules; i++)
        for (size_t k = 0; k < p->rules[i]->n_repositories; k++)
            for (size_t m = 0; m < last->n_repositories; m++)
                if (repository_matches(last->repositories[m], p->rules[i]->repositories[k]))
                    return err_set(e, ERR_INVALID,
                                   "%s is already covered by %s in rules[%zu], and the first rule "
                                   "that matches applies: put the narrower rule first",
                                   last->repositories[m], p->rules[i]->repositories[k], i);
    return 0;
}

static int read_rules(const json_t *list, TrustPolicy *p, struct err *e)
{
    size_t n_patterns = 0;
    if (check_list(list, "rules", TRUST_PATTERNS_MAX, e) < 0)
        return e->code;
    p->rules = xcalloc(json_array_size(list) + 1, sizeof(*p->rules));
    for (size_t i = 0; i < json_array_size(list); i++) {
        TrustRule *rule = p->rules[p->n_rules++] = xmalloc(sizeof(*rule));
        trust_rule__init(rule);
        if (read_rule(json_array_get(list, i), p, rule, e) < 0)
            return err_wrap(e, "rules[%zu]", i);
        n_patterns += rule->n_repositories;
        if (n_patterns > TRUST_PATTERNS_MAX)
            return err_set(e, ERR_INVALID, "rules: the limit is %d repositories in all; use \"*\"",
                           TRUST_PATTERNS_MAX);
        if (check_last_rule_is_reached(p, e) < 0)
            return err_wrap(e, "rules[%zu]", i);
    }
    return 0;
}

/* ---- the document ---- */

int trust_policy_read(const json_t *document, TrustPolicy **ret, struct err *e)
{
    static const char *const known[] = {"mode", "registries", "keys", "rules", NULL};
    const char *mode = "enforce";
    CLEANUP(message_freep) TrustPolicy *p = xmalloc(sizeof(*p));
    trust_policy__init(p);
    if (check_members(document, known, e) < 0 || read_text(document, "mode", &mode, e) < 0)
        return e->code;
    if (strcmp(mode, "warn") == 0)
        p->mode = TRUST_POLICY__MODE__WARN;
    else if (strcmp(mode, "enforce") != 0)
        return err_set(e, ERR_INVALID, "mode: \"%.80s\" is neither enforce nor warn", mode);
    p->limits_registries = json_object_get(document, "registries") != NULL;
    if (read_texts(document, "registries", repository_registry_read, &p->registries,
                   &p->n_registries, e) < 0 ||
        read_keys(json_object_get(document, "keys"), p, e) < 0 ||
        read_rules(json_object_get(document, "rules"), p, e) < 0)
        return e->code;
    *ret = STEAL(p);
    return 0;
}

static json_t *texts_json(char *const *texts, size_t n)
{
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++)
        json_array_append_new(list, json_string(texts[i]));
    return list;
}

static json_t *key_json(const TrustKey *key)
{
    CLEANUP(freep) char *pem = public_key_pem(key->public_key);
    json_t *j = json_pack("{ss ss}", "name", key->name, "public_key", pem);
    if (key->expires_at_ns != 0)
        json_object_set_new(j, "expires",
                            json_sprintf("%.19sZ", time_rfc3339(key->expires_at_ns).s));
    if (key->revoked)
        json_object_set_new(j, "revoked", json_true());
    return j;
}

static json_t *rule_json(const TrustRule *r)
{
    json_t *j = json_pack("{so}", "repositories", texts_json(r->repositories, r->n_repositories));
    if (r->n_keys > 0)
        json_object_set_new(j, "keys", texts_json(r->keys, r->n_keys));
    else
        json_object_set_new(j, "allow_unsigned", json_true());
    if (r->n_signed_as > 0)
        json_object_set_new(j, "signed_as", texts_json(r->signed_as, r->n_signed_as));
    return j;
}

json_t *trust_policy_json(const TrustPolicy *p)
{
    json_t *j = json_pack("{ss}", "mode", p->mode == TRUST_POLICY__MODE__WARN ? "warn" : "enforce");
    json_t *keys = json_array(), *rules = json_array();
    if (p->limits_registries)
        json_object_set_new(j, "registries", texts_json(p->registries, p->n_registries));
    for (size_t i = 0; i < p->n_keys; i++)
        json_array_append_new(keys, key_json(p->keys[i]));
    for (size_t i = 0; i < p->n_rules; i++)
        json_array_append_new(rules, rule_json(p->rules[i]));
    json_object_set_new(j, "keys", keys);
    json_object_set_new(j, "rules", rules);
    return j;
}

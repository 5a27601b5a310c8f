/* settings.c - see settings.h. */
#include "manager/settings/api/settings.h"

#include <assert.h>
#include <openssl/sha.h>

#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"
#include "common/text/compare.h"
#include "common/text/hex.h"
#include "manager/db/state/attachment.h"
#include "manager/secrets/api/resources.h"
#include "manager/store/versions.h"
#include "model/api/scope.h"
#include "model/rules/db_labels.h"
#include "model/rules/setting.h"
#include "model/rules/stack_name.h"
#include "model/spec/stack_label.h"

#define SECRET_NAME_CHARS_MAX 64
#define DIGEST_BYTES          5

bool settings_is_attached(const struct store *s, const char *stack, const char *name)
{
    return strcmp(name, DB_URL_SETTING) == 0 && db_network_of(s, stack) != NULL;
}

static void insert_sorted(json_t *names, const char *name)
{
    size_t at = json_array_size(names);
    while (at > 0 && strcmp(json_string_value(json_array_get(names, at - 1)), name) > 0)
        at--;
    json_array_insert_new(names, at, json_string(name));
}

static json_t *row_of(const struct store *s, const char *stack, const struct resource *r)
{
    json_t *users = json_array();
    for (const struct service *svc = NULL; (svc = store_next_service(s, svc)) != NULL;)
        if (!service_is_deleted(svc) && versions_is_in(svc->o->spec->task, r->id) &&
            strcmp(stack_of_labels(svc->o->spec->labels, svc->o->spec->n_labels), stack) == 0)
            insert_sorted(users, svc->o->spec->name);
    return json_pack("{ss ss ss sb sb ss so}", "Name", settings_name_of(r->o), "Secret", r->o->name,
                     "ID", id_text(r->id).s, "Empty",
                     setting_value_length(r->o->data.data, r->o->data.len) == 0, "Attached",
                     settings_is_attached(s, stack, settings_name_of(r->o)), "UpdatedAt",
                     time_rfc3339(r->o->created_at_ns).s, "Services", users);
}

json_t *settings_list(const struct request *q, const char *stack)
{
    json_t *rows = json_array();
    for (const struct resource *r = NULL; (r = settings_next(q->api->store, stack, r)) != NULL;) {
        size_t at = json_array_size(rows);
        while (at > 0 &&
               strcmp(json_str(json_array_get(rows, at - 1), "Name"), settings_name_of(r->o)) > 0)
            at--;
        json_array_insert_new(rows, at, row_of(q->api->store, stack, r));
    }
    return rows;
}

void settings_show(struct request *q)
{
    struct err e = {0};
    if (stack_name_check(q->word, &e) < 0)
        reply_error(q, &e);
    else
        reply_value(q, 200, json_pack("{so}", "Settings", settings_list(q, q->word)));
}

/* It must be a name that the API takes, or a restore could not create the secret again. */
char *settings_secret_name(const char *stack, const char *name)
{
    CLEANUP(freep) char *whole = xasprintf("%s_env.%s", stack, name);
    uint8_t sum[SHA256_DIGEST_LENGTH];
    if (strlen(whole) <= SECRET_NAME_CHARS_MAX && !ends_with(whole, "_"))
        return STEAL(whole);
    SHA256((const uint8_t *)whole, strlen(whole), sum);
    CLEANUP(freep) char *digest = hex_text(sum, DIGEST_BYTES);
    return xasprintf("%.*s.%s", SECRET_NAME_CHARS_MAX - 2 * DIGEST_BYTES - 1, whole, digest);
}

Resource *settings_new(const char *stack, const char *name, const char *secret, struct id id,
                       const char *value)
{
    /* No secret is empty, and the node drops one line end. */
    const char *end = value[0] == '\0' || ends_with(value, "\n") ? "\n" : "";
    CLEANUP(wipe_freep) char *data = xasprintf("%s%s", value, end);
    CLEANUP(wipe_freep) char *text = base64_encode(data, strlen(data));
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{ss s{ss ss} ss}", "Name", secret, "Labels", SCOPE_STACK_LABEL, stack,
                             SETTING_LABEL, name, "Data", text);
    Resource *o = NULL;
    const int rv = resources_read(body, RESOURCE__KIND__SECRET, &o, &(struct err){0});
    assert(rv == 0);
    field_set_id(&o->id, id);
    return o;
}

void settings_add(const struct request *q, const char *stack, const char *name, const char *value,
                  Change *c)
{
    CLEANUP(freep) char *secret = settings_secret_name(stack, name);
    if (settings_find(q->api->store, stack, name) == NULL && resources_is_name(secret))
        settings_replace(c, NULL, settings_new(stack, name, secret, id_new(q->api->loop), value));
}

void settings_copy(const struct request *q, const char *from, const char *to, const json_t *except,
                   Change *c)
{
    for (const struct resource *r = NULL; (r = settings_next(q->api->store, from, r)) != NULL;) {
        CLEANUP(json_decrefp) json_t *value = settings_value_of(r->o);
        if (json_object_get(except, settings_name_of(r->o)) == NULL)
            settings_add(q, to, settings_name_of(r->o), json_string_value(value), c);
    }
}

/* stack.c - see stack.h: what its routes share. */
#include "manager/api/stack.h"

#include <ctype.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/utf8.h"
#include "manager/api/clients.h"
#include "manager/api/spec.h"

#define MESSAGE_BYTES_MAX 256

bool stack_admit(struct request *q)
{
    struct err e = {0};
    size_t n = 0;
    while (isalnum((unsigned char)q->word[n]) || (q->word[n] != '\0' && strchr("._-", q->word[n])))
        n++;
    if (q->word[n] != '\0' || n > SPEC_NAME_CHARS_MAX)
        err_set(&e, ERR_INVALID, "the name of a stack has at most %d letters, digits and . _ -",
                SPEC_NAME_CHARS_MAX);
    else if (!store_has_level(q->api->store, STORE_LEVEL_STACKS))
        err_set(&e, ERR_UNIMPLEMENTED,
                "not every manager of this swarm keeps stacks yet: upgrade them all (the leader's "
                "log names those that are missing)");
    else
        return true;
    reply_error(q, &e);
    return false;
}

json_t *stack_body(struct request *q)
{
    struct err e;
    if (!stack_admit(q))
        return NULL;
    if (q->http->body.len <= STACK_BODY_BYTES_MAX)
        return request_json(q);
    err_set(&e, ERR_LIMIT, "stack %s is more than %u bytes of JSON: make two of it", q->word,
            STACK_BODY_BYTES_MAX);
    reply_error(q, &e);
    return NULL;
}

int stack_check_wanted(const json_t *wanted, struct err *e)
{
    static const char *const keys[] = {"Services", "Networks", "Secrets", "Configs"};
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const json_t *parts = json_get(wanted, keys[i]);
        if (i == 0 ? !json_is_array(parts) : !json_is_object(parts))
            return err_set(e, ERR_INVALID, "Wanted.%s must be an %s", keys[i],
                           i == 0 ? "array" : "object");
        if (json_array_size(parts) + json_object_size(parts) > STACK_PARTS_MAX)
            return err_set(e, ERR_LIMIT, "a stack has at most %d %s: make two of it",
                           STACK_PARTS_MAX, keys[i]);
    }
    return 0;
}

const char *stack_of(KeyValue *const *labels, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(labels[i]->key, STACK_LABEL) == 0)
            return labels[i]->value;
    return "";
}

const struct service *stack_next_service(const struct store *s, const char *stack,
                                         const struct service *after)
{
    const struct service *svc = store_next_service(s, after);
    while (svc != NULL &&
           (service_is_deleted(svc) ||
            strcmp(stack_of(svc->o->spec->labels, svc->o->spec->n_labels), stack) != 0))
        svc = store_next_service(s, svc);
    return svc;
}

/* Its name is the stack's, perhaps with '@' and more behind it. */
const struct resource *stack_next_record(const struct store *s, Resource__Kind kind,
                                         const char *stack, const struct resource *after)
{
    size_t n = strlen(stack);
    const struct resource *r = store_next_resource(s, after);
    while (r != NULL && (r->o->kind != kind || strcspn(r->o->name, "@") != n ||
                         strncmp(r->o->name, stack, n) != 0))
        r = store_next_resource(s, r);
    return r;
}

Resource *stack_record_new(Resource__Kind kind, struct id id, const char *name, json_t *about)
{
    CLEANUP(freep) char *text = json_dumps(about, JSON_COMPACT);
    Resource *o = SPEC_HEAP(Resource, resource);
    json_decref(about);
    o->kind = kind;
    field_set_id(&o->id, id);
    field_set(&o->name, name);
    field_set(&o->json, text);
    return o;
}

json_t *stack_record_about(const struct resource *r)
{
    json_t *about = json_parse(r->o->json, strlen(r->o->json), NULL);
    return about != NULL ? about : json_object();
}

const char *stack_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_get(object, key));
    return text != NULL ? text : "";
}

json_t *stack_signature(const struct request *q, const json_t *body)
{
    CLEANUP(freep) char *cut = xstrndup(stack_text(body, "Message"), MESSAGE_BYTES_MAX);
    CLEANUP(freep) char *caller = clients_who(q);
    CLEANUP(freep) char *message = utf8_mend(cut), *who = utf8_mend(caller);
    return json_pack("{ss ss}", "Who", who, "Message", message);
}

void stack_reply(struct request *q, int status, json_t *take)
{
    CLEANUP(freep) char *text = json_dumps(take, JSON_COMPACT);
    json_decref(take);
    reply_text(q, status, text);
}

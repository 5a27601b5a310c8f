/* copied_settings.c - which settings a disposable stack gets from another. See disposal_routes.h.
 *
 * With production's DATABASE_URL, a preview would run its migrations on production's rows, and with
 * the address of its queue it would take production's jobs. So it gets no address of a server,
 * unless that is a service of the stack, of which the preview has its own. */
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/text/compare.h"
#include "manager/db/state/attachment.h"
#include "manager/disposal/api/disposal_routes.h"
#include "manager/settings/api/settings.h"
#include "model/rules/db_labels.h"
#include "model/rules/server_address.h"
#include "model/spec/pairs.h"

#define DATABASE_IMAGE "postgres:18"

static bool is_own_service(const struct store *s, const char *stack, const char *host)
{
    CLEANUP(freep) char *name = xasprintf("%s_%s", stack, host);
    return store_service_named(s, name) != NULL && strcmp(host, DB_THROWAWAY_SERVICE) != 0;
}

/* Each name's value says whether it is a URL of PostgreSQL. */
json_t *disposal_withheld_settings(const struct store *s, const char *from)
{
    json_t *withheld = json_object();
    for (const struct resource *r = NULL; (r = settings_next(s, from, r)) != NULL;) {
        const char *name = settings_name_of(r->o);
        CLEANUP(wipe_freep)
        char *value = xasprintf("%.*s", (int)r->o->data.len, (const char *)r->o->data.data ?: "");
        CLEANUP(freep) char *host = server_address_host(name, value);
        if (host != NULL && !is_own_service(s, from, host))
            json_object_set_new(withheld, name, json_boolean(starts_with(value, "postg")));
    }
    return withheld;
}

/* That of the database which `from` is attached to, so that both have the same version. */
static const char *database_image(const struct store *s, const char *from)
{
    const struct service *svc = db_service_of(s, from);
    return (svc != NULL ? spec_label(svc->o->spec, DB_IMAGE_LABEL) : NULL) ?: DATABASE_IMAGE;
}

/* The client adds the server to each deploy: cli/stack/stack_disposable.h. */
void disposal_copy_settings(const struct request *q, const char *from, Disposal *d, Change *c)
{
    CLEANUP(json_decrefp) json_t *withheld = disposal_withheld_settings(q->api->store, from);
    const struct store *s = q->api->store;
    const bool gets_server = json_is_true(json_object_get(withheld, DB_URL_SETTING)) &&
                             settings_find(s, q->word, DB_URL_SETTING) == NULL &&
                             settings_find(s, q->word, DB_THROWAWAY_SETTING) == NULL;
    json_object_set_new(withheld, DB_THROWAWAY_SETTING, json_false());
    settings_copy(q, from, q->word, withheld, c);
    if (!gets_server)
        return;
    const struct id_text password = id_text(id_new(q->api->loop));
    CLEANUP(wipe_freep)
    char *url =
        xasprintf("postgresql://postgres:%s@" DB_THROWAWAY_SERVICE ":5432/postgres", password.s);
    settings_add(q, q->word, DB_THROWAWAY_SETTING, password.s, c);
    settings_add(q, q->word, DB_URL_SETTING, url, c);
    field_set(&d->database_image, database_image(s, from));
}

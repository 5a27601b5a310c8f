/* object_names.c - see object_names.h. */
#include "cli/object_names.h"

#include <string.h>
#include <strings.h>

#include "cli/base/api_token.h"
#include "cli/base/client.h"
#include "cli/context/context.h"
#include "common/json.h"
#include "common/mem.h"

#define SILENCE_MS 2000 /* the user's shell is blocked meanwhile */

static const struct source {
    const char *kind, *route;
    const char *list;       /* the member of the answer that lists the objects; NULL: the answer */
    const char *members[4]; /* from an object to its name, or its list of names */
} sources[] = {
    {"service", "/services", NULL, {"Spec", "Name"}},
    {"stack", "/services", NULL, {"Spec", "Labels", "com.docker.stack.namespace"}},
    {"node", "/nodes", NULL, {"Description", "Hostname"}},
    {"network", "/networks", NULL, {"Name"}},
    {"secret", "/secrets", NULL, {"Spec", "Name"}},
    {"config", "/configs", NULL, {"Spec", "Name"}},
    {"container", "/containers/json?all=1", NULL, {"Names"}},
    {"image", "/images/json", NULL, {"RepoTags"}},
    {"volume", "/volumes", "Volumes", {"Name"}},
};

/* A shell inserts a candidate without quoting it. */
static bool is_plain(const char *name)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-:/@";
    return name[0] != '\0' && name[strspn(name, plain)] == '\0';
}

static void add_name(json_t *names, const json_t *value)
{
    const char *name = json_is_string(value) ? json_string_value(value) : "";
    name += name[0] == '/'; /* of a container */
    if (is_plain(name))
        json_object_set_new(names, name, json_null());
}

static void add_names(json_t *names, const json_t *object, const char *const *members)
{
    size_t i;
    json_t *item;
    for (; *members != NULL; members++)
        object = json_object_get(object, *members);
    add_name(names, object);
    json_array_foreach(object, i, item)
        add_name(names, item);
}

static void ask(struct client *c, const struct source *s, json_t *names)
{
    const struct request request = {.method = "GET", .path = s->route, .silence_ms = SILENCE_MS};
    struct response response = {0};
    struct err e = {0};
    if (client_call_once(c, &request, &response, &e) == 0 && response.status == 200) {
        json_t *body = json_parse(buf_str(&response.body), response.body.len, &e);
        const json_t *list = s->list != NULL ? json_object_get(body, s->list) : body;
        size_t i;
        json_t *object;
        json_array_foreach(list, i, object)
            add_names(names, object, s->members);
        json_decref(body);
    }
    response_done(&response);
}

/* A token that is limited to stacks may not list the host's images and volumes, and asking would
 * put a refusal into the audit trail. */
static bool is_closed(const struct app *a, struct client *c, const struct source *s)
{
    struct app asking = *a;
    asking.client = c;
    return (strcmp(s->kind, "image") == 0 || strcmp(s->kind, "volume") == 0) &&
           api_token_is_scoped(&asking);
}

json_t *object_names(struct app *a, const char *kind, size_t kind_len)
{
    json_t *names = json_object();
    if (kind_len == strlen("context") && strncasecmp(kind, "context", kind_len) == 0) {
        CLEANUP(json_decrefp) json_t *contexts = context_names(a);
        add_names(names, contexts, (const char *[]){NULL});
    }
    for (const struct source *s = sources; s < sources + ARRAY_SIZE(sources); s++) {
        if (strlen(s->kind) != kind_len || strncasecmp(s->kind, kind, kind_len) != 0)
            continue;
        struct client *c = a->client != NULL ? client_twin(a->client) : NULL; /* shares its login */
        struct err e = {0};
        if ((c != NULL || context_open_client(a, &c, &e) == 0) && !is_closed(a, c, s))
            ask(c, s, names);
        client_free(c);
    }
    return names;
}

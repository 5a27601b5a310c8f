/* event.c - see event.h. */
#include "agent/swarmd/api/events/event.h"

#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/time_units.h"

json_t *event_json(const char *type, const char *action, const char *id,
                   const char *const *attributes, int64_t now_ns)
{
    json_t *map = json_object();
    for (size_t i = 0; attributes != NULL && attributes[i] != NULL; i += 2)
        json_object_set_new(map, attributes[i], json_string(attributes[i + 1]));
    json_t *j = json_pack("{s:s s:s s:{s:s s:o} s:s s:I s:I}", "Type", type, "Action", action,
                          "Actor", "ID", id, "Attributes", map, "scope", "local", "time",
                          (json_int_t)(now_ns / SECOND_NS), "timeNano", (json_int_t)now_ns);
    if (strcmp(type, "container") == 0 || strcmp(type, "image") == 0) {
        json_object_set_new(j, "status", json_string(action));
        json_object_set_new(j, "id", json_string(id));
        json_t *from = json_object_get(map, "image");
        if (from != NULL)
            json_object_set(j, "from", from);
    }
    return j;
}

int64_t event_time_ns(const json_t *event)
{
    return (int64_t)json_integer_value(json_object_get(event, "timeNano"));
}

/* ---- filters ---- */

static bool begins(const char *text, const char *with)
{
    return text != NULL && strncmp(text, with, strlen(with)) == 0;
}

/* `image` as it is written, or without its tag and digest. */
static bool is_image(const char *image, const char *wanted)
{
    if (!begins(image, wanted))
        return false;
    const char *rest = image + strlen(wanted);
    return rest[0] == '\0' || rest[0] == '@' || (rest[0] == ':' && strchr(rest, '/') == NULL);
}

static bool is_object(const json_t *event, const char *type, const char *wanted)
{
    const json_t *actor = json_object_get(event, "Actor");
    const json_t *attributes = json_object_get(actor, "Attributes");
    const char *name = json_string_value(json_object_get(attributes, "name"));
    const char *id = json_string_value(json_object_get(actor, "ID"));
    const char *is = json_string_value(json_object_get(event, "Type"));
    if (is == NULL || wanted[0] == '\0')
        return false;
    if (strcmp(type, "image") == 0 && strcmp(is, "container") == 0) /* it is made from it */
        return is_image(json_string_value(json_object_get(attributes, "image")), wanted);
    if (strcmp(is, type) != 0)
        return false;
    if (strcmp(type, "image") == 0)
        return is_image(name, wanted) || is_image(id, wanted);
    return begins(name, wanted) || begins(id, wanted);
}

static bool has_label(const json_t *event, const char *wanted)
{
    const json_t *map = json_object_get(json_object_get(event, "Actor"), "Attributes");
    CLEANUP(freep) char *key = xstrndup(wanted, strcspn(wanted, "="));
    const char *value = json_string_value(json_object_get(map, key));
    return value != NULL &&
           (wanted[strlen(key)] == '\0' || strcmp(value, wanted + strlen(key) + 1) == 0);
}

static bool fits(const void *event, const char *key, const char *wanted)
{
    if (strcmp(key, "label") == 0)
        return has_label(event, wanted);
    const char *of = strcmp(key, "type") == 0    ? "Type"
                     : strcmp(key, "event") == 0 ? "Action"
                     : strcmp(key, "scope") == 0 ? "scope"
                                                 : NULL;
    if (of == NULL)
        return is_object(event, key, wanted);
    const char *is = json_string_value(json_object_get(event, of));
    /* "health_status" means "health_status: healthy", too; likewise "exec_start". */
    return begins(is, wanted) && (is[strlen(wanted)] == '\0' || is[strlen(wanted)] == ':');
}

bool event_matches(const struct event_query *q, const json_t *event)
{
    return filters_match_all(&q->filters, fits, event);
}

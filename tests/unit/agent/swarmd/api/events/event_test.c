/* One event, and who wants to hear it. */
#include "agent/swarmd/api/events/event.h"

#include <string.h>

#include "common/json.h"
#include "tests/lib/unit.h"

static bool matches(const char *filters)
{
    static const char *const attributes[] = {"name", "web.1", "tier", "front", NULL};
    json_t *event = event_json("container", "start", "27e63aed", attributes, 1);
    static const char *const known[] = {"container", "event", "image", "label",
                                        "scope",     "type",  NULL};
    struct event_query q = {0};
    ck_assert_int_eq(filters_parse(filters, known, &q.filters, NULL), 0);
    bool is = event_matches(&q, event);
    filters_done(&q.filters);
    json_decref(event);
    return is;
}

START_TEST(filters_choose_by_type_action_name_and_label)
{
    ck_assert(matches("{}"));
    ck_assert(matches("{\"type\":{\"container\":true},\"event\":[\"stop\",\"start\"]}"));
    ck_assert(!matches("{\"type\":[\"image\"]}"));
    ck_assert(matches("{\"container\":[\"web.1\"]}") && matches("{\"container\":[\"27e6\"]}"));
    ck_assert(matches("{\"container\":[\"web\"]}")); /* as Docker: how the name begins */
    ck_assert(!matches("{\"container\":[\"eb\"]}") && !matches("{\"image\":[\"web.1\"]}"));
    ck_assert(matches("{\"label\":[\"tier=front\",\"name\"]}"));
    ck_assert(!matches("{\"label\":[\"tier=front\",\"tier=back\"]}"));
    ck_assert(matches("{\"scope\":[\"local\"]}") && !matches("{\"scope\":[\"swarm\"]}"));
}
END_TEST

START_TEST(containers_and_images_keep_the_older_members)
{
    json_t *event = event_json("image", "pull", "a:1", NULL, INT64_C(5000000007));
    ck_assert_str_eq(json_string_value(json_object_get(event, "status")), "pull");
    ck_assert_int_eq(json_integer_value(json_object_get(event, "time")), 5);
    ck_assert_int_eq(event_time_ns(event), INT64_C(5000000007));
    json_decref(event);
    event = event_json("volume", "create", "v", NULL, 1);
    ck_assert_ptr_null(json_object_get(event, "status"));
    json_decref(event);
}
END_TEST

UNIT_MAIN("agent/swarmd/api/event", filters_choose_by_type_action_name_and_label,
          containers_and_images_keep_the_older_members)

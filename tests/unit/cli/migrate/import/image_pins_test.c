/* image_pins_test.c - which image a service gets, from what two hosts have observed. */
#include "cli/migrate/import/image_pins.h"

#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

enum tag { MOVED, TAGGED };

struct seen {
    const char *id;
    enum tag tag;
    const char *digest;
};

static json_t *row_of(struct seen s)
{
    return json_pack("{ss ss ss sb s[s*]}", "ServiceID", "s", "ID", s.id, "DockerID", s.id,
                     "IsTagged", s.tag == TAGGED, "Digests", s.digest);
}

START_TEST(a_service_is_pinned_if_its_tag_could_give_it_another_image)
{
    static const struct {
        const char *image;
        struct seen one, other;
        const char *ours, *in_docker, *finding;
    } cases[] = {
        {"app:1", {"a", TAGGED, NULL}, {"a", TAGGED, NULL}, "", "", ""},
        {"app:1", {"a", TAGGED, NULL}, {"b", TAGGED, NULL}, "", "", ""},
        {"app:1", {"a", TAGGED, NULL}, {"a", MOVED, NULL}, "app:1@a", "a", "differs"},
        {"app:1", {"a", TAGGED, "d"}, {"b", TAGGED, "d"}, "app:1@d", "app:1@d", "differs"},
        {"r.test/app", {"a", TAGGED, NULL}, {"a", TAGGED, NULL}, "r.test/app@a", "", "differs"},
        {"sha256:m", {"a", MOVED, NULL}, {"a", MOVED, NULL}, "a", "", ""},
        {"app:1", {"a", TAGGED, NULL}, {"b", MOVED, NULL}, "", "", "blocks"},
        {"app:1", {"a", TAGGED, "d"}, {"b", TAGGED, "e"}, "", "", "blocks"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(json_decrefp) json_t *service = json_pack("{ss}", "ID", "s");
        CLEANUP(json_decrefp)
        json_t *rows = json_pack("[oo]", row_of(cases[i].one), row_of(cases[i].other));
        CLEANUP(json_decrefp) json_t *findings = json_array();
        spec_set(service, "Spec.TaskTemplate.ContainerSpec.Image", json_string(cases[i].image));
        image_pins_choose(service, rows, findings);
        ck_assert_msg(spec_says(service, IMAGE_PIN_KEY, cases[i].ours), "%zu", i);
        ck_assert_msg(spec_says(service, IMAGE_PIN_DOCKER_KEY, cases[i].in_docker), "%zu", i);
        ck_assert_msg(spec_says(json_array_get(findings, 0), "Kind", cases[i].finding), "%zu", i);
    }
}
END_TEST

UNIT_MAIN("cli/migrate/import/image_pins",
          a_service_is_pinned_if_its_tag_could_give_it_another_image)

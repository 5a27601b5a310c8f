/* Tests of agent/swarm-build/in-swarm-image/file_mode.c. */
#include "agent/swarm-build/in-swarm-image/file_mode.h"

#include <sys/stat.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(modes_change_as_with_chmod)
{
    static const struct {
        const char *text;
        mode_t before, after;
    } cases[] = {
        {"0640", 04777, 0640},     {"7777", 0, 07777},
        {"+x", 0644, 0755},        {"a-w,u+w", 0666, 0644},
        {"go=", 02755, 0700},      {"a+X", 0600, 0600},
        {"a+X", 0700, 0711},       {"a+X", S_IFDIR | 0600, S_IFDIR | 0711},
        {"g=u,o=g-w", 0600, 0664}, {"u+s,o+s,+t", 0755, 05755},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        mode_t mode = cases[i].before;
        ck_assert_msg(file_mode_apply(cases[i].text, &mode) && mode == cases[i].after, "%s: %o",
                      cases[i].text, mode);
    }
}
END_TEST

START_TEST(other_texts_are_refused)
{
    const char *const texts[] = {"", "8", "10000", "u", "u+z", "u+x,", "755x", "g=uo"};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        ck_assert_msg(!file_mode_apply(texts[i], &(mode_t){0}), "%s", texts[i]);
}
END_TEST

UNIT_MAIN("agent/swarm-build/in-swarm-image/file_mode", modes_change_as_with_chmod,
          other_texts_are_refused)

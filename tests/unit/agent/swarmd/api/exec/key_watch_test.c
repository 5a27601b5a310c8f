/* The detach keys are found wherever the reads happen to end, and nothing else is lost. */
#include "agent/swarmd/api/exec/key_watch.h"

#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static void then_typing(const char *keys, const char *typed, const char *passed, bool detaches)
{
    size_t n = strlen(typed);
    for (size_t cut = 0; cut <= n; cut++) {
        struct key_watch w = {0};
        CLEANUP(buf_done) struct buf out = {0};
        ck_assert_int_eq(detach_keys_parse(keys, &w.keys, NULL), 0);
        bool found = key_watch_feed(&w, (const uint8_t *)typed, cut, &out) ||
                     key_watch_feed(&w, (const uint8_t *)typed + cut, n - cut, &out);
        ck_assert_int_eq(found, detaches);
        ck_assert_str_eq(buf_str(&out), passed);
    }
}

START_TEST(the_sequence_ends_the_input)
{
    then_typing("", "ls\x10\x11rest", "ls", true);
    then_typing("x,y,z", "xyqxyz", "xyq", true);
    then_typing("ctrl-a", "\x10\x11\x01", "\x10\x11", true);
}
END_TEST

START_TEST(a_broken_sequence_is_passed_on)
{
    then_typing("", "\x10z\x11", "\x10z\x11", false);
    then_typing("", "\x10\x10\x11", "\x10\x10\x11", false);
    then_typing("", "z\x10", "z", false);
}
END_TEST

UNIT_MAIN("agent/swarmd/api/exec/key_watch", the_sequence_ends_the_input,
          a_broken_sequence_is_passed_on)

/* Tests of agent/swarm-image/files/pack.c, against an owner who moves at the worst moment. */
#include "agent/swarm-image/files/pack.h"

#include <sys/syscall.h>

#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"

static int opens_until_away; /* at that open of "sub", and at no other, it is elsewhere */

int openat(int dir, const char *name, int flags, ...)
{
    bool is_away = strcmp(name, "sub") == 0 && opens_until_away-- == 0;
    return (int)syscall(SYS_openat, dir, is_away ? "elsewhere" : name, flags, 0600);
}

/* tar would write it through a link "sub" that an earlier copy has left. */
START_TEST(nothing_is_packed_below_a_directory_that_is_not)
{
    CLEANUP(scratch_freep)
    char *dir = scratch_new("mkdir -p from/sub to home; touch from/sub/key; ln -s ../home to/sub");
    struct err e;
    CLEANUP(closep) int out = open("out.tar", O_WRONLY | O_CREAT, 0600);
    CLEANUP(closep) int from = open("from", O_RDONLY);
    struct pack *p = pack_new(out);
    ck_assert_int_eq(pack_finish(p, pack_below(p, from, "", &e), &e), 0);
    ck_assert_int_lt(opens_until_away, 0);
    shell("tar -xf out.tar -C to && test ! -e home/key");
}
END_TEST

UNIT_MAIN("agent/swarm-image/files/pack", nothing_is_packed_below_a_directory_that_is_not)

/* Tests of agent/swarm-image/build/dockerfile.c. */
#include "agent/swarm-image/build/dockerfile.h"

#include "common/buf.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static void then_bases(const char *text, const char *args, const char *target, const char *expected)
{
    CLEANUP(json_decrefp) json_t *given = json_loads(args, 0, NULL);
    CLEANUP(json_decrefp) json_t *bases = dockerfile_bases(text, given, target);
    CLEANUP(freep) char *found = json_dumps(bases, JSON_COMPACT);
    ck_assert_str_eq(found, expected);
}

START_TEST(images_are_told_from_stages)
{
    const char *text =
        "# FROM comment\nfrom --platform=linux/amd64 \\\n # between\n go:1 as Web\r\n"
        "RUN --mount=type=bind,from=tools,target=/t echo --from=not\n"
        "FROM scratch\nCOPY --from=web a b\nCOPY --from=0 a b\n"
        "COPY --chown=1 --from=other:2 a b\nFROM go:1";
    then_bases(text, "{}", NULL, "[\"go:1\",\"tools\",\"other:2\"]");
    then_bases(text, "{}", "WEB", "[\"go:1\",\"tools\"]");
}
END_TEST

START_TEST(the_args_before_the_first_from_are_filled_in)
{
    const char *text = "ARG R=lan V=\"1\"\nARG FULL=$R/x\nARG E\nFROM ${FULL}:$V${E:+-}$E\n"
                       "ARG R=late\nFROM ${E:-else}-$R$UNDECLARED";
    then_bases(text, "{}", NULL, "[\"lan/x:1\",\"else-lan\"]");
    then_bases(text, "{\"R\":\"far\",\"E\":\"e\",\"V\":null,\"UNDECLARED\":\"u\"}", NULL,
               "[\"far/x:1-e\",\"e-far\"]");
}
END_TEST

START_TEST(what_breaks_off_is_read_no_further)
{
    static const char *const texts[] = {
        "",        "\\",      "FROM",         "FROM $", "FROM ${",  "FROM ${A:-",
        "FROM \"", "FROM \\", "COPY --from=", "ARG =",  "FROM \xff"};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        then_bases(texts[i], "{}", NULL, "[]");
}
END_TEST

START_TEST(args_that_are_made_of_each_other_stay_small)
{
    CLEANUP(buf_done) struct buf text = {0};
    buf_addf(&text, "ARG A=%0900d\n", 1);
    for (int i = 0; i < 100; i++)
        buf_adds(&text, "ARG B=$A$B\n");
    buf_adds(&text, "FROM $B");
    CLEANUP(json_decrefp) json_t *bases = dockerfile_bases(buf_str(&text), NULL, NULL);
    ck_assert_uint_eq(json_string_length(json_array_get(bases, 0)), 1024 - strlen("B="));
}
END_TEST

UNIT_MAIN("agent/swarm-image/build/dockerfile", images_are_told_from_stages,
          the_args_before_the_first_from_are_filled_in, what_breaks_off_is_read_no_further,
          args_that_are_made_of_each_other_stay_small)

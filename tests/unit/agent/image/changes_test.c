/* The instructions of `commit --change` and `import --change`, with their variables. */
#include "agent/image/changes.h"

#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static json_t *given_config(void)
{
    return json_pack("{s:[s s s s s] s:s s:n}", "Env", "A=old", "EMPTY=", "PORTS=80 53/UDP",
                     "F=a/b.tar.gz", "ODD=*\u00e9[1]", "WorkingDir", "/srv", "Labels");
}

static void then_member(const char *instruction, const char *key, const char *expected)
{
    CLEANUP(json_decrefp) json_t *run = given_config();
    struct err e = {0};
    ck_assert_msg(image_change_apply(run, instruction, &e) == 0, "%s: %s", instruction, e.msg);
    CLEANUP(freep)
    char *text = json_dumps(json_object_get(run, key), JSON_COMPACT | JSON_ENCODE_ANY);
    ck_assert_str_eq(text, expected);
}

START_TEST(variables_quotes_and_escapes_are_those_of_a_dockerfile)
{
    static const char *const cases[][2] = {
        {"x:$A", "x:old"},
        {"${A}er$NONE", "older"},
        {"\"$A 'b'\"", "old 'b'"},
        {"'$A'\\$A", "$A$A"},
        {"${NONE:-$A}${A:-x}", "oldold"},
        {"${EMPTY:-a}${EMPTY-b}", "a"},
        {"${A:+a}${EMPTY:+b}${EMPTY+c}${NONE+d}", "ac"},
        {"${F#*.},${F##*.},${F%.*},${F%%.*}", "tar.gz,gz,a/b.tar,a/b"},
        {"${F/./-},${F//./-},${F/b*./x},${F//?./},${F/z?/x}",
         "a/b-tar.gz,a/b-tar-gz,a/xgz,a/tagz,a/b.tar.gz"},
        {"${F//\\//$A},${A//*/x},${A///-},${NONE/a/b}", "aoldb.tar.gz,x,-o-l-d-,"},
        {"${ODD#\\*},${ODD%[1]},${ODD#??},${ODD//?/.}", "\u00e9[1],*\u00e9,[1],....."},
        {"${A:?no}", "old"},
        {"5$", "5$"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(freep) char *instruction = xasprintf("LABEL l=%s", cases[i][0]);
        CLEANUP(freep) char *expected = xasprintf("{\"l\":\"%s\"}", cases[i][1]);
        then_member(instruction, "Labels", expected);
    }
}
END_TEST

START_TEST(one_instruction_sees_the_values_before_it)
{
    then_member("ENV A=new F=$A EMPTY=\"a b\" PORTS=", "Env",
                "[\"A=new\",\"EMPTY=a b\",\"PORTS=\",\"F=old\",\"ODD=*\u00e9[1]\"]");
    then_member("LABEL l the \"$A\" form", "Labels", "{\"l\":\"the old form\"}");
}
END_TEST

START_TEST(all_but_commands_are_expanded)
{
    then_member("EXPOSE $PORTS", "ExposedPorts", "{\"80/tcp\":{},\"53/udp\":{}}");
    then_member("VOLUME [\"/$A\"]", "Volumes", "{\"/old\":{}}");
    then_member("VOLUME /$A \"/a b\"", "Volumes", "{\"/old\":{},\"/a b\":{}}");
    then_member("USER $A", "User", "\"old\"");
    then_member("WORKDIR $A/my files", "WorkingDir", "\"/srv/old/my files\"");
    then_member("CMD echo $A", "Cmd", "[\"/bin/sh\",\"-c\",\"echo $A\"]");
    then_member("HEALTHCHECK --interval=2s --retries=4 CMD test $A", "Healthcheck",
                "{\"Interval\":2000000000,\"Retries\":4,\"Test\":[\"CMD-SHELL\",\"test $A\"]}");
    then_member("HEALTHCHECK NONE", "Healthcheck", "{\"Test\":[\"NONE\"]}");
}
END_TEST

START_TEST(a_change_has_lines_as_a_dockerfile_has)
{
    const char *text = "CMD [\"a\"]\r\n\n# no\nUSER u \nLABEL a=1 \\\n  # nor this\n  b=2\n";
    then_member(text, "Cmd", "[\"a\"]");
    then_member(text, "User", "\"u\"");
    then_member(text, "Labels", "{\"a\":\"1\",\"b\":\"2\"}");
}
END_TEST

START_TEST(what_cannot_be_read_is_refused)
{
    static const char *const bad[] = {
        "ENV B=${A",    "ENV B=${}",    "ENV B=\"a",       "ENV B=${NONE:?}",
        "ENV B=${A/o}", "ENV $NONE=1",  "ENV B",           "ENV B=1 C",
        "EXPOSE $A",    "VOLUME $NONE", "HEALTHCHECK CMD", "HEALTHCHECK --interval=1 CMD a"};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        CLEANUP(json_decrefp) json_t *run = given_config();
        struct err e = {0};
        ck_assert_msg(image_change_apply(run, bad[i], &e) == ERR_INVALID, "%s", bad[i]);
    }
}
END_TEST

START_TEST(a_value_cannot_double_for_ever)
{
    CLEANUP(json_decrefp) json_t *run = given_config();
    struct err e = {0};
    int rv = 0;
    for (int i = 0; i < 20 && rv == 0; i++)
        rv = image_change_apply(run, "ENV A=$A$A", &e);
    ck_assert_int_eq(rv, ERR_LIMIT);
    ck_assert_int_eq(image_change_apply(run, "ENV B=${A//?/$A}", &e), ERR_LIMIT);
    ck_assert_int_eq(image_change_apply(run, "ENV B=${A#$A}", &e), ERR_LIMIT);
}
END_TEST

UNIT_MAIN("agent/image/changes", variables_quotes_and_escapes_are_those_of_a_dockerfile,
          one_instruction_sees_the_values_before_it, all_but_commands_are_expanded,
          a_change_has_lines_as_a_dockerfile_has, what_cannot_be_read_is_refused,
          a_value_cannot_double_for_ever)

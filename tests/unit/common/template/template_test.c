/* template_test.c - the part of Go's templates that --format, specs and configs take. */
#include "common/template/template.h"

#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static const char object[] =
    "{\"ID\":\"abcdefghijklmnop\",\"N\":3,\"On\":true,\"Nil\":null,"
    "\"Spec\":{\"Name\":\"web\",\"Labels\":{\"b\":\"2\",\"a.b/c\":\"1\"}},\"L\":[\"x\",\"y\"]}";

static json_t *get_word(void *arg, const char *of, struct err *e)
{
    if (strcmp(of, "none") != 0)
        return json_sprintf("%s(%s)", (const char *)arg, of);
    (void)err_set(e, ERR_NOT_FOUND, "there is none");
    return NULL;
}

static const struct template_lookup lookups[] = {{"word", get_word}, {NULL, NULL}};

static char *run(const char *text, enum template_missing missing, struct err *e)
{
    const struct template_use use = {
        .missing = missing, .work_max = 1 << 20, .arg = (void *)(uintptr_t) "the"};
    struct template *t = NULL;
    struct buf out = {0};
    CLEANUP(json_decrefp) json_t *dot = json_loads(object, 0, NULL);
    int rv = template_parse(&t, text, lookups, e);
    if (rv == 0)
        rv = template_run(t, dot, &use, &out, e);
    template_free(t);
    char *s = rv == 0 ? buf_steal_str(&out) : NULL;
    buf_done(&out);
    return s;
}

START_TEST(what_people_write_gives_what_docker_gives)
{
    static const struct {
        const char *text, *result;
    } cases[] = {
        {"{{.Spec.Name}}", "web"},
        {"{{ .ID | printf \"%.12s\" }}", "abcdefghijkl"},
        {"{{json .Spec}}", "{\"Name\":\"web\",\"Labels\":{\"b\":\"2\",\"a.b/c\":\"1\"}}"},
        {"{{index .Spec.Labels \"a.b/c\"}}", "1"},
        {"{{index .Spec.Labels \"none\"}}.", "."},
        {"{{index .L 1}}{{len .L}}", "y2"},
        {"{{range .L}}[{{.}}]{{end}}", "[x][y]"},
        {"{{range $k, $v := .Spec.Labels}}{{$k}}={{$v}};{{end}}", "a.b/c=1;b=2;"},
        {"{{range .Nil}}x{{else}}none{{end}}", "none"},
        {"{{if .Nil}}a{{else if .On}}b{{else}}c{{end}}", "b"},
        {"{{with .Spec}}{{.Name}}/{{$.N}}{{end}}", "web/3"},
        {"{{$x := .N}}{{if eq $x 3}}three{{end}}", "three"},
        {"{{upper .Spec.Name}} {{title \"a b\"}} {{join .L \",\"}} {{truncate .ID 3}}",
         "WEB A B x,y abc"},
        {"{{lower \"WeB 1\"}} [{{pad .Spec.Name 1 2}}]", "web 1 [ web  ]"},
        {"[{{pad \"\" 1 2}}]", "[]"},
        {"{{ne .N 3}} {{ne .N 4}} {{ne .Spec.Name \"web\"}}", "false true false"},
        {"a {{- .N -}} b", "a3b"},
        {"{{(index .L 0)}}{{println .N}}", "x3\n"},
        {"{{.L}} {{.Spec.Labels}} {{.Nil}}", "[x y] map[a.b/c:1 b:2] <no value>"},
        {"{{and .On .N}} {{or .Nil \"d\"}} {{not .On}} {{gt .N 2}}", "3 d false true"},
        {"{{/* nothing */}}{{`}}`}}", "}}"},
        {"{{index (split \"a:b\" \":\") 1}}", "b"},
        {"{{join \"-\" .Spec.Name \"x\"}} {{join .L \"\"}}", "web-x xy"},
        {"{{word \"a\"}} {{.Spec.Name | word | upper}}", "the(a) THE(WEB)"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err e = {0};
        CLEANUP(freep) char *got = run(cases[i].text, TEMPLATE_MISSING_IS_NIL, &e);
        ck_assert_msg(got != NULL, "%s: %s", cases[i].text, e.msg);
        ck_assert_str_eq(got, cases[i].result);
    }
}
END_TEST

START_TEST(a_wrong_column_is_named_with_those_there_are)
{
    struct err e = {0};
    ck_assert_ptr_null(run("{{.Nmae}}", TEMPLATE_MISSING_IS_ERROR, &e));
    ck_assert_ptr_nonnull(strstr(e.msg, "no field .Nmae"));
    ck_assert_ptr_nonnull(strstr(e.msg, ".ID, .N"));
}
END_TEST

START_TEST(what_an_object_leaves_out_is_nil)
{
    struct err e = {0};
    CLEANUP(freep)
    char *s = run("{{if .UpdateStatus}}{{.UpdateStatus.State}}{{end}}{{.A.B}}",
                  TEMPLATE_MISSING_IS_NIL, &e);
    ck_assert_str_eq(s, "<no value>");
}
END_TEST

START_TEST(broken_templates_are_errors)
{
    static const char *const bad[] = {"{{",
                                      "{{.A",
                                      "{{end}}",
                                      "{{if .A}}",
                                      "{{nofun .A}}",
                                      "{{\"a}}",
                                      "{{.A .B}}",
                                      "{{json}}",
                                      "{{(.A}}",
                                      "{{.A | .B}}",
                                      "{{$x}}",
                                      "{{index .L 9}}",
                                      "{{range .N}}{{end}}",
                                      "{{word}}",
                                      "{{word 3}}",
                                      "{{word \"none\"}}",
                                      "{{join 3 4}}",
                                      "{{pad .ID -1 0}}",
                                      "{{pad .ID 0 1000000}}",
                                      "{{pad .ID \"1\" 0}}",
                                      "{{ne .N}}",
                                      "{{index .L upper}}",
                                      "{{}}"};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        struct err e = {0};
        ck_assert_msg(run(bad[i], TEMPLATE_MISSING_IS_NIL, &e) == NULL, "%s", bad[i]);
        ck_assert_str_ne(e.msg, "");
    }
}
END_TEST

static void then_refused(const char *before, const char *again, int times, const char *after,
                         const char *words)
{
    struct buf b = {0};
    struct err e = {0};
    buf_adds(&b, before);
    for (int i = 0; i < times; i++)
        buf_adds(&b, again);
    buf_adds(&b, after);
    CLEANUP(freep) char *got = run(buf_str(&b), TEMPLATE_MISSING_IS_NIL, &e);
    ck_assert_msg(got == NULL && strstr(e.msg, words) != NULL, "%s: %s", again, e.msg);
    buf_done(&b);
}

/* Who may write a config could stop the node that fills it in. */
START_TEST(no_template_can_take_all_there_is)
{
    then_refused("", "{{if 1}}", 5000, "", "too deeply");
    then_refused("{{1", "|print", 50000, "}}", "too deeply");
    then_refused("", "{{$x := 1}}", 50000, "", "more than 256 variables");
    then_refused("{{$x := \"0123456789\"}}", "{{$x := print $x $x}}", 40, "",
                 "processes more than");
    then_refused("{{$l := split \"a a a a a a a a a a a a a a a a\" \" \"}}"
                 "{{range $l}}{{range $l}}{{range $l}}{{range $l}}{{range $l}}{{range $l}}x"
                 "{{end}}{{end}}{{end}}{{end}}{{end}}{{end}}",
                 "", 1, "", "processes more than");
}
END_TEST

UNIT_MAIN("common/template", what_people_write_gives_what_docker_gives,
          a_wrong_column_is_named_with_those_there_are, what_an_object_leaves_out_is_nil,
          broken_templates_are_errors, no_template_can_take_all_there_is)

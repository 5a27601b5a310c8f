/* Tests of agent/image/manifest.c. */
#include "agent/image/manifest.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

#define D(c)                                                                                       \
    "sha256:" c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c  \
        c c c c c c c c c c c c c c c c c c c c c c
#define CONFIG                                                                                     \
    "\"config\":{\"mediaType\":\"application/vnd.oci.image.config.v1+json\",\"digest\":\"" D(      \
        "a") "\",\"size\":7}"
#define LAYER(size)                                                                                \
    "{\"mediaType\":\"application/vnd.oci.image.layer.v1.tar+gzip\",\"digest\":\"" D(              \
        "b") "\",\"size\":" size "}"
#define OCI_MANIFEST "application/vnd.oci.image.manifest.v1+json"
#define OCI_INDEX    "application/vnd.oci.image.index.v1+json"

static int parse(struct manifest *m, const char *type, const char *text, struct err *e)
{
    return manifest_parse(m, type, text, strlen(text), e);
}

static void then_refused(const char *type, const char *text, const char *words)
{
    struct manifest m;
    struct err e = {0};
    ck_assert_int_lt(parse(&m, type, text, &e), 0);
    ck_assert_msg(strstr(e.msg, words) != NULL, "%s", e.msg);
}

START_TEST(an_image_manifest_names_config_and_layers)
{
    struct manifest m;
    struct err e = {0};
    const char *text = "{\"schemaVersion\":2," CONFIG ",\"layers\":[" LAYER("9") "]}";
    ck_assert_msg(parse(&m, OCI_MANIFEST, text, &e) == 0, "%s", e.msg);
    ck_assert_int_eq(m.kind, MANIFEST_IMAGE);
    ck_assert_uint_eq(m.len, 1);
    ck_assert_int_eq(m.entries[0].size, 9);
    ck_assert_int_eq(m.config.size, 7);
    manifest_done(&m);
}
END_TEST

START_TEST(a_document_of_two_kinds_is_refused)
{
    then_refused(NULL, "{\"schemaVersion\":2," CONFIG ",\"layers\":[],\"manifests\":[]}",
                 "both layers and manifests");
    then_refused(NULL, "{\"schemaVersion\":2," CONFIG ",\"layers\":[],\"Manifests\":[]}",
                 "both layers and manifests");
    then_refused(OCI_INDEX, "{\"schemaVersion\":2," CONFIG ",\"layers\":[]}", "contradicts");
    then_refused(OCI_MANIFEST, "{\"schemaVersion\":2,\"manifests\":[]}", "contradicts");
}
END_TEST

START_TEST(sizes_must_be_possible)
{
    static const char *const bad[] = {"-1", "68719476737", "9223372036854775807", "null", "1.5"};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        CLEANUP(freep)
        char *text =
            xasprintf("{\"schemaVersion\":2," CONFIG ",\"layers\":[" LAYER("%s") "]}", bad[i]);
        then_refused(NULL, text, "size");
    }
}
END_TEST

/* An index with the given platforms; the digest's first digit counts them. */
static const char *chosen(const char *const *variants, const char *arch, const char *want)
{
    static char hex[2];
    struct manifest m = {.kind = MANIFEST_INDEX};
    struct platform p;
    struct descriptor d[8];
    memset(d, 0, sizeof(d));
    for (size_t i = 0; variants[i] != NULL; i++, m.len++) {
        strncpy(d[i].media_type, OCI_MANIFEST, sizeof(d[i].media_type) - 1);
        strncpy(d[i].platform.os, "linux", sizeof(d[i].platform.os) - 1);
        strncpy(d[i].platform.architecture, arch, sizeof(d[i].platform.architecture) - 1);
        strncpy(d[i].platform.variant, variants[i], sizeof(d[i].platform.variant) - 1);
        d[i].digest.hex[0] = (char)('0' + i);
    }
    m.entries = d;
    ck_assert_int_eq(platform_parse(want, &p, NULL), 0);
    const struct descriptor *best = manifest_choose(&m, &p);
    hex[0] = best != NULL ? best->digest.hex[0] : '-';
    return hex;
}

START_TEST(the_best_variant_of_a_platform_is_chosen)
{
    const char *const arm[] = {"v5", "v7", "v6", NULL}, *const arm64[] = {"v9", "v8", NULL};
    const char *const amd64[] = {"v3", "", NULL};
    ck_assert_str_eq(chosen(arm, "arm", "linux/arm/v7"), "1");
    ck_assert_str_eq(chosen(arm, "arm", "linux/arm/v6"), "2");
    ck_assert_str_eq(chosen(arm64, "arm64", "linux/arm64"), "1");
    ck_assert_str_eq(chosen(arm64, "arm64", "linux/arm64/v9"), "0");
    ck_assert_str_eq(chosen(amd64, "amd64", "linux/x86_64"), "1");
    ck_assert_str_eq(chosen(amd64, "amd64", "linux/riscv64"), "-");
    ck_assert_str_eq(chosen(amd64, "x86_64", "linux/amd64"), "1");
    ck_assert_str_eq(chosen(amd64, "386", "linux/amd64"), "0");
    ck_assert_str_eq(chosen(arm, "arm", "linux/arm64"), "1");
    ck_assert_str_eq(chosen(arm, "arm", "armel"), "2");
    ck_assert_str_eq(chosen(amd64, "amd64", "windows"), "-");
}
END_TEST

START_TEST(odd_platforms_are_refused)
{
    static const char *const bad[] = {"",          "/",   "linux/", "linux/amd64/v1/x",
                                      "linux//v7", "a b", "foobar"};
    struct platform p;
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        ck_assert_int_eq(platform_parse(bad[i], &p, NULL), ERR_INVALID);
}
END_TEST

UNIT_MAIN("agent/image/manifest", an_image_manifest_names_config_and_layers,
          a_document_of_two_kinds_is_refused, sizes_must_be_possible,
          the_best_variant_of_a_platform_is_chosen, odd_platforms_are_refused)

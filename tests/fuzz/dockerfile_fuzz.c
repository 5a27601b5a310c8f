/* dockerfile_fuzz.c - which images any text stands on. Comments and Windows' line ends change
 * nothing, a target only ends the list sooner, and variables make nothing huge. */
#include <assert.h>
#include <stdbool.h>
#include <string.h>

#include "agent/swarm-image/build/dockerfile.h"
#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"

#define FILLED_BYTES_MAX 1024

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void expect_equal(const json_t *bases, struct buf *text, const json_t *args)
{
    CLEANUP(json_decrefp) json_t *again = dockerfile_bases(buf_str(text), args, NULL);
    assert(json_equal(bases, again));
}

static void with_other_line_ends(const json_t *bases, const char *text, const json_t *args)
{
    CLEANUP(buf_done) struct buf other = {0};
    for (const char *c = text; *c != '\0'; c++)
        if (*c == '\n')
            buf_adds(&other, "\r\n\r\n  # FROM comment \\\r\n");
        else
            buf_add(&other, c, 1);
    expect_equal(bases, &other, args);
}

/* A Dockerfile that names them all, and each twice. */
static void written_anew(const json_t *bases)
{
    CLEANUP(buf_done) struct buf text = {0};
    size_t n = json_array_size(bases);
    for (size_t i = 0; i < 2 * n; i++) {
        const char *name = json_string_value(json_array_get(bases, i % n));
        if (strncmp(name, "--", 2) == 0)
            return; /* FROM would take it for a flag */
        buf_adds(&text, "FROM '");
        for (const char *c = name; *c != '\0'; c++)
            buf_addf(&text, *c == '\'' ? "'\"%c\"'" : "%c", *c);
        buf_adds(&text, "'\n");
    }
    expect_equal(bases, &text, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    CLEANUP(freep) char *text = xstrndup((const char *)p, n);
    CLEANUP(json_decrefp) json_t *args = json_pack("{s:s s:s}", "VERSION", "3", "EMPTY", "");
    CLEANUP(json_decrefp) json_t *bases = dockerfile_bases(text, args, NULL);
    CLEANUP(json_decrefp) json_t *fewer = dockerfile_bases(text, args, "Build");
    for (size_t i = 0; i < json_array_size(bases); i++) {
        const char *name = json_string_value(json_array_get(bases, i));
        assert(name[0] != '\0' && strcmp(name, "scratch") != 0);
        assert(strlen(name) <= n + FILLED_BYTES_MAX);
    }
    for (size_t i = 0; i < json_array_size(fewer); i++)
        assert(json_equal(json_array_get(fewer, i), json_array_get(bases, i)));
    with_other_line_ends(bases, text, args);
    written_anew(bases);
    return 0;
}

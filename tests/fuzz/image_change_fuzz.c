/* Instructions of `commit --change`, a line each: the config stays one that can be written. */
#include <assert.h>
#include <string.h>

#include "agent/image/changes.h"
#include "common/json.h"
#include "common/mem.h"

#define INSTRUCTIONS_MAX 16

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(freep) char *text = xstrndup(size > 0 ? (const char *)data : "", size);
    CLEANUP(json_decrefp) json_t *run = json_pack("{s:[s]}", "Env", "A=\xc3\xa4/b.c");
    char *rest = text;
    for (int i = 0; i < INSTRUCTIONS_MAX && rest != NULL; i++) {
        struct err e = {0};
        int rv = image_change_apply(run, strsep(&rest, "\n"), &e);
        assert(rv == 0 || (rv == e.code && e.msg[0] != '\0'));
    }
    const json_t *env = json_object_get(run, "Env");
    for (size_t i = 0; i < json_array_size(env); i++)
        assert(strchr(json_string_value(json_array_get(env, i)), '=') != NULL);
    CLEANUP(freep) char *written = json_dumps(run, JSON_COMPACT);
    assert(written != NULL);
    return 0;
}

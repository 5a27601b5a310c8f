/* git_url_fuzz.c - whatever an ADD or a context names, git gets no option and no refspec from it.
 */
#include <assert.h>

#include "agent/swarm-build/files/git_url.h"
#include "common/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(freep) char *text = xstrndup(size > 0 ? (const char *)data : "", size);
    CLEANUP(git_url_done) struct git_url u = {0};
    struct err e = {0};
    if (!git_url_is_repository(text) && !git_url_is_github_shorthand(text))
        return 0;
    if (git_url_parse(&u, text, NULL, &e) < 0) {
        assert(e.code == ERR_INVALID);
        return 0;
    }
    assert(u.remote[0] != '-' && strpbrk(u.remote, "?#") == NULL);
    assert(u.ref == NULL || (u.ref[0] != '\0' && u.ref[0] != '-' && strchr(u.ref, ':') == NULL));
    return 0;
}

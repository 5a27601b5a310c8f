/* path.c - see path.h. */
#include "common/text/path.h"

#include <string.h>

#include "common/mem.h"

char *path_clean(const char *path)
{
    char *out = xmalloc(strlen(path) + 2);
    size_t len = 0;
    for (const char *s = path;;) {
        s += strspn(s, "/");
        size_t n = strcspn(s, "/");
        if (n == 0)
            break;
        if (n == 2 && s[0] == '.' && s[1] == '.') {
            while (len > 0 && out[--len] != '/')
                ;
        } else if (!(n == 1 && s[0] == '.')) {
            out[len++] = '/';
            memcpy(out + len, s, n);
            len += n;
        }
        s += n;
    }
    if (len == 0)
        out[len++] = '/';
    out[len] = '\0';
    return out;
}

char *path_resolve(const char *directory, const char *path)
{
    CLEANUP(freep) char *joined = xasprintf("%s/%s", path[0] == '/' ? "" : directory, path);
    return path_clean(joined);
}

/* implicit_volume.c - see implicit_volume.h. */
#include "common/api/implicit_volume.h"

#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

#include "common/api/project_labels.h"
#include "common/buf.h"
#include "common/mem.h"
#include "common/text/disposable.h"
#include "common/text/path.h"

char *implicit_volume_name(const char *service, const char *target)
{
    CLEANUP(freep) char *clean = path_clean(target);
    CLEANUP(buf_done) struct buf words = {0};
    for (const char *s = strrchr(clean, '/') + 1; *s != '\0'; s++)
        if (isalnum((unsigned char)*s))
            buf_addf(&words, words.len > 0 && !isalnum((unsigned char)s[-1]) ? "-%c" : "%c", *s);
    unsigned hash = 0;
    for (const char *s = clean; *s != '\0'; s++)
        hash = hash * 31 + (unsigned char)*s;
    return xasprintf("%s.%.16s-%06x", service, buf_str(&words), hash & 0xffffffU);
}

const char *implicit_volume_kind(const char *target)
{
    CLEANUP(freep) char *clean = path_clean(target);
    bool is_temporary = fnmatch("?(/var)/@(tmp|run?(/*))", clean, FNM_EXTMATCH) == 0;
    return is_temporary || path_is_generated(clean) ? IMPLICIT_CACHE : IMPLICIT_ANONYMOUS;
}

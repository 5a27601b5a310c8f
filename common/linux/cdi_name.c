/* cdi_name.c - see cdi_name.h. */
#include "common/linux/cdi_name.h"

#include <ctype.h>
#include <string.h>

/* Returns what follows the part and its `end`; NULL if there is no such part. */
static const char *skip_part(const char *at, const char *punctuation, char end)
{
    size_t n = 0;
    while (at[n] != '\0' && (isalnum((unsigned char)at[n]) || strchr(punctuation, at[n]) != NULL))
        n++;
    bool is_part = n > 0 && isalnum((unsigned char)at[0]) && isalnum((unsigned char)at[n - 1]);
    return is_part && at[n] == end ? at + n + 1 : NULL;
}

bool cdi_name_is_valid(const char *name)
{
    const char *at = strlen(name) <= CDI_NAME_BYTES_MAX ? skip_part(name, "_-.", '/') : NULL;
    at = at != NULL ? skip_part(at, "_-.", '=') : NULL;
    return at != NULL && skip_part(at, "_-.:", '\0') != NULL;
}

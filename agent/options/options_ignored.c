/* options_ignored.c - see options.h: dockerd's flags that must not be passed over.
 *
 * Whoever gives one of these relies on a wall that would not be there. */
#include <string.h>

#include "agent/options/options.h"
#include "common/mem.h"

static const struct wall {
    const char *flag;
    const char *harmless[3]; /* values that ask for no more than holds anyway */
    const char *instead;
} walls[] = {
    {"authorization-plugin",
     {NULL},
     "no plugin would be asked, and every client could do everything. Give clients roles (swarm "
     "client-cert create --role)"},
    {"seccomp-profile",
     {"builtin", "unconfined", NULL},
     "containers would run under the built-in profile, not under this one"},
    {"ip",
     {"0.0.0.0", NULL},
     "ports would be published on every address of this host. Name the address with the port "
     "(-p 127.0.0.1:8080:80)"},
};

int options_may_ignore(const char *flag, const char *value, struct err *e)
{
    for (const struct wall *w = walls; w < walls + ARRAY_SIZE(walls); w++) {
        if (strcmp(w->flag, flag) != 0 || value[0] == '\0')
            continue;
        for (const char *const *h = w->harmless; *h != NULL; h++)
            if (strcmp(*h, value) == 0)
                return 0;
        return err_set(e, ERR_INVALID, "is not built and not safe to ignore, so take it out: %s",
                       w->instead);
    }
    return 0;
}

/* spec_parts.c - the small things that all parts of a spec are read with. See spec.h. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "manager/api/spec/spec.h"
#include "manager/store/change/change.h"
#include "manager/store/rules/constraint.h"

int spec_check_name(const char *name, struct err *e)
{
    size_t n = strlen(name);
    if (n == 0)
        return err_set(e, ERR_INVALID, "meta: name must be provided");
    for (size_t i = 0; i < n; i++) {
        unsigned char c = (unsigned char)name[i];
        bool inside = i > 0 && i + 1 < n;
        if (!isalnum(c) && !(inside && (c == '-' || c == '_')))
            return err_set(e, ERR_INVALID, "name must be valid as a DNS name component");
    }
    if (n > SPEC_NAME_CHARS_MAX)
        return err_set(e, ERR_INVALID, "name must be %d characters or fewer", SPEC_NAME_CHARS_MAX);
    return 0;
}

static bool names_a_property(const char *key)
{
    static const char *const whole[] = {"node.id",   "node.hostname",    "node.ip",
                                        "node.role", "node.platform.os", "node.platform.arch"};
    static const char *const families[] = {"node.labels.", "engine.labels."};
    for (size_t i = 0; i < ARRAY_SIZE(whole); i++)
        if (strcasecmp(whole[i], key) == 0)
            return true;
    for (size_t i = 0; i < ARRAY_SIZE(families); i++)
        if (strlen(key) > strlen(families[i]) &&
            strncasecmp(families[i], key, strlen(families[i])) == 0)
            return true;
    return false;
}

int spec_check_constraint(const char *text, struct err *e)
{
    struct constraint c;
    int rv = constraint_parse(text, &c, e);
    if (rv < 0)
        return rv;
    if (!names_a_property(c.key))
        rv = err_set(e, ERR_INVALID,
                     "constraint \"%s\" refers to an unknown node attribute: use node.id, "
                     "node.hostname, node.ip, node.role, node.platform.os, node.platform.arch, "
                     "node.labels.KEY or engine.labels.KEY",
                     text);
    constraint_done(&c);
    return rv;
}

/* log_warnings.c - see log_warnings.h. */
#include "manager/api/services/log_warnings.h"

#include "common/mem.h"
#include "common/utf8.h"
#include "proto/logs/log_config.h"

static void add(json_t *warnings, char *take)
{
    CLEANUP(freep) char *valid = utf8_mend(take);
    json_array_append_new(warnings, json_string(valid));
    free(take);
}

json_t *log_warnings(const LogDriver *d)
{
    json_t *warnings = json_array();
    if (d == NULL)
        return warnings;
    struct log_config c = log_config_defaults(log_kind_of(d->name), 0, 1);
    struct err e = {0};
    if (c.kind == LOG_KIND_UNSUPPORTED) {
        add(warnings,
            xasprintf("log driver %.100s is not supported, so the tasks keep their logs on "
                      "their nodes (json-file): use syslog, journald, gelf or fluentd, or "
                      "run a log shipper",
                      d->name));
    } else if (log_config_set_all(&c, d, warnings, &e) < 0) {
        add(warnings,
            xasprintf("%s; the tasks are rejected until that is corrected%s", e.msg,
                      d->name[0] == '\0' ? ", unless their node's log-driver accepts it" : ""));
    } else if (log_config_finish(&c, &e) < 0) {
        add(warnings,
            xasprintf("%s; the tasks are rejected, unless their node's log-opts supply it", e.msg));
    }
    return warnings;
}

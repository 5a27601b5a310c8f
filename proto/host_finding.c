/* host_finding.c - see host_finding.h. */
#include "proto/host_finding.h"

/* A level of a later version counts as an error. */
static const char *level_name(HostFinding__Level level)
{
    if (level == HOST_FINDING__LEVEL__OK)
        return "ok";
    return level == HOST_FINDING__LEVEL__WARNING ? "warning" : "error";
}

static json_t *text(const char *s)
{
    json_t *j = json_string(s);
    return j != NULL ? j : json_string("(not valid UTF-8)");
}

json_t *host_findings_json(const HostChecked *m, HostFinding__Level least)
{
    json_t *all = json_array();
    for (size_t i = 0; i < m->n_findings; i++) {
        const HostFinding *f = m->findings[i];
        if (f->level >= least)
            json_array_append_new(all, json_pack("{so ss so so}", "Check", text(f->check), "Level",
                                                 level_name(f->level), "Message", text(f->message),
                                                 "Remedy", text(f->remedy)));
    }
    return all;
}

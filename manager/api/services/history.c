/* history.c - lists a service's revisions. See services.h. */
#include <inttypes.h>

#include "common/json.h"
#include "common/mem.h"
#include "manager/api/json/json_write.h"
#include "manager/api/services/services.h"
#include "manager/api/spec/difference.h"

void services_history(struct request *q)
{
    const struct service *svc = services_find(q);
    struct json_writer w = {0};
    if (svc == NULL)
        return;
    const UpdateStatus *status = svc->o->update_status;
    jw_begin(&w, '[');
    for (size_t i = 0; i < svc->o->n_revisions; i++) {
        const Revision *r = svc->o->revisions[i];
        jw_begin(&w, '{');
        jw_key_uint(&w, "Revision", r->number);
        jw_key_time(&w, "Time", r->at_ns);
        jw_key_string(&w, "Who", r->who);
        jw_key_string(&w, "What", r->what);
        jw_key_string(&w, "Outcome",
                      status != NULL && status->revision == r->number ? status->message
                                                                      : r->outcome);
        jw_end(&w, '}');
    }
    jw_end(&w, ']');
    reply_json(q, 200, &w);
}

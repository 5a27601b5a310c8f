/* policy_reports.c - see policy_reports.h. */
#include "manager/network_policy/policy_reports.h"

#include <string.h>

#include "common/mem.h"
#include "proto/message.h"

#define FIELDS_MAX 8192

struct report {
    size_t n;
    uint8_t bytes[];
};

void policy_reports_done(struct policy_reports *r)
{
    map_done(&r->by_node, free);
    *r = (struct policy_reports){0};
}

void policy_reports_take(struct policy_reports *r, struct id node, const uint8_t *p, size_t n)
{
    const struct report *old = map_get(&r->by_node, node.b, ID_BYTES);
    if (n > POLICY_REPORT_BYTES_MAX ||
        r->bytes - (old != NULL ? old->n : 0) + n > POLICY_REPORTS_BYTES_MAX)
        return;
    policy_reports_forget(r, node);
    if (n == 0)
        return;
    struct report *report = xmalloc(sizeof(*report) + n);
    report->n = n;
    memcpy(report->bytes, p, n);
    r->bytes += n;
    map_set(&r->by_node, node.b, ID_BYTES, report);
}

void policy_reports_forget(struct policy_reports *r, struct id node)
{
    CLEANUP(freep) struct report *old = map_del(&r->by_node, node.b, ID_BYTES);
    if (old != NULL)
        r->bytes -= old->n;
}

static bool is_sound(const PolicyRefusal *r)
{
    for (const char *c = r->caller; *c != '\0'; c++)
        if (*c <= ' ' || *c > '~')
            return false;
    return r->service_id.len == ID_BYTES && r->protocol <= UINT8_MAX && r->port <= UINT16_MAX;
}

void policy_reports_each(const struct policy_reports *r,
                         void (*each)(void *arg, const PolicyRefusal *row), void *arg)
{
    const struct report *report;
    for (size_t it = 0; (report = map_next(&r->by_node, &it, NULL, NULL)) != NULL;) {
        CLEANUP(message_arena_done) struct message_arena arena = {0};
        const PolicyRefusals *m = message_unpack_into(&arena, &policy_refusals__descriptor,
                                                      FIELDS_MAX, report->n, report->bytes, NULL);
        for (size_t i = 0; m != NULL && i < m->n_rows; i++)
            if (is_sound(m->rows[i]))
                each(arg, m->rows[i]);
    }
}

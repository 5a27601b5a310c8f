/* tally.c - see tally.h. */
#include "agent/swarmd/network/overlay/policy/tally.h"

#include <string.h>

#include "common/mem.h"
#include "proto/message.h"

static void drop_row(struct tally *t, size_t i)
{
    policy_refusal__free_unpacked(t->rows[i].refusal, NULL);
    free(t->rows[i].service_name);
    free(t->rows[i].network_name);
    t->rows[i] = t->rows[--t->n];
}

void tally_done(struct tally *t)
{
    while (t->n > 0)
        drop_row(t, t->n - 1);
    free(STEAL(t->rows));
}

/* Returns how many rows the service has. */
static size_t drop_predecessor(struct tally *t, const PolicyRefusal *r, const char *service_name)
{
    size_t n = 0;
    for (size_t i = t->n; i-- > 0;) {
        if (strcmp(t->rows[i].service_name, service_name) != 0)
            continue;
        if (memcmp(t->rows[i].refusal->service_id.data, r->service_id.data, ID_BYTES) == 0)
            n++;
        else
            drop_row(t, i);
    }
    return n;
}

static bool add_to_row(struct tally *t, const PolicyRefusal *r, const char *service_name,
                       const char *network_name)
{
    for (const struct tally_row *row = t->rows; t->n > 0 && row < t->rows + t->n; row++) {
        PolicyRefusal *have = row->refusal;
        if (have->port != r->port || have->protocol != r->protocol || have->kind != r->kind ||
            strcmp(have->caller, r->caller) != 0 || strcmp(row->service_name, service_name) != 0 ||
            strcmp(row->network_name, network_name) != 0)
            continue;
        have->count += r->count;
        have->last_at_ns = r->last_at_ns;
        return true;
    }
    return false;
}

static void add_row(struct tally *t, const PolicyRefusal *r, const char *service_name,
                    const char *network_name)
{
    if (t->n == TALLY_ROWS_MAX) {
        size_t idlest = 0;
        for (size_t i = 1; i < t->n; i++)
            if (t->rows[i].refusal->last_at_ns < t->rows[idlest].refusal->last_at_ns)
                idlest = i;
        drop_row(t, idlest);
    }
    t->rows = xreallocarray(t->rows, t->n + 1, sizeof(*t->rows));
    t->rows[t->n++] =
        (struct tally_row){message_copy(&r->base), xstrdup(service_name), xstrdup(network_name)};
}

void tally_add(struct tally *t, const PolicyRefusal *r, const char *service_name,
               const char *network_name)
{
    size_t n_rows = drop_predecessor(t, r, service_name);
    if (add_to_row(t, r, service_name, network_name))
        return;
    if (n_rows < TALLY_SERVICE_ROWS_MAX) {
        add_row(t, r, service_name, network_name);
        return;
    }
    PolicyRefusal other = POLICY_REFUSAL__INIT;
    other.service_id = r->service_id;
    other.count = r->count;
    other.last_at_ns = r->last_at_ns;
    if (!add_to_row(t, &other, service_name, ""))
        add_row(t, &other, service_name, "");
}

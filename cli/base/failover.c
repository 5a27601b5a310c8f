/* failover.c - see failover.h. */
#include "cli/base/failover.h"

#include <assert.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "model/api/api_version.h"

#define QUICK_MS   3000
#define PATIENT_MS 30000

/* The status of the response, or an error. The probe learns which swarm has answered, if the
 * response says so. */
static int ask(struct client *probe, const char *path, int patience_ms, struct err *e)
{
    const struct request r = {.method = "GET", .path = path, .silence_ms = patience_ms};
    CLEANUP(response_done) struct response response = {0};
    int rv = client_call_once(probe, &r, &response, e);
    if (rv < 0)
        return rv;
    CLEANUP(json_decrefp)
    json_t *body = json_parse(buf_str(&response.body), response.body.len, NULL);
    const char *id = spec_text(body, "SwarmID"), *expected = client_swarm_id(probe);
    if (expected[0] != '\0' && (id[0] != '\0' ? strcmp(id, expected) != 0 : response.status == 404))
        return err_set(e, ERR_PRECONDITION,
                       "%s is no longer in the context's swarm (`swarm context update` sets the "
                       "hosts anew)",
                       client_host(probe));
    if (id[0] != '\0')
        client_set_swarm_id(probe, id);
    return response.status;
}

bool failover_is_alive(const struct client *c, size_t index)
{
    struct client *probe = client_for_host(c, index, FAILOVER_ALIVE_MS);
    struct err ignored = {0};
    int status = ask(probe, "/_ping", FAILOVER_ALIVE_MS, &ignored);
    client_free(probe);
    return status > 0;
}

/* Each host is asked quickly. The later rounds are for a swarm without a leader, and then for slow
 * hosts, which may also be dead. A host that refused at once is not asked again, since another
 * login would be refused too, and counts against a limit. */
enum round { ROUND_QUICK, ROUND_REACHED, ROUND_SILENT, ROUNDS };

int failover_choose(struct client *c, size_t first, struct client **ret_probe, struct err *e)
{
    const size_t n = client_count_hosts(c);
    assert(first < n);
    const struct app warnings = {.err = stderr};
    CLEANUP(freep) enum round *next_round = xcalloc(n, sizeof(*next_round));
    struct err why = {0}, later = {0};
    for (size_t i = 0; i < ROUNDS * n; i++) {
        const size_t index = (first + i) % n;
        const bool is_quick = i < n;
        if (next_round[index] != i / n)
            continue;
        struct client *probe = client_for_host(c, index, is_quick ? QUICK_MS : 0);
        int64_t began_ms = app_monotonic_ms();
        struct err *its = i == 0 ? &why : &later;
        int status = is_quick ? 200 : ask(probe, "/_ping", PATIENT_MS, its);
        /* In a later round a host is good enough even if its leader is silent. */
        int leader = status > 0 ? ask(probe, API_REQUEST_PATH, QUICK_MS, its) : status;
        status = !is_quick && leader == ERR_UNAVAILABLE ? status : leader;
        if (status == ERR_CANCELED) {
            client_free(probe);
            return err_set(e, status, "interrupted");
        }
        if (status > 0 && (status < 500 || !is_quick)) {
            if (index != first)
                app_warn(&warnings, "using %s, because %s", client_host(probe), why.msg);
            if (client_swarm_id(c)[0] == '\0')
                client_set_swarm_id(c, client_swarm_id(probe));
            *ret_probe = probe;
            return (int)index;
        }
        if (i == 0 && status > 0)
            (void)err_set(&why, ERR_NOT_LEADER, "%s reaches no leader", client_host(probe));
        const bool was_slow =
            status == ERR_UNAVAILABLE && app_monotonic_ms() - began_ms >= QUICK_MS;
        if (is_quick && (status > 0 || was_slow))
            next_round[index] = client_has_sent(probe) ? ROUND_REACHED : ROUND_SILENT;
        client_free(probe);
    }
    return err_because(e, why.code, why.reason, "none of the context's %zu hosts answers: %s", n,
                       why.msg);
}

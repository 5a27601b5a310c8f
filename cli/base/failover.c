/* failover.c - see failover.h. */
#include "cli/base/failover.h"

#include <assert.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "common/api/api_version.h"
#include "common/mem.h"

#define QUICK_MS   3000
#define PATIENT_MS 30000

/* The status of the response, or an error. */
static int ask(struct client *probe, const char *path, int patience_ms, struct err *e)
{
    const struct request r = {.method = "GET", .path = path, .silence_ms = patience_ms};
    CLEANUP(response_done) struct response response = {0};
    int rv = client_call_once(probe, &r, &response, e);
    return rv < 0 ? rv : response.status;
}

bool failover_is_alive(const struct client *c, size_t index)
{
    struct client *probe = client_for_host(c, index, FAILOVER_ALIVE_MS);
    struct err ignored = {0};
    int status = ask(probe, "/_ping", FAILOVER_ALIVE_MS, &ignored);
    client_free(probe);
    return status > 0;
}

int failover_choose(const struct client *c, size_t first, struct client **ret_probe, struct err *e)
{
    const size_t n = client_count_hosts(c);
    assert(first < n);
    const struct app warnings = {.err = stderr};
    CLEANUP(freep) bool *is_worth_waiting = xcalloc(n, sizeof(bool));
    struct err why = {0}, later = {0};
    /* The second round is for slow hosts and for a swarm without a leader. It leaves out hosts that
     * refused at once, since another login would be refused too, and counts against a limit. */
    for (size_t i = 0; i < 2 * n; i++) {
        const size_t index = (first + i) % n;
        const bool is_quick = i < n;
        if (!is_quick && !is_worth_waiting[index])
            continue;
        struct client *probe = client_for_host(c, index, is_quick ? QUICK_MS : 0);
        int64_t began_ms = app_monotonic_ms();
        int status = ask(probe, is_quick ? API_REQUEST_PATH : "/_ping",
                         is_quick ? QUICK_MS : PATIENT_MS, i == 0 ? &why : &later);
        if (status == ERR_CANCELED) {
            client_free(probe);
            return err_set(e, status, "interrupted");
        }
        if (status > 0 && (status < 500 || !is_quick)) {
            if (index != first)
                app_warn(&warnings, "using %s, because %s", client_host(probe), why.msg);
            *ret_probe = probe;
            return (int)index;
        }
        if (i == 0 && status > 0)
            (void)err_set(&why, ERR_NOT_LEADER, "%s reaches no leader", client_host(probe));
        is_worth_waiting[index] = status > 0 || app_monotonic_ms() - began_ms >= QUICK_MS;
        client_free(probe);
    }
    return err_because(e, why.code, why.reason, "none of the context's %zu hosts answers: %s", n,
                       why.msg);
}

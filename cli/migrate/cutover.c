/* cutover.c - see cutover.h. */
#include "cli/migrate/cutover.h"

#include <unistd.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/migrate/changes.h"
#include "cli/migrate/import/failing.h"
#include "cli/migrate/import/import_host.h"
#include "cli/migrate/import/import_swarm.h"
#include "cli/migrate/pause.h"
#include "cli/migrate/plan.h"
#include "cli/migrate/tasks.h"
#include "cli/migrate/waiting.h"
#include "cli/schedule/spec/schedule_flags.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define POLL_US   200000
#define STEADY_MS 5000 /* a task that ends sooner has not really started */

/* The TCP ports whose numbers the services have chosen. */
static json_t *published_ports(const json_t *swarm)
{
    const json_t *services = json_get(swarm, "Services");
    json_t *numbers = json_array();
    for (size_t i = 0; i < json_array_size(services); i++) {
        if (json_get(json_array_get(services, i), FAILING_KEY) != NULL)
            continue;
        const json_t *ports = spec_get(json_array_get(services, i), "Endpoint.Ports");
        for (size_t k = 0; k < json_array_size(ports); k++) {
            const json_t *port = json_array_get(ports, k);
            if (spec_says(port, "Protocol", "tcp") && spec_number(port, "PublishedPort") > 0)
                json_array_append(numbers, json_get(port, "PublishedPort"));
        }
    }
    return numbers;
}

/* The first copy can take long, so a second one follows, and the inventory is read last. */
static int get_ready(struct migration *m, struct err *e)
{
    hosts_say(m, "Copying what has changed, while Docker serves");
    int rv = hosts_run(m, "copy", NULL, HOSTS_ALL, HOSTS_EVERY, e);
    if (rv == 0)
        rv = hosts_run(m, "copy",
                       json_pack("{so}", "Ports", published_ports(json_get(m->move, "Swarm"))),
                       HOSTS_ALL, HOSTS_EVERY, e);
    if (rv == 0)
        rv = hosts_run(m, "survey", json_pack("{sb}", "Rehearse", true), HOSTS_ALL, HOSTS_EVERY, e);
    if (rv == 0 && (rv = hosts_read_move(m, e)) == 0 && (rv = plan_check(m, e)) == 0)
        rv = hosts_take_mounts(m, e);
    return rv;
}

static int start_containers(struct migration *m, enum import_round round, struct err *e)
{
    return hosts_run(m, "start", json_pack("{si}", "Round", (int)round), HOSTS_ALL, HOSTS_EVERY, e);
}

static int form_swarm(struct migration *m, const json_t *vault, struct err *e)
{
    CLEANUP(json_decrefp) json_t *nodes = json_incref(json_inside(m->move, "Nodes"));
    const json_t *swarm = json_get(m->move, "Swarm"), *hosts = json_get(m->move, "Hosts");
    struct client *api = m->app->client;
    int rv = hosts_run(m, "join", json_pack("{so}", "Init", import_init_body(swarm)), HOSTS_FIRST,
                       HOSTS_EVERY, e);
    if (rv < 0)
        return rv;
    CLEANUP(json_decrefp)
    json_t *tokens = json_incref(json_get(hosts_answer(m, json_array_get(hosts, 0)), "Tokens"));
    rv = hosts_run(m, "join",
                   json_pack("{sO? ss}", "Tokens", tokens, "Manager",
                             spec_text(json_array_get(hosts, 0), "Manager")),
                   HOSTS_ALL, HOSTS_EVERY, e);
    for (size_t i = 0; i < json_array_size(hosts) && rv == 0; i++) {
        const json_t *host = json_array_get(hosts, i);
        json_object_set(nodes, spec_text(host, "ID"), json_get(hosts_answer(m, host), "NodeID"));
    }
    CLEANUP(waiting_endp)
    struct waiting *w = waiting_begin(m->app->err, "creating networks, secrets and services");
    if (rv == 0)
        rv = import_resources(api, swarm, vault, e);
    if (rv == 0)
        rv = import_nodes(api, swarm, nodes, e);
    if (rv == 0) /* before a task, a virtual IP or another container can take their addresses */
        rv = start_containers(m, IMPORT_FIXED, e);
    return rv < 0 ? rv : import_services(api, swarm, vault, nodes, NULL, e);
}

static int check_tasks_have_their_data(const struct migration *m, const json_t *services,
                                       const json_t *tasks, struct err *e)
{
    const char *name;
    json_t *mounts;
    json_object_foreach(json_get(m->move, "Mounts"), name, mounts) {
        const json_t *service = tasks_find_service(services, name);
        if (json_get(tasks_find_service(spec_get(m->move, "Swarm.Services"), name), FAILING_KEY) !=
            NULL)
            continue;
        for (size_t i = 0;
             service != NULL && !schedule_is_set(service) && i < json_array_size(mounts); i++) {
            const json_t *mount = json_array_get(mounts, i);
            if (!tasks_has_one_on(service, tasks,
                                  spec_text(json_get(m->move, "Nodes"), spec_text(mount, "Node"))))
                return err_set(e, ERR_PRECONDITION, "%s has no task on the node that has its %s",
                               name, spec_text(mount, "Target"));
        }
    }
    return 0;
}

/* Waits until all has run for `steady_ms`. */
static int verify(struct migration *m, int64_t steady_ms, int64_t deadline_ms, struct err *e)
{
    CLEANUP(json_decrefp) json_t *seen = json_object();
    CLEANUP(waiting_endp) struct waiting *w = waiting_begin(m->app->err, "checking the tasks");
    for (bool has_retried = false;; usleep(POLL_US)) {
        CLEANUP(json_decrefp) json_t *services = NULL, *tasks = NULL;
        int rv = app_get(m->app, "/services", &services, e);
        if (rv == 0)
            rv = app_get(m->app, "/tasks", &tasks, e);
        int64_t now_ms = app_monotonic_ms();
        if (rv == 0)
            rv = tasks_check(json_get(m->move, "Swarm"), services, tasks, seen, now_ms, steady_ms,
                             e);
        if (rv == 0)
            rv = check_tasks_have_their_data(m, services, tasks, e);
        if (rv == 0 && !has_retried) {
            has_retried = true;
            rv = start_containers(m, IMPORT_FAILED, e);
        }
        if (rv == 0)
            rv = hosts_run(m, "verify", json_pack("{sI}", "SteadyMs", (json_int_t)steady_ms),
                           HOSTS_ALL, HOSTS_EVERY, e);
        if (rv == 0 || app_monotonic_ms() > deadline_ms)
            return rv;
        waiting_set(w, e->msg);
    }
}

static int switch_over(struct migration *m, const json_t *vault, struct err *e)
{
    int64_t began_ms = app_monotonic_ms();
    hosts_say(m, "Stopping Docker, and copying the last changes");
    int rv = hosts_run(m, "stop", NULL, HOSTS_ALL, HOSTS_EVERY, e);
    if (rv < 0)
        return rv;
    hosts_say(m, "Forming the swarm");
    rv = form_swarm(m, vault, e);
    if (rv < 0 || (rv = start_containers(m, IMPORT_ALL, e)) < 0)
        return rv;
    hosts_say(m, "Checking tasks, containers and ports");
    if ((rv = verify(m, 0, app_monotonic_ms() + m->timeout_ms, e)) < 0)
        return rv;
    hosts_say(m, "All runs again, after %.1f s", (double)(app_monotonic_ms() - began_ms) / 1000);
    return verify(m, STEADY_MS, app_monotonic_ms() + STEADY_MS + m->timeout_ms, e);
}

/* This comes last: a power cut must not leave a swarm locked by a key that nobody has seen. */
static int turn_on_autolock(struct migration *m, struct err *e)
{
    CLEANUP(json_decrefp) json_t *ours = NULL;
    int rv = app_get(m->app, "/swarm", &ours, e);
    if (rv < 0)
        return rv;
    CLEANUP(freep)
    char *path = xasprintf("/swarm/update?version=%lld", spec_number(ours, "Version.Index"));
    spec_set(ours, "Spec.EncryptionConfig.AutoLockManagers", json_true());
    rv = client_json(m->app->client, "POST", path, json_get(ours, "Spec"), NULL, e);
    return rv < 0 ? rv : cutover_show_unlock_key(m, e);
}

int cutover_show_unlock_key(struct migration *m, struct err *e)
{
    CLEANUP(json_decrefp) json_t *key = NULL;
    int rv = app_get(m->app, "/swarm/unlockkey", &key, e);
    if (spec_text(key, "UnlockKey")[0] != '\0')
        hosts_say(m, "Store the new unlock key. A manager needs it after a restart:\n\n    %s\n",
                  spec_text(key, "UnlockKey"));
    return rv;
}

int cutover_run(struct migration *m, struct err *e)
{
    CLEANUP(json_decrefp) json_t *vault = NULL;
    const bool is_new = json_get(m->move, "State") == NULL;
    int rv = is_new ? get_ready(m, e) : 0;
    if (rv < 0 || (rv = hosts_open_vault(m, &vault, e)) < 0 ||
        (rv = hosts_run(m, "arm", NULL, HOSTS_ALL, HOSTS_EVERY, e)) < 0 ||
        (rv = hosts_note(m, "cutting", HOSTS_EVERY, e)) < 0)
        return rv;
    struct err why = {0};
    /* A move is new until Docker has stopped on some host, which comes after the pause. From then
     * on, Docker's socket may lead to swarmd. */
    if ((is_new && pause_nodes(m, &why) < 0) || switch_over(m, vault, &why) < 0) {
        app_warn(m->app, "the cut-over failed: %s", why.msg);
        if (back_run(m, HOSTS_THAT_CAN, e) < 0)
            return err_wrap(e, "the cut-over failed, and the rollback is not complete");
        return EXIT_ROLLED_BACK;
    }
    if (m->unlock_key[0] != '\0')
        rv = turn_on_autolock(m, e);
    if (rv < 0 || changes_begin(m, e) < 0 || hosts_note(m, "done", HOSTS_EVERY, e) < 0)
        return err_wrap(e, "all runs, but run `swarm migrate` again to complete the move");
    hosts_say(m, "The swarm has moved. `swarm migrate rollback` returns to Docker; `swarm migrate "
                 "finish` deletes Docker's data.");
    return 0;
}

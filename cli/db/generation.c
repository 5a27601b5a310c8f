/* generation.c - see generation.h.
 *
 *     deploy ─► first backup ─► copy, seal the old ─► give the new the host name ─► retire the old
 *     └───── after a failure, the old one serves on ─────┘ */
#include "cli/db/generation.h"

#include <string.h>
#include <time.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/query.h"
#include "cli/db/files.h"
#include "cli/spec/edit/spec.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"
#include "common/text/hex.h"
#include "common/time_units.h"
#include "model/rules/db_labels.h"

#define CLUSTER_HOSTS  3
#define PASSWORD_BYTES 24
#define OFFSITE_PATH   "/swarm.v1/backups/offsite"
/* How long the script's word that the old generation is sealed holds; it allows a minute. */
#define SEAL_NS (20 * SECOND_NS)

struct hosts {
    size_t ready, down;
};

static int count_hosts(struct app *a, struct hosts *ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *nodes = NULL;
    size_t i;
    json_t *node;
    if (app_get(a, "/nodes", &nodes, e) < 0)
        return e->code;
    json_array_foreach(nodes, i, node)
        if (spec_says(node, "Spec.Availability", "active"))
            ++*(spec_says(node, "Status.State", "ready") ? &ret->ready : &ret->down);
    return 0;
}

static int create_unless_there(struct app *a, const char *kind, json_t *take, struct err *e)
{
    CLEANUP(json_decrefp) json_t *body = take, *found = NULL;
    CLEANUP(freep)
    char *path = xasprintf("/%ss/%s", kind, json_str(body, "Name")),
         *create = xasprintf("/%ss/create", kind);
    if (app_get(a, path, &found, e) == ERR_NOT_FOUND)
        return client_json(a->client, "POST", create, body, NULL, e);
    if (found != NULL &&
        json_object_get(json_get(json_get(found, "Spec") ?: found, "Labels"), DB_LABEL) == NULL)
        return err_set(
            e, ERR_EXISTS,
            "nothing was deployed: the %s %s belongs to no database; choose another name", kind,
            json_str(body, "Name"));
    return found != NULL ? 0 : e->code;
}

/* What all generations share: the archive's secret, the network and the superuser's password. */
static int prepare(const struct database *db, struct err *e)
{
    CLEANUP(json_decrefp) json_t *archive = json_pack("{sb}", "Archive", true);
    CLEANUP(freep) char *password = hex_random(PASSWORD_BYTES);
    char data[BASE64_SIZE(2 * PASSWORD_BYTES)];
    base64_format(data, password, strlen(password));
    if (client_json(db->a->client, "POST", OFFSITE_PATH, archive, NULL, e) < 0)
        return err_wrap(e, "nothing was changed");
    if (create_unless_there(db->a, "network",
                            json_pack("{ss ss sb s{ss}}", "Name", db->host, "Driver", "overlay",
                                      "Attachable", true, "Labels", DB_LABEL, db->name),
                            e) < 0)
        return e->code;
    return create_unless_there(
        db->a, "secret",
        json_pack("{ss ss s{ss}}", "Name", db->host, "Data", data, "Labels", DB_LABEL, db->name),
        e);
}

/* `serving` is NULL for a new generation. */
static int deploy(const struct database *db, const char *stack, const struct origin *origin,
                  const struct hosts *hosts, const struct generation *serving, struct err *e)
{
    struct time_text target = {0};
    if (origin->until_ns != 0) { /* as pgBackRest reads it: 2027-01-08 18:00:00.123456+00 */
        target = time_rfc3339(origin->until_ns);
        *strchr(target.s, 'T') = ' ';
        memcpy(strchr(target.s, '.') + strlen(".123456"), "+00", sizeof("+00"));
    }
    /* clang-format off */
    return db_deploy(db->a, stack, serving != NULL ? serving->is_cluster : hosts->ready >= CLUSTER_HOSTS,
                     WORDS("SWARM_DB_NAME",    db->name,
                           "SWARM_DB_STACK",   stack,
                           "SWARM_DB_IMAGE",   origin->image,
                           "SWARM_DB_SOURCE",  origin->archive ?: "",
                           "SWARM_DB_TARGET",  target.s,
                           "SWARM_DB_VOLUME",  "/database",
                           "SWARM_DB_STANDBY", hosts->ready + hosts->down > 1 ? "1m" : "off",
                           "SWARM_DB_REFRESH", serving != NULL ? "true" : "false",
                           "SWARM_DB_HOST",    serving != NULL ? db->host : "",
                           "SWARM_DB_SINCE",   serving != NULL ? time_rfc3339(serving->since_ns).s : ""),
                     e);
    /* clang-format on */
}

/* A service's labels change without a new task. */
static int set_labels(struct app *a, const char *service, json_t *take, struct err *e)
{
    CLEANUP(json_decrefp) json_t *labels = take, *now = NULL;
    if (app_getf(a, "/services/%s?insertDefaults=false", service, &now, e) < 0)
        return e->code;
    CLEANUP(freep) char *version = xasprintf("%lld", spec_number(now, "Version.Index"));
    CLEANUP(query_done) struct query q;
    query_init(&q, "/services/%s/update", service);
    query_add(&q, "version", version);
    json_object_update(spec_get(now, "Spec.Labels"), labels);
    return client_json(a->client, "POST", query_path(&q), json_get(now, "Spec"), NULL, e);
}

/* Two commands at once must not both take over from the same generation. */
static int check_unchanged(const struct database *db, struct err *e)
{
    CLEANUP(database_done) struct database now = {0};
    if (database_read(&now, db->a, db->name, e) < 0)
        return e->code;
    if (now.current == NULL ||
        (db->current != NULL && now.current->since_ns == db->current->since_ns))
        return 0;
    return err_set(e, ERR_CONFLICT, "another command has made %s the database meanwhile",
                   now.current->stack);
}

/* Reports the failure `rv`, and removes the generation that has not served. */
static int give_up(const struct database *db, const char *stack, int rv, struct err *e)
{
    struct err own = {0};
    if (rv < 0)
        app_report(db->a, e);
    if (generation_remove(db->a, stack, &own) != 0)
        app_warn(db->a, "stack %s is left: `swarm db prune %s` removes it", stack, db->name);
    return err_set(e, ERR_UNKNOWN,
                   db->current != NULL ? "database %s was not changed, for the reason above"
                                       : "database %s was not created, for the reason above",
                   db->name);
}

static int retire_others(const struct database *db, const char *stack, struct err *e)
{
    for (size_t i = 0; i < db->n_generations; i++) {
        const struct generation *g = &db->generations[i];
        if (!g->has_host || strcmp(g->stack, stack) == 0)
            continue;
        if (set_labels(db->a, g->service_name, json_pack("{ss}", DB_HOST_LABEL, ""), e) < 0)
            return err_wrap(e,
                            "%s serves, but connections may fail until you run `swarm service "
                            "update --label-rm " DB_HOST_LABEL " %s`",
                            stack, g->service_name);
        /* Its last writes stay in its volumes even if they do not reach its archive. */
        if (db_is_up(db->a, g->service_name))
            (void)db_chore(db->a, g->service_name, "", WORDS("flush"), &(struct err){0});
        const int rv = db_stack_command(db->a, WORDS("stop", "--detach", "--quiet", g->stack), e);
        if (rv != 0)
            return rv;
    }
    return 0;
}

static int take_over(const struct database *db, const char *stack, const char *service,
                     bool is_copy, struct err *e)
{
    struct app *a = db->a;
    const struct generation *old = db->current;
    /* A restore is also the way out when the old generation is down. */
    const bool must_seal = is_copy || (old != NULL && db_is_up(a, old->service_name));
    int rv =
        must_seal
            ? db_chore(a, old->service_name, "",
                       WORDS(is_copy ? "copy" : "hand_over", service, old->service_name, db->host),
                       e)
            : 0;
    /* We may have been suspended for so long that the old one takes writes again. Unlike the
     * monotonic clock, this one runs while a laptop sleeps. */
    const int64_t sealed_ns = app_now_ns();
    if (rv == 0 && must_seal &&
        (db_chore(a, old->service_name, "", WORDS("is_sealed_for", service), e) != 0 ||
         app_now_ns() - sealed_ns > SEAL_NS))
        rv = err_set(e, ERR_UNKNOWN,
                     "the switch was delayed, so the old stack may take writes again");
    if (rv != 0 && must_seal) /* if this fails, the script does it after two minutes */
        (void)db_chore(a, old->service_name, "", WORDS("unseal"), &(struct err){0});
    if (rv != 0)
        return give_up(db, stack, rv, e);
    if (old != NULL && !must_seal)
        app_warn(a,
                 "the old stack is down, so its passwords are not copied. If a project cannot log "
                 "in, run `swarm db attach --new-password %s` in its directory",
                 db->name);
    const int64_t since_ns =
        old != NULL && old->since_ns >= sealed_ns ? old->since_ns + 1 : sealed_ns;
    if (set_labels(
            a, service,
            json_pack("{ss ss}", DB_HOST_LABEL, db->host, DB_SINCE_LABEL, time_rfc3339(since_ns).s),
            e) < 0)
        return err_wrap(e, "%s may not have taken over (`swarm db ls` shows which stack serves)",
                        stack);
    if (old != NULL && app_now_ns() - sealed_ns > 2 * SEAL_NS)
        app_warn(a, "the switch took so long that the last writes may be only in %s", old->stack);
    return retire_others(db, stack, e);
}

int generation_add(const struct database *db, const struct origin *origin, struct err *e)
{
    struct app *a = db->a;
    struct hosts hosts = {0};
    char made[sizeof("20270108-180000")];
    if (count_hosts(a, &hosts, e) < 0)
        return e->code;
    const bool is_cluster = hosts.ready >= CLUSTER_HOSTS;
    /* Only a restore cannot wait for a host. */
    if (!is_cluster && hosts.down > 0 && origin->archive == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "nothing was changed: a node is down, so the database would get fewer "
                       "copies than it should. Start that node, or remove it");
    if (!is_cluster && origin->is_copy && db->current->is_cluster)
        return err_set(e, ERR_PRECONDITION,
                       "nothing was changed: three servers need three active nodes, and there are "
                       "%zu. Make the drained nodes active",
                       hosts.ready);
    if (prepare(db, e) < 0)
        return e->code;
    (void)strftime(made, sizeof(made), "%Y%m%d-%H%M%S",
                   gmtime_r(&(time_t){app_now_ns() / SECOND_NS}, &(struct tm){0}));
    CLEANUP(freep)
    char *stack = xasprintf("%s-%s", db->host, made), *service = xasprintf("%s_pg", stack);
    (void)fprintf(a->out, "Starting %s as stack %s: %s\n", origin->image, stack,
                  is_cluster ? "three servers under Patroni"
                  : hosts.ready + hosts.down > 1
                      ? "one server, with a standby on another host"
                      : "one server; `swarm db update` adds a standby once there is another host");
    int rv = deploy(db, stack, origin, &hosts, NULL, e);
    if (rv == 0) {
        app_print_line(a, "Waiting for its first backup");
        rv = db_chore(a, service, "", WORDS("await_backup"), e);
    }
    if (rv == EXIT_INTERRUPTED) {
        app_warn(a,
                 "database %s will not switch to stack %s, because the command was interrupted. "
                 "Remove that stack with `swarm stack rm --volumes %s`, and run the command again",
                 db->name, stack, stack);
        return rv;
    }
    if (rv != 0 || (rv = check_unchanged(db, e)) < 0)
        return give_up(db, stack, rv, e);
    if ((rv = take_over(db, stack, service, origin->is_copy, e)) != 0)
        return rv;
    /* After the loss of all hosts, the swarm's state says which archive is the database's. */
    CLEANUP(json_decrefp) json_t *now = json_pack("{sb}", "Now", true);
    if (client_json(a->client, "POST", OFFSITE_PATH, now, NULL, e) < 0)
        app_warn(a, "run `swarm backup --offsite`, so that a backup knows %s: %s", stack, e->msg);
    if (db->current != NULL)
        (void)fprintf(a->out,
                      "Database %s serves from %s. Its earlier data stays in the stopped stack %s "
                      "until you run `swarm db prune %s`.\n",
                      db->name, stack, db->current->stack, db->name);
    return 0;
}

int generation_refresh(const struct database *db, struct err *e)
{
    struct hosts hosts = {0};
    if (count_hosts(db->a, &hosts, e) < 0)
        return e->code;
    return deploy(db, db->current->stack, &(struct origin){.image = db->current->image}, &hosts,
                  db->current, e);
}

int generation_remove(struct app *a, const char *stack, struct err *e)
{
    return db_stack_command(a, WORDS("rm", "--volumes", "--yes", stack), e);
}

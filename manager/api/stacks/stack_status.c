/* stack_status.c - GET {name}?status=1: all that `swarm status` shows, in one answer. See stack.h.
 */
#include "common/mem.h"
#include "manager/api/encode/encode.h"
#include "manager/api/stacks/stack.h"
#include "manager/db/state/attachment.h"
#include "manager/deploy/api/deploy_status.h"
#include "manager/deploy/api/published.h"
#include "manager/health/api/timeline_route.h"
#include "manager/routes/api/route_list.h"
#include "manager/rules/cluster_name.h"
#include "manager/rules/rollout.h"
#include "manager/rules/service_counter.h"

/* `census` is NULL while a new leader has no reports of the proxies. */
static void write_service(struct json_writer *w, const struct api *a,
                          const struct proxy_census *census, const struct service *svc)
{
    const int64_t now_ns = loop_wall_ns(a->loop);
    jw_begin(w, '{');
    jw_key_string(w, "Name", svc->o->spec->name);
    jw_key_string(w, "Mode", service_mode_name(svc->o->spec->mode));
    jw_opt_true(w, "IsReverted", rollout_is_revert(svc->o));
    encode_service_status(w, a->store, service_counts(a->store, svc), svc, now_ns);
    published_write(w, a->store, svc);
    jw_key_array(w, "Routes");
    if (census != NULL)
        route_list_write(w, census, svc, now_ns);
    jw_end(w, ']');
    jw_end(w, '}');
}

/* Only counts, because the database is outside the scope of the stack's token. */
static void write_database(struct json_writer *w, const struct store *s, const char *stack)
{
    const struct service *svc = db_service_of(s, stack);
    if (svc == NULL)
        return;
    jw_key_object(w, "Database");
    jw_key_uint(w, "RunningTasks", service_counts(s, svc).running);
    jw_key_uint(w, "DesiredTasks", svc->o->spec->replicas);
    jw_end(w, '}');
}

void stack_status_reply(struct request *q, const json_t *head)
{
    const struct store *s = q->api->store;
    const struct ingress_reports reports = route_list_reports(q->api);
    CLEANUP(freep) char *swarm = cluster_name(s);
    struct proxy_census census = {0};
    struct json_writer w = {0};
    if (reports.proxies != NULL)
        census = proxy_census_take(s, &reports);
    census.is_discreet = scope_is_limited(&q->scope);
    stack_write_open(&w, head);
    jw_key_string(&w, "Swarm", swarm);
    jw_key_array(&w, "Services");
    for (const struct service *svc = NULL; (svc = stack_next_service(s, q->word, svc)) != NULL;)
        write_service(&w, q->api, reports.proxies != NULL ? &census : NULL, svc);
    jw_end(&w, ']');
    write_database(&w, s, q->word);
    jw_key(&w, "Deploy");
    deploy_status_write_head(&w, s, deploy_of_stack(s, q->word));
    timeline_write_head(&w, q);
    jw_end(&w, '}');
    reply_json(q, 200, &w);
}

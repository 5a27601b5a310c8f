/* doctor.c - GET /swarm.v1/doctor/nodes: what each node finds wrong with its host
 * (manager/leader/host_checks.h), and GET /swarm.v1/doctor/security. Beside Docker's API. */
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "manager/api/nodes/nodes.h"
#include "manager/api/request/request.h"
#include "proto/benchmark/benchmark.h"

/* A client that has gone is not watched for: the round ends within seconds. */
static void on_checked(void *arg, const char *json)
{
    if (json != NULL)
        http_reply(arg, 200, "application/json", json, strlen(json));
    else
        http_reply_error(arg, 503, "the leader changed during the check: try again");
}

void doctor_nodes(struct request *q)
{
    struct api *a = q->api;
    struct http_request *http = request_release(q);
    if (a->ops->check_hosts == NULL)
        http_reply_error(http, 501, "this manager cannot check the nodes");
    else if (!a->ops->check_hosts(a->arg, on_checked, http))
        http_reply_error(http, 503, "too many checks are in progress: try again");
}

static void on_security_checked(void *arg, const struct benchmark *results)
{
    CLEANUP(json_decrefp) json_t *answer = results != NULL ? benchmark_json(results) : NULL;
    CLEANUP(freep) char *text = answer != NULL ? json_text(answer) : NULL;
    on_checked(arg, text);
}

void doctor_security(struct request *q)
{
    struct api *a = q->api;
    struct http_request *http = request_release(q);
    if (a->ops->check_security == NULL)
        http_reply_error(http, 501, "this manager cannot check the nodes");
    else if (!a->ops->check_security(a->arg, on_security_checked, http))
        http_reply_error(http, 503, "too many checks are in progress: try again");
}

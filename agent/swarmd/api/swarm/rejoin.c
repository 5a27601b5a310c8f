/* rejoin.c - POST /swarm.v1/rejoin: see node_rejoin(). */
#include "agent/swarmd/api/request/reply.h"
#include "agent/swarmd/api/swarm/swarm.h"
#include "common/json.h"
#include "common/mem.h"

static void on_rejoined(void *arg, int rv, const struct err *e)
{
    struct http_request *r = arg;
    if (rv < 0)
        api_reply_err(r, e);
    else
        api_reply_json(r, 200, json_pack("{ss}", "Warning", e->msg));
}

void api_swarm_rejoin(struct api *a, struct http_request *r, const char *name)
{
    (void)name;
    CLEANUP(json_decrefp) json_t *body = api_body(r);
    if (body == NULL)
        return;
    struct node_rejoin_request q = {
        .remote_addr = "", .listen_addr = "", .advertise_addr = "", .data_path_addr = ""};
    struct err e = {0};
    if (json_get_string(body, "RemoteAddr", &q.remote_addr, &e) < 0 ||
        json_get_bool(body, "AcceptDisk", &q.accepts_disk, &e) < 0 ||
        json_get_string(body, "JoinToken", &q.token, &e) < 0 ||
        json_get_string(body, "ListenAddr", &q.listen_addr, &e) < 0 ||
        json_get_string(body, "AdvertiseAddr", &q.advertise_addr, &e) < 0 ||
        json_get_string(body, "DataPathAddr", &q.data_path_addr, &e) < 0) {
        api_reply_err(r, &e);
        return;
    }
    a->ops->rejoin(a->ops_arg, &q, on_rejoined, r);
}

/* scan_links.c - carries out the leader's orders for scans (proto/image_scan.proto).
 *
 * An order is not cancelled, and nothing lists it: it ends with its pull or its job, which end when
 * swarmd stops. */
#include "agent/agent_internal.h"
#include "agent/image/scan/scan_job.h"
#include "agent/peers/peers.h"
#include "common/api/base64_header.h"
#include "common/json.h"
#include "common/mem.h"
#include "proto/message.h"

struct scan_run {
    struct agent *agent;
    ScanOrder *order;
    struct buf answer;
};

static void on_done(void *arg, int rv, const struct err *e, const json_t *result)
{
    struct scan_run *r = arg;
    const struct agent *g = r->agent;
    (void)result;
    if (rv < 0) {
        ScanAnswer failure = SCAN_ANSWER__INIT;
        failure.id = r->order->id;
        failure.code = rv;
        failure.error = (char *)e->msg;
        if (!g->closing) /* else the leader sees the session end, and asks another manager */
            agent_send_answer(g, METHOD__SCAN_ANSWER, &failure.base);
    } else if (g->session != NULL) {
        (void)session_note(g->session, METHOD__SCAN_ANSWER, r->answer.data,
                           r->answer.len); /* likewise */
    }
    message_wipe_free(r->order);
    buf_done(&r->answer);
    free(r);
}

static void on_bytes(void *arg, const void *p, size_t n)
{
    buf_add(&((struct scan_run *)arg)->answer, p, n);
}

static void start_job(struct scan_run *r, const struct image *image)
{
    static const struct image_visit_ops ops = {.bytes = on_bytes, .done = on_done};
    struct err e = {0};
    if (image_scan(r->agent->images, r->order, image, &ops, r, &e) == NULL)
        on_done(r, e.code, &e, NULL);
}

static void on_pulled(void *arg, int rv, const struct err *why, const json_t *result)
{
    struct scan_run *r = arg;
    struct err e = rv < 0 ? *why : (struct err){ERR_CANCELED, "swarmd is stopping"};
    const char *id = json_string_value(json_get(result, "id"));
    const struct image *image =
        id != NULL && !r->agent->closing ? image_resolve(r->agent->images, id, &e) : NULL;
    if (image != NULL)
        start_job(r, image);
    else
        on_done(r, err_wrap(&e, "get the image"), &e, NULL);
}

void agent_on_scan_order(struct agent *g, const ScanOrder *order)
{
    struct scan_run *r = xmalloc(sizeof(*r));
    *r = (struct scan_run){.agent = g, .order = message_copy(&order->base)};
    bool needs_image = order->kind == SCAN_ORDER__KIND__SCAN;
    const struct image *image = needs_image ? image_resolve(g->images, order->image, NULL) : NULL;
    if (!needs_image || image != NULL) {
        start_job(r, image);
        return;
    }
    CLEANUP(freep) char *login = base64_header_text(order->registry_auth);
    (void)peers_get(g->peers, &(struct peers_get_args){.reference = order->image, .auth = login},
                    on_pulled, r);
    if (login != NULL)
        mem_wipe(login, strlen(login));
}

struct peers *agent_peers(void *arg)
{
    const struct agent *g = arg;
    return g->closing ? NULL : g->peers;
}

/* scan_links.c - carries out the leader's orders for scans (proto/image_scan.proto).
 *
 * An order is not cancelled, and nothing lists it: it ends with its pull or its job, which end when
 * swarmd stops. */
#include "agent/image/scan/scan_job.h"
#include "agent/swarmd/agent_internal.h"
#include "agent/swarmd/peers/peers.h"
#include "common/api/base64_header.h"
#include "common/json.h"
#include "common/mem.h"
#include "proto/message.h"

struct scan_run {
    struct agent *agent;
    ScanOrder *order;
    char *login; /* for the registry, as JSON; NULL: none */
    struct buf answer;
};

static void on_done(void *arg, int rv, const struct err *e, const json_t *result)
{
    struct scan_run *r = arg;
    struct agent *g = r->agent;
    (void)result;
    if (rv < 0) {
        ScanAnswer failure = SCAN_ANSWER__INIT;
        failure.id = r->order->id;
        failure.code = rv;
        failure.error = (char *)e->msg;
        if (!g->closing) /* else the leader sees the session end, and asks another manager */
            agent_send_answer(g, METHOD__SCAN_ANSWER, &failure.base);
    } else {
        agent_note(g, METHOD__SCAN_ANSWER, r->answer.data, r->answer.len);
    }
    if (r->login != NULL)
        mem_wipe(r->login, strlen(r->login));
    free(r->login);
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

/* The first that can run here or on a worker; attestations are listed as the platform unknown. */
static char *first_platform(const json_t *distribution)
{
    size_t i;
    const json_t *p;
    json_array_foreach(json_get(distribution, "Platforms"), i, p) {
        const char *os = "", *architecture = "", *variant = "";
        if (json_get_string(p, "os", &os, NULL) == 0 && strcmp(os, "linux") == 0 &&
            json_get_string(p, "architecture", &architecture, NULL) == 0 &&
            json_get_string(p, "variant", &variant, NULL) == 0)
            return xasprintf("linux/%s%s%s", architecture, variant[0] != '\0' ? "/" : "", variant);
    }
    return NULL;
}

static void on_platforms(void *arg, int rv, const struct err *why, const json_t *result)
{
    struct scan_run *r = arg;
    struct err e = rv < 0 ? *why : (struct err){ERR_NOT_FOUND, "it has no variant for Linux"};
    CLEANUP(freep) char *platform = r->agent->closing ? NULL : first_platform(result);
    const struct image_pull_args args = {
        .reference = r->order->image, .platform = platform, .auth = r->login, .needs_proof = true};
    if (platform == NULL || image_pull(r->agent->images, &args, NULL, on_pulled, r, &e) == NULL)
        on_pulled(r, e.code, &e, NULL);
}

/* An image that is only for the workers' architecture must be scanned too. */
static void on_pulled_for_host(void *arg, int rv, const struct err *why, const json_t *result)
{
    struct scan_run *r = arg;
    struct err e = {0};
    if (rv != ERR_NOT_FOUND || strstr(why->msg, "no matching manifest") == NULL ||
        r->agent->closing)
        on_pulled(r, rv, why, result);
    else if (image_distribution(r->agent->images, r->order->image, r->login, on_platforms, r, &e) ==
             NULL)
        on_pulled(r, e.code, &e, NULL);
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
    r->login = base64_header_text(order->registry_auth);
    (void)peers_get(g->peers, &(struct peers_get_args){.reference = order->image, .auth = r->login},
                    on_pulled_for_host, r);
}

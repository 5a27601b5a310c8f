/* oidc_links.c - downloads an OIDC issuer's keys for the leader, with swarm-image. The job ends by
 * its own timeout, or when swarmd stops. */
#include "agent/image/visit.h"
#include "agent/swarmd/agent_internal.h"
#include "common/mem.h"
#include "proto/oidc/key_set.h"

struct key_download {
    struct agent *agent;
    uint64_t number;
    struct buf keys;
};

static void on_bytes(void *arg, const void *p, size_t n)
{
    struct key_download *d = arg;
    if (d->keys.len + n <= KEY_SET_BYTES_MAX)
        buf_add(&d->keys, p, n);
}

static void on_done(void *arg, int rv, const struct err *e, const json_t *result)
{
    CLEANUP(freep) struct key_download *d = arg;
    OidcKeysFetched answer = OIDC_KEYS_FETCHED__INIT;
    (void)result;
    answer.number = d->number;
    if (rv < 0)
        answer.error = (char *)e->msg;
    else
        answer.keys = (ProtobufCBinaryData){d->keys.len, d->keys.data};
    agent_send_answer(d->agent, METHOD__OIDC_KEYS_FETCHED, &answer.base);
    buf_done(&d->keys);
}

void agent_on_oidc_keys_fetch(void *arg, const OidcKeysFetch *q)
{
    static const struct image_visit_ops ops = {.bytes = on_bytes, .done = on_done};
    struct agent *g = arg;
    CLEANUP(json_decrefp)
    json_t *details = json_pack("{ss ss}", "issuer", q->issuer, "ca", q->ca_pem);
    const struct image_visit_args args = {.verb = IMAGE_OIDC_KEYS, .details = details};
    struct err e = {0};
    if (g->closing || details == NULL)
        return;
    struct key_download *d = xmalloc(sizeof(*d));
    *d = (struct key_download){.agent = g, .number = q->number};
    if (image_visit(g->images, &args, &ops, d, &e) == NULL)
        on_done(d, e.code, &e, NULL);
}

/* peer_links.c - connects agent/peers with the session, the containers and the volume port. */
#include "agent/agent_internal.h"
#include "agent/container/runner.h"
#include "agent/peers/peers.h"

static void note(void *arg, uint16_t method, const void *p, size_t n)
{
    const struct agent *g = arg;
    if (g->session != NULL)
        (void)session_note(g->session, method, p, n); /* the leader turns to another holder */
}

void agent_open_peers(struct agent *g)
{
    static const struct peers_ops ops = {
        .transfers = agent_transfers, .note = note, .call = agent_call_for_container};
    g->peers = peers_new(
        &(struct peers_options){.loop = g->loop, .images = g->images, .ops = &ops, .arg = g});
    runner_set_peers(g->runner, g->peers);
}

void agent_on_image_request(void *arg, struct channel *c, struct id from, const TransferRequest *q)
{
    const struct agent *g = arg;
    peers_on_request(g->peers, c, from, q);
}

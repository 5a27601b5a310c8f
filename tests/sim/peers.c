/* peers.c - whom a simulated manager accepts as a raft peer. The decision is the product's
 * (manager/membership/known_managers.h). Simulated is what it rests on: the list of managers on
 * each host's disk, and the endorsements in each certificate, without their signatures. */
#include "common/mem.h"
#include "manager/membership/known_managers.h"
#include "manager/membership/managers.h"
#include "manager/store/store.h"
#include "tests/sim/sim.h"

struct sim_identity {
    struct id node;
    ManagerMaterial list;
    struct endorsement_chain chain;
};

void peers_name(struct sim_server *sv, struct id node)
{
    sv->identity = xcalloc(1, sizeof(*sv->identity));
    sv->identity->node = node;
    manager_material__init(&sv->identity->list);
}

struct id peers_node(const struct sim_server *sv)
{
    return sv->identity->node;
}

static bool has_signed(const struct endorsement_chain *chain, struct id signer)
{
    for (size_t i = 0; i < chain->len; i++)
        if (id_equal(chain->links[i].signer, signer))
            return true;
    return false;
}

void peers_endorse(struct sim_server *sv, const struct sim_server *leader)
{
    const struct endorsement_chain *earlier = &leader->identity->chain;
    struct endorsement_chain chain = {
        1, {{leader->identity->node, sv->identity->node, store_index(manager_store(leader))}}};
    for (size_t i = 0; i < earlier->len; i++)
        if (!has_signed(&chain, earlier->links[i].signer))
            chain.links[chain.len++] = earlier->links[i];
    sv->identity->chain = chain;
}

void peers_tell(struct sim_server *sv, const struct sim_server *leader)
{
    ManagerMaterial *list = &sv->identity->list;
    managers_free(list->peers, list->n_peers);
    list->peers = managers_list(manager_store(leader), &list->n_peers);
    list->peers_index = store_index(manager_store(leader));
}

bool peers_accepts(const struct sim_server *sv, const struct sim_server *peer)
{
    if (sv->identity == NULL || !sv->up || sv->boot->manager == NULL || manager_node(sv) == NULL)
        return true; /* a bare server, or one that hears nothing anyway */
    const struct known_managers known =
        known_managers_now(manager_store(sv), &sv->identity->list, manager_node(sv));
    return known_managers_check(&known, peer->identity->node, peer->id, &peer->identity->chain,
                                NULL) == 0;
}

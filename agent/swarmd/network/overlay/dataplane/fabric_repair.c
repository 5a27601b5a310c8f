/* fabric_repair.c - see fabric_repair.h. */
#include "agent/swarmd/network/overlay/dataplane/fabric_repair.h"

#include <assert.h>

#include "agent/swarmd/network/overlay/dataplane/fabric_guests.h"
#include "agent/swarmd/network/overlay/dataplane/fabric_internal.h"
#include "agent/swarmd/network/overlay/dataplane/guest_policy.h"
#include "agent/swarmd/network/overlay/dataplane/publish.h"
#include "agent/swarmd/network/overlay/dataplane/survey.h"
#include "agent/swarmd/network/overlay/vxlan/guard.h"
#include "agent/swarmd/network/overlay/vxlan/ifname.h"
#include "common/log.h"
#include "common/mem.h"

/* ---------------------------------------------------------------- what others broke */

int fabric_check(struct fabric *f, struct id network_id, struct err *e)
{
    struct failure failure = {0};
    struct err why = {0};
    size_t mended = 0;
    struct wire *w = fabric_wire(f, network_id);
    if (w == NULL)
        return 0;
    note(&failure, fabric_raise_wire(f, w, &mended, &why), &why);
    if (mended > 0)
        log_warn("overlay: VNI %u: %zu kernel entries differed from the desired state -> repaired",
                 w->spec.vni, mended);
    LIST_FOR_EACH(s, &w->seats, struct seat, link) {
        assert(s->wire == w);
        note(&failure, guest_policy_check(s->guest, &why), &why);
        note(&failure, guest_check_balancer(s->guest, &why), &why);
    }
    note(&failure, publish_check(f->ingress, w, &why), &why);
    return tell(&failure, e);
}

int fabric_check_bridges(struct fabric *f, struct err *e)
{
    return f->knows_bridges ? bridges_check(&f->bridges, e) : 0;
}

/* ---------------------------------------------------------------- what nobody asked for */

static const struct wire *wire_of_vni(const struct fabric *f, uint32_t vni)
{
    const struct wire *w;
    for (size_t it = 0; (w = map_next(&f->wires, &it, NULL, NULL)) != NULL;)
        if (w->spec.vni == vni && w->network->underlay == NULL)
            return w;
    return NULL;
}

static bool is_taken(const struct wire *w, uint32_t number)
{
    LIST_FOR_EACH(s, &w->seats, struct seat, link)
        if (s->member.number == number)
            return true;
    return false;
}

static int sweep_members(struct fabric *f, const struct wire *w, struct err *e)
{
    CLEANUP(freep) uint32_t *there = NULL;
    size_t n = 0;
    int rv = member_list(f->rtnl, &w->device, &there, &n, e);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        struct member m = wire_member(w, there[i], "");
        if (is_taken(w, there[i]))
            continue;
        rv = member_disconnect(f->rtnl, f->nft, &w->device, &m, e);
        if (rv == 0) /* it may have had other addresses than those of its number */
            rv = guard_forget_port(f->nft, w->spec.vni, ifname_member(w->spec.vni, there[i]).s, e);
    }
    return rv;
}

/* Does this host let clients in? */
static bool is_published(const struct fabric *f)
{
    const struct wire *w;
    for (size_t it = 0; (w = map_next(&f->wires, &it, NULL, NULL)) != NULL;)
        if (w->is_published)
            return true;
    return false;
}

int fabric_sweep(struct fabric *f, struct err *e)
{
    struct failure failure = {0};
    struct err why = {0};
    CLEANUP(freep) uint32_t *vnis = NULL;
    size_t n = 0;
    int rv = device_list(f->rtnl, &vnis, &n, e);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        const struct wire *w = wire_of_vni(f, vnis[i]);
        if (w == NULL)
            log_info("overlay: VNI %u: no local container uses it -> removed", vnis[i]);
        note(&failure,
             w != NULL ? sweep_members(f, w, &why) : device_remove(f->rtnl, f->nft, vnis[i], &why),
             &why);
    }
    if (!is_published(f))
        note(&failure, ingress_close(f->ingress, &why), &why);
    note(&failure, fabric_settle(f, NULL, &why), &why);
    f->is_swept = f->knows_bridges = true;
    note(&failure, bridges_check(&f->bridges, &why), &why);
    return rv < 0 ? rv : tell(&failure, e);
}

/* ---------------------------------------------------------------- for who asks */

/* Networks that could not be taken away when their last container went. */
static int verify_rest(struct fabric *f, struct listing *before, struct err *e)
{
    CLEANUP(freep) uint32_t *vnis = NULL;
    size_t n = 0;
    int rv = device_list(f->rtnl, &vnis, &n, e);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        if (wire_of_vni(f, vnis[i]) != NULL)
            continue;
        listing_add(before, ifname_bridge(vnis[i]).s, "an unused network");
        rv = device_remove(f->rtnl, f->nft, vnis[i], e);
    }
    return rv;
}

int fabric_verify(struct fabric *f, struct fabric_change *all, struct listing *before,
                  struct listing *after, struct err *e)
{
    struct failure failure = {0};
    struct err why = {0};
    struct wire *w = fabric_wire(f, all->network_id);
    if (w == NULL)
        return id_is_none(all->network_id) && f->is_swept ? verify_rest(f, before, e) : 0;
    int rv = survey(before, f->rtnl, f->nft, w, f->home_fd, e);
    if (rv < 0)
        return rv;
    w->is_doubted = true; /* every row is looked at, however many there are */
    note(&failure, fabric_check(f, all->network_id, &why), &why);
    wire_complete(w, all);
    note(&failure, fabric_change(f, all, &why), &why);
    LIST_FOR_EACH(s, &w->seats, struct seat, link)
        note(&failure, guest_recall(s->guest, &why), &why);
    if (f->is_swept && !f->has_strays) {
        note(&failure, sweep_members(f, w, &why), &why);
        note(&failure, fabric_settle(f, NULL, &why), &why);
    }
    note(&failure, survey(after, f->rtnl, f->nft, w, f->home_fd, &why), &why);
    return tell(&failure, e);
}

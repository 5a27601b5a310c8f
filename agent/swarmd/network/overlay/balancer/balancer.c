/* balancer.c - see balancer.h. */
#include "agent/swarmd/network/overlay/balancer/balancer.h"

#include <errno.h>
#include <sched.h>
#include <sys/random.h>

#include "agent/swarmd/network/netlink/sockdiag.h"
#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/nftables/nft_read.h"
#include "agent/swarmd/network/overlay/balancer/flows.h"
#include "agent/swarmd/network/overlay/balancer/vip_table.h"
#include "common/log.h"
#include "common/mem.h"

/* What we think of the table in the kernel. */
enum trust {
    INTACT,
    DOUBTFUL, /* a transaction failed: it is not as we thought */
    ANEW,     /* the caller knows, and will name all services */
};

struct balancer {
    struct nft *nft;
    struct flows *flows;
    struct vip_table table; /* as it should be */
    enum trust trust;
    /* Both as they were when the table was last seen to be right: since then nftables has changed
     * here as often as we changed it, or somebody else did, too. */
    uint32_t generation, commits;
    uint64_t spin;
};

static int open_sockets(struct balancer *b, int netns_fd, int home_fd, struct err *e)
{
    if (setns(netns_fd, CLONE_NEWNET) < 0)
        return err_errno(e, errno, "enter the container's network namespace");
    int rv = nft_open_table(&b->nft, VIP_TABLE, e);
    if (rv == 0)
        rv = flows_open(&b->flows, b->nft, e);
    if (setns(home_fd, CLONE_NEWNET) < 0)
        fail_stop("overlay: cannot return to swarmd's network namespace: errno %d", errno);
    return rv;
}

/* From a failed transaction nothing is in force: b->table is ahead of the kernel's. */
static int commit(struct balancer *b, struct nft_tx *tx, struct err *e)
{
    int rv = nft_tx_commit(tx, e);
    if (rv < 0)
        b->trust = DOUBTFUL;
    return rv;
}

static int remember_generation(struct balancer *b, struct err *e)
{
    b->commits = nft_commits(b->nft);
    return nft_read_generation(b->nft, &b->generation, e);
}

/* What an earlier agent left goes on; hooks and the way to the resolver become ours. */
static int take_over(struct balancer *b, uint16_t dns_port, struct err *e)
{
    struct err why = {0};
    int rv = vip_table_read(&b->table, b->nft, &why);
    if (rv < 0)
        vip_table_init(&b->table);
    uint16_t was = b->table.dns_port;
    if (rv == 0 || rv == ERR_NOT_FOUND) {
        struct nft_tx *tx = nft_tx_begin(b->nft);
        vip_table_put_base(tx, &b->table, dns_port);
        rv = nft_tx_commit(tx, &why);
    }
    if (rv < 0) {
        /* Another version's, or changed in the container. It serves until the services are set. */
        log_warn("overlay: a container's rules differ from the desired state (%s) -> recreated",
                 why.msg);
        b->table.dns_port = dns_port;
        b->trust = ANEW;
        return 0;
    }
    /* Who keeps asking from one port would keep asking the old resolver. */
    struct ip resolver = ip_from_v4(VIP_DNS_ADDRESS);
    if (was != 0 && was != dns_port && flows_end(b->flows, &resolver, 1, CONNTRACK_ALL, &why) < 0)
        log_warn("overlay: a container's flows to its old resolver: %s -> some DNS queries may "
                 "stall for 30 s",
                 why.msg);
    return remember_generation(b, e);
}

int balancer_open(struct balancer **ret, int netns_fd, int home_fd, uint16_t dns_port,
                  struct err *e)
{
    struct balancer *b = xcalloc(1, sizeof(*b));
    vip_table_init(&b->table);
    (void)!getrandom(&b->spin, sizeof(b->spin), 0); /* only has to differ between containers */
    int rv = open_sockets(b, netns_fd, home_fd, e);
    if (rv == 0)
        rv = take_over(b, dns_port, e);
    if (rv < 0) {
        balancer_free(b);
        return err_wrap(e, "open the load balancer of a container");
    }
    *ret = b;
    return 0;
}

void balancer_free(struct balancer *b)
{
    if (b == NULL)
        return;
    flows_free(b->flows);
    nft_free(b->nft);
    vip_table_done(&b->table);
    free(b);
}

struct nft *balancer_socket(const struct balancer *b)
{
    return b->nft;
}

static int refuse_in_doubt(const struct balancer *b, struct err *e)
{
    return b->trust != DOUBTFUL ? 0
                                : err_set(e, ERR_PRECONDITION,
                                          "the container's rules differ from the desired state: "
                                          "check them, then set all services");
}

/* Those that are not in force as they are; the array is the caller's to free. */
static size_t changed_services(const struct balancer *b, const struct balancer_service *services,
                               size_t n, struct balancer_service **ret)
{
    size_t count = 0;
    *ret = xcalloc(n, sizeof(**ret));
    for (size_t i = 0; i < n; i++)
        if (b->trust == ANEW || !vip_table_has(&b->table, &services[i]))
            (*ret)[count++] = services[i];
    return count;
}

int balancer_set(struct balancer *b, const struct balancer_service *services, size_t n,
                 struct err *e)
{
    int rv = refuse_in_doubt(b, e);
    if (rv < 0)
        return rv;
    CLEANUP(freep) struct balancer_service *changed = NULL;
    size_t n_changed = changed_services(b, services, n, &changed);
    bool anew = b->trust == ANEW;
    if (n_changed == 0 && !anew)
        return 0;
    struct nft_tx *tx = nft_tx_begin(b->nft);
    if (anew) {
        uint16_t dns_port = b->table.dns_port;
        nft_tx_drop_table(tx);
        flows_lost_tails(b->flows);
        vip_table_done(&b->table);
        vip_table_init(&b->table);
        vip_table_put_base(tx, &b->table, dns_port);
    }
    vip_table_put(tx, &b->table, changed, n_changed, b->spin++);
    rv = commit(b, tx, e);
    if (rv == 0 && anew) {
        b->trust = INTACT;
        rv = remember_generation(b, e);
    }
    return rv < 0 ? err_wrap(e, "set %zu services in a container", n) : 0;
}

int balancer_unset(struct balancer *b, const struct ip *vips4, size_t n, struct err *e)
{
    int rv = refuse_in_doubt(b, e);
    if (rv < 0 || b->trust == ANEW)
        return rv;
    struct nft_tx *tx = nft_tx_begin(b->nft);
    for (size_t i = 0; i < n; i++)
        vip_table_remove(tx, &b->table, vips4[i]);
    rv = commit(b, tx, e);
    return rv < 0 ? err_wrap(e, "remove %zu services from a container", n) : 0;
}

size_t balancer_services(const struct balancer *b, struct ip **ret)
{
    struct ip *vips4 = xcalloc(b->table.services.len, sizeof(*vips4));
    size_t it = 0, n = 0;
    const void *key;
    while (map_next(&b->table.services, &it, &key, NULL) != NULL) {
        vips4[n].family = AF_INET;
        memcpy(vips4[n++].b, key, 4);
    }
    *ret = vips4;
    return n;
}

int balancer_reset(struct balancer *b, const struct ip *gone, size_t n, struct err *e)
{
    int rv = refuse_in_doubt(b, e);
    if (rv == 0 && b->trust == INTACT) {
        struct nft_tx *tx = nft_tx_begin(b->nft);
        vip_table_refuse(tx, &b->table, gone, n);
        rv = commit(b, tx, e);
    }
    /* also where the table is broken: sockets and flows need none */
    int ended = flows_end(b->flows, gone, n, CONNTRACK_ALL, rv < 0 ? NULL : e);
    if (rv == 0)
        rv = ended;
    return rv < 0 ? err_wrap(e, "reset the flows of a container to %zu addresses", n) : 0;
}

int balancer_end_flows(struct balancer *b, const struct ip *tasks, size_t n,
                       enum conntrack_scope scope, struct err *e)
{
    return flows_end(b->flows, tasks, n, scope, e);
}

size_t balancer_inherited(struct balancer *b, struct ip **ret)
{
    size_t n = b->table.n_refused;
    *ret = STEAL(b->table.refused);
    b->table.n_refused = 0;
    return n;
}

int balancer_welcome(struct balancer *b, const struct ip *addresses, size_t n, struct err *e)
{
    int rv = refuse_in_doubt(b, e);
    if (rv < 0 || b->trust == ANEW || !b->table.refuses)
        return rv;
    struct nft_tx *tx = nft_tx_begin(b->nft);
    vip_table_accept(tx, &b->table, addresses, n);
    rv = commit(b, tx, e);
    return rv < 0 ? err_wrap(e, "let a container reach %zu addresses", n) : 0;
}

/* Somebody changed nftables here, perhaps tables of his own. */
static int compare(struct balancer *b, bool *ret_intact, struct err *e)
{
    struct vip_table is;
    struct err why = {0};
    int rv = vip_table_read(&is, b->nft, &why);
    if (rv == ERR_NOT_FOUND || rv == ERR_CORRUPT || rv == ERR_LIMIT) {
        *ret_intact = false;
        return 0;
    }
    if (rv < 0)
        return err_copy(e, rv, &why);
    b->generation = is.generation;
    b->commits = nft_commits(b->nft);
    *ret_intact = vip_table_is_as_it_should(&is, &b->table);
    vip_table_done(&is);
    return 0;
}

int balancer_check(struct balancer *b, bool *ret_intact, struct err *e)
{
    bool intact = b->trust == INTACT;
    uint32_t now = 0;
    int rv = intact ? nft_read_generation(b->nft, &now, e) : 0;
    if (rv == 0 && intact && now - b->generation != nft_commits(b->nft) - b->commits)
        rv = compare(b, &intact, e);
    if (rv < 0)
        return err_wrap(e, "check the rules in a container");
    if (!intact)
        b->trust = ANEW;
    *ret_intact = intact;
    return 0;
}

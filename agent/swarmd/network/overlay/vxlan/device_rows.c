/* device_rows.c - what the kernel knows of endpoints on other hosts; see device.h.
 *
 * A row is three entries of the VXLAN device, and one more for each further address:
 *
 *     bridge entry    frames for MAC go to the VXLAN device
 *     VXLAN entry     which sends them to HOST
 *     neighbours      and says to who asks that ADDRESS has MAC
 *
 * Members have neighbours there, too, under another owner's number, and their bridge entry leads to
 * their own port: by this the kernel itself tells us whose an address is now. */
#include <stdlib.h>
#include <sys/socket.h>

#include "agent/swarmd/network/netlink/rtnl_entry.h"
#include "agent/swarmd/network/overlay/vxlan/device.h"
#include "agent/swarmd/network/overlay/vxlan/owner.h"
#include "common/mem.h"

#define ENTRIES_PER_ROW (4 + ENDPOINT_LINK_LOCAL_MAX)
#define ROWS_AT_ONCE    50 /* one packet to the kernel */

/* How many entries it is. The bridge entry is the first, neighbours are the last. */
static size_t entries_of(const struct device_row *row, struct rtnl_entry ret[ENTRIES_PER_ROW])
{
    size_t n = ip_is_none(row->v6) ? 3 : 4;
    ret[0] = (struct rtnl_entry){.kind = RTNL_ENTRY_PORT};
    ret[1] = (struct rtnl_entry){.kind = RTNL_ENTRY_HOST, .ip = row->host};
    ret[2] = (struct rtnl_entry){.kind = RTNL_ENTRY_NEIGHBOUR, .owner = OWNER_ROW, .ip = row->v4};
    ret[3] = (struct rtnl_entry){.kind = RTNL_ENTRY_NEIGHBOUR, .owner = OWNER_ROW, .ip = row->v6};
    for (size_t i = 0; i < row->n_link_local; i++)
        ret[n++] = (struct rtnl_entry){
            .kind = RTNL_ENTRY_NEIGHBOUR, .owner = OWNER_ROW, .ip = row->link_local[i]};
    for (size_t i = 0; i < n; i++)
        memcpy(ret[i].mac, row->mac, sizeof(row->mac));
    return n;
}

/* The VXLAN device speaks IPv4 or IPv6, as this host's own address is. */
static int check_host(const struct device *d, const struct device_row *row, struct err *e)
{
    return row->host.family == d->family
               ? 0
               : err_set(e, ERR_UNIMPLEMENTED,
                         "%s is on host %s: this host sends VXLAN packets by IPv%d only; all nodes "
                         "need data path addresses of one family",
                         ip_text(row->v4).s, ip_text(row->host).s, d->family == AF_INET ? 4 : 6);
}

/* The first failure is the one to tell, and keeps nothing from being done. */
static void note(int rv, int *first, struct err **e)
{
    if (rv < 0 && *first == 0) {
        *first = rv;
        *e = NULL;
    }
}

int device_rows_set(struct rtnl *r, const struct device *d, const struct device_row *rows, size_t n,
                    struct err *e)
{
    struct rtnl_entry entries[ROWS_AT_ONCE * ENTRIES_PER_ROW];
    int first = 0;
    for (size_t at = 0; at < n;) {
        size_t n_entries = 0;
        for (size_t end = at + ROWS_AT_ONCE; at < n && at < end; at++) {
            int rv = check_host(d, &rows[at], e);
            if (rv == 0)
                n_entries += entries_of(&rows[at], entries + n_entries);
            note(rv, &first, &e);
        }
        note(rtnl_entries_put(r, d->vxlan_index, entries, n_entries, e), &first, &e);
    }
    return first;
}

/* Where the bridge entry is not ours any more, the address has become a member's, and so have the
 * neighbours. */
static int delete_rows(struct rtnl *r, const struct device *d, const struct device_row *rows,
                       size_t n, struct err *e)
{
    struct rtnl_entry ports[ROWS_AT_ONCE] = {0}, rest[ROWS_AT_ONCE * ENTRIES_PER_ROW];
    struct rtnl_entry all[ENTRIES_PER_ROW];
    bool not_ours[ROWS_AT_ONCE];
    size_t n_rest = 0;
    for (size_t i = 0; i < n; i++) {
        (void)entries_of(&rows[i], all);
        ports[i] = all[0];
    }
    int rv = rtnl_entries_del(r, d->vxlan_index, ports, n, not_ours, e);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        size_t n_all = entries_of(&rows[i], all), last = not_ours[i] ? 2 : n_all;
        memcpy(rest + n_rest, all + 1, (last - 1) * sizeof(*all));
        n_rest += last - 1;
    }
    return rv < 0 ? rv : rtnl_entries_del(r, d->vxlan_index, rest, n_rest, NULL, e);
}

int device_rows_del(struct rtnl *r, const struct device *d, const struct device_row *rows, size_t n,
                    struct err *e)
{
    int first = 0;
    for (size_t at = 0; at < n; at += ROWS_AT_ONCE) {
        size_t now = n - at < ROWS_AT_ONCE ? n - at : ROWS_AT_ONCE;
        note(delete_rows(r, d, rows + at, now, e), &first, &e);
    }
    return first;
}

/* --- the whole table ------------------------------------------------------------------------- */

struct entries {
    struct rtnl_entry *v;
    size_t n;
};

static void entries_done(struct entries *l)
{
    free(l->v);
}

static void sort(struct entries *l)
{
    if (l->n > 0) /* else `v` may be NULL */
        qsort(l->v, l->n, sizeof(*l->v), rtnl_entry_compare);
}

static bool is_same(const struct rtnl_entry *a, const struct rtnl_entry *b)
{
    return a->owner == b->owner && memcmp(a->mac, b->mac, sizeof(a->mac)) == 0 &&
           ip_equal(a->ip, b->ip);
}

/* Both sorted by key. What is to be written, and what to be deleted. */
static void compare(const struct entries *want, const struct entries *have, struct entries *ret_put,
                    struct entries *ret_del)
{
    size_t h = 0;
    ret_put->v = xcalloc(want->n + 1, sizeof(*want->v));
    ret_del->v = xcalloc(have->n + 1, sizeof(*have->v));
    for (size_t w = 0; w < want->n || h < have->n;) {
        int order = w == want->n   ? 1
                    : h == have->n ? -1
                                   : rtnl_entry_compare(&want->v[w], &have->v[h]);
        if (order > 0) {
            if (have->v[h].owner != OWNER_MEMBER)
                ret_del->v[ret_del->n++] = have->v[h];
            h++;
            continue;
        }
        if (order < 0 || !is_same(&want->v[w], &have->v[h]))
            ret_put->v[ret_put->n++] = want->v[w];
        w++;
        h += order == 0;
    }
}

int device_rows_add(struct rtnl *r, const struct device *d, const struct device_row *rows, size_t n,
                    struct err *e)
{
    CLEANUP(entries_done) struct entries have = {0};
    CLEANUP(freep) struct device_row *missing = xcalloc(n + 1, sizeof(*missing));
    struct rtnl_entry of_row[ENTRIES_PER_ROW];
    size_t n_missing = 0;
    int rv = rtnl_entries(r, d->vxlan_index, &have.v, &have.n, e);
    if (rv < 0)
        return rv;
    sort(&have);
    for (size_t i = 0; i < n; i++) {
        (void)entries_of(&rows[i], of_row);
        const struct rtnl_entry *neighbour = &of_row[2];
        if (have.n == 0 ||
            bsearch(neighbour, have.v, have.n, sizeof(*have.v), rtnl_entry_compare) == NULL)
            missing[n_missing++] = rows[i];
    }
    return device_rows_set(r, d, missing, n_missing, e);
}

int device_sync(struct rtnl *r, const struct device *d, const struct device_row *rows, size_t n,
                size_t *ret_mended, struct err *e)
{
    CLEANUP(entries_done) struct entries want = {0};
    CLEANUP(entries_done) struct entries have = {0};
    CLEANUP(entries_done) struct entries put = {0};
    CLEANUP(entries_done) struct entries del = {0};
    int first = 0, rv = rtnl_entries(r, d->vxlan_index, &have.v, &have.n, e);
    if (rv < 0)
        return rv;
    size_t room = ENTRIES_PER_ROW;
    for (size_t i = 0; i < n; i++)
        room += ENTRIES_PER_ROW - ENDPOINT_LINK_LOCAL_MAX + rows[i].n_link_local;
    want.v = xcalloc(room, sizeof(*want.v));
    for (size_t i = 0; i < n; i++) {
        rv = check_host(d, &rows[i], e);
        if (rv == 0)
            want.n += entries_of(&rows[i], want.v + want.n);
        note(rv, &first, &e);
    }
    sort(&want);
    sort(&have);
    compare(&want, &have, &put, &del);
    note(rtnl_entries_del(r, d->vxlan_index, del.v, del.n, NULL, e), &first, &e);
    note(rtnl_entries_put(r, d->vxlan_index, put.v, put.n, e), &first, &e);
    *ret_mended = put.n + del.n;
    return first;
}

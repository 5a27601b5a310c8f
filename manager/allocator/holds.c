/* holds.c - see holds.h. */
#include "manager/allocator/holds.h"

#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/slot_address.h"
#include "manager/store/withdrawn.h"

void holds_init(struct holds *h, const struct store *store, int64_t now_ns)
{
    *h = (struct holds){.store = store, .began_ns = now_ns};
    map_init(&h->services, 0);
}

void holds_done(struct holds *h)
{
    map_done(&h->services, NULL);
}

void holds_note(struct holds *h, struct id service)
{
    const struct service *svc = store_service(h->store, service);
    if (svc != NULL && svc->o->n_withdrawn > 0)
        (void)map_set(&h->services, service.b, ID_BYTES, h);
    else
        (void)map_del(&h->services, service.b, ID_BYTES);
}

static struct id id_of_key(const void *key)
{
    struct id id;
    memcpy(id.b, key, ID_BYTES);
    return id;
}

static int compare_age(const void *a, const void *b)
{
    const struct hold *x = a, *y = b;
    if (x->since_ns != y->since_ns)
        return x->since_ns < y->since_ns ? -1 : 1;
    return (x->number > y->number) - (x->number < y->number);
}

struct hold *holds_on(const struct holds *h, struct id network, size_t *ret_n)
{
    struct hold *all = xcalloc(1, sizeof(*all));
    const void *key = NULL;
    size_t n = 0;
    for (size_t it = 0; map_next(&h->services, &it, &key, NULL) != NULL;) {
        const struct service *svc = store_service(h->store, id_of_key(key));
        if (svc == NULL || slot_address_is_on(h->store, svc) ||
            slot_address_is_inherited(h->store, svc))
            continue;
        all = xreallocarray(all, n + svc->o->n_withdrawn + 1, sizeof(*all));
        for (size_t i = 0; i < svc->o->n_withdrawn; i++) {
            const WithdrawnAddress *w = svc->o->withdrawn[i];
            if (id_equal(field_id(w->network_id), network))
                all[n++] = (struct hold){svc->id, w->address, w->since_ns};
        }
    }
    qsort(all, n, sizeof(*all), compare_age);
    *ret_n = n;
    return all;
}

/* A time in the future comes from a clock that was ahead, or has been set back since. */
static bool is_over(const struct holds *h, int64_t since_ns, int64_t hold_ns, int64_t now_ns)
{
    int64_t from_ns = since_ns > h->began_ns && since_ns <= now_ns ? since_ns : h->began_ns;
    return now_ns - from_ns >= hold_ns;
}

void holds_expire(struct holds *h, int64_t now_ns, Change *c)
{
    const void *key = NULL;
    if (h->began_ns > now_ns)
        h->began_ns = now_ns;
    for (size_t it = 0; map_next(&h->services, &it, &key, NULL) != NULL;) {
        struct id id = id_of_key(key);
        const struct service *svc = store_service(h->store, id);
        if (svc == NULL) {
            (void)map_del(&h->services, id.b, ID_BYTES);
            continue;
        }
        int64_t hold_ns = withdrawn_hold_ns(svc);
        bool is_stable = slot_address_is_on(h->store, svc);
        bool keeps = is_stable || slot_address_is_inherited(h->store, svc);
        for (size_t i = 0; i < svc->o->n_withdrawn && change_bytes(c) < CHANGE_BYTES_GOOD; i++) {
            const WithdrawnAddress *w = svc->o->withdrawn[i];
            if (keeps && slot_address_is_awaited(h->store, svc, w))
                continue;
            if (!is_stable && !is_over(h, w->since_ns, hold_ns, now_ns))
                break; /* the oldest come first */
            change_release_address(c, id, field_id(w->network_id), w->address);
        }
    }
}

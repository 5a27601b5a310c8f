/* map.c - open addressing with linear probing; grown at three quarters. See map.h. */
#include "common/map.h"

#include "common/map_prefetch.h"
#include "common/mem.h"
#include <assert.h>

#define SHORT_KEY_BYTES 16 /* an id: kept in the slot, so that a lookup reads one cache line */
#define KEY_LEN_MAX     ((1u << 30) - 1)

enum slot_state { SLOT_UNUSED, SLOT_LIVE, SLOT_DELETED };

struct map_slot {
    union {
        uint8_t bytes[SHORT_KEY_BYTES];
        uint8_t *elsewhere;
    } key;
    void *value;
    uint32_t hash;
    uint32_t key_len : 30, state : 2;
};

/* 64-bit multiply-and-fold over 8-byte words; good spread, seeded, not cryptographic. */
uint64_t hash_bytes(const void *p, size_t n, uint64_t seed)
{
    const uint8_t *b = p;
    uint64_t h = seed ^ (n * UINT64_C(0x9e3779b97f4a7c15));
    while (n > 0) {
        uint64_t w = 0;
        size_t take = n < 8 ? n : 8;
        if (take == sizeof(w))
            memcpy(&w, b, sizeof(w)); /* inline */
        else
            memcpy(&w, b, take);
        __uint128_t m =
            (__uint128_t)(h ^ w ^ UINT64_C(0xa0761d6478bd642f)) * UINT64_C(0xe7037ed1a0b428db);
        h = (uint64_t)(m >> 64) ^ (uint64_t)m;
        b += take;
        n -= take;
    }
    __uint128_t m = (__uint128_t)(h ^ UINT64_C(0x8ebc6af09c88c6e3)) * UINT64_C(0x589965cc75374cc3);
    return (uint64_t)(m >> 64) ^ (uint64_t)m;
}

void map_init(struct map *m, uint64_t seed)
{
    *m = (struct map){.seed = seed};
}

static bool is_live(const struct map_slot *s)
{
    return s->state == SLOT_LIVE;
}

static const uint8_t *key_of(const struct map_slot *s)
{
    return s->key_len <= SHORT_KEY_BYTES ? s->key.bytes : s->key.elsewhere;
}

static void free_key(struct map_slot *s)
{
    if (s->key_len > SHORT_KEY_BYTES)
        free(s->key.elsewhere);
}

void map_done(struct map *m, void (*free_value)(void *))
{
    for (size_t i = 0; i < m->cap; i++) {
        if (!is_live(&m->slots[i]))
            continue;
        free_key(&m->slots[i]);
        if (free_value != NULL)
            free_value(m->slots[i].value);
    }
    free(m->slots);
    map_init(m, m->seed);
}

static bool has_key(const struct map_slot *s, const void *key, size_t key_len)
{
    if (s->key_len != key_len)
        return false;
    return key_len == SHORT_KEY_BYTES ? memcmp(s->key.bytes, key, SHORT_KEY_BYTES) == 0 /* inline */
                                      : memcmp(key_of(s), key, key_len) == 0;
}

static struct map_slot *find(const struct map *m, const void *key, size_t key_len, uint64_t hash)
{
    if (m->cap == 0)
        return NULL;
    for (size_t i = hash & (m->cap - 1);; i = (i + 1) & (m->cap - 1)) {
        struct map_slot *s = &m->slots[i];
        if (s->state == SLOT_UNUSED)
            return NULL;
        if (is_live(s) && s->hash == (uint32_t)hash && has_key(s, key, key_len))
            return s;
    }
}

static void place(struct map *m, const struct map_slot *slot)
{
    size_t i = slot->hash & (m->cap - 1);
    while (is_live(&m->slots[i]))
        i = (i + 1) & (m->cap - 1);
    if (m->slots[i].state == SLOT_UNUSED)
        m->used++;
    m->slots[i] = *slot;
    m->len++;
}

static void grow(struct map *m)
{
    struct map old = *m;
    size_t cap = 16;
    while (cap < old.len * 2 + 2)
        cap *= 2;
    m->slots = xcalloc(cap, sizeof(*m->slots));
    m->cap = cap;
    m->len = m->used = 0;
    for (size_t i = 0; i < old.cap; i++)
        if (is_live(&old.slots[i]))
            place(m, &old.slots[i]);
    free(old.slots);
}

void *map_get(const struct map *m, const void *key, size_t key_len)
{
    struct map_slot *s = find(m, key, key_len, hash_bytes(key, key_len, m->seed));
    return s != NULL ? s->value : NULL;
}

size_t map_prefetch(const struct map *m, const struct id *ids, size_t n, size_t from, size_t to,
                    void *ret_values[MAP_PREFETCH_IDS])
{
    uint64_t hashes[MAP_PREFETCH_IDS];
    assert(n <= MAP_PREFETCH_IDS);
    if (m->len < MAP_PREFETCH_LEN_MIN)
        return 0;
    for (size_t i = 0; i < n; i++) {
        hashes[i] = hash_bytes(ids[i].b, ID_BYTES, m->seed);
        prefetch_bytes(&m->slots[hashes[i] & (m->cap - 1)], sizeof(struct map_slot));
    }
    for (size_t i = 0; i < n; i++) {
        const struct map_slot *s = find(m, ids[i].b, ID_BYTES, hashes[i]);
        ret_values[i] = s != NULL ? s->value : NULL;
        if (s != NULL)
            prefetch_bytes((const char *)s->value + from, to - from);
    }
    return n;
}

void *map_set(struct map *m, const void *key, size_t key_len, void *value)
{
    uint64_t hash = hash_bytes(key, key_len, m->seed);
    struct map_slot *s = find(m, key, key_len, hash);
    if (s != NULL) {
        void *old = s->value;
        s->value = value;
        return old;
    }
    assert(key_len <= KEY_LEN_MAX);
    struct map_slot slot = {.value = value,
                            .hash = (uint32_t)hash,
                            .key_len = key_len & KEY_LEN_MAX,
                            .state = SLOT_LIVE};
    if (key_len > SHORT_KEY_BYTES)
        slot.key.elsewhere = xmemdup(key, key_len);
    else
        memcpy(slot.key.bytes, key, key_len);
    if (m->used + 1 > m->cap / 4 * 3)
        grow(m);
    place(m, &slot);
    return NULL;
}

void *map_del(struct map *m, const void *key, size_t key_len)
{
    struct map_slot *s = find(m, key, key_len, hash_bytes(key, key_len, m->seed));
    if (s == NULL)
        return NULL;
    void *value = s->value;
    free_key(s);
    *s = (struct map_slot){.state = SLOT_DELETED};
    m->len--;
    return value;
}

void *map_get_or_add(struct map *m, const void *key, size_t key_len, size_t size)
{
    void *value = map_get(m, key, key_len);
    if (value == NULL) {
        value = xcalloc(1, size);
        (void)map_set(m, key, key_len, value);
    }
    return value;
}

void *map_gets(const struct map *m, const char *key)
{
    return map_get(m, key, strlen(key));
}

void *map_sets(struct map *m, const char *key, void *value)
{
    return map_set(m, key, strlen(key), value);
}

void *map_dels(struct map *m, const char *key)
{
    return map_del(m, key, strlen(key));
}

void *map_next(const struct map *m, size_t *it, const void **key, size_t *key_len)
{
    while (*it < m->cap) {
        struct map_slot *s = &m->slots[(*it)++];
        if (!is_live(s))
            continue;
        if (key != NULL)
            *key = key_of(s);
        if (key_len != NULL)
            *key_len = s->key_len;
        return s->value;
    }
    return NULL;
}

/* text.c - an open-addressed set of reference-counted strings. See text.h. */
#include "manager/store/objects/text.h"

#include <assert.h>

#include "common/map.h"
#include "common/mem.h"
#include "manager/store/store.h"

struct text {
    uint32_t refs;
    uint32_t hash;
    char s[];
};

struct text_pool {
    struct text **slots; /* linear probing; NULL = free */
    uint32_t cap, len;   /* cap is a power of two, at most 2/3 full */
    uint32_t refs;
};

struct text_pool *text_pool_new(void)
{
    struct text_pool *t = xcalloc(1, sizeof(*t));
    t->refs = 1;
    return t;
}

struct text_pool *text_pool_ref(struct text_pool *t)
{
    t->refs++;
    return t;
}

void text_pool_unref(struct text_pool *t)
{
    if (t == NULL || --t->refs > 0)
        return;
    assert(t->len == 0);
    free(t->slots);
    free(t);
}

static struct text *text_of(const char *s)
{
    return (struct text *)((char *)(uintptr_t)s - offsetof(struct text, s));
}

static void grow(struct text_pool *t)
{
    struct text **old = t->slots;
    uint32_t old_cap = t->cap;
    t->cap = old_cap == 0 ? 64 : old_cap * 2;
    t->slots = xcalloc(t->cap, sizeof(*t->slots));
    for (uint32_t i = 0; i < old_cap; i++) {
        if (old[i] == NULL)
            continue;
        uint32_t at = old[i]->hash & (t->cap - 1);
        while (t->slots[at] != NULL)
            at = (at + 1) & (t->cap - 1);
        t->slots[at] = old[i];
    }
    free(old);
}

size_t text_kept_bytes(const char *s)
{
    size_t n = strnlen(s, STORE_TEXT_BYTES_MAX + 1);
    if (n <= STORE_TEXT_BYTES_MAX)
        return n;
    n = STORE_TEXT_BYTES_MAX;
    while (n > STORE_TEXT_BYTES_MAX - 4 && ((unsigned char)s[n] & 0xc0) == 0x80)
        n--;
    return n;
}

const char *text_get(struct text_pool *t, const char *s)
{
    size_t n = s == NULL ? 0 : text_kept_bytes(s);
    if (n == 0)
        return "";
    if (t->len >= t->cap / 3 * 2)
        grow(t);
    uint32_t hash = (uint32_t)hash_bytes(s, n, 0);
    uint32_t at = hash & (t->cap - 1);
    for (; t->slots[at] != NULL; at = (at + 1) & (t->cap - 1)) {
        struct text *x = t->slots[at];
        if (x->hash == hash && strncmp(x->s, s, n) == 0 && x->s[n] == '\0') {
            x->refs++;
            return x->s;
        }
    }
    struct text *x = xmalloc(sizeof(*x) + n + 1);
    x->refs = 1;
    x->hash = hash;
    memcpy(x->s, s, n);
    x->s[n] = '\0';
    t->slots[at] = x;
    t->len++;
    return x->s;
}

const char *text_ref(const char *text)
{
    if (text[0] != '\0')
        text_of(text)->refs++;
    return text;
}

/* Closes the gap at `at`: what follows and may stand earlier moves up. */
static void close_gap(struct text_pool *t, uint32_t at)
{
    uint32_t mask = t->cap - 1;
    for (uint32_t next = (at + 1) & mask; t->slots[next] != NULL; next = (next + 1) & mask) {
        uint32_t home = t->slots[next]->hash & mask;
        if (((next - home) & mask) < ((next - at) & mask))
            continue; /* its home lies behind the gap */
        t->slots[at] = t->slots[next];
        at = next;
    }
    t->slots[at] = NULL;
}

void text_unref(struct text_pool *t, const char *text)
{
    if (text[0] == '\0')
        return;
    struct text *x = text_of(text);
    if (--x->refs > 0)
        return;
    uint32_t at = x->hash & (t->cap - 1);
    while (t->slots[at] != x) {
        assert(t->slots[at] != NULL);
        at = (at + 1) & (t->cap - 1);
    }
    close_gap(t, at);
    t->len--;
    free(x);
}

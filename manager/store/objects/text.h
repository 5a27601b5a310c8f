/* text.h - short texts that many tasks have in common ("started"), each kept once.
 *
 * A text is a plain C string that is never changed while anybody holds a reference; "" needs none.
 * The table is counted too, for frozen views outlive the state they were taken of. References are
 * taken and given back on the store's thread only; reading the characters is free to all. */
#ifndef MANAGER_STORE_TEXT_H
#define MANAGER_STORE_TEXT_H

#include <stddef.h>

struct text_pool;

struct text_pool *text_pool_new(void);
struct text_pool *text_pool_ref(struct text_pool *t);
void text_pool_unref(struct text_pool *t);

/* The text equal to `s` (NULL is ""), cut at STORE_TEXT_BYTES_MAX before a broken UTF-8 sequence.
 */
const char *text_get(struct text_pool *t, const char *s);
size_t text_kept_bytes(const char *s);  /* how much of `s` that is */
const char *text_ref(const char *text); /* of one that text_get() gave */
void text_unref(struct text_pool *t, const char *text);

#endif

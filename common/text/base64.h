/* base64.h - base64 as in RFC 4648, on top of OpenSSL's block functions. Pure. */
#ifndef COMMON_BASE64_H
#define COMMON_BASE64_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The size of `n` encoded bytes, with padding and the final NUL. */
#define BASE64_SIZE(n) (((n) + 2) / 3 * 4 + 1)

/* Writes the standard alphabet, padded, into BASE64_SIZE(n) bytes at `ret`. */
void base64_format(char *ret, const void *p, size_t n);

/* The same as a new string, which the caller frees. */
char *base64_encode(const void *p, size_t n);

/* A string in the URL alphabet, padded. The caller frees. */
char *base64_encode_url(const char *text);

/* Decodes either alphabet, up to the first '=' or the end, so padding is optional. A last digit
 * that makes no whole byte is ignored. Returns `*ret_n` bytes followed by a NUL, which the caller
 * frees, or NULL if `text` is not base64. */
uint8_t *base64_decode(const char *text, size_t *ret_n);

/* As base64_decode(), for a string in the standard alphabet only. NULL also if it holds a NUL. */
char *base64_decode_text(const char *text);

/* The number of digits of the standard alphabet that `text` begins with. */
size_t base64_span(const char *text);

/* Whether `text` is in the standard alphabet and correctly padded. */
bool base64_is_strict(const char *text);

#endif

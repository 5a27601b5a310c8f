/* base64.c - see base64.h. */
#include "common/text/base64.h"

#include <assert.h>
#include <limits.h>
#include <openssl/evp.h>
#include <string.h>

#include "common/mem.h"

#define BYTES_MAX (INT_MAX / 2) /* OpenSSL counts in int, also its output */

/* Replaces digits 62 and 63, in which the two alphabets differ. */
static void translate(char *text, const char from[2], const char to[2])
{
    for (; *text != '\0'; text++)
        if (*text == from[0] || *text == from[1])
            *text = to[*text == from[1]];
}

void base64_format(char *ret, const void *p, size_t n)
{
    assert(n <= BYTES_MAX);
    (void)EVP_EncodeBlock((uint8_t *)ret, p, (int)n); /* returns the length */
}

char *base64_encode(const void *p, size_t n)
{
    char *text = xmalloc(BASE64_SIZE(n));
    base64_format(text, p, n);
    return text;
}

char *base64_encode_url(const char *text)
{
    char *encoded = base64_encode(text, strlen(text));
    translate(encoded, "+/", "-_");
    return encoded;
}

uint8_t *base64_decode(const char *text, size_t *ret_n)
{
    size_t digits = strcspn(text, "="), padding = (4 - digits % 4) % 4;
    if (digits > BYTES_MAX)
        return NULL;
    CLEANUP(freep) char *padded = xcalloc(digits + padding + 1, 1);
    memcpy(padded, text, digits);
    memset(padded + digits, '=', padding);
    translate(padded, "-_", "+/");
    CLEANUP(freep) uint8_t *bytes = xmalloc(digits + padding + 1);
    int n = EVP_DecodeBlock(bytes, (const uint8_t *)padded, (int)(digits + padding));
    mem_wipe(padded, digits); /* it may be a secret */
    if (n < (int)padding)
        return NULL;
    *ret_n = (size_t)n - padding; /* OpenSSL decodes each '=' as a zero byte */
    bytes[*ret_n] = '\0';
    return STEAL(bytes);
}

char *base64_decode_text(const char *text)
{
    if (base64_span(text) != strcspn(text, "="))
        return NULL;
    size_t n = 0;
    CLEANUP(freep) char *decoded = (char *)base64_decode(text, &n);
    return decoded != NULL && strlen(decoded) == n ? STEAL(decoded) : NULL;
}

size_t base64_span(const char *text)
{
    return strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
}

bool base64_is_strict(const char *text)
{
    size_t digits = base64_span(text), padding = strspn(text + digits, "=");
    return text[digits + padding] == '\0' && padding <= 2 && (digits + padding) % 4 == 0;
}

/* base64_header.c - see base64_header.h. */
#include "common/api/base64_header.h"

#include <openssl/evp.h>
#include <string.h>

#include "common/mem.h"

#define CHARS_MAX (64 * 1024)

char *base64_header_text(const char *header)
{
    size_t n = header != NULL ? strcspn(header, "=") : 0; /* with and without padding */
    if (n == 0 || n > CHARS_MAX || n % 4 == 1)
        return NULL;
    size_t padded = (n + 3) / 4 * 4;
    CLEANUP(freep) char *text = xmalloc(padded + 1);
    for (size_t i = 0; i < padded; i++) /* both alphabets of RFC 4648 */
        text[i] = i >= n ? '=' : header[i] == '-' ? '+' : header[i] == '_' ? '/' : header[i];
    char *out = xcalloc(padded + 1, 1);
    int len = EVP_DecodeBlock((unsigned char *)out, (const unsigned char *)text, (int)padded);
    if (len < 0) {
        free(out);
        return NULL;
    }
    out[(size_t)len - (padded - n)] = '\0';
    return out;
}

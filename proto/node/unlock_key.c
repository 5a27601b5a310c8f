/* unlock_key.c - see unlock_key.h. */
#include "proto/node/unlock_key.h"

#include <openssl/evp.h>
#include <string.h>

#include "common/mem.h"

#define PREFIX       "SWMKEY-1-"
#define PREFIX_CHARS (sizeof(PREFIX) - 1)
#define KEY_CHARS    43 /* base64 would add one '=' */
#define BASE64       "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
#define SPACE        " \t\r\n"

void unlock_key_format(const uint8_t key[UNLOCK_KEY_BYTES], char ret[UNLOCK_KEY_TEXT_BYTES])
{
    memcpy(ret, PREFIX, PREFIX_CHARS);
    EVP_EncodeBlock((uint8_t *)ret + PREFIX_CHARS, key, UNLOCK_KEY_BYTES);
    ret[PREFIX_CHARS + KEY_CHARS] = '\0';
}

/* Where the base64 begins; NULL if the text has not the form of a key. */
static const char *find_digits(const char *text)
{
    text += strspn(text, SPACE);
    if (strncmp(text, PREFIX, PREFIX_CHARS) != 0)
        return NULL;
    const char *digits = text + PREFIX_CHARS;
    if (strspn(digits, BASE64) != KEY_CHARS)
        return NULL;
    const char *rest = digits + KEY_CHARS;
    return rest[strspn(rest, SPACE)] == '\0' ? digits : NULL;
}

int unlock_key_parse(const char *text, uint8_t ret[UNLOCK_KEY_BYTES], struct err *e)
{
    const char *digits = find_digits(text);
    if (digits == NULL) /* Docker's words first */
        return err_set(e, ERR_INVALID,
                       "invalid key string: an unlock key is " PREFIX " and %d more characters",
                       KEY_CHARS);
    uint8_t padded[KEY_CHARS + 1], bytes[UNLOCK_KEY_BYTES + 1];
    memcpy(padded, digits, KEY_CHARS);
    padded[KEY_CHARS] = '=';
    (void)EVP_DecodeBlock(bytes, padded, sizeof(padded)); /* its digits were looked at */
    memcpy(ret, bytes, UNLOCK_KEY_BYTES);
    mem_wipe(padded, sizeof(padded));
    mem_wipe(bytes, sizeof(bytes));
    return 0;
}

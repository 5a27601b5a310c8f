/* container_id.c - see container_id.h. */
#include "manager/store/objects/container_id.h"

#include <string.h>

/* The value of a digit + 1; 0 for other characters. */
static const uint8_t digit_values[UINT8_MAX + 1] = {
    ['0'] = 1, ['1'] = 2,  ['2'] = 3,  ['3'] = 4,  ['4'] = 5,  ['5'] = 6,  ['6'] = 7,  ['7'] = 8,
    ['8'] = 9, ['9'] = 10, ['a'] = 11, ['b'] = 12, ['c'] = 13, ['d'] = 14, ['e'] = 15, ['f'] = 16};

bool container_id_pack(const char *text, uint8_t ret[CONTAINER_ID_BYTES])
{
    if (strnlen(text, CONTAINER_ID_TEXT_BYTES) != CONTAINER_ID_TEXT_BYTES - 1)
        return false;
    unsigned any = 0;
    for (size_t i = 0; i < CONTAINER_ID_BYTES; i++) {
        unsigned high = digit_values[(uint8_t)text[2 * i]];
        unsigned low = digit_values[(uint8_t)text[2 * i + 1]];
        if (high == 0 || low == 0)
            return false;
        ret[i] = (uint8_t)((high - 1) << 4 | (low - 1));
        any |= ret[i];
    }
    return any != 0;
}

void container_id_unpack(const uint8_t bytes[CONTAINER_ID_BYTES], char ret[CONTAINER_ID_TEXT_BYTES])
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < CONTAINER_ID_BYTES; i++) {
        ret[2 * i] = digits[bytes[i] >> 4];
        ret[2 * i + 1] = digits[bytes[i] & 15];
    }
    ret[CONTAINER_ID_TEXT_BYTES - 1] = '\0';
}

void container_id_set(struct task *t, struct text_pool *texts, const char *text)
{
    const char *old = t->container_form == CONTAINER_ID_TEXT ? t->container.text : "";
    if (text[0] == '\0') {
        t->container_form = CONTAINER_ID_NONE;
    } else if (container_id_pack(text, t->container.bytes)) {
        t->container_form = CONTAINER_ID_PACKED;
    } else {
        t->container_form = CONTAINER_ID_TEXT;
        t->container.text = text_get(texts, text);
    }
    text_unref(texts, old);
}

void container_id_ref(const struct task *t)
{
    if (t->container_form == CONTAINER_ID_TEXT)
        text_ref(t->container.text);
}

void container_id_unref(const struct task *t, struct text_pool *texts)
{
    if (t->container_form == CONTAINER_ID_TEXT)
        text_unref(texts, t->container.text);
}

const char *task_container_id(const struct task *t, char buf[CONTAINER_ID_TEXT_BYTES])
{
    if (t->container_form != CONTAINER_ID_PACKED)
        return t->container_form == CONTAINER_ID_TEXT ? t->container.text : "";
    container_id_unpack(t->container.bytes, buf);
    return buf;
}

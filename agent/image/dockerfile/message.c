/* message.c - see message.h. */
#include "agent/image/dockerfile/message.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/utf8.h"

char *message_printable(const char *text, size_t bytes_max)
{
    CLEANUP(buf_done) struct buf out = {0};
    while (*text != '\0' && out.len < bytes_max) {
        const unsigned char *c = (const unsigned char *)text;
        size_t n = utf8_char(text, strnlen(text, 4));
        bool is_control = c[0] < 0x20 || c[0] == 0x7f || (n == 2 && c[0] == 0xc2 && c[1] < 0xa0);
        if (n > 0 && !is_control)
            buf_add(&out, text, n);
        else
            buf_adds(&out, isspace(c[0]) ? " " : "?");
        text += n > 0 ? n : 1;
    }
    return xasprintf("%s%s", buf_str(&out), *text != '\0' ? "..." : "");
}

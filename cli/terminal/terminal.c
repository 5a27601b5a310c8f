/* terminal.c - see terminal.h. */
#include "cli/terminal/terminal.h"

#include <locale.h>
#include <stdint.h>
#include <string.h>
#include <sys/ioctl.h>
#include <wchar.h>

#include "common/utf8.h"

#define EMOJI_PRESENTATION 0xfe0f /* makes the narrow symbol before it a wide emoji */

size_t terminal_columns(FILE *f)
{
    struct winsize size = {0};
    return ioctl(fileno(f), TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

static wchar_t decode(const char *p, size_t len)
{
    wchar_t c = (unsigned char)p[0] & (0x7f >> len);
    for (size_t i = 1; i < len; i++)
        c = c << 6 | (p[i] & 0x3f);
    return c;
}

/* wcwidth() needs a UTF-8 locale, and the program runs in "C". Without one, or for a character that
 * is newer than the C library, the guess that cannot overflow a line is two columns. */
static size_t width_of(wchar_t c, locale_t *utf8)
{
    if (c == EMOJI_PRESENTATION)
        return 1;
    if (*utf8 == (locale_t)0)
        *utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    locale_t before = uselocale(*utf8);
    int width = wcwidth(c);
    (void)uselocale(before);
    return width >= 0 ? (size_t)width : c < 0x1100 || c == L'…' ? 1 : 2;
}

/* Goes through at most `n` bytes and `columns` columns. Returns the bytes. */
static size_t measure(const char *text, size_t n, size_t columns, size_t *ret_width)
{
    locale_t utf8 = (locale_t)0;
    size_t at = 0, width = 0;
    while (at < n) {
        size_t len = utf8_char(text + at, n - at);
        size_t more = len > 1 ? width_of(decode(text + at, len), &utf8) : 1;
        if (more > columns - width)
            break;
        width += more;
        at += len > 0 ? len : 1;
    }
    if (utf8 != (locale_t)0)
        freelocale(utf8);
    *ret_width = width;
    return at;
}

size_t terminal_width(const char *text, size_t n)
{
    size_t width;
    (void)measure(text, n, SIZE_MAX, &width);
    return width;
}

size_t terminal_fitting_bytes(const char *text, size_t columns)
{
    size_t width;
    return measure(text, strlen(text), columns, &width);
}

size_t terminal_wrap(const char *text, size_t columns, const char **ret_rest)
{
    size_t n = terminal_fitting_bytes(text, columns > 2 ? columns : 2), word_end = n;
    while (text[n] != '\0' && word_end > 0 && text[word_end] != ' ')
        word_end--;
    if (word_end > strspn(text, " "))
        n = word_end;
    *ret_rest = text + n + strspn(text + n, " ");
    return n;
}

void terminal_print_wrapped(FILE *f, const char *first, const char *further, const char *text)
{
    size_t columns = terminal_columns(f);
    const char *prefix = first;
    do {
        const char *line = text;
        size_t indent = strlen(prefix);
        size_t n = terminal_wrap(line, columns > indent ? columns - indent : SIZE_MAX, &text);
        (void)fprintf(f, "%s%.*s\n", prefix, (int)n, line);
        prefix = further;
    } while (text[0] != '\0');
}

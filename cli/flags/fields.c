/* fields.c - see fields.h. */
#include "cli/flags/fields.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"

/* Reads one CSV cell into `cell`; *pp ends on the comma or the end. */
static int read_cell(const char **pp, struct buf *cell, struct err *e)
{
    const char *p = *pp;
    if (*p != '"') {
        size_t n = strcspn(p, ",");
        buf_add(cell, p, n);
        *pp = p + n;
        return 0;
    }
    for (p++; *p != '\0'; p++) {
        if (*p == '"' && p[1] != '"') {
            *pp = p + 1;
            if (p[1] != ',' && p[1] != '\0')
                return err_set(e, ERR_INVALID, "unexpected text after a closing quote");
            return 0;
        }
        p += *p == '"'; /* "" */
        buf_add(cell, p, 1);
    }
    return err_set(e, ERR_INVALID, "a quote is not closed");
}

static int take_cell(char *cell,
                     int (*take)(void *arg, const char *key, const char *value, struct err *e),
                     void *arg, struct err *e)
{
    char *equals = strchr(cell, '=');
    if (equals != NULL)
        *equals = '\0';
    if (cell[0] == '\0')
        return err_set(e, ERR_INVALID, "a field has no name");
    for (char *p = cell; *p != '\0'; p++)
        *p = (char)tolower((unsigned char)*p);
    return take(arg, cell, equals != NULL ? equals + 1 : NULL, e);
}

int fields_parse(const char *text,
                 int (*take)(void *arg, const char *key, const char *value, struct err *e),
                 void *arg, struct err *e)
{
    for (const char *p = text;; p++) {
        struct buf b = {0};
        int rv = read_cell(&p, &b, e);
        CLEANUP(freep) char *cell = buf_steal_str(&b);
        if (rv == 0)
            rv = take_cell(cell, take, arg, e);
        if (rv < 0 || *p == '\0')
            return rv;
    }
}

#define BLANKS " \t\r\n"

/* One word into `word`; returns behind it, or NULL if a quote stays open. */
static const char *read_word(const char *p, struct buf *word)
{
    char quote = 0;
    for (; *p != '\0' && (quote != 0 || strchr(BLANKS, *p) == NULL); p++) {
        if (quote == 0 && (*p == '\'' || *p == '"')) {
            quote = *p;
        } else if (*p == quote) {
            quote = 0;
        } else if (*p == '\\' && quote != '\'' && p[1] != '\0') {
            buf_add(word, ++p, 1);
        } else {
            buf_add(word, p, 1);
        }
    }
    return quote == 0 ? p : NULL;
}

int fields_split_words(const char *text, char ***ret, struct err *e)
{
    char **words = xcalloc(1, sizeof(*words));
    size_t n = 0;
    for (const char *p = text;;) {
        p += strspn(p, BLANKS);
        if (*p == '#') {
            p += strcspn(p, "\n");
            continue;
        }
        if (*p == '\0')
            break;
        struct buf word = {0};
        p = read_word(p, &word);
        words = xreallocarray(words, n + 2, sizeof(*words));
        words[n++] = buf_steal_str(&word);
        words[n] = NULL;
        if (p == NULL) {
            strv_free(words);
            return err_set(e, ERR_INVALID, "\"%s\": a quote is not closed", text);
        }
    }
    *ret = words;
    return 0;
}

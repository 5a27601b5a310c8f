/* roff.c - see roff.h. */
#include "common/text/roff.h"

#include <ctype.h>

/* No text can be taken for a request, and flags and quotes can be copied from the page. Long words
 * may break after a comma or a bar. */
static void add_text(struct buf *out, const char *text)
{
    buf_adds(out, "\\&");
    for (; *text != '\0'; text++) {
        switch (*text) {
        case '\\':
            buf_adds(out, "\\e");
            break;
        case '-':
            buf_adds(out, "\\-");
            break;
        case '\'':
            buf_adds(out, "\\(aq");
            break;
        case '`':
            buf_adds(out, "\\(ga");
            break;
        case '\n':
            buf_adds(out, "\n.br\n\\&");
            break;
        case ',':
        case '|':
            buf_addf(out, "%c%s", *text, text[1] != ' ' ? "\\:" : "");
            break;
        default:
            buf_add(out, text, 1);
        }
    }
}

void roff_begin(struct buf *out, const char *name, int section, const char *summary)
{
    buf_adds(out, ".TH ");
    for (const char *c = name; *c != '\0'; c++)
        buf_addf(out, "%c", toupper((unsigned char)*c));
    buf_addf(out, " %d \"\" \"Swarm " SWARM_VERSION "\" \"Swarm manual\"\n.nh\n.ad l\n", section);
    buf_addf(out, ".SH NAME\n%s \\- ", name);
    add_text(out, summary);
    buf_adds(out, "\n");
}

void roff_section(struct buf *out, const char *title)
{
    buf_addf(out, ".SH \"%s\"\n", title);
}

void roff_paragraph(struct buf *out, const char *text)
{
    buf_adds(out, ".PP\n");
    add_text(out, text);
    buf_adds(out, "\n");
}

static void add_term(struct buf *out, const char *term, const char *font, const char *rest)
{
    buf_adds(out, "\\fB");
    add_text(out, term);
    if (rest != NULL) {
        buf_addf(out, " %s", font);
        add_text(out, rest);
    }
    buf_adds(out, "\\fR\n");
}

void roff_item(struct buf *out, const char *term, const char *argument, const char *text)
{
    buf_adds(out, ".TP\n");
    add_term(out, term, "\\fI", argument);
    add_text(out, text);
    buf_adds(out, "\n");
}

void roff_synopsis(struct buf *out, const char *command, const char *arguments)
{
    add_term(out, command, "\\fR", arguments);
    buf_adds(out, ".br\n");
}

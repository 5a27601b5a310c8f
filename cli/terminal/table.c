/* table.c - see table.h. */
#include "cli/terminal/table.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "cli/terminal/terminal.h"
#include "common/buf.h"
#include "common/mem.h"

#define LOOSE_GAP          3
#define LOOSE_WIDTH_MIN    7
#define TIGHT_GAP          2
#define ID_CHARS           12
#define READABLE_WIDTH     12
#define CUT_WIDTH_MIN      8
#define NAME_WIDTH_MIN     16
#define SENTENCE_WIDTH     33 /* a cell of several words is a sentence from this width on */
#define SENTENCE_WIDTH_MIN 16

struct table_column {
    size_t width;
    size_t cells_width; /* of the widest cell below the header */
    bool has_sentence, is_hidden;
};

struct table {
    char *text;   /* what the cells point into */
    char **cells; /* row after row */
    size_t n_rows, n_columns;
    struct table_column *columns;
    size_t gap, room;
};

static size_t larger(size_t a, size_t b)
{
    return a > b ? a : b;
}

static size_t cell_width(const char *cell)
{
    return terminal_width(cell, strlen(cell));
}

static char *cell_at(const struct table *t, size_t row, size_t column)
{
    return t->cells[row * t->n_columns + column];
}

static void measure_column(struct table *t, size_t k)
{
    struct table_column *c = &t->columns[k];
    c->cells_width = 0;
    for (size_t row = 1; row < t->n_rows; row++) {
        const char *cell = cell_at(t, row, k);
        size_t width = cell_width(cell);
        c->cells_width = larger(c->cells_width, width);
        c->has_sentence |=
            width >= SENTENCE_WIDTH && strchr(cell + strspn(cell, " \\_"), ' ') != NULL;
    }
    c->width = larger(c->cells_width, cell_width(cell_at(t, 0, k)));
}

/* The headers decide how many columns there are. A row with fewer cells ends with empty ones, and
 * the last cell of a row with more keeps the rest. */
static void table_init(struct table *t, const char *text, size_t room)
{
    *t = (struct table){.text = xstrdup(text), .n_columns = 1, .room = room};
    for (const char *p = text; *p != '\0'; p++) {
        t->n_columns += *p == '\t' && t->n_rows == 0;
        t->n_rows += *p == '\n' || p[1] == '\0';
    }
    t->cells = xcalloc(t->n_rows * t->n_columns, sizeof(*t->cells));
    t->columns = xcalloc(t->n_columns, sizeof(*t->columns));
    char *rest = t->text;
    for (size_t row = 0; row < t->n_rows; row++) {
        char *p = strsep(&rest, "\n");
        for (size_t k = 0; k < t->n_columns; k++) {
            t->cells[row * t->n_columns + k] = p;
            p += strcspn(p, "\t");
            if (*p == '\t' && k + 1 < t->n_columns)
                *p++ = '\0';
        }
        while ((p = strchr(p, '\t')) != NULL)
            *p = ' ';
    }
    for (size_t k = 0; k < t->n_columns; k++)
        measure_column(t, k);
}

static void table_done(struct table *t)
{
    free(t->text);
    free(t->cells);
    free(t->columns);
}

/* ---- the widths ---- */

static bool fits(const struct table *t)
{
    size_t total = 0;
    for (size_t k = 0; k < t->n_columns; k++)
        total += t->columns[k].is_hidden ? 0 : t->columns[k].width + t->gap;
    return total <= t->room + t->gap;
}

static bool loosen(struct table *t)
{
    size_t last = t->n_columns - 1, total = t->columns[last].width;
    for (size_t k = 0; k < last; k++)
        total += larger(t->columns[k].width, LOOSE_WIDTH_MIN) + LOOSE_GAP;
    if (total > t->room)
        return false;
    for (size_t k = 0; k < last; k++)
        t->columns[k].width = larger(t->columns[k].width, LOOSE_WIDTH_MIN);
    t->gap = LOOSE_GAP;
    return true;
}

static void hide_empty_columns(struct table *t)
{
    for (size_t k = t->n_columns; k-- > 1 && !fits(t);)
        t->columns[k].is_hidden = t->columns[k].cells_width == 0;
}

/* What follows an ID stays: the " *" of `node ls`. */
static void shorten_ids(struct table *t)
{
    for (size_t k = 0; k < t->n_columns && !fits(t); k++) {
        if (strcmp(cell_at(t, 0, k), "ID") != 0)
            continue;
        for (size_t row = 1; row < t->n_rows; row++) {
            char *id = cell_at(t, row, k);
            size_t n = strspn(id, "0123456789abcdefghijklmnopqrstuvwxyz");
            if (n > ID_CHARS && (id[n] == '\0' || id[n] == ' '))
                memmove(id + ID_CHARS, id + n, strlen(id + n) + 1);
        }
        measure_column(t, k);
    }
}

static void shorten_headers(struct table *t)
{
    for (size_t k = t->n_columns; k-- > 0 && !fits(t);) {
        struct table_column *c = &t->columns[k];
        size_t width = larger(c->cells_width, strcspn(cell_at(t, 0, k), " ") + 1);
        c->width = width < c->width ? width : c->width;
    }
}

/* People copy these into their next command. */
static bool has_names(const struct table *t, size_t k)
{
    static const char *const words[] = {"NAME", "REPOSITORY", "TAG"};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strstr(cell_at(t, 0, k), words[i]) != NULL)
            return true;
    return false;
}

/* Half an ID or half a time is of no use. */
static bool stays_whole(const struct table *t, size_t k)
{
    const char *header = cell_at(t, 0, k), *space = strrchr(header, ' ');
    return strcmp(space != NULL ? space + 1 : header, "ID") == 0 || strcmp(header, "TIME") == 0;
}

/* How narrow each kind of column may become. */
struct least_widths {
    size_t sentence, name, other;
};

/* Takes one column of the terminal at a time from the widest that can spare it. A sentence counts
 * as half as wide, because each wrap costs a line. */
static void shrink(struct table *t, struct least_widths least)
{
    while (!fits(t)) {
        struct table_column *widest = NULL;
        size_t most = 0;
        for (size_t k = 0; k < t->n_columns; k++) {
            struct table_column *c = &t->columns[k];
            size_t weight = c->has_sentence ? c->width / 2 : c->width;
            size_t limit = has_names(t, k)   ? least.name
                           : c->has_sentence ? least.sentence
                                             : least.other;
            if (!c->is_hidden && !stays_whole(t, k) && c->width > limit && weight > most) {
                widest = c;
                most = weight;
            }
        }
        if (widest == NULL)
            return;
        widest->width--;
    }
}

/* False if none is left. The last never is one: `top` is about its COMMAND. The others get their
 * full width back. */
static bool hide_minor_column(struct table *t)
{
    static const char *const minor[] = {"COMMAND", "CREATED", "DESIRED STATE", "BLOCK I/O"};
    for (size_t i = 0; i < ARRAY_SIZE(minor); i++) {
        for (size_t k = 1; k + 1 < t->n_columns; k++) {
            if (t->columns[k].is_hidden || strcmp(cell_at(t, 0, k), minor[i]) != 0)
                continue;
            t->columns[k].is_hidden = true;
            for (size_t other = 0; other < t->n_columns; other++)
                measure_column(t, other);
            return true;
        }
    }
    return false;
}

static bool choose_widths(struct table *t)
{
    if (loosen(t))
        return true;
    t->gap = TIGHT_GAP;
    hide_empty_columns(t);
    shorten_ids(t);
    do {
        shrink(t, (struct least_widths){SENTENCE_WIDTH, SIZE_MAX, SIZE_MAX});
        shorten_headers(t);
        shrink(t, (struct least_widths){SENTENCE_WIDTH_MIN, SIZE_MAX, READABLE_WIDTH});
    } while (!fits(t) && hide_minor_column(t));
    shrink(t, (struct least_widths){SENTENCE_WIDTH_MIN, SIZE_MAX, CUT_WIDTH_MIN});
    shrink(t, (struct least_widths){SENTENCE_WIDTH_MIN, NAME_WIDTH_MIN, CUT_WIDTH_MIN});
    return fits(t);
}

/* ---- the text ---- */

/* A single word loses its middle: the tag of an image and the slot of a task are at the end. */
static void add_cut(struct buf *out, const char *cell, size_t width)
{
    const char *end = cell + strlen(cell), *tail = end;
    if (cell_width(cell) <= width) {
        buf_adds(out, cell);
        return;
    }
    bool is_word = strchr(cell + strspn(cell, " \\_"), ' ') == NULL;
    for (const char *p = end; is_word && p > cell;) {
        if ((*--p & 0xc0) == 0x80)
            continue;
        if (terminal_width(p, (size_t)(end - p)) > width / 2)
            break;
        tail = p;
    }
    size_t n = terminal_fitting_bytes(cell, width - 1 - cell_width(tail));
    buf_add(out, cell, n - (n > 0 && cell[n - 1] == ' '));
    buf_addf(out, "…%s", tail);
}

static void end_line(struct buf *out)
{
    while (out->len > 0 && out->data[out->len - 1] == ' ')
        out->len--;
    buf_adds(out, "\n");
}

/* Adds a line with the beginning of each of `rests`, and advances them. True if some are left. */
static bool add_line(struct buf *out, const struct table *t, const char **rests, bool may_wrap)
{
    bool goes_on = false;
    for (size_t k = 0; k < t->n_columns; k++) {
        const struct table_column *c = &t->columns[k];
        const char *cell = rests[k];
        size_t start = out->len;
        if (c->is_hidden)
            continue;
        rests[k] = "";
        if (c->has_sentence && may_wrap)
            buf_add(out, cell, terminal_wrap(cell, c->width, &rests[k]));
        else
            add_cut(out, cell, c->width);
        size_t width = terminal_width(buf_str(out) + start, out->len - start);
        buf_addf(out, "%*s", (int)(c->width - width + t->gap), "");
        goes_on = goes_on || rests[k][0] != '\0';
    }
    end_line(out);
    return goes_on;
}

static void add_rows(struct buf *out, const struct table *t)
{
    CLEANUP(freep) const char **rests = xcalloc(t->n_columns, sizeof(*rests));
    for (size_t row = 0; row < t->n_rows; row++) {
        for (size_t k = 0; k < t->n_columns; k++)
            rests[k] = cell_at(t, row, k);
        while (add_line(out, t, rests, row > 0))
            continue;
    }
}

static void add_blocks(struct buf *out, const struct table *t)
{
    for (size_t row = 1; row < t->n_rows; row++) {
        buf_adds(out, row > 1 ? "\n" : "");
        for (size_t k = 0; k < t->n_columns; k++) {
            if (cell_at(t, row, k)[0] == '\0')
                continue;
            CLEANUP(freep) char *text = xasprintf("%s: %s", cell_at(t, 0, k), cell_at(t, row, k));
            for (const char *rest = text; rest[0] != '\0';) {
                const char *line = rest;
                size_t indent = line != text && t->room > 2 * TIGHT_GAP ? TIGHT_GAP : 0;
                size_t n = terminal_wrap(line, t->room - indent, &rest);
                buf_addf(out, "%*s%.*s\n", (int)indent, "", (int)n, line);
            }
        }
    }
}

char *table_fit(const char *text, size_t columns)
{
    struct buf out = {0};
    struct table t;
    if (text[0] == '\0')
        return xstrdup("");
    table_init(&t, text, columns);
    if (choose_widths(&t))
        add_rows(&out, &t);
    else
        add_blocks(&out, &t);
    table_done(&t);
    return buf_steal_str(&out);
}

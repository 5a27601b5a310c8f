/* sheet.h - an object as a sheet for people: what `inspect --pretty` prints, line by line as docker
 * does, blanks included.
 *
 * A sheet is a table of lines; each names a member of the object by its path, and is left out where
 * the member has nothing to say. Pure but for the stream it writes to. */
#ifndef CLI_SHEET_H
#define CLI_SHEET_H

#include <jansson.h>
#include <stddef.h>
#include <stdio.h>

enum sheet_kind {
    SHEET_TITLE,        /* the title alone; with a path: if the member is there */
    SHEET_TITLE_IF_ANY, /* if the member, or anything in it, is not empty */
    SHEET_TEXT,         /* a text or a number; left out if it is empty or 0 */
    SHEET_VALUE,        /* the same, 0 and false too */
    SHEET_CAPITAL,      /* a text with a capital */
    SHEET_DURATION,     /* ns */
    SHEET_AGO,          /* a moment: "2 minutes ago" */
    SHEET_MOMENT,       /* "2026-11-24 00:11:26.8 +0000 utc" */
    SHEET_MEMORY,
    SHEET_CPUS,
    SHEET_WORDS,    /* a list: "a b" */
    SHEET_BRACKETS, /* a list: "[a b]" */
    SHEET_COMMAS,   /* a list: "a, b" */
    SHEET_PAIRS,    /* an object: a line each, the title before the key, `between` behind it */
};

struct sheet_line {
    const char *title; /* with the blanks behind it */
    const char *path;
    enum sheet_kind kind;
    const char *between;
};

/* Prints `n` lines about `object`. Texts are escaped, but for their line ends. */
void sheet_print(FILE *f, const json_t *object, const struct sheet_line *lines, size_t n);

#endif

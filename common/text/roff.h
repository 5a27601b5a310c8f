/* roff.h - writes manual pages in the man(7) macros. All text is given plain and escaped here. */
#ifndef COMMON_ROFF_H
#define COMMON_ROFF_H

#include "common/buf.h"

/* The title and the section NAME. */
void roff_begin(struct buf *out, const char *name, int section, const char *summary);

void roff_section(struct buf *out, const char *title);
void roff_paragraph(struct buf *out, const char *text);

/* An entry of a list: `term` in bold, `argument` (or NULL) in italics, `text` indented below. */
void roff_item(struct buf *out, const char *term, const char *argument, const char *text);

/* A line of a synopsis: `command` in bold, then `arguments`. */
void roff_synopsis(struct buf *out, const char *command, const char *arguments);

#endif

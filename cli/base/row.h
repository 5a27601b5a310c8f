/* row.h - cells that several lists have, in docker's formats. A row is as in format.h. */
#ifndef CLI_ROW_H
#define CLI_ROW_H

#include <jansson.h>
#include <stdint.h>

#include "cli/flags/opt.h"

#define ROW_ID_CHARS 12

enum row_detail { ROW_SHORT, ROW_FULL };

/* As the command's --no-trunc says. */
enum row_detail row_detail_of(const struct opts *o);

void row_setf(json_t *row, const char *field, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* The short form has no "sha256:". */
void row_set_id(json_t *row, const char *field, const char *id, enum row_detail detail);

void row_set_age(json_t *row, const char *field, int64_t unix_s);  /* 3 hours ago */
void row_set_time(json_t *row, const char *field, int64_t unix_s); /* in the local time zone */
void row_set_total(json_t *row, const char *field, int64_t bytes); /* N/A if it is negative */

/* The cell Labels: "a=1,b=2", and FORMAT_LABELS. */
void row_set_labels(json_t *row, const json_t *labels);

#endif

/* row.c - see row.h. */
#include "cli/base/row.h"

#include <string.h>
#include <time.h>

#include "cli/base/app.h"
#include "cli/base/format.h"
#include "common/mem.h"
#include "common/text/units.h"
#include "common/time_units.h"

#define ALGORITHM "sha256:"

enum row_detail row_detail_of(const struct opts *o)
{
    return opts_switch(o, "no-trunc") ? ROW_FULL : ROW_SHORT;
}

void row_setf(json_t *row, const char *field, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    CLEANUP(freep) char *text = xvasprintf(fmt, ap);
    va_end(ap);
    row_set(row, field, text);
}

void row_set_id(json_t *row, const char *field, const char *id, enum row_detail detail)
{
    size_t prefix = strncmp(id, ALGORITHM, strlen(ALGORITHM)) == 0 ? strlen(ALGORITHM) : 0;
    if (detail == ROW_FULL)
        row_set(row, field, id);
    else
        row_setf(row, field, "%.*s", ROW_ID_CHARS, id + prefix);
}

void row_set_age(json_t *row, const char *field, int64_t unix_s)
{
    CLEANUP(freep) char *ago = units_ago_text(app_now_ns() / SECOND_NS - unix_s);
    row_setf(row, field, "%s ago", ago);
}

void row_set_time(json_t *row, const char *field, int64_t unix_s)
{
    char text[64];
    struct tm local;
    bool is_valid = localtime_r(&(time_t){unix_s}, &local) != NULL &&
                    strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S %z %Z", &local) > 0;
    row_set(row, field, is_valid ? text : "");
}

void row_set_total(json_t *row, const char *field, int64_t bytes)
{
    CLEANUP(freep) char *text = units_total_text(bytes);
    row_set(row, field, bytes >= 0 ? text : "N/A");
}

void row_set_labels(json_t *row, const json_t *labels)
{
    CLEANUP(freep) char *text = format_pairs(labels);
    row_set(row, "Labels", text);
    json_object_set_new(row, FORMAT_LABELS,
                        labels != NULL ? json_deep_copy(labels) : json_object());
}

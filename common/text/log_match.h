/* log_match.h - the text search in logs. Nodes, the leader and the CLI must agree on it, because
 * each filters again for the sake of older peers. Pure. */
#ifndef COMMON_TEXT_LOG_MATCH_H
#define COMMON_TEXT_LOG_MATCH_H

#include <stdbool.h>
#include <stddef.h>

#define LOG_MATCH_BYTES_MAX 1024 /* of the text */

/* Whether `line` contains `text` literally, with ASCII letters in any case. Every line contains
 * NULL and "". */
bool log_has_text(const char *line, size_t len, const char *text);

#endif

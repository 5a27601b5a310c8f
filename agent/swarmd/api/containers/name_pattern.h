/* name_pattern.h - the values of `docker ps --filter name=`, which are regular expressions.
 *
 * They are POSIX's extended ones, with what people use of Go's: \d, \w, (?:, *? and a leading (?i).
 * The C library takes time and memory without end for some patterns, so only simple ones reach it:
 * twelve operators in all patterns together, no counted repetition of a group, no backslash
 * between [ and ]. Those that are slow all the same get 0.2 s for all names. */
#ifndef AGENT_API_NAME_PATTERN_H
#define AGENT_API_NAME_PATTERN_H

#include <regex.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

/* Zeroed: none. */
struct name_patterns {
    regex_t *all;
    size_t n, n_chars, n_operators;
    int64_t spent_ns; /* in matching */
};

/* ERR_INVALID: too much. What is no regular expression is no error, and matches nothing, as in
 * Docker. */
int name_patterns_add(struct name_patterns *p, const char *text, struct err *e);
/* One of them is found in `name`, or in "/name". */
bool name_patterns_match(struct name_patterns *p, const char *name);
/* After the last name. ERR_INVALID: the time has run out, and nothing has matched since. */
int name_patterns_verdict(const struct name_patterns *p, struct err *e);
void name_patterns_done(struct name_patterns *p);

#endif

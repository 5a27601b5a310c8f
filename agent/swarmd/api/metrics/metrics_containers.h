/* metrics_containers.h - a survey of what the containers of this host use, a few at a time.
 *
 * It is of those that ran when it began; one that ends before its turn is left out. */
#ifndef AGENT_API_METRICS_CONTAINERS_H
#define AGENT_API_METRICS_CONTAINERS_H

#include <stdbool.h>

#include "common/buf.h"

struct api;
struct survey;

/* Writes how many containers there are, and notes which run. Borrows `a`. */
struct survey *survey_new(struct api *a, struct buf *out);
/* Measures METRICS_PER_TURN more. True: those were the last, and all is written to `out`. */
bool survey_step(struct survey *s, struct buf *out);
void survey_free(struct survey *s); /* NULL is fine */

#endif

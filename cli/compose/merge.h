/* merge.h - lays the model of a later file over that of the earlier ones. Pure.
 *
 * Single values and commands are replaced, mappings are merged, lists are joined; the schema says
 * which items and entries replace each other. */
#ifndef CLI_COMPOSE_MERGE_H
#define CLI_COMPOSE_MERGE_H

#include <jansson.h>

struct compose;

/* Changes `model`, which shares parts with `later` from then on. */
void merge_models(const struct compose *c, json_t *model, json_t *later);

#endif

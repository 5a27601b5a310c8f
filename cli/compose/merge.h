/* merge.h - lays the model of a later file over that of the earlier ones. Pure.
 *
 * Single values and commands are replaced, mappings are merged, lists are joined; the schema says
 * which items and entries replace each other in a stack. A project has Compose's rules, which are
 * in merge.c. */
#ifndef CLI_COMPOSE_MERGE_H
#define CLI_COMPOSE_MERGE_H

#include <jansson.h>

struct compose;

/* Changes `model`, which shares parts with `later` from then on. */
void merge_models(const struct compose *c, json_t *model, json_t *later);

/* Removes each item of a project's lists that a later one replaces, also within one file. */
void merge_drop_replaced(json_t *model);

#endif

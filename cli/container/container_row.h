/* container_row.h - an item of GET /containers/json as the cells that docker's --format has. */
#ifndef CLI_CONTAINER_ROW_H
#define CLI_CONTAINER_ROW_H

#include <jansson.h>

#include "cli/base/row.h"

json_t *container_row(const json_t *container, enum row_detail detail);

#endif

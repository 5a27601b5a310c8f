/* resources.h - how a secret or a config is read, for other routes than their own. */
#ifndef MANAGER_API_RESOURCES_H
#define MANAGER_API_RESOURCES_H

#include <jansson.h>

#include "common/err.h"
#include "proto/objects.pb-c.h"

/* What the body of a create says; without an id, and perhaps without data. For
 * message_wipe_free(). */
int resources_read(const json_t *body, Resource__Kind kind, Resource **ret, struct err *e);
/* ERR_INVALID: too little or too much. */
int resources_check_size(Resource__Kind kind, size_t bytes, struct err *e);

#endif

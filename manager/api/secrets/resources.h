/* resources.h - the handlers of secrets and configs, and how other routes read one. */
#ifndef MANAGER_API_RESOURCES_H
#define MANAGER_API_RESOURCES_H

#include <jansson.h>

#include "common/err.h"
#include "manager/api/request/request.h"
#include "proto/objects.pb-c.h"

/* What the body of a create says; without an id, and perhaps without data. For
 * message_wipe_free(). */
int resources_read(const json_t *body, Resource__Kind kind, Resource **ret, struct err *e);
/* ERR_INVALID: too little or too much. */
int resources_check_size(Resource__Kind kind, size_t bytes, struct err *e);

/* resources.c */
request_handler secrets_list, secrets_create, secrets_inspect, secrets_update, secrets_delete,
    configs_list, configs_create, configs_inspect, configs_update, configs_delete;

/* rotate.c */
request_handler secrets_set, configs_set;

#endif

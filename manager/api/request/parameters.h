/* parameters.h - numbers and times in a request's query. Both functions leave *ret as it is if the
 * parameter is absent or empty, and return ERR_INVALID for a bad one. */
#ifndef MANAGER_API_REQUEST_PARAMETERS_H
#define MANAGER_API_REQUEST_PARAMETERS_H

#include "manager/api/request/request.h"

/* From 1 to `max`. */
int request_number(const struct request *q, const char *name, uint64_t max, uint64_t *ret,
                   struct err *e);
int request_time(const struct request *q, const char *name, int64_t *ret_ns, struct err *e);

#endif

/* parameters.c - see parameters.h. */
#include "manager/api/request/parameters.h"

#include <errno.h>

#include "common/clock.h"

int request_number(const struct request *q, const char *name, uint64_t max, uint64_t *ret,
                   struct err *e)
{
    const char *text = request_param(q, name);
    if (text == NULL || text[0] == '\0')
        return 0;
    errno = 0;
    uint64_t number = strtoull(text, NULL, 10);
    if (text[strspn(text, "0123456789")] != '\0' || errno != 0 || number == 0 || number > max)
        return err_set(e, ERR_INVALID, "%s must be a number from 1 to %llu", name,
                       (unsigned long long)max);
    *ret = number;
    return 0;
}

int request_time(const struct request *q, const char *name, int64_t *ret_ns, struct err *e)
{
    if (time_parse_query(request_param(q, name), ret_ns))
        return 0;
    return err_set(e, ERR_INVALID, "%s must be Unix seconds or an RFC 3339 time", name);
}

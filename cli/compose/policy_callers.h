/* policy_callers.h - finds callers in a stack's network policies that its files do not define. The
 * managers cannot: they see a stack's services one by one. */
#ifndef CLI_COMPOSE_POLICY_CALLERS_H
#define CLI_COMPOSE_POLICY_CALLERS_H

#include <jansson.h>

/* `services` is as of wanted_in_order(). Appends a warning for each to the array `notes`. */
void policy_callers_check(const json_t *services, const char *stack, json_t *notes);

#endif

/* policy.h - the swarm's image policy, as the commands of `trust` read and write it. */
#ifndef CLI_TRUST_POLICY_H
#define CLI_TRUST_POLICY_H

#include <jansson.h>

#include "cli/base/command.h"

/* GET /swarm.v1/trust: {"Version", "Policy", "Keys"}, the caller's. */
int policy_get(struct app *a, json_t **ret, struct err *e);

/* Replaces the policy: only if it is still that of `read`, unless that is NULL. */
int policy_put(struct app *a, const json_t *policy, const json_t *read, struct err *e);

/* After a change: warns of the services that fail the policy, and of nodes that cannot enforce it.
 * It also makes the swarm store the signatures of those that pass. */
void policy_warn_of_failures(struct app *a);

int policy_set(struct app *a, const struct opts *o, struct err *e);
int policy_show(struct app *a, const struct opts *o, struct err *e);
int policy_rm(struct app *a, const struct opts *o, struct err *e);
int policy_check(struct app *a, const struct opts *o, struct err *e);

#endif

/* sharing_checks.h - whether the tasks of a project that share data can run on one node
 * (manager/volumes/state/sharers.h), before a spec is stored.
 *
 * Settings that would keep them apart are refused. Data that is on several nodes already stays as
 * it is, and a warning says how to merge it. */
#ifndef MANAGER_VOLUMES_SPEC_SHARING_CHECKS_H
#define MANAGER_VOLUMES_SPEC_SHARING_CHECKS_H

#include "manager/volumes/spec/data_checks.h"

struct store;
struct volume_reports;

/* changes[index], which has a spec, as the services will be after all `n` changes. */
int sharing_check(const struct store *s, const struct volume_reports *reports,
                  const struct data_change *changes, size_t n, size_t index, json_t *warnings,
                  struct err *e);

#endif

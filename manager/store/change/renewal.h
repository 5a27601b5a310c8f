/* renewal.h - tasks that take other secrets and configs while they run.
 *
 * A TaskSpec with a renew_signal that differs from one of its service's only in which secrets and
 * configs lie at the same paths is no new version: it takes that one's place, under the same
 * number, in all tasks that have it. So nothing is out of date, and nothing is replaced, whoever
 * has put it: `secret set`, an update, a rollback, a stack.
 *
 *     put_service ─► task.renewals + 1 ─► its agent: files, signal ─► report: task.renewed
 *
 * Both counts only grow, so that going there and back is two renewals, and no word of an earlier
 * one is taken for the last. All here is pure. */
#ifndef MANAGER_STORE_RENEWAL_H
#define MANAGER_STORE_RENEWAL_H

#include "manager/store/store.h"

bool renewal_is_asked(const TaskSpec *spec);

/* May tasks of `a` go on as tasks of `b`? True of equal ones, too. */
bool renewal_keeps_tasks(const TaskSpec *a, const TaskSpec *b);

/* It is to run, and its node has not said yet that it has the files of its spec. */
bool renewal_is_pending(const struct task *t);

#endif

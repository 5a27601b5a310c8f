/* empty_copies.h - brings the tasks of a project together that 0.5 has given separate copies of one
 * volume, where that leaves no file behind.
 *
 * A copy that its node reports as empty is abandoned, and its tasks then start at a copy that
 * stays. Copies with files keep their tasks until a person merges them (spec/sharing_checks.h). */
#ifndef MANAGER_VOLUMES_EMPTY_COPIES_H
#define MANAGER_VOLUMES_EMPTY_COPIES_H

#include "manager/volumes/review.h"

void empty_copies_review(struct review *r, const struct resource *record);

#endif

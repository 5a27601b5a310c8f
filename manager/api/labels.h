/* labels.h - the service labels that begin with "swarm.": what Docker's API has no words for.
 *
 * They are labels so that every Docker client carries them. README.md of the project has the table
 * for people; one that is not in labels.c is refused, for a mistyped one would do nothing. */
#ifndef MANAGER_API_LABELS_H
#define MANAGER_API_LABELS_H

#include "common/err.h"
#include "proto/objects.pb-c.h"

#define LABELS_STEPS_MAX 16

/* Reads them into the fields of `o` that they stand for; all else of `o` is read by then.
 * ERR_INVALID names the label. */
int labels_read(ServiceSpec *o, struct err *e);

#endif

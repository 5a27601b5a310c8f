/* steps.h - what a host does when the leading command asks. Every step can be repeated.
 *
 * A request is {"Step", "Host": the host's entry of hosts.h, and the step's own members}:
 *
 *     survey   changes nothing. Answers "Phase", "Mounts" and "Current"; while Docker serves and
 *              unless "Brief", also "NodeID", "Release", "Findings" and the bytes needed, free and
 *              changed, "Listeners" and "TaskImages"; it does "Rehearse" and "SelfTest" if asked.
 *              With "Binds" it fails if `finish` would delete files that are in use, and answers
 *              "Written". With "Drops" it answers "Written" and "Drops": see leftovers.c
 *     note     keeps "Move" in the journal, or forgets it
 *     copy     copies the volumes while they are in use, to the side that does not serve; to
 *              ours also the images. Records which of "Ports" and the containers' ports answer
 *     arm      does the slow part of `stop` beforehand, so that all hosts stop together, and
 *              makes swarmd start at boot
 *     stop     fences and stops Docker, copies the last changes, restarts swarmd    -> moved
 *     join     creates plugins and local networks; founds the swarm with "Init", or joins it by
 *              "Manager" and "Tokens". Answers our "NodeID", and to "Init" the "Tokens"
 *     start    creates and starts the standalone containers of "Round", an `enum import_round`
 *     verify   fails unless containers have run for "SteadyMs" and ports answer, as before
 *     halt     stops all that we run, and copies the last changes back. Answers
 *              "Mounts"                                                             -> returning
 *     resume   gives Docker's volumes the "Name" that they have in "Mounts", and starts Docker
 *     unlock   gives it "UnlockKey", and restarts it if its overlay networking stays down
 *     tidy     starts Docker's standalone containers. Unless "Keep", removes our copies, but
 *              for those that it answers as "Kept": anonymous volumes that Docker has deleted,
 *              or that are in "Mounts" and that Docker does not mount               -> prepared
 *     finish   deletes the data of the side that does not serve, and the journal */
#ifndef CLI_MIGRATE_HOST_STEPS_H
#define CLI_MIGRATE_HOST_STEPS_H

#include <jansson.h>

#include "common/err.h"

/* Takes the lock, reads the journal, and adds the answer to the object `result`. */
int steps_run(const json_t *request, json_t *result, struct err *e);

/* The step `survey` with a journal that need not be on disk yet. */
int steps_survey(json_t *journal, const json_t *request, json_t *result, struct err *e);

/* What a host does in that step, to follow its name in a message. */
const char *steps_activity(const char *name);

#endif

/* buildah.h - one run of Debian's buildah, on a storage of its own in the job's directory.
 *
 * It is process 1 of a pid namespace and has its own mounts, so that nothing of it or of a RUN
 * outlives the keeper. That is tidiness, not a sandbox: with chroot isolation a RUN is the host's
 * root on the host's network. The job's directory is BUILDAH_HOME to it: names of images are made
 * of such paths, and a data root may have any characters. */
#ifndef AGENT_SWARM_IMAGE_BUILDAH_H
#define AGENT_SWARM_IMAGE_BUILDAH_H

#include "agent/swarm-image/job/job.h"

#define BUILDAH_HOME "/var/tmp"

/* ERR_UNIMPLEMENTED, with what to install, if there is none. */
int buildah_check(struct err *e);

/* `words`, an array of strings, begin with its verb. `on_line` (may be NULL) gets what it says, a
 * line or a long piece of one at a time, as UTF-8 with the line's end. If it fails, its last line
 * is the error. */
int buildah_run(const struct job *job, const json_t *words, bool has_network,
                void (*on_line)(void *arg, const char *line), void *arg, struct err *e);

#endif

/* file_mode.h - the value of --chmod: octal, or symbolic as for chmod(1) with a umask of 0. Pure.
 */
#ifndef AGENT_SWARM_BUILD_IN_SWARM_IMAGE_FILE_MODE_H
#define AGENT_SWARM_BUILD_IN_SWARM_IMAGE_FILE_MODE_H

#include <stdbool.h>
#include <sys/types.h>

/* Changes the permissions in *mode, whose file type says what `X` means. False if `text` is not
 * valid. */
bool file_mode_apply(const char *text, mode_t *mode);

#endif

/* build_upload.h - sends those files of a build that the node lacks: common/api/build_files.h. */
#ifndef CLI_IMAGE_BUILD_UPLOAD_H
#define CLI_IMAGE_BUILD_UPLOAD_H

#include <jansson.h>

#include "common/err.h"

struct app;
struct build_context;

/* *ret_list is the digest for the parameter `files`, the caller's. It stays NULL if the daemon
 * needs a plain archive instead, as Docker's does. `stack` may be NULL. `uploaded` is NULL, or an
 * object in which calls note their results: the same files are then read and sent only once. */
int build_upload(struct app *a, const struct build_context *c, const char *stack, json_t *uploaded,
                 char **ret_list, struct err *e);

#endif

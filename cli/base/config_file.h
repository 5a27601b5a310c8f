/* config_file.h - config.json, the client's settings, which the docker CLI shares.
 *
 * It is in the directory that --config names, else in $DOCKER_CONFIG, else in ~/.docker. A missing
 * or empty file is an empty object. */
#ifndef CLI_CONFIG_FILE_H
#define CLI_CONFIG_FILE_H

#include <jansson.h>

#include "cli/flags/opt.h"
#include "common/err.h"

struct app;

extern const struct flag config_file_flags[]; /* --config, before the command */

/* The caller frees both. `global` may be NULL. */
char *config_file_dir(const struct opts *global);
char *config_file_path(const struct app *a);

/* The settings, a new reference. A file that cannot be read is an error. */
int config_file_load(const struct app *a, json_t **ret, struct err *e);

/* The same for commands that work without it: they get an empty object and one warning. */
json_t *config_file_read(struct app *a);

/* Loads the file, calls `edit`, and replaces the file atomically, with mode 0600, if anything has
 * changed. Concurrent updates by this program wait for each other. */
int config_file_update(const struct app *a, void (*edit)(json_t *config, void *arg), void *arg,
                       struct err *e);

#endif

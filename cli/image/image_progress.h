/* image_progress.h - shows what pull, load and import say while they work: a line per layer that
 * is redrawn on a terminal, plain lines without the running figures otherwise. */
#ifndef CLI_IMAGE_PROGRESS_H
#define CLI_IMAGE_PROGRESS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "common/err.h"

struct image_progress {
    FILE *out;
    bool tty, quiet;
    char **ids; /* layers in the order of their lines */
    size_t n_ids;
    char *built_id; /* the image that a build has made; NULL: none */
};

void image_progress_init(struct image_progress *p, FILE *out, bool tty, bool quiet);
void image_progress_done(struct image_progress *p);

/* For struct json_stream. An object with "error" becomes that error. */
int image_progress_object(void *progress, const json_t *object, struct err *e);

#endif

/* image.h - what the files of the noun `image` share, and a pull for others. */
#ifndef CLI_IMAGE_H
#define CLI_IMAGE_H

#include "cli/opt.h"
#include "common/err.h"

struct app;

extern const struct flag image_ls_flags[], image_history_flags[];
int image_ls(struct app *a, const struct opts *o, struct err *e);
int image_history(struct app *a, const struct opts *o, struct err *e);

/* Pulls `image`, as the command's --platform and --quiet say; progress goes to a->out. */
int image_fetch(struct app *a, const char *image, const struct opts *o, struct err *e);

#endif

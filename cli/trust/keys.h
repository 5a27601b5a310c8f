/* keys.h - the commands that list and change the keys of the image policy. */
#ifndef CLI_TRUST_KEYS_H
#define CLI_TRUST_KEYS_H

#include "cli/base/command.h"

int trust_keys_ls(struct app *a, const struct opts *o, struct err *e);
int trust_keys_add(struct app *a, const struct opts *o, struct err *e);
int trust_keys_rotate(struct app *a, const struct opts *o, struct err *e);
int trust_keys_revoke(struct app *a, const struct opts *o, struct err *e);

#endif

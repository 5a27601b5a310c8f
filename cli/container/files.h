/* files.h - the verbs that reach a container's files. Their table is standalone.c's. */
#ifndef CLI_FILES_H
#define CLI_FILES_H

#include "cli/flags/opt.h"

struct app;

extern const struct flag *const files_cp_flags[], *const files_export_flags[],
                                                      *const files_commit_flags[];

int files_cp(struct app *a, const struct opts *o, struct err *e);
int files_diff(struct app *a, const struct opts *o, struct err *e);
int files_export(struct app *a, const struct opts *o, struct err *e);
int files_commit(struct app *a, const struct opts *o, struct err *e);

#endif

/* stack_commit.h - finds the git commit that a stack's files are deployed from. */
#ifndef CLI_STACK_COMMIT_H
#define CLI_STACK_COMMIT_H

#include <jansson.h>

/* A new {"ID", "Subject", "Author", "Dirty"} of the checkout that has `dir`, from the user's git or
 * else from a CI system's variables. "Dirty" is absent if git did not tell it in time. NULL: no
 * commit is known. Prints nothing, and takes at most about a second. */
json_t *stack_commit_find(const char *dir);

#endif

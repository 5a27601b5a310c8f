/* policy_file.h - reads an image policy from a YAML or JSON file. The manager checks its content.
 */
#ifndef CLI_TRUST_POLICY_FILE_H
#define CLI_TRUST_POLICY_FILE_H

#include <jansson.h>

#include "common/err.h"

/* "-" is standard input. A key's `file`, which is relative to the policy file, is replaced by its
 * `public_key`. *ret is the caller's. */
int policy_file_read(const char *path, json_t **ret, struct err *e);

/* The text of a public key's file, as a JSON string. A private key is refused here, so that it
 * never leaves this machine. */
int policy_file_read_key(const char *path, json_t **ret, struct err *e);

/* For the errors of a file that is no such policy. */
struct policy_kind {
    const char *example_key, *if_empty;
};

/* Any policy's mapping, in YAML or JSON, as it is; the caller's. */
int policy_file_read_document(const char *path, const struct policy_kind *kind, json_t **ret,
                              struct err *e);

/* Adds the file to an error about its content: the manager says where in the document, but does not
 * know the file. Returns `rv`, or ERR_INVALID for such an error. */
int policy_file_blame(int rv, const char *path, struct err *e);

#endif

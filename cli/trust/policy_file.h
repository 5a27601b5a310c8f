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

#endif

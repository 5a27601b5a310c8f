/* signature.h - the commands that sign an image without writing to a registry. */
#ifndef CLI_TRUST_SIGNATURE_H
#define CLI_TRUST_SIGNATURE_H

#include "cli/base/command.h"
#include "common/buf.h"

int signature_payload(struct app *a, const struct opts *o, struct err *e);
int signature_attach(struct app *a, const struct opts *o, struct err *e);

/* The signature in a file's `bytes`, in base64: a bundle of `cosign sign-blob` (versions 2 and 3),
 * base64, or the raw bytes that openssl writes. *ret is the caller's. */
int signature_from_file(struct buf *bytes, char **ret, struct err *e);

#endif

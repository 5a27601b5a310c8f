/* passphrase.h - reads the passphrase of backups: from --passphrase-file, from a pipe on standard
 * input, or from the terminal without echo. Never from an argument or the environment. */
#ifndef CLI_BACKUP_ENGINE_PASSPHRASE_H
#define CLI_BACKUP_ENGINE_PASSPHRASE_H

#include "cli/flags/opt.h"
#include "common/buf.h"

#define PASSPHRASE_BYTES_MIN 12
#define PASSPHRASE_BYTES_MAX 65536

extern const struct flag passphrase_flags[];

enum passphrase_use {
    PASSPHRASE_NEW,         /* it encrypts: it must be long enough, and is typed twice */
    PASSPHRASE_SCHEDULED,   /* the same for a schedule, which a person sets up */
    PASSPHRASE_KNOWN,       /* it decrypts */
    PASSPHRASE_BESIDE_STDIN /* the same, and standard input holds the backup */
};

/* End `ret` with buf_wipe(), also after a failure. */
int passphrase_read(const struct opts *o, enum passphrase_use use, struct buf *ret, struct err *e);

/* Removes what editors add: a byte order mark, the CR of each CRLF, and white space at the end. */
void passphrase_normalize(struct buf *text);

#endif

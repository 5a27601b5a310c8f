/* tar_script.h - makes a tar archive from a short text. A mutation of an archive itself mostly hits
 * padding, or breaks a checksum. Each line is an entry, with the type flag of its header:
 *
 *     5 755 etc                     TYPE MODE NAME
 *     0 644 etc/motd some content
 *     2 777 lib ../usr/lib          a link's target in the place of content
 *     x 0 - uid=7 path=long/name    pax records for the next entry */
#ifndef TESTS_FUZZ_TAR_SCRIPT_H
#define TESTS_FUZZ_TAR_SCRIPT_H

#include <stdio.h>

#include "common/buf.h"
#include "common/mem.h"

#define TAR_RECORD_BYTES 512

/* The offsets are those of POSIX's ustar header. */
static inline void tar_add(struct buf *tar, char type, const char *mode, const char *name,
                           const void *content, size_t n)
{
    static const char padding[TAR_RECORD_BYTES];
    char header[TAR_RECORD_BYTES] = {0};
    if (type == '1' || type == '2') {
        memcpy(header + 157, content, n < 100 ? n : 100);
        n = 0;
    }
    memcpy(header, name, strnlen(name, 100));
    memcpy(header + 100, mode, strnlen(mode, 7));
    snprintf(header + 124, 12, "%011o", (unsigned)n);
    memset(header + 148, ' ', 8);
    header[156] = type;
    memcpy(header + 257, "ustar", sizeof("ustar"));
    memset(header + 263, '0', 2);
    unsigned sum = 0;
    for (size_t i = 0; i < sizeof(header); i++)
        sum += (uint8_t)header[i];
    snprintf(header + 148, 8, "%06o", sum & 0777777);
    buf_add(tar, header, sizeof(header));
    buf_add(tar, content, n);
    buf_add(tar, padding, -n % TAR_RECORD_BYTES);
}

/* A record's length counts its own four digits. */
static inline void tar_add_pax(struct buf *tar, char type, char *words)
{
    CLEANUP(buf_done) struct buf records = {0};
    for (const char *word; (word = strsep(&words, " ")) != NULL;)
        buf_addf(&records, "%04zu %s\n", strlen("0000 \n") + strlen(word), word);
    tar_add(tar, type, "0", "pax", records.data, records.len);
}

/* Cuts `script` up. */
static inline void tar_add_script(struct buf *tar, char *script)
{
    for (char *line; (line = strsep(&script, "\n")) != NULL;) {
        const char *type = strsep(&line, " "), *mode = strsep(&line, " ");
        const char *name = strsep(&line, " "), *rest = line != NULL ? line : "";
        if (name != NULL && (type[0] == 'x' || type[0] == 'g'))
            tar_add_pax(tar, type[0], line);
        else if (name != NULL)
            tar_add(tar, type[0], mode, name, rest, strlen(rest));
    }
}

#endif

/* lease_file.c - see lease_file.h. */
#include "agent/swarmd/lease/lease_file.h"

#include <fcntl.h>
#include <string.h>
#include <time.h>

#include "common/fs.h"
#include "common/mem.h"
#include "common/time_units.h"
#include "proto/message.h"

#define FILE_BYTES_MAX    (64U << 20)
#define BOOT_ID_PATH      "/proc/sys/kernel/random/boot_id"
#define BOOT_ID_BYTES_MAX 64

uint64_t lease_clock_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_BOOTTIME, &t);
    return (uint64_t)(t.tv_sec * 1000 + t.tv_nsec / MS_NS);
}

KeptLeases *lease_file_read(const char *path)
{
    CLEANUP(buf_wipe) struct buf bytes = {0};
    CLEANUP(buf_done) struct buf boot = {0};
    if (fs_read_file(AT_FDCWD, path, FILE_BYTES_MAX, &bytes, NULL) < 0 ||
        fs_read_file(AT_FDCWD, BOOT_ID_PATH, BOOT_ID_BYTES_MAX, &boot, NULL) < 0)
        return NULL;
    CLEANUP(message_freep)
    KeptLeases *kept = message_unpack(&kept_leases__descriptor, bytes.len, bytes.data);
    if (kept == NULL || kept->format != LEASE_FILE_FORMAT)
        return NULL;
    for (size_t i = 0; i < kept->n_leases && strcmp(kept->boot_id, buf_str(&boot)) != 0; i++)
        kept->leases[i]->deadline_ms = 0;
    return STEAL(kept);
}

int lease_file_write(const char *path, const KeptLeases *kept, struct err *e)
{
    CLEANUP(buf_wipe) struct buf bytes = {0};
    CLEANUP(buf_done) struct buf boot = {0};
    if (fs_read_file(AT_FDCWD, BOOT_ID_PATH, BOOT_ID_BYTES_MAX, &boot, e) < 0)
        return e->code;
    KeptLeases m = *kept;
    m.format = LEASE_FILE_FORMAT;
    m.boot_id = (char *)buf_str(&boot);
    message_pack(&m.base, &bytes);
    return fs_write_file(AT_FDCWD, path, bytes.data, bytes.len, 0600, e);
}

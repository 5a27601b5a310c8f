/* acknowledged_test.c - tests when manager/raft/log/acknowledged.c syncs its record. */
#include "manager/raft/log/acknowledged.h"

#include <stdatomic.h>
#include <sys/syscall.h>

#include "tests/unit/manager/raft/raft_dir.h"

static atomic_uint n_syncs, n_syncs_on_loop;
static atomic_ulong synced_index;

/* Replaces the C library's, to see which record reaches the disk, and on which thread. */
int fdatasync(int fildes)
{
    char link[64];
    char path[PATH_MAX] = "";
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fildes);
    CLEANUP(buf_done) struct buf b = {0};
    if (readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, ACKNOWLEDGED_FILE) != NULL &&
        fs_read_file(AT_FDCWD, path, 4096, &b, NULL) == 0) {
        synced_index = raft_file_word(b.data, b.len, sizeof(uint64_t));
        n_syncs_on_loop += gettid() == getpid();
        n_syncs++;
    }
    return (int)syscall(SYS_fdatasync, fildes);
}

START_TEST(the_record_is_synced_off_the_loop_after_writes_and_not_while_idle)
{
    given_log(13);
    (void)open_raft();
    n_syncs = n_syncs_on_loop = 0;
    uint64_t began_ms = loop_now_ms(loop);
    for (uint64_t last = 19; last <= 29; last += 10) {
        for (int i = 0; i < 10; i++)
            append(1, 3);
        while (loop_next_due_ms(loop) != UINT64_MAX || uv.active_reqs.count > 0)
            (void)uv_run(&uv, UV_RUN_ONCE); /* would not end if it synced while idle */
        ck_assert_uint_eq(synced_index, last);
    }
    ck_assert_uint_eq(n_syncs_on_loop, 0);
    ck_assert_uint_le(n_syncs, (loop_now_ms(loop) - began_ms) / 1000);
    close_raft();
    done();
}
END_TEST

UNIT_MAIN("manager/raft/log/acknowledged",
          the_record_is_synced_off_the_loop_after_writes_and_not_while_idle)

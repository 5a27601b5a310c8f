/* untar_test.c - tests agent/swarm-image/files/untar.c. Hostile layers are in
 * tests/e2e/images/test_image_layers.py, where the sandbox is around it. */
#include "agent/swarm-image/files/untar.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/fuzz/tar_script.h"
#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"

#define SPARSE_HEADER "x 0 - GNU.sparse.size=1 GNU.sparse.numblocks=1 GNU.sparse.map=599,1\n"

static int unpack(const char *dir, const char *text)
{
    const struct untar_job job = {.limits = {.layer_bytes = 1000, .layer_entries = 10}};
    CLEANUP(freep) char *script = xstrdup(text);
    CLEANUP(buf_done) struct buf tar = {0};
    CLEANUP(closep) int fd = memfd_create("tar", MFD_CLOEXEC);
    struct err e;
    tar_add_script(&tar, script);
    ck_assert_int_eq(pwrite(fd, tar.data, tar.len, 0), (ssize_t)tar.len);
    int rv = untar_file(&job, dir, fd, &e);
    ck_assert_int_eq(chdir(dir), 0); /* unpacking changes the working directory */
    return rv;
}

START_TEST(sparse_files_that_claim_a_small_size_count_with_their_real_one)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("true");
    struct stat st;
    ck_assert_int_eq(unpack(dir, SPARSE_HEADER "0 644 a x"), 0);
    ck_assert_int_eq(stat("a", &st), 0);
    ck_assert_int_eq(st.st_size, 600);
    ck_assert_int_eq(unpack(dir, SPARSE_HEADER "0 644 a x\n" SPARSE_HEADER "0 644 b x"), ERR_LIMIT);
}
END_TEST

START_TEST(a_directory_that_is_listed_twice_gets_the_later_time)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("true");
    struct stat st;
    ck_assert_int_eq(unpack(dir, "x 0 - mtime=10\n5 755 d\nx 0 - mtime=20\n5 755 d\n5 755 d/e"), 0);
    ck_assert_int_eq(stat("d", &st), 0);
    ck_assert_int_eq(st.st_mtime, 20);
}
END_TEST

UNIT_MAIN("agent/swarm-image/files/untar",
          sparse_files_that_claim_a_small_size_count_with_their_real_one,
          a_directory_that_is_listed_twice_gets_the_later_time)

/* ca_bundle_test.c - the bundle is found where each distribution keeps it. */
#include "common/tls/ca_bundle.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "common/err.h"
#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define DEBIAN "/etc/ssl/certs/ca-certificates.crt"

START_TEST(the_first_path_that_exists_is_taken)
{
    static const char *const last_to_first[] = {"/etc/ssl/ca-bundle.pem",
                                                "/etc/pki/tls/certs/ca-bundle.crt", DEBIAN};
    char root[] = "/tmp/ca_bundle_test.XXXXXX";
    struct err e = {0};
    ck_assert_ptr_nonnull(mkdtemp(root));
    ck_assert_str_eq(ca_bundle_path_in(root), DEBIAN);
    for (size_t i = 0; i < ARRAY_SIZE(last_to_first); i++) {
        CLEANUP(freep) char *path = xasprintf("%s%s", root, last_to_first[i]);
        CLEANUP(freep) char *dir = xstrndup(path, (size_t)(strrchr(path, '/') - path));
        ck_assert_int_eq(fs_mkdirs(dir, 0700, &e), 0);
        ck_assert_int_eq(fs_write_file(AT_FDCWD, path, "", 0, 0600, &e), 0);
        ck_assert_str_eq(ca_bundle_path_in(root), last_to_first[i]);
    }
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, root, &e), 0);
}
END_TEST

UNIT_MAIN("common/ca_bundle", the_first_path_that_exists_is_taken)

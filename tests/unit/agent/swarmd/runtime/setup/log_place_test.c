/* log_place_test.c - tests agent/swarmd/runtime/setup/log_place.c */
#include "agent/swarmd/runtime/setup/log_place.h"

#include <fcntl.h>
#include <unistd.h>

#include "agent/swarmd/runtime/setup/state.h"
#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(a_record_of_format_1_keeps_its_log_and_gets_docker_s_name_too)
{
    static const char released[] = "{\"version\":1,\"id\":\"c1\",\"note\":\"n\",\"created_ns\":1,"
                                   "\"id_base\":0,\"log\":true,\"run\":1}\n";
    char root[] = "/tmp/swarm-log-place-XXXXXX";
    CLEANUP(state_record_done) struct container_state_record record = {0};
    CLEANUP(buf_done) struct buf text = {0};
    ck_assert_ptr_nonnull(mkdtemp(root));
    CLEANUP(freep) char *dir = xasprintf("%s/containers/c1", root);
    ck_assert_int_eq(fs_mkdirs(dir, 0700, NULL), 0);
    ck_assert_int_eq(chdir(dir), 0);
    ck_assert_int_eq(
        fs_write_file(AT_FDCWD, "container.json", released, strlen(released), 0600, NULL), 0);
    ck_assert_int_eq(fs_write_file(AT_FDCWD, "json.log", "old", 3, 0600, NULL), 0);

    ck_assert_int_eq(state_read(dir, &record, NULL), 0);
    log_place_link_old(root, &record);
    record.run++; /* it is started again */
    ck_assert_int_eq(state_write(dir, &record, NULL), 0);
    state_record_done(&record);
    ck_assert_int_eq(state_read(dir, &record, NULL), 0);

    CLEANUP(freep) char *path = log_place_path(root, &record);
    ck_assert_str_eq(path + strlen(dir), "/json.log");
    ck_assert_int_eq(fs_read_file(AT_FDCWD, "c1-json.log", 10, &text, NULL), 0);
    ck_assert_str_eq(buf_str(&text), "old");
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, root, NULL), 0);
}
END_TEST

UNIT_MAIN("agent/swarmd/runtime/setup/log_place",
          a_record_of_format_1_keeps_its_log_and_gets_docker_s_name_too)

/* table_files_test.c - a restarted agent knows its networks again. */
#include "agent/swarmd/network/overlay/table/table_files.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/log.h"
#include "common/loop.h"
#include "tests/lib/flip.h"
#include "tests/unit/agent/swarmd/network/overlay/leader.h"

static struct leader leader;
static struct table *table, *loaded;
static struct loop *loop;
static struct table_files *files;
static char dir[] = "/tmp/table_files_test-XXXXXX";

static void on_loaded(void *arg, struct table *t)
{
    (void)arg;
    ck_assert_ptr_null(loaded);
    loaded = t;
}

static void open_files(void)
{
    struct err e = {0};
    ck_assert_msg(table_files_open(&files, loop, dir, on_loaded, NULL, &e) == 0, "%s", e.msg);
}

static void given(void)
{
    struct table_change change;
    leader_init(&leader);
    leader_service(&leader, 1, "web", 2);
    leader_task(&leader, 11, 1, HERE, 5);
    leader_task(&leader, 12, 1, THERE, 6)->serving = false;
    table = table_new(id_of(1000));
    ck_assert_int_eq(table_take(table, leader_send(&leader, FULL), &change, NULL), 0);
    table_change_done(&change);
    loop = loop_manual_new(1, 0);
    ck_assert_ptr_nonnull(mkdtemp(dir));
    open_files();
}

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

static void close_files(void)
{
    bool closed = false;
    table_files_close(files, on_closed, &closed);
    loop_manual_advance(loop, 10);
    ck_assert(closed);
}

static void done(void)
{
    close_files();
    table_free(table);
    table_free(loaded);
    loop_free(loop);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, dir, NULL), 0);
}

START_TEST(a_table_comes_back_as_the_leader_sent_it)
{
    given();
    ck_assert(id_is_none(table_files_node(files)));
    table_files_set_node(files, id_of(9));
    table_files_set_node(files, id_of(HERE));
    ck_assert_uint_gt(table_files_put(files, table, true), 0);
    close_files();
    open_files();
    ck_assert_ptr_nonnull(loaded);
    ck_assert(id_equal(loaded->network_id, id_of(1000)));
    ck_assert_uint_eq(table_checksum(loaded), leader_checksum(&leader));
    ck_assert_uint_eq(loaded->version, 1);
    ck_assert_uint_eq(loaded->head.port, 4789);
    ck_assert_str_eq(loaded->head.name, "net");
    ck_assert(!rows_task_at(&loaded->rows, 6)->serving);
    ck_assert(id_equal(table_files_node(files), id_of(HERE)));
    done();
}
END_TEST

/* Our leader was upgraded first: its rows have a field that we do not know, and their checksum
 * counts it. */
START_TEST(what_a_later_leader_says_comes_back_too)
{
    static uint8_t value[] = {42};
    struct table_change change;
    ProtobufCMessageUnknownField later = {
        .tag = 99, .wire_type = PROTOBUF_C_WIRE_TYPE_VARINT, .len = 1, .data = value};
    given();
    TaskRow *t = leader_task(&leader, 13, 1, THERE, 7);
    t->base.unknown_fields = &later;
    t->base.n_unknown_fields = 1;
    ck_assert_int_eq(table_take(table, leader_send(&leader, DIFFERENCE), &change, NULL), 0);
    table_change_done(&change);
    table_files_put(files, table, true);
    close_files();
    open_files();
    ck_assert_ptr_nonnull(loaded);
    ck_assert_uint_eq(table_checksum(loaded), leader_checksum(&leader));
    done();
}
END_TEST

START_TEST(what_the_kernel_did_not_have_has_no_version)
{
    given();
    table_files_put(files, table, false);
    close_files();
    open_files();
    ck_assert_ptr_nonnull(loaded);
    ck_assert_uint_eq(table_checksum(loaded), leader_checksum(&leader));
    ck_assert_uint_eq(loaded->version, 0);
    done();
}
END_TEST

START_TEST(a_file_that_makes_no_sense_is_moved_aside)
{
    char path[128];
    given();
    table_files_put(files, table, true);
    close_files();
    snprintf(path, sizeof(path), "%s/%s.table", dir, id_text(id_of(1000)).s);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    ck_assert_int_eq(pwrite(fd, "junk", 4, 40), 4);
    close(fd);
    open_files();
    ck_assert_ptr_null(loaded);
    ck_assert_int_ne(access(path, F_OK), 0);
    done();
}
END_TEST

static void then_moved_aside(const char *name, size_t offset)
{
    CLEANUP(freep) char *copy = xasprintf("%s/%s.bad", dir, name);
    close_files();
    open_files();
    ck_assert_msg(loaded == NULL && unlink(copy) == 0, "byte %zu was not noticed", offset);
}

START_TEST(a_table_with_any_flipped_byte_is_moved_aside)
{
    given();
    log_set_level(LOG_ERROR);
    CLEANUP(freep) char *name = xasprintf("%s.table", id_text(id_of(1000)).s);
    table_files_put(files, table, true);
    flip_each_byte(dir, name, then_moved_aside);
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/table/table_files",
          a_table_comes_back_as_the_leader_sent_it, what_a_later_leader_says_comes_back_too,
          what_the_kernel_did_not_have_has_no_version, a_file_that_makes_no_sense_is_moved_aside,
          a_table_with_any_flipped_byte_is_moved_aside)

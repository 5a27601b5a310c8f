/* sync_test.c - file sync from our sender, and from a scripted one, into the directory "to". */
#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "agent/swarm-build/buildkit/sync.h"
#include "agent/swarm-build/buildkit/sync_packet.h"
#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"

#define LISTING "find . -mindepth 1 -printf '%p %M %l %T@\\n' | sort"
#define TREE                                                                                       \
    "mkdir -p to outside from/src/deep from/empty && cd from && echo one >src/a && : >nothing && " \
    "seq 100000 >src/deep/big && echo x >src-b && chmod 4751 src-b && chmod 1750 empty && "        \
    "ln -s ../outside out && mkfifo pipe && touch -d 1969-12-31T23:59:58.5Z nothing && "           \
    "for i in $(seq 100); do echo $i >src/f$i; done"

static void sync_from_to(void)
{
    int fds[2], status;
    struct err e = {0};
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    pid_t pid = fork();
    if (pid == 0)
        _exit(close(fds[0]) < 0 || sync_send(fds[1], "from", &e) < 0);
    close(fds[1]);
    int rv = sync_receive(fds[0], "to", &e);
    ck_assert_msg(rv == 0, "%s", e.msg);
    close(fds[0]);
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert_int_eq(status, 0);
    shell("(cd from && " LISTING ") >from.list && (cd to && " LISTING ") | diff from.list - && "
          "diff -r --no-dereference -x pipe from to && test -z \"$(ls outside)\"");
}

START_TEST(a_tree_arrives_with_modes_links_and_times)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(TREE);
    sync_from_to();
}
END_TEST

START_TEST(a_second_sync_touches_only_what_has_changed)
{
    CLEANUP(scratch_freep) char *dir = scratch_new(TREE);
    sync_from_to();
    shell("stat -c '%i %z' to/src/deep/big to/nothing >before && cd from && "
          "echo two >src/a && touch -d 2001-01-01 src/a && chmod 600 src/f1 && rm src/f2 && "
          "rm out && mkdir out && echo in >out/file && rmdir empty && ln -s src empty");
    sync_from_to();
    shell("stat -c '%i %z' to/src/deep/big to/nothing | diff before - && "
          "rm -r from/src && echo file >from/src");
    sync_from_to();
}
END_TEST

START_TEST(a_change_that_keeps_the_size_and_a_fixed_time_arrives)
{
    CLEANUP(scratch_freep)
    char *dir = scratch_new("mkdir from to && echo 1.2.3 >from/v && touch -d @1 from/v");
    sync_from_to();
    shell("echo 1.2.4 >from/v && touch -d @1 from/v");
    sync_from_to();
}
END_TEST

/* ---------------------------------------------------------------- a scripted sender */

/* A STAT if it has a path; else DATA, "" for a file's end; else the end of the list. */
struct step {
    const char *path;
    mode_t mode;
    const char *link;
    int64_t size;
    const char *data;
    uint32_t id;
};

#define STEPS(...)                                                                                 \
    (const struct step[]){__VA_ARGS__}, ARRAY_SIZE(((const struct step[]){__VA_ARGS__}))
#define FILE_MODE (S_IFREG | 0644)
#define DIR_MODE  (S_IFDIR | 0755)

/* Returns the error's message, or "". */
static const char *receive(const struct step *steps, size_t n)
{
    static struct err e;
    int fds[2];
    signal(SIGPIPE, SIG_IGN);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    CLEANUP(sync_socket_done) struct sync_socket s = {.fd = fds[1]};
    for (const struct step *step = steps; step < steps + n; step++) {
        Bk__FileStat stat = BK__FILE_STAT__INIT;
        stat.path = (char *)step->path;
        stat.mode = sync_mode_to_go(step->mode);
        stat.link = (char *)(step->link != NULL ? step->link : "");
        stat.size = step->size;
        ProtobufCBinaryData data = {step->data ? strlen(step->data) : 0, (uint8_t *)step->data};
        ck_assert_int_eq(
            sync_socket_write(&s, step->data ? BK__PACKET__TYPE__DATA : BK__PACKET__TYPE__STAT,
                              step->id, step->path ? &stat : NULL, &data, &e),
            0);
    }
    ck_assert_int_eq(sync_socket_write(&s, BK__PACKET__TYPE__FINISH, 0, NULL, NULL, &e), 0);
    ck_assert_int_eq(sync_socket_flush(&s, &e), 0);
    shutdown(fds[1], SHUT_WR);
    int rv = sync_receive(fds[0], "to", &e);
    close(fds[0]);
    close(fds[1]);
    return rv == 0 ? "" : e.msg;
}

static void assert_refused(const char *why, const struct step *steps, size_t n)
{
    const char *message = receive(steps, n);
    ck_assert_msg(strstr(message, why) != NULL, "\"%s\" lacks \"%s\"", message, why);
}

START_TEST(mixed_data_and_hard_links_arrive)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("mkdir to");
    ck_assert_str_eq(receive(STEPS({"a", FILE_MODE, .size = 2}, {"b", FILE_MODE, .size = 1},
                                   {"c", FILE_MODE, .link = "a"}, {0}, {.data = "1", .id = 0},
                                   {.data = "B", .id = 1}, {.data = "2", .id = 0},
                                   {.data = "", .id = 1}, {.data = "", .id = 0})),
                     "");
    shell("test $(cat to/a to/b to/c) = 12B12 && test to/a -ef to/c");
}
END_TEST

START_TEST(a_list_that_leads_outside_is_refused_before_anything_is_written)
{
    CLEANUP(scratch_freep)
    char *dir = scratch_new("mkdir to outside && : >outside/secret && : >to/kept");
    assert_refused("its parent", STEPS({"../outside/x", FILE_MODE, .size = 0}, {0}));
    assert_refused("its parent", STEPS({"/x", FILE_MODE, .size = 0}, {0}));
    assert_refused("invalid path", STEPS({"..", DIR_MODE, .size = 0}, {0}));
    assert_refused("invalid path",
                   STEPS({"d", DIR_MODE, .size = 0}, {"d/..", DIR_MODE, .size = 0}, {0}));
    assert_refused("its parent",
                   STEPS({"l", S_IFLNK, .link = "../outside"}, {"l/x", FILE_MODE, .size = 0}, {0}));
    assert_refused("twice",
                   STEPS({"d", DIR_MODE, .size = 0}, {"d", S_IFLNK, .link = "../outside"}, {0}));
    assert_refused("hard link", STEPS({"h", FILE_MODE, .link = "../outside/secret"}, {0}));
    assert_refused("hard link", STEPS({"h", FILE_MODE, .link = "h"}, {0}));
    shell("test \"$(echo to/* outside/*)\" = 'to/kept outside/secret'");
}
END_TEST

START_TEST(a_faulty_transfer_is_an_error_and_the_next_one_repairs_it)
{
    CLEANUP(scratch_freep) char *dir = scratch_new("mkdir to");
    assert_refused("disk has", STEPS({"a", FILE_MODE, .size = INT64_MAX}, {0}));
    assert_refused("not requested",
                   STEPS({"a", FILE_MODE, .size = 2}, {0}, {.data = "x", .id = 7}));
    assert_refused("a: the client could not read it",
                   STEPS({"a", FILE_MODE, .size = 2}, {0}, {.data = ""}));
    assert_refused("not requested", STEPS({"a", FILE_MODE, .size = 2}, {0}, {.data = "no"}));
    ck_assert_str_eq(receive(STEPS({"a", FILE_MODE, .size = 2}, {0}, {.data = "ok"}, {.data = ""})),
                     "");
    shell("test $(cat to/a) = ok");
}
END_TEST

UNIT_MAIN("agent/swarm-build/buildkit/sync", a_tree_arrives_with_modes_links_and_times,
          a_second_sync_touches_only_what_has_changed,
          a_change_that_keeps_the_size_and_a_fixed_time_arrives, mixed_data_and_hard_links_arrive,
          a_list_that_leads_outside_is_refused_before_anything_is_written,
          a_faulty_transfer_is_an_error_and_the_next_one_repairs_it)

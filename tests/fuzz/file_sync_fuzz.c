/* file_sync_fuzz.c - a BuildKit client's side of a file sync. Whatever it sends, nothing outside
 * the directory is touched, and after a success the directory holds what was listed and no more.
 *
 * The input is packets, each after one byte with its length. The length NEXT_SYNC begins another
 * conversation: the second updates the same directory, and the third fetches it. */
#include <ftw.h>
#include <limits.h>
#include <sys/socket.h>

#include "agent/swarm-build/buildkit/sync.h"
#include "agent/swarm-build/buildkit/sync_packet.h"
#include "tests/fuzz/jail.h"

#define NEXT_SYNC       0xff
#define INPUT_BYTES_MAX 8192 /* fits into a socket's buffer */

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static size_t files_found;

/* Takes one conversation off the input, with the lengths as the tunnel writes them. */
static void take_packets(const uint8_t **p, size_t *n, struct buf *out)
{
    while (*n > 0) {
        uint32_t len = **p;
        ++*p, --*n;
        if (len == NEXT_SYNC)
            return;
        size_t present = len < *n ? len : *n;
        buf_add(out, &len, sizeof(len));
        buf_add(out, *p, present);
        *p += present, *n -= present;
    }
}

/* Nobody reads the answers: once they fill the socket, the sync fails. */
static int converse(int (*sync_dir)(int, const char *, struct err *), const struct buf *packets)
{
    int fds[2];
    struct err e = {0};
    bool is_sent = socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0 &&
                   fs_write_all(fds[0], packets->data, packets->len, NULL) == 0 &&
                   shutdown(fds[0], SHUT_WR) == 0;
    assert(is_sent);
    int rv = sync_dir(fds[1], JAIL_TREE, &e);
    assert(rv == 0 || e.msg[0] != '\0');
    close(fds[0]);
    close(fds[1]);
    return rv;
}

static void check_entry(const Bk__FileStat *listed)
{
    CLEANUP(freep) char *path = xasprintf(JAIL_TREE "/%s", listed->path);
    mode_t mode = sync_mode_from_go(listed->mode);
    struct stat st;
    int rv = lstat(path, &st);
    assert(rv == 0);
    assert((st.st_mode & S_IFMT) == (mode & S_IFMT));
    if (S_ISLNK(mode)) {
        char target[PATH_MAX] = "";
        ssize_t n = readlink(path, target, sizeof(target) - 1);
        assert(n > 0 && strcmp(target, listed->link) == 0);
    } else if (S_ISREG(mode) && listed->link[0] != '\0') {
        CLEANUP(freep) char *other = xasprintf(JAIL_TREE "/%s", listed->link);
        struct stat original;
        rv = lstat(other, &original);
        assert(rv == 0 && original.st_ino == st.st_ino);
    } else {
        assert(st.st_mode == mode);
    }
}

static int count_file(const char *path, const struct stat *st, int kind, struct FTW *where)
{
    (void)path, (void)st, (void)kind;
    files_found += where->level > 0;
    return 0;
}

static void check_tree(const struct buf *packets)
{
    CLEANUP(closep) int fd = jail_memory_file(packets->data, packets->len);
    CLEANUP(sync_socket_done) struct sync_socket list = {.fd = fd};
    size_t files_listed = 0;
    for (; sync_socket_read(&list, NULL) == 0 && list.packet->stat != NULL; files_listed++)
        check_entry(list.packet->stat);
    files_found = 0;
    int rv = nftw(JAIL_TREE, count_file, 16, FTW_PHYS);
    assert(rv == 0 && files_found == files_listed);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (n > INPUT_BYTES_MAX)
        return 0;
    jail_enter();
    for (int i = 0; i < 3 && n > 0; i++) {
        CLEANUP(buf_done) struct buf packets = {0};
        take_packets(&p, &n, &packets);
        if (converse(i < 2 ? sync_receive : sync_send, &packets) == 0 && i < 2)
            check_tree(&packets);
    }
    jail_leave();
    return 0;
}

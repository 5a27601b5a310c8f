/* sync_send.c - sends a build's output to the client. See sync.h. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "agent/swarm-build/buildkit/sync.h"
#include "agent/swarm-build/buildkit/sync_packet.h"
#include "agent/swarm-build/files/file_tree.h"
#include "common/fs.h"
#include "common/mem.h"

#define DATA_BYTES (32u << 10)

struct sender {
    struct sync_socket socket;
    int root;
    char **paths; /* by ID; NULL for what is no regular file */
    size_t n_paths, cap;
};

static int list_children(struct sender *s, const char *dir, struct err *e);

static int list_one(struct sender *s, char *path, struct err *e)
{
    CLEANUP(closep) int fd = fs_open_in_root(s->root, path, O_PATH | O_NOFOLLOW, 0, e);
    struct stat st;
    if (fd < 0)
        return fd;
    if (fstat(fd, &st) < 0)
        return err_errno(e, errno, "stat %s", path);
    if (S_ISSOCK(st.st_mode))
        return 0;
    CLEANUP(freep) char *target = xcalloc(1, S_ISLNK(st.st_mode) ? PATH_MAX + 1 : 1);
    if (S_ISLNK(st.st_mode) && readlinkat(fd, "", target, PATH_MAX) < 0)
        return err_errno(e, errno, "read the link %s", path);
    closep(&fd);

    if (s->n_paths == SYNC_FILES_MAX)
        return err_set(e, ERR_LIMIT, "the output has more than %d files; use type=tar",
                       SYNC_FILES_MAX);
    if (s->n_paths == s->cap) {
        s->cap = s->cap * 2 + 64;
        s->paths = xreallocarray(s->paths, s->cap, sizeof(*s->paths));
    }
    s->paths[s->n_paths++] = S_ISREG(st.st_mode) ? xstrdup(path) : NULL;

    Bk__FileStat stat = BK__FILE_STAT__INIT;
    stat.path = path;
    stat.mode = sync_mode_to_go(st.st_mode);
    stat.uid = st.st_uid;
    stat.gid = st.st_gid;
    stat.size = S_ISDIR(st.st_mode) ? 0 : st.st_size;
    stat.mtime_ns =
        (int64_t)((uint64_t)st.st_mtim.tv_sec * 1000000000u + (uint64_t)st.st_mtim.tv_nsec);
    stat.link = target;
    stat.major = major(st.st_rdev);
    stat.minor = minor(st.st_rdev);
    if (sync_socket_write(&s->socket, BK__PACKET__TYPE__STAT, 0, &stat, NULL, e) < 0)
        return e->code;
    return S_ISDIR(st.st_mode) ? list_children(s, path, e) : 0;
}

static int is_child(const struct dirent *d)
{
    return strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0;
}

/* The client insists on this order. */
static int by_bytes(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

/* `dir` is NULL for the root. PATH_MAX bounds the depth. */
static int list_children(struct sender *s, const char *dir, struct err *e)
{
    struct dirent **names;
    int n = scandirat(s->root, dir != NULL ? dir : ".", &names, is_child, by_bytes), rv = 0;
    if (n < 0)
        return err_errno(e, errno, "read directory %s", dir != NULL ? dir : "/");
    for (int i = 0; i < n; i++) {
        const char *name = names[i]->d_name;
        CLEANUP(freep) char *path = dir != NULL ? xasprintf("%s/%s", dir, name) : xstrdup(name);
        if (rv == 0)
            rv = list_one(s, path, e);
        free(names[i]);
    }
    free(names);
    return rv;
}

static int send_content(struct sender *s, uint32_t id, struct err *e)
{
    if (id >= s->n_paths || s->paths[id] == NULL)
        return err_set(e, ERR_CORRUPT, "file sync: the client requested an unknown file");
    CLEANUP(closep) int fd = fs_open_in_root(s->root, s->paths[id], O_RDONLY | O_NOFOLLOW, 0, e);
    if (fd < 0)
        return fd;
    uint8_t bytes[DATA_BYTES];
    ssize_t n;
    do {
        n = TEMP_FAILURE_RETRY(read(fd, bytes, sizeof(bytes)));
        if (n < 0)
            return err_errno(e, errno, "read %s", s->paths[id]);
        ProtobufCBinaryData data = {(size_t)n, bytes};
        if (sync_socket_write(&s->socket, BK__PACKET__TYPE__DATA, id, NULL, &data, e) < 0)
            return e->code;
    } while (n > 0);
    return 0;
}

static void sender_done(struct sender *s)
{
    for (size_t i = 0; i < s->n_paths; i++)
        free(s->paths[i]);
    free(s->paths);
    closep(&s->root);
    sync_socket_done(&s->socket);
}

int sync_send(int fd, const char *dir, struct err *e)
{
    CLEANUP(sender_done) struct sender s = {.socket.fd = fd};
    s.root = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (s.root < 0)
        return err_errno(e, errno, "open %s", dir);
    if (list_children(&s, NULL, e) < 0 ||
        sync_socket_write(&s.socket, BK__PACKET__TYPE__STAT, 0, NULL, NULL, e) < 0)
        return e->code;
    for (;;) {
        if (sync_socket_read(&s.socket, e) < 0)
            return e->code;
        const Bk__Packet *packet = s.socket.packet;
        if (packet->type == BK__PACKET__TYPE__FINISH)
            break;
        if (packet->type == BK__PACKET__TYPE__REQUEST && send_content(&s, packet->id, e) < 0)
            return e->code;
    }
    if (sync_socket_write(&s.socket, BK__PACKET__TYPE__FINISH, 0, NULL, NULL, e) < 0)
        return e->code;
    return sync_socket_flush(&s.socket, e);
}

int sync_send_file(int fd, const char *path, struct err *e)
{
    CLEANUP(closep) int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return err_errno(e, errno, "open %s", path);
    ssize_t n;
    do
        n = TEMP_FAILURE_RETRY(sendfile(fd, file, NULL, 1u << 20));
    while (n > 0);
    if (n < 0 && (errno == EPIPE || errno == ECONNRESET))
        return err_set(e, ERR_EOF, "the client ended the transfer early");
    return n < 0 ? err_errno(e, errno, "read %s", path) : 0;
}

/* sync_receive.c - updates a directory from a client's files. See sync.h. */
#include "agent/swarm-build/buildkit/sync.h"
#include "agent/swarm-build/buildkit/sync_packet.h"
#include "agent/swarm-build/files/file_tree.h"
#include "common/fs.h"
#include "common/mem.h"

#define REQUESTS_MAX     32          /* in flight; so few never fill a socket's buffer */
#define GROWTH_BYTES_MAX (64u << 20) /* of a file that is written to while it is sent */

struct receiver {
    struct sync_socket socket;
    struct file_tree tree; /* an entry's position is its ID */
};

static int read_list(struct receiver *r, struct err *e)
{
    for (;;) {
        if (sync_socket_read(&r->socket, e) < 0)
            return e->code;
        Bk__Packet *packet = r->socket.packet;
        if (packet->type != BK__PACKET__TYPE__STAT)
            return err_set(e, ERR_CORRUPT, "file sync: the list of files has no end");
        if (packet->stat == NULL)
            return 0;
        mode_t mode = sync_mode_from_go(packet->stat->mode);
        if (file_tree_add(&r->tree, STEAL(packet->stat), mode, NULL, e) < 0)
            return e->code;
    }
}

static int add_data(struct tree_file *f, const ProtobufCBinaryData *data, struct err *e)
{
    /* A client sends a file that it cannot open as an empty one. */
    if (data->len == 0 && f->received == 0 && f->stat->size > 0)
        return err_set(e, ERR_IO, "the client could not read it; check its permissions");
    if (data->len == 0)
        return file_tree_complete(f, e);
    f->received += data->len;
    if (f->received > (uint64_t)f->stat->size + GROWTH_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "it keeps growing while it is sent");
    return fs_write_all(f->fd, data->data, data->len, e);
}

static int receive_contents(struct receiver *r, struct err *e)
{
    size_t in_flight = 0;
    for (uint32_t next = 0;;) {
        for (; next < r->tree.n_entries && in_flight < REQUESTS_MAX; next++) {
            struct tree_file *f = r->tree.entries[next];
            if (!f->is_wanted)
                continue;
            if (file_tree_create(&r->tree, f, e) < 0)
                return err_wrap(e, "%s", f->stat->path);
            if (sync_socket_write(&r->socket, BK__PACKET__TYPE__REQUEST, next, NULL, NULL, e) < 0)
                return e->code;
            in_flight++;
        }
        if (in_flight == 0)
            return 0;
        if (sync_socket_read(&r->socket, e) < 0)
            return e->code;
        const Bk__Packet *packet = r->socket.packet;
        struct tree_file *f = packet->id < r->tree.n_entries ? r->tree.entries[packet->id] : NULL;
        if (packet->type != BK__PACKET__TYPE__DATA || f == NULL || f->fd < 0)
            return err_set(e, ERR_CORRUPT, "file sync: the client sent what was not requested");
        if (add_data(f, &packet->data, e) < 0)
            return err_wrap(e, "%s", f->stat->path);
        in_flight -= f->fd < 0;
    }
}

static void receiver_done(struct receiver *r)
{
    file_tree_done(&r->tree);
    sync_socket_done(&r->socket);
}

int sync_receive(int fd, const char *dir, struct err *e)
{
    CLEANUP(receiver_done) struct receiver r = {.socket.fd = fd};
    file_tree_init(&r.tree);
    if (read_list(&r, e) < 0 || file_tree_prepare(&r.tree, dir, e) < 0 ||
        receive_contents(&r, e) < 0 ||
        sync_socket_write(&r.socket, BK__PACKET__TYPE__FINISH, 0, NULL, NULL, e) < 0 ||
        file_tree_finish(&r.tree, e) < 0 || sync_socket_read(&r.socket, e) < 0)
        return e->code;
    if (r.socket.packet->type != BK__PACKET__TYPE__FINISH)
        return err_set(e, ERR_CORRUPT, "file sync: the client sent what was not requested");
    return 0;
}

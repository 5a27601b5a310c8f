/* sync_packet.c - see sync_packet.h. */
#include "agent/swarm-build/buildkit/sync_packet.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"
#include "proto/message.h"

#define BUFFER_BYTES      (128u << 10)
#define PACKET_FIELDS_MAX 4096

void sync_socket_done(struct sync_socket *s)
{
    bk__packet__free_unpacked(s->packet, NULL);
    buf_done(&s->in);
    buf_done(&s->out);
}

static int closed(struct err *e)
{
    return err_set(e, ERR_EOF, "the client ended the transfer early");
}

/* Makes `n` bytes available at in_at. */
static int fill(struct sync_socket *s, size_t n, struct err *e)
{
    while (s->in.len - s->in_at < n) {
        if (sync_socket_flush(s, e) < 0)
            return ERR_EOF;
        buf_consume(&s->in, s->in_at);
        s->in_at = 0;
        ssize_t got = read(s->fd, buf_reserve(&s->in, BUFFER_BYTES), BUFFER_BYTES);
        if (got > 0)
            s->in.len += (size_t)got;
        else if (got == 0 || errno != EINTR)
            return closed(e);
    }
    return 0;
}

int sync_socket_read(struct sync_socket *s, struct err *e)
{
    uint32_t n;
    if (fill(s, sizeof(n), e) < 0)
        return ERR_EOF;
    memcpy(&n, s->in.data + s->in_at, sizeof(n));
    s->in_at += sizeof(n);
    if (fill(s, n, e) < 0)
        return ERR_EOF;
    bk__packet__free_unpacked(s->packet, NULL);
    s->packet = message_unpack_within(&bk__packet__descriptor, PACKET_FIELDS_MAX, n,
                                      s->in.data + s->in_at, e);
    s->in_at += n;
    s->packet_bytes = n;
    if (s->packet == NULL)
        return err_wrap(e, "file sync");
    const ProtobufCBinaryData *text = &s->packet->data;
    if (s->packet->type == BK__PACKET__TYPE__ERROR)
        return err_set(e, ERR_IO, "the client failed: %.*s", (int)text->len,
                       text->len > 0 ? (const char *)text->data : "");
    return 0;
}

int sync_socket_write(struct sync_socket *s, Bk__Packet__Type type, uint32_t id, Bk__FileStat *stat,
                      const ProtobufCBinaryData *data, struct err *e)
{
    Bk__Packet packet = BK__PACKET__INIT;
    packet.type = type;
    packet.id = id;
    packet.stat = stat;
    if (data != NULL)
        packet.data = *data;
    uint32_t n = (uint32_t)bk__packet__get_packed_size(&packet);
    buf_add(&s->out, &n, sizeof(n));
    s->out.len += bk__packet__pack(&packet, buf_reserve(&s->out, n));
    return s->out.len < BUFFER_BYTES ? 0 : sync_socket_flush(s, e);
}

int sync_socket_flush(struct sync_socket *s, struct err *e)
{
    if (s->out.len > 0 && fs_write_all(s->fd, s->out.data, s->out.len, NULL) < 0)
        return closed(e);
    s->out.len = 0;
    return 0;
}

/* ---------------------------------------------------------------- modes */

#define GO_DIR       (1u << 31)
#define GO_SYMLINK   (1u << 27)
#define GO_DEVICE    (1u << 26)
#define GO_PIPE      (1u << 25)
#define GO_SOCKET    (1u << 24)
#define GO_CHAR      (1u << 21)
#define GO_IRREGULAR (1u << 19)
#define GO_TYPE      (GO_DIR | GO_SYMLINK | GO_DEVICE | GO_PIPE | GO_SOCKET | GO_CHAR | GO_IRREGULAR)

struct mode_pair {
    mode_t ours;
    uint32_t go;
};

static const struct mode_pair types[] = {
    {S_IFREG, 0},       {S_IFDIR, GO_DIR},    {S_IFLNK, GO_SYMLINK},
    {S_IFIFO, GO_PIPE}, {S_IFBLK, GO_DEVICE}, {S_IFCHR, GO_DEVICE | GO_CHAR},
};
static const struct mode_pair flags[] = {
    {S_ISUID, 1u << 23}, {S_ISGID, 1u << 22}, {S_ISVTX, 1u << 20}};

mode_t sync_mode_from_go(uint32_t go)
{
    mode_t mode = go & ACCESSPERMS;
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        mode |= (go & GO_TYPE) == types[i].go ? types[i].ours : 0;
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
        mode |= (go & flags[i].go) != 0 ? flags[i].ours : 0;
    return mode;
}

uint32_t sync_mode_to_go(mode_t mode)
{
    uint32_t go = mode & ACCESSPERMS;
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        go |= (mode & S_IFMT) == types[i].ours ? types[i].go : 0;
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
        go |= (mode & flags[i].ours) != 0 ? flags[i].go : 0;
    return go;
}

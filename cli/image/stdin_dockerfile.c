/* stdin_dockerfile.c - see stdin_dockerfile.h. */
#include "cli/image/stdin_dockerfile.h"

#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"

#define STDIN_BYTES_MAX  ((size_t)16 << 20)
#define TAR_HEADER_BYTES 512

/* From a file, a socket (ssh) or a pipe. */
static ssize_t peek(char *bytes, size_t max)
{
    off_t at = lseek(STDIN_FILENO, 0, SEEK_CUR);
    if (at >= 0)
        return pread(STDIN_FILENO, bytes, max, at);
    ssize_t n = recv(STDIN_FILENO, bytes, max, MSG_PEEK);
    int copy[2];
    if (n >= 0 || pipe2(copy, O_CLOEXEC) < 0)
        return n;
    n = tee(STDIN_FILENO, copy[1], max, 0);
    if (n > 0)
        n = read(copy[0], bytes, (size_t)n);
    close(copy[0]);
    close(copy[1]);
    return n;
}

/* A tar header has NUL bytes; a compressed archive may have none so early. */
bool stdin_dockerfile_is_given(void)
{
    static const char *const magics[] = {"\x1f\x8b", "BZh", "\xfd\x37zXZ", "\x28\xb5\x2f\xfd"};
    char head[TAR_HEADER_BYTES + 1] = "";
    if (isatty(STDIN_FILENO))
        return true;
    ssize_t n = peek(head, TAR_HEADER_BYTES);
    for (size_t i = 0; i < ARRAY_SIZE(magics); i++)
        if (strncmp(head, magics[i], strlen(magics[i])) == 0)
            return false;
    return n > 0 && strlen(head) == (size_t)n;
}

int stdin_dockerfile_read(struct buf *ret, struct err *e)
{
    if (fs_read_fd(STDIN_FILENO, STDIN_BYTES_MAX, ret, e) < 0)
        return err_wrap(e, "read the Dockerfile from standard input");
    return 0;
}

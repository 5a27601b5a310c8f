/* user_text.c - see user_text.h. */
#include "cli/flags/user_text.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"
#include "common/text/utf16.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

int user_text_decode(struct buf *bytes, const char *path, struct buf *ret, struct err *e)
{
    CLEANUP(buf_wipe) struct buf converted = {0};
    struct buf *utf8 = utf16_to_utf8(buf_str(bytes), bytes->len, &converted) ? &converted : bytes;
    const char *text = buf_str(utf8);
    if (strlen(text) != utf8->len)
        return err_set(e, ERR_INVALID, "%s contains a NUL byte: save it as UTF-8 text", path);
    if (strncmp(text, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)) == 0)
        text += strlen(BYTE_ORDER_MARK);
    size_t from = ret->len;
    buf_adds(ret, text);
    bool has_line_feed = strchr(text, '\n') != NULL;
    for (size_t i = from; !has_line_feed && i < ret->len; i++)
        ret->data[i] = ret->data[i] == '\r' ? '\n' : ret->data[i];
    return 0;
}

int user_text_read(const char *path, size_t max_bytes, struct buf *ret, struct err *e)
{
    CLEANUP(buf_wipe) struct buf bytes = {0};
    int rv = fs_read_file(AT_FDCWD, path, max_bytes, &bytes, e);
    return rv < 0 ? rv : user_text_decode(&bytes, path, ret, e);
}

int user_text_read_input(const char *path, size_t max_bytes, struct buf *ret, struct err *e)
{
    if (strcmp(path, "-") != 0)
        return user_text_read(path, max_bytes, ret, e);
    CLEANUP(buf_wipe) struct buf bytes = {0};
    int rv = fs_read_fd(STDIN_FILENO, max_bytes, &bytes, e);
    return rv < 0 ? rv : user_text_decode(&bytes, "standard input", ret, e);
}

/* passphrase.c - see passphrase.h. */
#include "cli/backup/engine/passphrase.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/base/prompt.h"
#include "common/fs.h"
#include "common/mem.h"
#include "common/text/utf16.h"
#include "model/backup/backup_file.h"

#define FLAG "passphrase-file"

const struct flag passphrase_flags[] = {
    {FLAG, 0, FLAG_TEXT, "file", "Read the passphrase from a file (default: standard input)", NULL},
    {0},
};

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

void passphrase_normalize(struct buf *text)
{
    static const uint8_t bom[] = {0xef, 0xbb, 0xbf};
    struct buf utf8 = {0};
    if (utf16_to_utf8((const char *)text->data, text->len, &utf8)) {
        buf_wipe(text);
        *text = utf8;
    } else {
        buf_wipe(&utf8); /* it may hold a part */
    }
    size_t from = text->len >= sizeof(bom) && memcmp(text->data, bom, sizeof(bom)) == 0 ? 3 : 0;
    size_t to = 0;
    for (; from < text->len; from++)
        if (text->data[from] != '\r' || from + 1 == text->len || text->data[from + 1] != '\n')
            text->data[to++] = text->data[from];
    while (to > 0 && is_blank(text->data[to - 1]))
        to--;
    text->len = to;
}

static int prompt(int tty, const char *question, struct buf *ret, struct err *e)
{
    int rv = prompt_line(tty, question, PROMPT_NO_ECHO, ret, e);
    if (rv == 0)
        passphrase_normalize(ret);
    return rv;
}

static bool is_new(enum passphrase_use use)
{
    return use == PASSPHRASE_NEW || use == PASSPHRASE_SCHEDULED;
}

/* As when the answers to the terminal's questions are piped in. */
static bool repeats_last_line(const char *text)
{
    const char *last = strrchr(text, '\n');
    if (last == NULL)
        return false;
    const char *gap = memrchr(text, '\n', (size_t)(last - text));
    const char *before = gap != NULL ? gap + 1 : text;
    const size_t n = (size_t)(last - before);
    return strlen(last + 1) == n && memcmp(before, last + 1, n) == 0;
}

static int check(const struct buf *text, enum passphrase_use use, struct err *e)
{
    if (text->len == 0)
        return err_set(e, ERR_INVALID, "the passphrase is empty: type one, or use --" FLAG);
    if (is_new(use) && text->len < PASSPHRASE_BYTES_MIN)
        return err_set(e, ERR_INVALID,
                       "the passphrase must have at least %d characters: it protects every secret "
                       "of the swarm",
                       PASSPHRASE_BYTES_MIN);
    return 0;
}

static int ask(int tty, enum passphrase_use use, struct buf *ret, struct err *e)
{
    CLEANUP(buf_wipe) struct buf again = {0};
    if (prompt(tty, "Backup passphrase: ", ret, e) < 0 || check(ret, use, e) < 0)
        return e->code;
    if (!is_new(use))
        return 0;
    if (prompt(tty, "Repeat it: ", &again, e) < 0)
        return e->code;
    if (again.len == 0 || again.len != ret->len || memcmp(again.data, ret->data, ret->len) != 0)
        return err_set(e, ERR_PRECONDITION, "the two passphrases differ: try again");
    return 0;
}

int passphrase_read(const struct opts *o, enum passphrase_use use, struct buf *ret, struct err *e)
{
    const char *path = opts_text(o, FLAG);
    bool is_file = path != NULL && strcmp(path, "-") != 0;
    if (!is_file && use == PASSPHRASE_BESIDE_STDIN) {
        CLEANUP(closep) int tty = path == NULL ? open("/dev/tty", O_RDONLY | O_CLOEXEC) : -1;
        if (tty < 0)
            return err_set(e, ERR_INVALID, "standard input holds the backup: use --" FLAG " FILE");
        return ask(tty, use, ret, e);
    }
    if (!is_file && isatty(STDIN_FILENO))
        return ask(STDIN_FILENO, use, ret, e);
    if ((is_file ? fs_read_file(AT_FDCWD, path, PASSPHRASE_BYTES_MAX, ret, e)
                 : fs_read_fd(STDIN_FILENO, PASSPHRASE_BYTES_MAX, ret, e)) < 0)
        return err_wrap(e, "passphrase");
    const char *source = is_file ? path : "standard input";
    const size_t magic_len = strlen(BACKUP_MAGIC);
    if (ret->len > magic_len + 1 && memcmp(ret->data, BACKUP_MAGIC, magic_len) == 0 &&
        ret->data[magic_len + 1] == 0) /* a byte of the format number, which no text has */
        return err_set(e, ERR_INVALID, "%s is a backup, not a passphrase: check the arguments",
                       source);
    passphrase_normalize(ret);
    /* Not for single backups: refusing those would stop a cron job that nobody watches, and
     * backup_input_derive_key() opens them with one line too. */
    if (use == PASSPHRASE_SCHEDULED && path == NULL && repeats_last_line(buf_str(ret)))
        return err_set(e, ERR_INVALID,
                       "nothing was done, because standard input ends with the same line twice, "
                       "and all of it would be the passphrase: send the passphrase once, and give "
                       "a bucket's keys with --credentials-file");
    if (is_file && ret->len == 0)
        return err_set(e, ERR_INVALID, "%s contains no passphrase: write one into it", path);
    return check(ret, use, e);
}

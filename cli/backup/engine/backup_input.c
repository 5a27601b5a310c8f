/* backup_input.c - see backup_input.h. */
#include "cli/backup/engine/backup_input.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/engine/passphrase.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

static bool is_stdin(const struct backup_input *in)
{
    return strcmp(in->name, "-") == 0;
}

static int name_it(const struct backup_input *in, struct err *e)
{
    return err_wrap(e, "%s", is_stdin(in) ? "standard input" : in->name);
}

int backup_input_read(struct backup_input *in, const char *name, struct err *e)
{
    in->name = name;
    int rv = is_stdin(in) ? fs_read_fd(STDIN_FILENO, BACKUP_BYTES_MAX, &in->file, e)
                          : fs_read_file(AT_FDCWD, name, BACKUP_BYTES_MAX, &in->file, e);
    if (rv < 0)
        return rv;
    return backup_check(&in->file, &in->header, e) < 0 ? name_it(in, e) : 0;
}

static int derive_key(struct backup_input *in, const struct buf *text, struct err *e)
{
    const struct backup_part passphrase = {text->data, text->len};
    return backup_file_key(&in->file, passphrase, in->file_key, e) < 0 ? name_it(in, e) : 0;
}

/* It tries a copy, because a wrong key garbles the file. */
static bool has_right_key(const struct backup_input *in)
{
    CLEANUP(buf_wipe) struct buf copy = {0};
    struct backup_contents unused;
    buf_add(&copy, in->file.data, in->file.len);
    return backup_open(&copy, in->file_key, &unused, NULL) != ERR_DENIED;
}

int backup_input_derive_key(struct backup_input *in, const struct opts *o, struct err *e)
{
    CLEANUP(buf_wipe) struct buf text = {0};
    CLEANUP(buf_wipe) struct buf twice = {0};
    const enum passphrase_use use = is_stdin(in) ? PASSPHRASE_BESIDE_STDIN : PASSPHRASE_KNOWN;
    if (passphrase_read(o, use, &text, e) < 0 || derive_key(in, &text, e) < 0)
        return e->code;
    if (has_right_key(in))
        return 0;
    /* A script that answers both of the terminal's questions has encrypted with both lines. */
    buf_reserve_secret(&twice, (2 * text.len) + 1);
    buf_add(&twice, text.data, text.len);
    buf_add(&twice, "\n", 1);
    buf_add(&twice, text.data, text.len);
    return derive_key(in, &twice, e);
}

int backup_input_open(struct backup_input *in, struct err *e)
{
    struct backup_contents c;
    if (backup_open(&in->file, in->file_key, &c, e) < 0)
        return name_it(in, e);
    in->manifest = json_parse(c.manifest.data, c.manifest.len, NULL);
    (void)json_object_del(in->manifest, BACKUP_HISTORY_MEMBER); /* it is not for people */
    if (json_is_object(in->manifest))
        return 0;
    (void)err_set(e, ERR_CORRUPT, "the backup's manifest cannot be read");
    return name_it(in, e);
}

void backup_input_done(struct backup_input *in)
{
    buf_wipe(&in->file);
    mem_wipe(in->file_key, sizeof(in->file_key));
    json_decref(in->manifest);
}

/* restic_access.c - see restic_access.h. Whatever restic can read from a file is turned into one.
 */
#include "cli/backup/engine/restic_access.h"

#include <ctype.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/base/prompt.h"
#include "cli/flags/credentials_file.h"
#include "cli/spec/edit/spec.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/hex.h"
#include "model/backup/offsite.h"

#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

const struct flag repository_flags[] = {
    {"credentials-file", 0, FLAG_TEXT, "file",
     "Variables for the repository's back end, as lines of NAME=VALUE (default: ask for a "
     "bucket's keys)",
     NULL},
    {"repository", 0, FLAG_TEXT, "string",
     "restic repository: an absolute path, or a location such as s3:HOST/BUCKET", NULL},
    {0},
};

static const char *const path_variables[] = {"AWS_SHARED_CREDENTIALS_FILE",
                                             "GOOGLE_APPLICATION_CREDENTIALS",
                                             "RCLONE_CONFIG",
                                             "RESTIC_CACERT",
                                             "RESTIC_TLS_CLIENT_CERT",
                                             "SSH_KEY_FILE",
                                             "SSH_KNOWN_HOSTS_FILE",
                                             NULL};

static bool has_prefix(const char *text, const char *const *prefixes)
{
    for (; *prefixes != NULL; prefixes++)
        if (strncmp(text, *prefixes, strlen(*prefixes)) == 0)
            return true;
    return false;
}

/* The key of ssh must have LF for line ends. */
static int add_file(json_t *files, const char *name, const char *path, struct err *e)
{
    CLEANUP(buf_wipe) struct buf text = {0};
    if (fs_read_file(AT_FDCWD, path, OFFSITE_ACCESS_BYTES_MAX, &text, e) < 0)
        return err_wrap(e, "%s", name);
    passphrase_normalize(&text);
    buf_adds(&text, "\n");
    if (json_object_set_new(files, name, json_string(buf_str(&text))) < 0)
        return err_set(e, ERR_INVALID, "%s: %s is not a text file", name, path);
    return 0;
}

static int add_variable(json_t *access, const char *line, struct err *e)
{
    static const char *const known[] = {"AWS_",
                                        "AZURE_",
                                        "B2_",
                                        "GOOGLE_",
                                        "OS_",
                                        "ST_",
                                        "RCLONE_",
                                        "RESTIC_REST_",
                                        "RESTIC_COMPRESSION",
                                        "RESTIC_PACK_SIZE",
                                        "HTTPS_PROXY",
                                        "NO_PROXY",
                                        "HTTP_PROXY",
                                        NULL};
    size_t len = strspn(line, NAME_CHARS);
    if (len == 0 || line[len] != '=')
        return err_set(e, ERR_INVALID, "a line is not NAME=VALUE, with the name in capitals");
    CLEANUP(freep) char *name = xstrndup(line, len);
    if (strv_has(path_variables, name))
        return add_file(json_get(access, "Files"), name, line + len + 1, e);
    if (!has_prefix(name, known))
        return err_set(e, ERR_INVALID,
                       "%s is no variable of a back end: see docs/reference/backups.md", name);
    if (json_object_set_new(json_get(access, "Env"), name, json_string(line + len + 1)) < 0)
        return err_set(e, ERR_INVALID, "the value of %s is not UTF-8", name);
    return 0;
}

static int move_aws_keys(json_t *access, struct err *e)
{
    json_t *env = json_get(access, "Env");
    const char *id = spec_text(env, "AWS_ACCESS_KEY_ID");
    const char *key = spec_text(env, "AWS_SECRET_ACCESS_KEY");
    if ((id[0] == '\0') != (key[0] == '\0'))
        return err_set(e, ERR_INVALID, "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    if (id[0] == '\0')
        return 0;
    json_object_set_new(
        json_get(access, "Files"), "AWS_SHARED_CREDENTIALS_FILE",
        json_sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n"
                     "aws_session_token = %s\n",
                     id, key, spec_text(env, "AWS_SESSION_TOKEN")));
    json_object_del(env, "AWS_ACCESS_KEY_ID");
    json_object_del(env, "AWS_SECRET_ACCESS_KEY");
    json_object_del(env, "AWS_SESSION_TOKEN");
    json_object_del(env, "AWS_PROFILE");
    return 0;
}

/* The location is passed in a file. */
static void move_rest_login(json_t *access, const char *repository)
{
    json_t *env = json_get(access, "Env");
    const char *host = strstr(repository, "://");
    CLEANUP(buf_wipe) struct buf url = {0};
    if (strncmp(repository, "rest:", strlen("rest:")) != 0 || host == NULL ||
        json_get(env, "RESTIC_REST_USERNAME") == NULL)
        return;
    host += strlen("://");
    buf_add(&url, repository, (size_t)(host - repository));
    hex_add_percent(&url, spec_text(env, "RESTIC_REST_USERNAME"), "");
    buf_adds(&url, ":");
    hex_add_percent(&url, spec_text(env, "RESTIC_REST_PASSWORD"), "");
    buf_addf(&url, "@%s", host);
    json_object_set_new(access, "Repository", json_string(buf_str(&url)));
    json_object_del(env, "RESTIC_REST_USERNAME");
    json_object_del(env, "RESTIC_REST_PASSWORD");
}

static int check_repository(const char *repository, struct err *e)
{
    static const char *const kinds[] = {
        "/", "azure:", "b2:", "gs:", "rclone:", "rest:", "s3:", "sftp:", "swift:", NULL};
    const char *host = strstr(repository, "://");
    if (!has_prefix(repository, kinds) || strcmp(repository, "/") == 0)
        return err_set(e, ERR_INVALID,
                       "--repository must be the absolute path of a directory, or begin with "
                       "azure:, b2:, gs:, rclone:, rest:, s3:, sftp: or swift:");
    if (host != NULL && strncmp(repository, "sftp:", strlen("sftp:")) != 0 &&
        strchr(host, '@') != NULL)
        return err_set(e, ERR_INVALID,
                       "--repository must not hold a login, for others can read it: set "
                       "RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD in --credentials-file");
    if (strncmp(repository, "rclone:", strlen("rclone:")) == 0 && strchr(repository, '=') != NULL)
        return err_set(e, ERR_INVALID,
                       "--repository must not hold rclone's options, for others can read it: set "
                       "RCLONE_CONFIG in --credentials-file, and name a remote of that file");
    return 0;
}

int restic_access_new(const char *repository, char *const *lines, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp)
    json_t *access = json_pack("{ss s{} s{}}", "Repository", repository, "Env", "Files");
    if (access == NULL)
        return err_set(e, ERR_INVALID, "--repository is not UTF-8");
    if (check_repository(repository, e) < 0)
        return e->code;
    for (; lines != NULL && *lines != NULL; lines++)
        if (add_variable(access, *lines, e) < 0)
            return err_wrap(e, "--credentials-file");
    if (move_aws_keys(access, e) < 0)
        return err_wrap(e, "--credentials-file");
    move_rest_login(access, repository);
    *ret = STEAL(access);
    return 0;
}

/* Whoever is about to type the passphrase of a bucket can type its keys too, and so leaves them in
 * no file. Without a key ID, restic uses the role of its host. */
static int ask_for_bucket_keys(const struct opts *o, char ***lines, struct err *e)
{
    CLEANUP(buf_wipe) struct buf id = {0}, key = {0};
    const char *repository = opts_text(o, "repository");
    if (strncmp(repository, "s3:", strlen("s3:")) != 0 || opts_is_set(o, "passphrase-file") ||
        !isatty(STDIN_FILENO))
        return 0;
    if (check_repository(repository, e) < 0 ||
        prompt_line(STDIN_FILENO, "Access key ID of the bucket (empty if it needs none): ",
                    PROMPT_ECHO, &id, e) < 0)
        return e->code;
    passphrase_normalize(&id);
    if (id.len == 0)
        return 0;
    if (prompt_line(STDIN_FILENO, "Secret access key: ", PROMPT_NO_ECHO, &key, e) < 0)
        return e->code;
    passphrase_normalize(&key);
    if (key.len == 0)
        return err_set(e, ERR_INVALID,
                       "nothing was done, because the secret access key is empty: run the command "
                       "again");
    *lines = xcalloc(3, sizeof(**lines));
    (*lines)[0] = xasprintf("AWS_ACCESS_KEY_ID=%s", buf_str(&id));
    (*lines)[1] = xasprintf("AWS_SECRET_ACCESS_KEY=%s", buf_str(&key));
    return 0;
}

int restic_access_read(const struct opts *o, enum passphrase_use use, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *access = NULL;
    CLEANUP(buf_wipe) struct buf passphrase = {0};
    const char *path = opts_text(o, "credentials-file");
    char **lines = NULL;
    if (path != NULL && credentials_file_read(path, &lines, e) < 0)
        return err_wrap(e, "--credentials-file");
    if (path == NULL && ask_for_bucket_keys(o, &lines, e) < 0)
        return e->code;
    int rv = restic_access_new(opts_text(o, "repository"), lines, &access, e);
    strv_free(lines);
    if (rv < 0 || passphrase_read(o, use, &passphrase, e) < 0)
        return e->code;
    const char *text = buf_str(&passphrase);
    if (strlen(text) != passphrase.len ||
        json_object_set_new(access, "Passphrase", json_string(text)) < 0)
        return err_set(e, ERR_INVALID,
                       "restic needs a passphrase that is text: make one with `head -c 32 "
                       "/dev/urandom | base64`");
    *ret = STEAL(access);
    return 0;
}

/* config_file.c - see config_file.h. */
#include "cli/base/config_file.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "cli/flags/user_text.h"
#include "common/fs.h"
#include "common/mem.h"

#define CONFIG_BYTES_MAX ((size_t)1 << 20)

const struct flag config_file_flags[] = {
    {"config", 0, FLAG_TEXT, "directory",
     "Directory of config.json (default $DOCKER_CONFIG, else ~/.docker)", NULL},
    {0},
};

static bool is_given(const char *text)
{
    return text != NULL && text[0] != '\0';
}

/* Services and cron jobs may run without $HOME. The tarball's C library cannot load NSS modules,
 * so only /etc/passwd is read. */
static char *home_dir(void)
{
    const char *home = getenv("HOME");
    if (is_given(home))
        return xstrdup(home);
    FILE *users = fopen("/etc/passwd", "re");
    const struct passwd *user = NULL;
    while (users != NULL && (user = fgetpwent(users)) != NULL && user->pw_uid != getuid())
        continue;
    char *dir = xstrdup(user != NULL ? user->pw_dir : "");
    if (users != NULL)
        (void)fclose(users);
    return dir;
}

char *config_file_dir(const struct opts *global)
{
    const char *dir =
        global != NULL && opts_has_flag(global, "config") ? opts_text(global, "config") : NULL;
    if (!is_given(dir))
        dir = getenv("DOCKER_CONFIG");
    if (is_given(dir))
        return xstrdup(dir);
    CLEANUP(freep) char *home = home_dir();
    return xasprintf("%s/.docker", home);
}

char *config_file_path(const struct app *a)
{
    CLEANUP(freep) char *dir = config_file_dir(a->global);
    return xasprintf("%s/config.json", dir);
}

int config_file_load(const struct app *a, json_t **ret, struct err *e)
{
    CLEANUP(freep) char *path = config_file_path(a);
    CLEANUP(buf_wipe) struct buf text = {0};
    bool is_missing = access(path, F_OK) < 0 && (errno == ENOENT || errno == ENOTDIR);
    int rv = is_missing ? 0 : user_text_read(path, CONFIG_BYTES_MAX, &text, e);
    if (rv < 0)
        return rv == ERR_INVALID ? ERR_CORRUPT : rv;
    if (strspn(buf_str(&text), " \t\r\n") == text.len) {
        *ret = json_object();
        return 0;
    }
    /* Not json_parse(): docker accepts duplicate keys, and the parser's message quotes the text,
     * which may be a password. */
    json_error_t failure;
    CLEANUP(json_decrefp) json_t *config = json_loads(buf_str(&text), 0, &failure);
    if (config == NULL)
        return err_set(e, ERR_CORRUPT,
                       "%s is not valid JSON at line %d, column %d: correct or remove the file",
                       path, failure.line, failure.column);
    if (!json_is_object(config))
        return err_set(e, ERR_CORRUPT, "%s is not a JSON object: correct or remove the file", path);
    *ret = STEAL(config);
    return 0;
}

json_t *config_file_read(struct app *a)
{
    json_t *config = NULL;
    struct err e = {0};
    if (config_file_load(a, &config, &e) == 0)
        return config;
    if (!a->has_warned_of_config)
        app_warn(a, "config.json is ignored: %s", e.msg);
    a->has_warned_of_config = true;
    return json_object();
}

/* A symbolic link stays one, and under sudo the file stays its user's. */
static int save(const char *path, const json_t *config, struct err *e)
{
    struct stat old;
    CLEANUP(freep) char *target = realpath(path, NULL);
    bool exists = target != NULL && stat(target, &old) == 0;
    if (exists && !S_ISREG(old.st_mode))
        return err_set(e, ERR_PRECONDITION, "cannot write %s: it is not a regular file", path);
    CLEANUP(freep) char *json = json_dumps(config, JSON_INDENT(4));
    CLEANUP(buf_wipe) struct buf text = {0};
    buf_addf(&text, "%s\n", json);
    int rv = fs_write_file(AT_FDCWD, exists ? target : path, text.data, text.len, 0600, e);
    if (rv == 0 && exists && geteuid() == 0 && lchown(target, old.st_uid, old.st_gid) < 0)
        return err_errno(e, errno, "restore the owner of %s", target);
    return rv;
}

int config_file_update(const struct app *a, void (*edit)(json_t *config, void *arg), void *arg,
                       struct err *e)
{
    CLEANUP(freep) char *dir = config_file_dir(a->global), *path = config_file_path(a);
    CLEANUP(json_decrefp) json_t *config = NULL;
    int rv = fs_mkdirs(dir, 0700, e);
    if (rv < 0)
        return rv;
    CLEANUP(closep) int lock = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock < 0)
        return err_errno(e, errno, "open %s", dir);
    (void)flock(lock, LOCK_EX); /* NFS cannot lock a directory; the write is still atomic */
    if ((rv = config_file_load(a, &config, e)) < 0)
        return rv;
    CLEANUP(json_decrefp) json_t *before = json_deep_copy(config);
    edit(config, arg);
    return json_equal(before, config) ? 0 : save(path, config, e);
}

/* project_mounts.c - what becomes of a project's mounts on a server. See project.h.
 *
 * A small file of the project travels with the stack. For any other path of the user's machine the
 * user gets a line for the override file. That line is a guess, so it errs on the side of a volume:
 * a mount is dropped only where it is evidently what the image is built from. */
#include <ctype.h>
#include <fnmatch.h>
#include <fts.h>
#include <sys/stat.h>

#include "cli/compose/compose.h"
#include "cli/compose/project.h"
#include "cli/compose/reading.h"
#include "cli/compose/source.h"
#include "cli/spec/edit/spec.h"
#include "common/api/database_engines.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/compare.h"
#include "common/text/units.h"
#include "common/utf8.h"

#define CARRIED_BYTES_MAX  ((size_t)500 << 10) /* what a secret may have */
#define CARRIED_FILES_MAX  20                  /* of one directory */
#define LISTED_ENTRIES_MAX 2000
#define SHM_MODE           01777
#define POSTGRES_OWN_PGDATA                                                                        \
    "/var/lib/postgresql/pgdata" /* no version's image has a volume there                          \
                                  */

/* Patterns for the last part of a path. Viewers can read configs, but no secrets. */
#define SECRET_NAMES                                                                               \
    "@(.env*|*.env|*.key|*.pem|*.p12|*.pfx|*.jks|id_*|.npmrc|*secret*|*credential*|*passw*|*"      \
    "token*|*key*.json|*account*.json)"
#define DATA_NAMES                                                                                 \
    "@(*data|data?(base)?(s)|db|*.db|*.sqlite*|*upload*|media|storage|files|log?(s)|backup?(s)|"   \
    "output?(s)|var)"
#define SQLITE_NAMES "*.@(db|sqlite|sqlite3)"
#define TOOL_NAMES   "@(.git*|?(.)venv|node_modules|__pycache__|.*cache|Thumbs.db|.DS_Store)"
#define CODE_NAMES                                                                                 \
    "*.@(c|cpp|cs|css|ex|go|html|java|js|jsx|kt|mjs|php|py|rb|rs|scss|svelte|ts|tsx|vue)"
#define SETUP_NAMES "@(etc|*initdb*|*init|conf*|*.d|scripts|migrations|templates|provisioning)"

/* The lines of the override for one service's mounts. */
struct advice {
    struct buf mounts, copies; /* `copies`: lines of a Dockerfile */
};

static const char *last_part(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

static bool is_named(const char *path, const char *pattern)
{
    CLEANUP(freep) char *clean = reading_clean_path(path);
    return fnmatch(pattern, last_part(clean), FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool is_within(const char *path, const char *dir)
{
    CLEANUP(freep) char *inner = reading_clean_path(path), *outer = reading_clean_path(dir);
    const char *rest = after_prefix(inner, outer);
    return rest != NULL && (rest[0] == '\0' || rest[0] == '/');
}

bool project_is_local_path(const struct compose *c, const char *file, const char *path)
{
    json_t *home = json_object_get(c->variables, "HOME");
    if (path[0] != '/' || strstr(file, PROJECT_OVERRIDE_SUFFIX) != NULL)
        return path[0] != '/';
    if (is_within(path, c->dir) || is_within(path, "/Users"))
        return true;
    if (home == NULL || !is_within(path, json_string_value(home)))
        return false;
    return json_object_set(c->used, "HOME", home) == 0;
}

/* As a quoted string of a Compose file. */
static void add_quoted(struct buf *out, const char *text)
{
    CLEANUP(freep) char *whole = utf8_mend(text);
    CLEANUP(json_decrefp) json_t *string = json_string(whole);
    CLEANUP(freep) char *quoted = json_dumps(string, JSON_ENCODE_ANY);
    for (const char *s = quoted; *s != '\0'; s++)
        buf_addf(out, *s == '$' ? "$%c" : "%c", *s);
}

/* `prefix` and `path` as a name of at most 40 letters, digits and dashes. The caller's. */
static char *name_after(const char *prefix, const char *path)
{
    CLEANUP(freep) char *text = xasprintf("%s/%s", prefix, path);
    struct buf name = {0};
    for (const char *s = text; *s != '\0' && name.len < 40; s++)
        if (isalnum((unsigned char)*s))
            buf_addf(&name, name.len > 0 && !isalnum((unsigned char)s[-1]) ? "-%c" : "%c", *s);
    return buf_steal_str(&name);
}

/* ---- files ---- */

/* A copy is read-only, which is wrong for a file in which a program keeps its data. */
static bool can_be_carried(const struct compose *c, const char *path, bool is_read_only)
{
    CLEANUP(buf_wipe) struct buf data = {0};
    struct stat st;
    return is_within(path, c->dir) && utf8_is_whole(path) && stat(path, &st) == 0 &&
           S_ISREG(st.st_mode) && c->read_file(path, CARRIED_BYTES_MAX, &data, NULL) == 0 &&
           data.len > 0 &&
           (is_read_only || (!is_named(path, DATA_NAMES) && strlen(buf_str(&data)) == data.len));
}

/* The key ends with the mode, because an edit of the stored files has nothing else to tell it. */
static char *key_of_file(const struct compose *c, const char *path, int mode)
{
    unsigned hash = 0;
    for (const char *s = source_name(c, path); *s != '\0'; s++)
        hash = hash * 31 + (unsigned char)*s;
    CLEANUP(freep) char *name = name_after("", last_part(path));
    return xasprintf("%.16s.%06x.%o", name[0] != '\0' ? name : "file", hash & 0xffffff, mode);
}

/* Turns the mount into a config or a secret, if it is fit for that. */
static bool carry_file(const struct adaption *a, const json_t *mount)
{
    const struct compose *c = a->compose;
    const char *path = spec_text(mount, "source");
    const char *section = is_named(path, SECRET_NAMES) ? "secrets" : "configs";
    CLEANUP(freep) char *as_program = key_of_file(c, path, 0555);
    CLEANUP(freep) char *stored = xasprintf("%s_%s", a->stack, as_program);
    struct stat st;
    const bool is_program = c->edited != NULL ? source_has_data(c, section, stored, path)
                                              : stat(path, &st) == 0 && (st.st_mode & S_IXUSR) != 0;
    const int mode = is_program ? 0555 : 0444;
    CLEANUP(freep)
    char *key = key_of_file(c, path, mode), *name = xasprintf("%s_%s", a->stack, key);
    if (c->edited != NULL ? !source_has_data(c, section, name, path)
                          : !can_be_carried(c, path, json_is_true(json_get(mount, "read_only"))))
        return false;
    json_object_set_new(spec_object(c->model, section), key, json_pack("{ss}", "file", path));
    json_array_append_new(
        spec_array(a->service, section),
        json_pack("{ss sO si}", "source", key, "target", json_get(mount, "target"), "mode", mode));
    if (!json_is_true(json_get(mount, "read_only")))
        project_note(a, mount, "the service gets a read-only copy of %s", source_name(c, path));
    return true;
}

/* ---- directories ---- */

/* Appends the paths of the files below `dir` to `files`. Returns whether one is source code. */
static bool list_files(const char *dir, json_t *files)
{
    CLEANUP(freep) char *root = xstrdup(dir);
    FTS *walk = fts_open((char *[]){root, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    bool has_code = false;
    FTSENT *entry;
    for (int n = 0; walk != NULL && n < LISTED_ENTRIES_MAX && (entry = fts_read(walk)) != NULL;
         n++) {
        if (entry->fts_level > 0 && is_named(entry->fts_name, TOOL_NAMES)) {
            (void)fts_set(walk, entry, FTS_SKIP);
        } else if (entry->fts_info == FTS_F) {
            has_code = has_code || is_named(entry->fts_name, CODE_NAMES);
            if (entry->fts_statp->st_size > 0)
                json_array_append_new(files, json_string(entry->fts_path));
        }
    }
    if (walk != NULL)
        (void)fts_close(walk);
    compose_sort(files, NULL);
    return has_code;
}

/* Would a mount at `target` have the data of the service's database? An image of another name may
 * be any database, so then each one's directories count. */
static bool holds_database(const struct adaption *a, const char *target)
{
    for (size_t i = 0; i < ARRAY_SIZE(database_engines); i++) {
        const struct database_engine *engine = &database_engines[i];
        const char *given =
            json_str_exact(json_get(a->service, "environment"), engine->variable ?: "");
        CLEANUP(freep) char *all = xasprintf("%s %s", engine->directories, given);
        char *rest = all;
        for (const char *dir; (dir = strsep(&rest, " ")) != NULL;)
            if (dir[0] == '/' &&
                (a->database == NULL ? is_within(target, dir)
                                     : a->database == engine && is_within(dir, target)))
                return true;
    }
    return false;
}

static void add_mount_line(struct advice *v, const char *source, const char *target,
                           bool is_read_only, const char *comment)
{
    CLEANUP(freep) char *text = xasprintf("%s:%s%s", source, target, is_read_only ? ":ro" : "");
    buf_adds(&v->mounts, "      - ");
    add_quoted(&v->mounts, text);
    buf_addf(&v->mounts, "%s\n", comment);
}

static void add_reset_line(struct advice *v, const char *target, const char *comment)
{
    CLEANUP(json_decrefp) json_t *string = json_string(target); /* no variable is filled in here */
    CLEANUP(freep) char *quoted = json_dumps(string, JSON_ENCODE_ANY);
    buf_addf(&v->mounts, "      - !reset %s # %s\n", quoted, comment);
}

/* Named after the directory, so that services which shared that share the volume. */
static void advise_volume(struct adaption *a, struct advice *v, const json_t *mount)
{
    const struct compose *c = a->compose;
    const char *path = spec_text(mount, "source");
    CLEANUP(freep) char *stem = name_after("", source_name(c, path)), *name = NULL;
    json_t *volumes = spec_object(c->model, "volumes");
    for (int n = 1;
         name == NULL || !spec_says(json_object_get(volumes, name), READING_IS_LOCAL, path); n++) {
        free(name);
        name = n == 1 && strlen(stem) > 1 ? xstrdup(stem) : xasprintf("%s%d", stem, n);
        if (json_object_get(volumes, name) != NULL)
            continue;
        json_object_set_new(volumes, name, json_pack("{ss}", READING_IS_LOCAL, path));
        buf_addf(&a->volume_lines, "  %s:\n", name);
    }
    add_mount_line(v, name, spec_text(mount, "target"), json_is_true(json_get(mount, "read_only")),
                   " # keeps what the service writes; your own files are not copied");
}

static bool advise_files(const struct compose *c, struct advice *v, const json_t *mount,
                         const json_t *files)
{
    const size_t n = json_array_size(files), skipped = strlen(spec_text(mount, "source"));
    for (size_t i = 0; i < n; i++) {
        const char *path = json_string_value(json_array_get(files, i));
        if (n > CARRIED_FILES_MAX || strchr(path + skipped, ':') != NULL ||
            !can_be_carried(c, path, true))
            return false;
    }
    add_reset_line(v, spec_text(mount, "target"), "its files follow; add a line for each new one");
    CLEANUP(freep) char *dir = reading_clean_path(spec_text(mount, "target"));
    for (size_t i = 0; i < n; i++) {
        const char *path = json_string_value(json_array_get(files, i));
        CLEANUP(freep) char *source = xasprintf("./%s", source_name(c, path));
        CLEANUP(freep)
        char *target = xasprintf("%s/%s", dir, path + skipped + (path[skipped] == '/'));
        add_mount_line(v, source, target, true, "");
    }
    return true;
}

/* Another service's database or program may fill a directory that this one only reads. */
static bool is_written(const struct adaption *a, const char *path)
{
    JSON_FOR_EACH_MEMBER(name, service, json_get(a->compose->model, "services"))
        JSON_FOR_EACH(mount, json_get(service, "volumes"))
            if (spec_says(mount, "source", path) && !json_is_true(json_get(mount, "read_only")))
                return true;
    return false;
}

/* As the project's files would write it. The caller's. */
static char *written_path(const struct compose *c, const char *path)
{
    if (!is_within(path, c->dir))
        return xstrdup(path);
    return is_within(c->dir, path) ? xstrdup(".") : xasprintf("./%s", source_name(c, path));
}

static void advise_node_path(const struct adaption *a, struct advice *v, const char *path,
                             const char *target, bool is_read_only)
{
    CLEANUP(freep) char *written = written_path(a->compose, path);
    CLEANUP(freep)
    char *on_node =
        xasprintf("/srv/%s%s", a->stack, written[0] == '.' ? written + 1 : strrchr(written, '/'));
    add_mount_line(v, on_node, target, is_read_only, " # copy it to this path on the nodes first");
}

/* An SQLite database among the code would be lost with each deploy once the image replaces the
 * mount, unless an inner mount has it. */
static void advise_on_sqlite(const struct adaption *a, struct advice *v, const json_t *mount,
                             const json_t *files)
{
    JSON_FOR_EACH(file, files) {
        const char *path = json_string_value(file);
        CLEANUP(freep)
        char *joined = xasprintf("%s/%s", spec_text(mount, "target"),
                                 path + strlen(spec_text(mount, "source")));
        CLEANUP(freep) char *target = reading_clean_path(joined);
        bool is_lost = is_named(path, SQLITE_NAMES) && !json_is_true(json_get(mount, "read_only"));
        JSON_FOR_EACH(inner, json_get(a->service, "volumes"))
            is_lost =
                is_lost && (!is_within(target, spec_text(inner, "target")) ||
                            is_within(spec_text(mount, "target"), spec_text(inner, "target")));
        if (is_lost)
            advise_node_path(a, v, path, target, false);
    }
}

/* False if only a path on the nodes can stand for the directory. */
static bool advise_on_directory(struct adaption *a, struct advice *v, const json_t *mount)
{
    struct compose *c = a->compose;
    const char *path = spec_text(mount, "source"), *target = spec_text(mount, "target");
    const json_t *build = json_get(a->service, "build");
    CLEANUP(json_decrefp) json_t *files = json_array();
    CLEANUP(freep) char *context = NULL;
    if (reading_path(&(struct reading){.compose = c}, spec_text(build, "context"), &context, NULL) <
        0)
        return false;
    const bool is_context = is_within(context, path); /* without `build`, the project's directory */
    const bool is_code = (c->edited == NULL && list_files(path, files)) || is_context;
    const bool has_files = json_array_size(files) > 0;
    const bool is_setup = has_files && (is_within(target, "/etc") || is_named(target, SETUP_NAMES));
    const bool has_data_name = !is_context && strstr(target, "initdb") == NULL &&
                               (is_named(path, DATA_NAMES) || is_named(target, DATA_NAMES));
    if (is_written(a, path) &&
        (holds_database(a, target) || has_data_name || !(is_code || is_setup))) {
        advise_volume(a, v, mount);
        return true;
    }
    const bool is_built_in = build != NULL && (is_context || (is_code && is_within(path, context)));
    const bool can_be_built_in = build == NULL && has_files && is_within(path, c->dir);
    /* Code gets new files often, and a line for each would be forgotten. */
    if (!is_built_in && !(can_be_built_in && is_code) && has_files &&
        advise_files(c, v, mount, files))
        return true;
    if (!is_built_in && !can_be_built_in)
        return false;
    if (can_be_built_in) {
        CLEANUP(freep) char *written = written_path(c, path);
        CLEANUP(json_decrefp) json_t *paths = json_pack("[ss]", written, target);
        CLEANUP(freep) char *line = json_text(paths);
        buf_addf(&v->copies, "COPY %s", line);
    }
    add_reset_line(v, target, "the image must have it; each deploy discards what is written there");
    advise_on_sqlite(a, v, mount, files);
    return true;
}

static void advise(struct adaption *a, struct advice *v, const json_t *mount)
{
    const char *path = spec_text(mount, "source"), *target = spec_text(mount, "target");
    CLEANUP(freep) char *written = written_path(a->compose, path);
    struct stat st;
    const bool is_unknown = a->compose->edited != NULL,
               exists = !is_unknown && stat(path, &st) == 0;
    const bool is_directory = exists ? S_ISDIR(st.st_mode) : !is_named(target, "?*.!(d)");
    project_note(a, mount, "error: %s is not on the servers%s", written,
                 is_unknown || (exists && is_directory) ? ""
                 : !exists                              ? ", nor on this machine"
                           : ", and a deploy sends only small files of the project that are not "
                             "empty and hold no data");
    a->n_problems++;
    if (is_directory && advise_on_directory(a, v, mount))
        return;
    if (!exists && (!is_written(a, path) || strstr(target, "initdb") != NULL))
        add_reset_line(v, target, "if the service needs it, create it instead");
    else
        advise_node_path(a, v, path, target, json_is_true(json_get(mount, "read_only")));
}

/* ---- the mounts that other keys stand for ---- */

static void add_tmpfs(json_t *mounts, const char *text)
{
    CLEANUP(freep) char *copy = xstrdup(text);
    char *rest = copy;
    json_t *mount = json_pack("{ss ss}", "type", "tmpfs", "target", strsep(&rest, ":"));
    int64_t bytes;
    for (const char *option; (option = strsep(&rest, ",")) != NULL;) {
        if (starts_with(option, "size=") &&
            units_parse_size(option + strlen("size="), &bytes, NULL) == 0)
            spec_set(mount, "tmpfs.size", json_integer(bytes));
        if (starts_with(option, "mode="))
            spec_set(mount, "tmpfs.mode", json_integer(strtol(option + strlen("mode="), NULL, 8)));
    }
    json_array_append_new(mounts, mount);
}

/* Where the makers' image has its volume; NULL: that is not certain. */
static const char *image_volume(const struct adaption *a)
{
    const char *pgdata = json_str_exact(json_get(a->service, "environment"), "PGDATA");
    const long major = database_postgres_major(a->image);
    if (strstr(a->image, "bitnami") != NULL || strstr(a->image, "timescaledb-ha") != NULL)
        return NULL;
    if (a->database != &database_engines[0])
        return a->database->volume;
    return pgdata[0] != '\0'                   ? pgdata
           : major == 0                        ? POSTGRES_OWN_PGDATA
           : major >= POSTGRES_VERSIONED_MAJOR ? "/var/lib/postgresql"
                                               : a->database->volume;
}

/* The image also serves for clients, such as a job that loads a dump. */
static bool runs_server(const struct adaption *a)
{
    const char *program = json_string_value(json_array_get(json_get(a->service, "command"), 0));
    if (json_array_size(json_get(a->service, "ports")) > 0 ||
        json_get(a->service, "healthcheck") != NULL)
        return true;
    CLEANUP(freep) char *servers = xasprintf(" %s ", a->database->servers);
    CLEANUP(freep) char *word = xasprintf(" %s ", last_part(program ?: ""));
    return json_get(a->service, "entrypoint") == NULL &&
           (program == NULL || program[0] == '-' || strstr(servers, word) != NULL);
}

/* Compose hands a container's anonymous volume on to the next one, but a new task starts with an
 * empty one. So a database without a named volume would lose its rows with the first update. */
static void keep_database(struct adaption *a, json_t *mounts)
{
    const struct compose *c = a->compose;
    CLEANUP(freep) char *command = json_joined(json_get(a->service, "command"), " ");
    if (a->database == NULL || a->database->may_be_cache || !runs_server(a) ||
        (a->database->flag != NULL && strstr(command, a->database->flag) != NULL))
        return; /* with that flag its data is elsewhere, which the managers check */
    const char *target = image_volume(a);
    /* These images declare it as a VOLUME, which hides a mount of its parent. */
    const bool hides_parent = strv_has(
        (const char *const[]){"/var/lib/postgresql/data", "/var/lib/mysql", "/data/db", NULL},
        target ?: "");
    json_t *anonymous = NULL;
    JSON_FOR_EACH(mount, mounts) {
        const char *at = spec_text(mount, "target");
        if (hides_parent ? !is_within(at, target) || !is_within(target, at)
                         : !holds_database(a, at))
            continue;
        if (json_get(mount, "source") != NULL || !spec_says(mount, "type", "volume"))
            return;
        anonymous = mount;
    }
    if ((target == NULL && anonymous == NULL) || spec_number(a->service, "deploy.replicas") > 1) {
        compose_note(c, a->name, "image",
                     "warning: the database loses its data with each update: mount a named volume "
                     "at its data directory");
        return;
    }
    CLEANUP(freep) char *key = xasprintf("%s.data", a->name);
    CLEANUP(freep)
    char *note =
        xasprintf("the database's data is in no named volume, so it gets %s_%s", a->stack, key);
    compose_note(c, a->name, "image", note);
    json_fill(spec_object(c->model, "volumes"), key, json_object());
    if (anonymous != NULL) {
        spec_set(anonymous, "source", json_string(key));
        return;
    }
    json_array_append_new(
        mounts, json_pack("{ss ss ss}", "type", "volume", "source", key, "target", target));
    if (strcmp(target, POSTGRES_OWN_PGDATA) == 0)
        spec_set(a->service, "environment.PGDATA", json_string(target));
}

void project_adapt_mounts(struct adaption *a)
{
    json_t *mounts = json_array();
    struct advice v = {0};
    JSON_FOR_EACH(item, json_get(a->service, "volumes")) {
        const bool is_local = json_get(item, READING_IS_LOCAL) != NULL;
        if (is_local && carry_file(a, item))
            continue;
        if (is_local)
            advise(a, &v, item);
        json_array_append(mounts, item);
    }
    JSON_FOR_EACH(item, json_get(a->service, "tmpfs"))
        add_tmpfs(mounts, json_string_value(item));
    if (spec_number(a->service, "shm_size") > 0)
        json_array_append_new(
            mounts, json_pack("{ss ss s{sO si}}", "type", "tmpfs", "target", "/dev/shm", "tmpfs",
                              "size", json_get(a->service, "shm_size"), "mode", SHM_MODE));
    keep_database(a, mounts);
    json_object_set_new(a->service, "volumes", mounts);
    if (v.copies.len > 0) {
        CLEANUP(freep)
        char *dockerfile =
            xasprintf("FROM %s\n%s", spec_text(a->service, "image"), buf_str(&v.copies));
        buf_adds(&a->lines, "    image: !reset null\n    build:\n      dockerfile_inline: ");
        add_quoted(&a->lines, dockerfile);
        buf_adds(&a->lines, "\n");
    }
    if (v.mounts.len > 0)
        buf_addf(&a->lines, "    volumes:\n%s", buf_str(&v.mounts));
    buf_done(&v.mounts);
    buf_done(&v.copies);
}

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
#include "common/utf8.h"

#define CARRIED_BYTES_MAX  ((size_t)500 << 10) /* what a secret may have */
#define CARRIED_FILES_MAX  20                  /* of one directory */
#define LISTED_ENTRIES_MAX 2000

/* Patterns for the last part of a path. */
#define DATA_NAMES                                                                                 \
    "@(*data|data?(base)?(s)|db|*.db|*.sqlite*|*upload*|media|storage|files|log?(s)|backup?(s)|"   \
    "output?(s)|var|letsencrypt|certbot|acme?(.sh|.json))"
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
    if (path[0] != '/' || strstr(file, ".swarm.y") != NULL)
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

/* Stored names have it, so it must never change. */
static unsigned hash_of(const char *path)
{
    unsigned hash = 0;
    for (; *path != '\0'; path++)
        hash = hash * 31 + (unsigned char)*path;
    return hash & 0xffffff;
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
    CLEANUP(freep) char *name = name_after("", last_part(path));
    return xasprintf("%.16s.%06x.%o", name[0] != '\0' ? name : "file",
                     hash_of(source_name(c, path)), mode);
}

/* Turns the mount into a secret, if it is fit for that. Any file may be private, and viewers can
 * read configs. */
static bool carry_file(const struct adaption *a, const json_t *mount)
{
    const struct compose *c = a->compose;
    const char *path = spec_text(mount, "source");
    CLEANUP(freep) char *as_program = key_of_file(c, path, 0555);
    CLEANUP(freep) char *stored = xasprintf("%s_%s", a->stack, as_program);
    struct stat st;
    const bool is_program = c->edited != NULL ? source_has_data(c, "secrets", stored, path)
                                              : stat(path, &st) == 0 && (st.st_mode & S_IXUSR) != 0;
    const int mode = is_program ? 0555 : 0444;
    CLEANUP(freep)
    char *key = key_of_file(c, path, mode), *name = xasprintf("%s_%s", a->stack, key);
    if (c->edited != NULL ? !source_has_data(c, "secrets", name, path)
                          : !can_be_carried(c, path, json_is_true(json_get(mount, "read_only"))))
        return false;
    json_object_set_new(spec_object(c->model, "secrets"), key, json_pack("{ss}", "file", path));
    json_array_append_new(
        spec_array(a->service, "secrets"),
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
    add_reset_line(v, spec_text(mount, "target"),
                   "read-only copies follow; add a line for each new file");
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
    const char *name;
    size_t i;
    json_t *service, *mount;
    json_object_foreach(json_get(a->compose->model, "services"), name, service)
        json_array_foreach(json_get(service, "volumes"), i, mount)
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

/* Where the service sees `path`, which is below the mount's source. NULL if it cannot write there,
 * or an inner mount has it. The caller's. */
static char *writable_target(const struct adaption *a, const json_t *mount, const char *path)
{
    const char *outer = spec_text(mount, "target");
    CLEANUP(freep)
    char *joined = xasprintf("%s/%s", outer, path + strlen(spec_text(mount, "source")));
    size_t i;
    json_t *inner;
    json_array_foreach(json_get(a->service, "volumes"), i, inner)
        if (is_within(joined, spec_text(inner, "target")) &&
            !is_within(outer, spec_text(inner, "target")))
            return NULL;
    return json_is_true(json_get(mount, "read_only")) ? NULL : reading_clean_path(joined);
}

/* A volume would hide each later version of a package or of assets with such a name. */
static bool is_data_among_code(const FTSENT *dir)
{
    if (dir->fts_level == 1
            ? !is_named(dir->fts_name, "@(data|storage|media|upload?(s))")
            : !is_named(dir->fts_name, "@(media|upload?(s))") ||
                  is_named(dir->fts_parent->fts_name, "@(src|assets|static|doc?(s))"))
        return false;
    CLEANUP(json_decrefp) json_t *files = json_array();
    size_t i;
    json_t *file;
    (void)list_files(dir->fts_path, files);
    json_array_foreach(files, i, file) {
        const char *below = json_string_value(file) + dir->fts_pathlen + 1;
        if (strchr(below, '/') == NULL && is_named(below, CODE_NAMES) &&
            !is_named(below, "@(index.php|*.html)"))
            return false;
    }
    return true;
}

/* Uploads or an SQLite database among the code would be lost with each deploy once the image
 * replaces the mount. Directories are sought two levels deep. */
static void advise_on_inner_data(struct adaption *a, struct advice *v, const json_t *mount,
                                 const json_t *files)
{
    CLEANUP(freep) char *root = xstrdup(spec_text(mount, "source"));
    FTS *walk =
        a->compose->edited != NULL
            ? NULL
            : fts_open((char *[]){root, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    for (FTSENT *entry; walk != NULL && (entry = fts_read(walk)) != NULL;) {
        if (entry->fts_info != FTS_D || entry->fts_level == 0)
            continue;
        if (entry->fts_level == 2 || is_named(entry->fts_name, TOOL_NAMES))
            (void)fts_set(walk, entry, FTS_SKIP);
        CLEANUP(freep) char *target = writable_target(a, mount, entry->fts_path);
        if (target == NULL || !utf8_is_whole(entry->fts_path) || !is_data_among_code(entry))
            continue;
        json_t *inner = json_pack("{ss ss}", "source", entry->fts_path, "target", target);
        advise_volume(a, v, inner);
        json_array_append_new(json_get(a->service, "volumes"), inner);
    }
    if (walk != NULL)
        (void)fts_close(walk);
    size_t i;
    json_t *file;
    json_array_foreach(files, i, file) {
        CLEANUP(freep) char *target = writable_target(a, mount, json_string_value(file));
        if (target != NULL && is_named(json_string_value(file), SQLITE_NAMES))
            advise_node_path(a, v, json_string_value(file), target, false);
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
    bool has_data = is_named(path, DATA_NAMES) || is_named(target, DATA_NAMES);
    for (size_t i = 0; !is_code && !has_data && i < json_array_size(files); i++)
        has_data = is_named(json_string_value(json_array_get(files, i)), DATA_NAMES);
    has_data = has_data && !is_context && strstr(target, "initdb") == NULL;
    if (is_written(a, path) && (holds_database(a, target) || has_data || !(is_code || is_setup))) {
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
    advise_on_inner_data(a, v, mount, files);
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

void project_adapt_mounts(struct adaption *a)
{
    json_t *mounts = json_array();
    struct advice v = {0};
    size_t i;
    json_t *item;
    json_array_foreach(json_get(a->service, "volumes"), i, item) {
        const bool is_local = json_get(item, READING_IS_LOCAL) != NULL;
        if (is_local && carry_file(a, item))
            continue;
        if (is_local)
            advise(a, &v, item);
        json_array_append(mounts, item);
    }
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

/* source.h - the files that a stack was deployed from, as one document that the managers store with
 * the revision, and that the console edits. docs/reference/api.md describes it.
 *
 * It has what is needed to make the same requests again, and no more: the compose files, the
 * variables that they used, the assignments of env_files, and seccomp profiles. Of secrets and
 * configs it has only the paths. What only a build reads is left out. */
#ifndef CLI_COMPOSE_SOURCE_H
#define CLI_COMPOSE_SOURCE_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

/* Where a command of the console finds the edited source, from its working directory. */
#define SOURCE_EDITED_FILE "../source.json"

struct compose;
struct wanted;

/* A new source of what `c` has read. ERR_LIMIT or ERR_DENIED say why there must be none. */
int source_make(const struct compose *c, const struct wanted *w, json_t **ret, struct err *e);

/* Reads an edited source into a new `c`, in place of compose_read_dotenv() and compose_add(). */
int source_open(struct compose *c, json_t *source, struct err *e);

/* Refuses an edit with a file that nothing has read: it was meant to replace one that would stay.
 * The keys of the edited source's "Uploads" are their paths. Call it after wanted_init(). */
int source_check_uploads(const struct compose *c, struct err *e);

/* ---- for the files of this folder ---- */

/* The path from the directory if it is below that, and else as it is. Within `path`. */
const char *source_name(const struct compose *c, const char *path);

/* Adds a file to the list `key` of the source, "ComposeFiles" or "Files". */
void source_keep(const struct compose *c, const char *key, const char *path, const char *text);

/* The path to open: in an edit, that of an upload which replaces the file. For a file outside
 * the directory that is its absolute path without the first slash. Within `path`. */
const char *source_locate(const struct compose *c, const char *path);

/* In an edit, the stored text of an env_file or a seccomp profile; otherwise NULL. */
const char *source_text(const struct compose *c, const char *path);

/* In an edit, whether the secret or config `name` was deployed from this very path. */
bool source_has_data(const struct compose *c, const char *section, const char *name,
                     const char *path);

#endif

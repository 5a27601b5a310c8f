/* copy_step.c - COPY, ADD and WORKDIR: writes into an overlay of the base, and stages its upper
 * directory as a layer. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "agent/swarm-image/build/copier.h"
#include "agent/swarm-image/build/file_mode.h"
#include "agent/swarm-image/build/operations.h"
#include "agent/swarm-image/build/owner.h"
#include "agent/swarm-image/build/sources.h"
#include "agent/swarm-image/build/staging.h"
#include "common/fs.h"
#include "common/mem.h"

#define TARGET "/target"
#define BASE   "/base"

struct step {
    const struct job *job;
    const json_t *selection; /* NULL for WORKDIR */
    bool is_linked;          /* it does not see the base, except to look up --chown */
};

static bool is_directory(const char *root_path, const char *path)
{
    CLEANUP(closep) int root = open(root_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    CLEANUP(closep) int fd = fs_open_in_root(root, path, O_PATH | O_DIRECTORY, 0, NULL);
    return fd >= 0;
}

static int write_in_child(void *arg, struct confined_result *ret, struct err *e)
{
    const struct step *s = arg;
    const json_t *details = s->job->details;
    const char *owner = operation_text(details, "chown");
    struct copier_options o = {.root = TARGET,
                               .destination = operation_text(details, "destination"),
                               .mode = json_string_value(json_object_get(details, "chmod")),
                               .replaces = json_is_true(json_object_get(details, "replaces")),
                               .limits = s->job->limits};
    (void)ret;
    if (s->selection == NULL && is_directory(TARGET, o.destination))
        return 0;
    /* The USER of a WORKDIR need not exist yet. Its directory then belongs to root. */
    if (owner[0] != '\0' && owner_find(s->is_linked ? BASE : TARGET, owner, &o, e) < 0 &&
        s->selection != NULL)
        return e->code;
    return copier_run(&o, s->selection, e);
}

static int run_step(struct job *job, json_t *selection, struct err *e)
{
    CLEANUP(confined_done) struct confined c = {.job = job, .kind = SANDBOX_INSIDE};
    CLEANUP(freep) char *upper = staging_directory(job, e);
    const json_t *layers = json_object_get(json_object_get(job->details, "base"), "layers");
    const char *chmod_text = json_string_value(json_object_get(job->details, "chmod"));
    mode_t mode = 0;
    /* As in BuildKit, --chmod turns --link off. */
    struct step s = {.job = job,
                     .selection = selection,
                     .is_linked =
                         json_is_true(json_object_get(job->details, "link")) && chmod_text == NULL};
    if (upper == NULL || (selection != NULL && sources_mount(&c, selection, e) < 0))
        return e->code;
    if (chmod_text != NULL && !file_mode_apply(chmod_text, &mode))
        return err_set(e, ERR_INVALID,
                       "invalid --chmod=%s: use an octal mode up to 7777, or a symbolic one such "
                       "as u=rwX,go=rX",
                       chmod_text);
    if (s.is_linked) {
        confined_bind(&c, TARGET, upper, CONFINED_WRITE);
        confined_overlay(&c, BASE, layers, NULL);
    } else {
        confined_overlay(&c, TARGET, layers, upper);
    }
    return confined_run(&c, write_in_child, &s, e) < 0 ? e->code : staging_finish(job, e);
}

int operation_copy(struct job *job, struct err *e)
{
    return run_step(job, job->details, e);
}

int operation_mkdir(struct job *job, struct err *e)
{
    return run_step(job, NULL, e);
}

/* copy_step.c - COPY, ADD and WORKDIR: writes into an overlay of the base, and stages its upper
 * directory as a layer. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "agent/swarm-build/in-swarm-image/copier.h"
#include "agent/swarm-build/in-swarm-image/file_mode.h"
#include "agent/swarm-build/in-swarm-image/operations.h"
#include "agent/swarm-build/in-swarm-image/owner.h"
#include "agent/swarm-build/in-swarm-image/sources.h"
#include "agent/swarm-build/in-swarm-image/staging.h"
#include "common/fs.h"
#include "common/mem.h"

#define TARGET "/target"
#define BASE   "/base"

struct step {
    const struct job *job;
    const FilesRequest *request;
    bool is_linked; /* it does not see the base, except to look up --chown */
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
    const FilesRequest *r = s->request;
    const FilesRequest *selection = r->operation == FILES_OPERATION__COPY ? r : NULL;
    struct copier_options o = {.root = TARGET,
                               .destination = r->destination,
                               .mode = r->chmod[0] != '\0' ? r->chmod : NULL,
                               .replaces = r->replaces,
                               .limits = s->job->limits};
    (void)ret;
    if (selection == NULL && is_directory(TARGET, o.destination))
        return 0;
    /* The USER of a WORKDIR need not exist yet. Its directory then belongs to root. */
    if (r->chown[0] != '\0' && owner_find(s->is_linked ? BASE : TARGET, r->chown, &o, e) < 0 &&
        selection != NULL)
        return e->code;
    return copier_run(&o, selection, e);
}

int operation_copy(struct job *job, FilesRequest *r, FilesResult *ret, struct err *e)
{
    CLEANUP(confined_done) struct confined c = {.job = job, .kind = SANDBOX_INSIDE};
    CLEANUP(freep) char *upper = staging_directory(job, e);
    mode_t mode = 0;
    /* As in BuildKit, --chmod turns --link off. */
    struct step s = {.job = job, .request = r, .is_linked = r->link && r->chmod[0] == '\0'};
    if (upper == NULL || sources_mount(&c, r, e) < 0)
        return e->code;
    if (r->chmod[0] != '\0' && !file_mode_apply(r->chmod, &mode))
        return err_set(e, ERR_INVALID,
                       "invalid --chmod=%s: use an octal mode up to 7777, or a symbolic one such "
                       "as u=rwX,go=rX",
                       r->chmod);
    if (s.is_linked) {
        confined_bind(&c, TARGET, upper, CONFINED_WRITE);
        confined_overlay(&c, BASE, r->base_layers, r->n_base_layers, NULL);
    } else {
        confined_overlay(&c, TARGET, r->base_layers, r->n_base_layers, upper);
    }
    return confined_run(&c, write_in_child, &s, e) < 0 ? e->code : staging_finish(job, r, ret, e);
}

/* export.c - see export.h; and the same as a tar. */
#include "agent/swarm-image/build/export.h"

#include "agent/swarm-image/build/copier.h"
#include "agent/swarm-image/build/operations.h"
#include "agent/swarm-image/build/owner.h"
#include "agent/swarm-image/build/sources.h"
#include "agent/swarm-image/files/pack.h"
#include "agent/swarm-image/job/out.h"
#include "agent/swarm-image/layers/blobs.h"
#include "common/fs.h"
#include "common/mem.h"

#define TARGET "/target"
#define USERS  "/users"
#define COPY   "/files"
#define TAR    "export.tar"

static int copy_in_child(void *selection, struct confined_result *ret, struct err *e)
{
    struct copier_options o = {.root = TARGET, .destination = COPY, .keeps_top = true};
    const char *owner = operation_text(selection, "chown");
    (void)ret;
    if (owner[0] != '\0' && owner_find(USERS, owner, &o, e) < 0)
        return e->code;
    return copier_run(&o, selection, e);
}

char *export_files(const struct job *job, json_t *selection, struct err *e)
{
    CLEANUP(confined_done) struct confined c = {.job = job, .kind = SANDBOX_INSIDE};
    CLEANUP(freep) char *dir = xasprintf("%s/export", job->tmp);
    confined_bind(&c, TARGET, dir, CONFINED_WRITE);
    if (operation_text(selection, "chown")[0] != '\0')
        confined_overlay(&c, USERS, json_object_get(selection, "user_layers"), NULL);
    if (fs_mkdirs(dir, 0755, e) < 0 || sources_mount(&c, selection, e) < 0 ||
        confined_run(&c, copy_in_child, selection, e) < 0)
        return NULL;
    return xasprintf("%s" COPY, dir);
}

static int pack_file(void *pack, const struct source_file *f, struct err *e)
{
    if (f->path[0] != '\0')
        return pack_entry(pack, f->dir, f->name, &f->st, f->path, e);
    if (S_ISDIR(f->st.st_mode))
        return 0;
    return pack_entry(pack, f->dir, f->name, &f->st, strrchr(f->match, '/') + 1, e);
}

static int pack_in_child(void *selection, struct confined_result *ret, struct err *e)
{
    struct pack *p = pack_new(CONFINED_FD);
    const struct source_visitor visitor = {.enter = pack_file, .arg = p};
    (void)ret;
    return pack_finish(p, sources_walk(selection, &visitor, e), e);
}

static char *export_tar(const struct job *job, json_t *selection, struct err *e)
{
    CLEANUP(closep) int fd = blob_tmp(job, TAR, e);
    CLEANUP(confined_done) struct confined c = {.job = job, .kind = SANDBOX_INSIDE, .fd = fd};
    if (fd < 0 || sources_mount(&c, selection, e) < 0 ||
        confined_run(&c, pack_in_child, selection, e) < 0)
        return NULL;
    return xasprintf("%s/" TAR, job->tmp);
}

int operation_export(struct job *job, struct err *e)
{
    CLEANUP(freep)
    char *path = json_is_true(json_object_get(job->details, "tar"))
                     ? export_tar(job, job->details, e)
                     : export_files(job, job->details, e);
    if (path == NULL)
        return e->code;
    out_line("result", json_pack("{s:s}", "path", path));
    return 0;
}

/* untar.h - the child that turns a tar stream into files; runs in SANDBOX_UNTAR.
 *
 * Reads the stream on descriptor 3, works on "/", and writes its findings to descriptor 4 as a
 * series of NUL-terminated records, of which the last says how it ended:
 *
 *     I path, E path, O path     see tree.h
 *     R bytes entries skipped    done; decimal; bytes of file content, entries left out
 *     F code message             failed; code is an enum err_code
 *
 * Follows OCI image-spec layer.md. Left out, and counted: device nodes, sockets, hard links to
 * them, and extended attributes other than user.* and security.capability (a layer has no say in
 * trusted.overlay.*).
 * The whole stream is read, also what stands behind the archive's end: its digest covers it. */
#ifndef AGENT_SWARM_IMAGE_UNTAR_H
#define AGENT_SWARM_IMAGE_UNTAR_H

#include <stdbool.h>
#include <sys/types.h>

#include "agent/swarm-image/job/limits.h"
#include "common/err.h"

#define UNTAR_IN_FD  3
#define UNTAR_OUT_FD 4

/* An archive that goes among files which are there already (`docker cp`). It may be compressed. */
struct untar_into {
    const char *dir;  /* its entries, and what their hard links name, lie below this path */
    bool keeps_kinds; /* no directory is replaced by something else, nor the other way round */
    bool has_owner;   /* everything becomes that of `uid` and `gid` */
    uid_t uid;
    gid_t gid;
    int64_t id_limit; /* an owner from here on becomes root; 0: none does */
};

struct untar_job {
    struct limits limits;
    bool whiteouts; /* a layer; else a plain archive, whose ".wh." names mean nothing */
    const struct untar_into *into; /* NULL: the tree is new */
};

int untar_run(void *job); /* for sandbox_spawn() */
/* The same, but it tells how it ended as any function does. */
int untar_into(const struct untar_job *job, struct err *e);
/* The same, from `fd` into the directory `root`. */
int untar_file(const struct untar_job *job, const char *root, int fd, struct err *e);
/* Whether the file is a tar, plain or compressed, with at least one entry. Rewinds it. */
bool untar_is_archive(int fd);

bool untar_takes_xattr(const char *name);

#endif

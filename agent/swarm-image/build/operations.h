/* operations.h - what `swarm-image build` does for swarm-build (agent/swarm-build/files/files.h).
 *
 * Each takes its arguments from job->details, works in job->tmp, which stays for the length of the
 * build, and answers {"result":...}. The shapes that recur:
 *
 *     TREE       {"context": directory, "digest_cache": file} or {"layers": [topmost first]}
 *     SELECTION  "sources": [{"tree": TREE, "path", "literal", "unpack", "content" (base64)}],
 *                "excludes": [], "parents"
 *     BASE       "base": {"layers": [], "chain", "time_max"}
 *     LAYERS     "layers": [{"chain","diff_id","blob","blob_size","size","opaque_root","dir"}] */
#ifndef AGENT_SWARM_IMAGE_OPERATIONS_H
#define AGENT_SWARM_IMAGE_OPERATIONS_H

#include "agent/swarm-image/job/job.h"

/* Descriptor 0 -> "path", "name". */
int operation_context(struct job *job, struct err *e);
/* "context", "patterns" (base64) -> nothing. */
int operation_ignore(struct job *job, struct err *e);
/* "url", "is_context", "checksum", "authorization" -> "path", "name", "digest", "bytes". */
int operation_download(struct job *job, struct err *e);
/* "url", "ref", "subdir", "checksum", "keep_git_dir", "submodules", "authorization", "ssh_agent"
 * -> "path", "digest". */
int operation_clone(struct job *job, struct err *e);
/* SELECTION -> "digest", "matches". */
int operation_checksum(struct job *job, struct err *e);
/* BASE, SELECTION, "destination", "chown", "chmod", "link", "replaces" -> LAYERS. */
int operation_copy(struct job *job, struct err *e);
/* BASE, "destination", "chown" -> LAYERS. */
int operation_mkdir(struct job *job, struct err *e);
/* BASE, "dir", "id_base", "mount_points" -> LAYERS. */
int operation_commit(struct job *job, struct err *e);
/* LAYERS -> LAYERS. */
int operation_publish(struct job *job, struct err *e);
/* SELECTION of one literal source, "tar" -> "path". */
int operation_export(struct job *job, struct err *e);

/* A string member of `object`; "" if there is none. Borrowed. */
const char *operation_text(const json_t *object, const char *key);

#endif

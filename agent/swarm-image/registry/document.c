/* document.c - see document.h. */
#include "agent/swarm-image/registry/document.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/swarm-image/job/out.h"
#include "common/fs.h"
#include "common/mem.h"

static int wait_for_it(struct fetcher *f, struct document *d, char claimed[DIGEST_TEXT_BYTES],
                       struct err *e)
{
    for (;;) {
        struct fetch_event ev;
        if (fetcher_next(f, &ev, e) < 0)
            return e->code;
        if (ev.kind == FETCH_FAILED)
            return err_set(e, ev.code < 0 ? ev.code : ERR_IO, "%s", ev.text);
        if (ev.kind == FETCH_DONE) {
            memcpy(d->media_type, ev.media_type, sizeof(d->media_type));
            memcpy(claimed, ev.digest, DIGEST_TEXT_BYTES);
            return 0;
        }
    }
}

static int check(const struct document *d, const char *name, const char *claimed, int64_t size,
                 struct err *e)
{
    struct digest want;
    if (size >= 0 && (int64_t)d->bytes.len != size)
        return err_set(e, ERR_CORRUPT, "%s has %zu bytes instead of %lld", name, d->bytes.len,
                       (long long)size);
    if (digest_parse(name, &want) && !digest_equal(&want, &d->digest))
        return err_set(e, ERR_CORRUPT, "manifest verification failed for digest %s: got sha256:%s",
                       name, d->digest.hex);
    if (digest_parse(claimed, &want) && !digest_equal(&want, &d->digest))
        return err_set(
            e, ERR_CORRUPT,
            "manifest verification failed: the registry says %s, its bytes are sha256:%s", claimed,
            d->digest.hex);
    return 0;
}

int document_get(struct fetcher *f, const struct job *job, enum fetch_kind kind, const char *name,
                 int64_t size, struct document *ret, struct err *e)
{
    struct fetch_request r = {
        .id = UINT32_MAX, .kind = kind, .bytes_max = size >= 0 ? size : MANIFEST_BYTES_MAX};
    struct document d = {0};
    char claimed[DIGEST_TEXT_BYTES] = "";
    (void)job;
    if (size > MANIFEST_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "%s: %lld bytes are more than %u", name, (long long)size,
                       MANIFEST_BYTES_MAX);
    CLEANUP(closep) int file = memfd_create("document", MFD_CLOEXEC);
    if (file < 0)
        return err_errno(e, errno, "memfd");
    snprintf(r.name, sizeof(r.name), "%s", name);
    int rv = fetcher_get(f, &r, file, e);
    if (rv == 0)
        rv = wait_for_it(f, &d, claimed, e);
    if (rv == 0 && lseek(file, 0, SEEK_SET) < 0)
        rv = err_errno(e, errno, "seek");
    if (rv == 0)
        rv = fs_read_fd(file, MANIFEST_BYTES_MAX, &d.bytes, e);
    if (rv == 0) {
        d.digest = digest_of(d.bytes.data, d.bytes.len);
        rv = check(&d, name, claimed, size, e);
    }
    if (rv < 0)
        document_done(&d);
    else
        *ret = d;
    return rv;
}

void document_done(struct document *d)
{
    buf_done(&d->bytes);
    *d = (struct document){0};
}

int document_get_manifest(struct fetcher *f, const struct job *job, struct document *doc,
                          struct manifest *ret, struct err *e)
{
    const char *name = job->ref.digest != NULL ? job->ref.digest : job->ref.tag;
    if (document_get(f, job, FETCH_MANIFEST, name, -1, doc, e) < 0)
        return e->code;
    if (manifest_parse(ret, doc->media_type[0] != '\0' ? doc->media_type : NULL, doc->bytes.data,
                       doc->bytes.len, e) < 0) {
        document_done(doc);
        return err_wrap(e, "manifest of %s", job->ref.path);
    }
    return 0;
}

const struct descriptor *document_choose(const struct job *job, const struct manifest *index,
                                         struct err *e)
{
    const struct descriptor *d = manifest_choose(index, &job->platform);
    if (d == NULL)
        err_set(e, ERR_NOT_FOUND, "no matching manifest for %s in the manifest list entries",
                platform_text(&job->platform).s);
    return d;
}

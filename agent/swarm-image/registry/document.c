/* document.c - see document.h. */
#include "agent/swarm-image/registry/document.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"

/* Asks once, and waits. `ret` is the event that ended it. */
static int fetch(struct fetcher *f, const struct fetch_request *r, int file,
                 struct fetch_event *ret, struct err *e)
{
    if (fetcher_get(f, r, file, e) < 0)
        return e->code;
    do {
        if (fetcher_next(f, ret, e) < 0)
            return e->code;
        if (ret->kind == FETCH_FAILED)
            return err_set(e, ret->code < 0 ? ret->code : ERR_IO, "%s", ret->text);
    } while (ret->kind != FETCH_DONE);
    return 0;
}

/* False unless `name` is a digest, and the store has these bytes undamaged. */
static bool read_stored(const struct job *job, const char *name, struct document *d)
{
    struct err e;
    struct digest want;
    if (!digest_parse(name, &want))
        return false;
    CLEANUP(freep) char *path = xasprintf("%s/blobs/sha256/%s", job->store, want.hex);
    if (fs_read_file(AT_FDCWD, path, MANIFEST_BYTES_MAX, &d->bytes, &e) == 0) {
        d->digest = digest_of(d->bytes.data, d->bytes.len);
        d->is_stored = digest_equal(&want, &d->digest);
    }
    if (!d->is_stored)
        document_done(d);
    return d->is_stored;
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

/* From the registry; after a HEAD, from the store if that has it. */
static int download(struct fetcher *f, const struct job *job, struct fetch_request *r, int64_t size,
                    struct document *d, struct err *e)
{
    struct fetch_event ev = {0};
    CLEANUP(closep) int file = memfd_create("document", MFD_CLOEXEC);
    if (file < 0)
        return err_errno(e, errno, "memfd");
    if (fetch(f, r, file, &ev, e) < 0)
        return e->code;
    if (ev.is_head && !read_stored(job, strchr(r->name, ':') != NULL ? r->name : ev.digest, d)) {
        r->method = FETCH_GET;
        if (ftruncate(file, 0) < 0)
            return err_errno(e, errno, "truncate");
        if (fetch(f, r, file, &ev, e) < 0)
            return e->code;
    }
    memcpy(d->media_type, ev.media_type, sizeof(d->media_type));
    if (d->is_stored)
        return 0;
    if (lseek(file, 0, SEEK_SET) < 0)
        return err_errno(e, errno, "seek");
    if (fs_read_fd(file, MANIFEST_BYTES_MAX, &d->bytes, e) < 0)
        return e->code;
    d->digest = digest_of(d->bytes.data, d->bytes.len);
    return check(d, r->name, ev.digest, size, e);
}

int document_get(struct fetcher *f, const struct job *job, enum fetch_kind kind,
                 const struct descriptor *wanted, struct document *ret, struct err *e)
{
    struct fetch_request r = {.id = UINT32_MAX, .kind = kind, .bytes_max = wanted->size};
    snprintf(r.name, sizeof(r.name), "%s", digest_text(&wanted->digest).s);
    if (wanted->size > MANIFEST_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "%s: %lld bytes are more than %u", r.name,
                       (long long)wanted->size, MANIFEST_BYTES_MAX);
    document_done(ret);
    return read_stored(job, r.name, ret) ? check(ret, r.name, "", wanted->size, e)
                                         : download(f, job, &r, wanted->size, ret, e);
}

void document_done(struct document *d)
{
    buf_done(&d->bytes);
    *d = (struct document){0};
}

int document_get_manifest(struct fetcher *f, const struct job *job, struct document *doc,
                          struct manifest *ret, struct err *e)
{
    struct fetch_request r = {.id = UINT32_MAX,
                              .kind = FETCH_MANIFEST,
                              .method = FETCH_HEAD_OR_GET,
                              .bytes_max = MANIFEST_BYTES_MAX};
    snprintf(r.name, sizeof(r.name), "%s",
             job->ref.digest != NULL ? job->ref.digest : job->ref.tag);
    if (download(f, job, &r, -1, doc, e) < 0)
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

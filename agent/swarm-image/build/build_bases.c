/* build_bases.c - see build_bases.h. */
#include "agent/swarm-image/build/build_bases.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "agent/swarm-image/build/buildah.h"
#include "agent/swarm-image/commands/verbs.h"
#include "agent/swarm-image/job/out.h"
#include "agent/swarm-image/layers/outgoing.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define ID_CHARS_MIN 12
#define DIR_VERSION  "Directory Transport Version: 1.1\n" /* containers-transports(5), "dir:" */

static bool has_text(const json_t *list, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (strcmp(json_string_value(json_array_get(list, i)), text) == 0)
            return true;
    return false;
}

/* By its whole name (may be NULL), or by its id as it was `written`. */
static json_t *find_stored(const struct job *job, const char *whole, const char *written)
{
    const char *hex = strncmp(written, "sha256:", 7) == 0 ? written + 7 : written;
    size_t i;
    json_t *image;
    json_array_foreach(job->images, i, image) {
        const char *id = json_string_value(json_object_get(image, "id"));
        if (strlen(hex) >= ID_CHARS_MIN && strncmp(id + 7, hex, strlen(hex)) == 0)
            return json_incref(image);
        if (whole != NULL && (has_text(json_object_get(image, "tags"), whole) ||
                              has_text(json_object_get(image, "digests"), whole)))
            return json_incref(image);
    }
    return NULL;
}

/* Of X-Registry-Config, whose keys are hosts or URLs. */
static const json_t *login_for(const struct job *job, const char *domain)
{
    const char *key, *wanted = strcmp(domain, "docker.io") == 0 ? "index.docker.io" : domain;
    json_t *login;
    json_object_foreach(json_get(job->details, "logins"), key, login) {
        const char *scheme = strstr(key, "://"), *host = scheme != NULL ? scheme + 3 : key;
        CLEANUP(freep) char *name = xstrndup(host, strcspn(host, "/"));
        if (strcmp(name, wanted) == 0 || strcmp(name, domain) == 0)
            return login;
    }
    return NULL;
}

static char *copy_of(const json_t *login, const char *key)
{
    const json_t *text = json_get(login, key);
    return json_string_length(text) > 0 ? xstrdup(json_string_value(text)) : NULL;
}

/* The image as one of job->images; NULL if it cannot be had. */
static json_t *pull(const struct job *job, const struct reference *ref, const char *whole,
                    size_t nr, struct err *e)
{
    CLEANUP(freep) char *tmp = xasprintf("%s/pull-%zu", job->tmp, nr);
    CLEANUP(json_decrefp) json_t *image = NULL;
    const json_t *login = login_for(job, ref->domain);
    struct digest digest;
    struct job own = *job;
    if (fs_mkdirs(tmp, 0700, e) < 0)
        return NULL;
    own.tmp = tmp;
    own.ref = *ref;
    own.username = copy_of(login, "username");
    own.password = copy_of(login, "password");
    own.identity_token = copy_of(login, "identitytoken");
    own.registry_token = copy_of(login, "registrytoken");
    int rv = pull_image(&own, &image, &digest, e);
    free(own.username);
    if (rv < 0)
        return NULL;
    CLEANUP(freep) char *name = reference_name(ref);
    out_line("base",
             json_pack("{s:O s:s* s:o}", "image", image, "tag", ref->digest == NULL ? whole : NULL,
                       "digest", json_sprintf("%s@%s", name, digest_text(&digest).s)));
    json_t *blobs = json_array(), *layers = json_object_get(image, "layers");
    for (size_t i = 0; i < json_array_size(layers); i++)
        json_array_append(blobs, json_object_get(json_array_get(layers, i), "blob"));
    json_object_set_new(image, "layers", blobs);
    return STEAL(image);
}

static int link_blob(const struct job *job, const struct descriptor *d, const char *dir,
                     const char *name, struct err *e)
{
    CLEANUP(freep) char *from = xasprintf("%s/blobs/sha256/%s", job->store, d->digest.hex);
    CLEANUP(freep) char *to = xasprintf("%s/%s", dir, name != NULL ? name : d->digest.hex);
    return link(from, to) < 0 && errno != EEXIST ? err_errno(e, errno, "link %s", from) : 0;
}

static int lay_out(const struct job *job, const json_t *image, size_t nr, struct err *e)
{
    struct outgoing o;
    CLEANUP(freep) char *dir = xasprintf("%s/base-%zu", job->tmp, nr);
    CLEANUP(freep) char *version = xasprintf("%s/version", dir);
    if (fs_mkdirs(dir, 0700, e) < 0 ||
        fs_write_file(AT_FDCWD, version, DIR_VERSION, strlen(DIR_VERSION), 0600, e) < 0 ||
        outgoing_read(&o, job, image, FOR_ARCHIVE, e) < 0)
        return e->code;
    int rv = link_blob(job, &o.manifest, dir, "manifest.json", e);
    if (rv == 0)
        rv = link_blob(job, &o.parts.config, dir, NULL, e);
    for (size_t i = 0; rv == 0 && i < o.parts.len; i++)
        rv = link_blob(job, &o.parts.entries[i], dir, NULL, e);
    outgoing_done(&o);
    return rv;
}

/* Takes `words`. */
static int tell_buildah(const struct job *job, json_t *words, struct err *e)
{
    int rv = buildah_run(job, words, false, NULL, NULL, e);
    json_decref(words);
    return rv;
}

static int give(const struct job *job, const char *written, size_t nr, json_t *words, struct err *e)
{
    CLEANUP(reference_done) struct reference ref = {0};
    CLEANUP(freep) char *whole = NULL;
    if (reference_parse(&ref, written, e) == 0) { /* else it may be an id */
        reference_default_tag(&ref);
        CLEANUP(freep) char *name = reference_name(&ref);
        whole = ref.digest != NULL ? xasprintf("%s@%s", name, ref.digest) : reference_tagged(&ref);
    }
    bool anew = json_is_true(json_get(job->details, "pull"));
    CLEANUP(json_decrefp) json_t *image = find_stored(job, anew ? NULL : whole, written);
    if (image == NULL && (whole == NULL || (image = pull(job, &ref, whole, nr, e)) == NULL))
        return e->code;
    const char *id = json_string_value(json_object_get(image, "id")) + 7;
    if (lay_out(job, image, nr, e) < 0 ||
        tell_buildah(job,
                     json_pack("[s s o]", "pull", "--quiet",
                               json_sprintf("dir:" BUILDAH_HOME "/base-%zu", nr)),
                     e) < 0)
        return e->code;
    if (whole == NULL)
        return 0;
    if (ref.digest == NULL)
        return tell_buildah(job, json_pack("[s s s]", "tag", id, whole), e);
    /* The digest may be of an index, of which it has not heard. */
    json_array_append_new(words,
                          json_sprintf("--build-context=%s=container-image://%s", written, id));
    return 0;
}

int build_bases_give(const struct job *job, const json_t *names, json_t *words, struct err *e)
{
    if (json_array_size(names) > BUILD_BASES_MAX)
        return err_set(e, ERR_INVALID, "the Dockerfile names more than %d images", BUILD_BASES_MAX);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (give(job, name, i, words, e) < 0)
            return err_wrap(e, "base image %.300s", name);
    }
    return 0;
}

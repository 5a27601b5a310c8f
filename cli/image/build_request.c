/* build_request.c - see build_request.h. */
#include "cli/image/build_request.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/proxies.h"
#include "cli/image/build_context.h"
#include "cli/image/build_upload.h"
#include "cli/image/image.h"
#include "cli/image/mounted_files.h"
#include "cli/image/registry.h"
#include "cli/spec/edit/spec.h"
#include "common/fs.h"
#include "common/mem.h"
#include "common/text/base64.h"
#include "common/utf8.h"

#define SECRET_BYTES_MAX ((size_t)500 << 10)

void build_request_init(struct build_request *b, struct app *a)
{
    *b = (struct build_request){.arguments = proxies_variables(a),
                                .labels = json_object(),
                                .named_contexts = json_object(),
                                .secrets = json_object()};
    query_init(&b->query, "/build", NULL);
    query_add(&b->query, "dialect", "buildkit");
}

void build_request_done(struct build_request *b)
{
    query_done(&b->query);
    build_upload_freep(&b->ahead);
    json_decref(b->arguments);
    json_decref(b->labels);
    json_decref(b->named_contexts);
    json_decref(b->secrets);
}

void build_request_add_json(struct build_request *b, const char *parameter, const json_t *value)
{
    if (json_object_size(value) + json_array_size(value) == 0)
        return;
    CLEANUP(freep) char *text = json_dumps(value, JSON_COMPACT);
    query_add(&b->query, parameter, text);
}

int build_request_add_secret(struct build_request *b, const char *id, const char *content, size_t n,
                             struct err *e)
{
    if (n > SECRET_BYTES_MAX)
        return err_set(e, ERR_INVALID, "secret %s is larger than %zu KiB", id,
                       SECRET_BYTES_MAX >> 10);
    CLEANUP(freep) char *encoded = base64_encode(content, n);
    if (json_object_set_new(b->secrets, id, json_string(encoded)) < 0)
        return err_set(e, ERR_INVALID, "the id of a secret is not valid UTF-8");
    return 0;
}

int build_request_add_secret_file(struct build_request *b, const char *id, const char *path,
                                  struct err *e)
{
    CLEANUP(buf_wipe) struct buf content = {0};
    if (fs_read_file(AT_FDCWD, path, SECRET_BYTES_MAX, &content, e) < 0)
        return err_wrap(e, "secret %s", id);
    return build_request_add_secret(b, id, buf_str(&content), content.len, e);
}

static char *secrets_header(const struct build_request *b)
{
    if (json_object_size(b->secrets) == 0)
        return NULL;
    CLEANUP(freep) char *text = json_dumps(b->secrets, JSON_COMPACT);
    return base64_encode_url(text);
}

static void complete_query(struct build_request *b, const char *dockerfile)
{
    query_add(&b->query, "dockerfile", dockerfile);
    if (b->stack != NULL)
        query_add(&b->query, "stack", b->stack);
    build_request_add_json(b, "buildargs", b->arguments);
    build_request_add_json(b, "labels", b->labels);
    build_request_add_json(b, "buildcontexts", b->named_contexts);
}

/* `archive_fd` -1: no body. */
static int post(struct app *a, struct build_request *b, int archive_fd, bool quiet, char **ret_id,
                struct err *e)
{
    CLEANUP(freep) char *logins = registry_config(a), *secrets = secrets_header(b);
    const struct request r = {.method = "POST",
                              .path = query_path(&b->query),
                              .registry_config = logins,
                              .build_secrets = secrets,
                              .upload = archive_fd >= 0,
                              .upload_fd = archive_fd};
    return image_run_stream(a, &r, quiet, ret_id, e);
}

/* `files` NULL: the request has no archive of ours to add directories to. */
static int add_named_directories(struct build_request *b, struct build_context *files,
                                 struct err *e)
{
    const char *name;
    json_t *source;
    json_object_foreach(b->named_contexts, name, source) {
        CLEANUP(freep) char *member = NULL;
        if (spec_is_url(json_string_value(source)))
            continue;
        if (files == NULL)
            return err_set(e, ERR_INVALID,
                           "context %s can be a directory only if the main context is one", name);
        if (build_context_add_named(files, json_string_value(source), &member, e) < 0)
            return err_wrap(e, "context %s", name);
        (void)json_string_set(source, member);
    }
    return 0;
}

/* 1: the daemon needs the files as one archive. */
static int post_with_upload(struct app *a, struct build_request *b,
                            const struct build_context *files, bool quiet, char **ret_id,
                            struct err *e)
{
    CLEANUP(freep) char *list = NULL;
    if (!client_is_remote(a->client) || files->dir == NULL)
        return 1;
    int rv = build_upload(a, files, b->stack, b->uploaded, &b->ahead, &list, e);
    if (rv < 0 || list == NULL)
        return rv < 0 ? rv : 1;
    size_t plain_len = b->query.path.len;
    query_add(&b->query, "files", list);
    const char *project = basename(files->dir);
    query_add(&b->query, "project", utf8_is_whole(project) ? project : "");
    rv = post(a, b, -1, quiet, ret_id, e);
    b->query.path.len = plain_len;
    return rv == ERR_EXISTS ? 1 : rv; /* 409: the node has pruned the upload */
}

int build_request_send(struct app *a, struct build_request *b, bool quiet, char **ret_id,
                       struct err *e)
{
    bool is_piped = b->context != NULL && strcmp(b->context, "-") == 0;
    if (is_piped || (b->context != NULL && spec_is_url(b->context))) {
        if (b->dockerfile_text != NULL)
            return err_set(e, ERR_INVALID,
                           "the Dockerfile must be a file of the context, unless the context is a "
                           "directory");
        complete_query(b, b->dockerfile != NULL ? b->dockerfile : "");
        if (!is_piped)
            query_add(&b->query, "remote", b->context);
        int rv = add_named_directories(b, NULL, e);
        return rv < 0 ? rv : post(a, b, is_piped ? STDIN_FILENO : -1, quiet, ret_id, e);
    }
    CLEANUP(build_context_done) struct build_context files = {0};
    struct tar tar;
    int rv = b->mounted != NULL
                 ? mounted_files_list(&files, b->mounted, e)
                 : build_context_list(&files, b->context, b->dockerfile, b->dockerfile_text, e);
    if (rv < 0 || add_named_directories(b, &files, e) < 0)
        return e->code;
    complete_query(b, files.dockerfile);
    rv = post_with_upload(a, b, &files, quiet, ret_id, e);
    if (rv <= 0)
        return rv;
    if (build_context_pack(&files, &tar, e) < 0)
        return e->code;
    return tar_finish(&tar, post(a, b, tar.fd, quiet, ret_id, e), e);
}

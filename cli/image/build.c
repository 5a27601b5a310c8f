/* build.c - `build`: a directory goes to the daemon as a tar, and what its builder says comes back.
 * The whole directory: .dockerignore is heeded over there. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/proxies.h"
#include "cli/base/query.h"
#include "cli/image/image.h"
#include "cli/image/registry.h"
#include "cli/image/stdin_dockerfile.h"
#include "cli/image/tar.h"
#include "common/fs.h"
#include "common/mem.h"

#define DOCKERFILE_AS ".dockerfile.given" /* one from outside the context, in the archive */

/* KEY=VALUE; a KEY alone has the value of our environment, or is left out, where `from_env`.
 * `pairs` has the defaults. */
static int add_pairs(struct query *q, const char *param, const struct opts *o, const char *flag,
                     bool from_env, json_t *pairs, struct err *e)
{
    size_t it = 0;
    for (const char *pair; (pair = opts_next(o, flag, &it)) != NULL;) {
        size_t n = strcspn(pair, "=");
        const char *value = pair[n] == '=' ? pair + n + 1 : from_env ? getenv(pair) : "";
        if (value != NULL && json_object_setn_new(pairs, pair, n, json_string(value)) < 0)
            return err_set(e, ERR_INVALID, "--%s %.*s: not valid UTF-8", flag, (int)n, pair);
    }
    CLEANUP(freep) char *text = json_dumps(pairs, JSON_COMPACT);
    query_add(q, param, text);
    return 0;
}

static int add_options(struct app *a, struct query *q, const struct opts *o, struct err *e)
{
    static const struct {
        const char *flag, *param;
    } texts[] = {{"tag", "t"},
                 {"target", "target"},
                 {"platform", "platform"},
                 {"network", "networkmode"},
                 {"add-host", "extrahosts"}},
      switches[] = {{"quiet", "q"},       {"pull", "pull"}, {"no-cache", "nocache"},
                    {"squash", "squash"}, {"rm", "rm"},     {"force-rm", "forcerm"}};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        size_t it = 0;
        for (const char *value; (value = opts_next(o, texts[i].flag, &it)) != NULL;)
            query_add(q, texts[i].param, value);
    }
    for (size_t i = 0; i < ARRAY_SIZE(switches); i++)
        if (opts_switch(o, switches[i].flag))
            query_add(q, switches[i].param, "1");
    if (opts_is_set(o, "cache-from"))
        app_warn(a, "--cache-from is ignored: the builder has no cache");
    CLEANUP(json_decrefp) json_t *arguments = proxies_variables(a), *labels = json_object();
    int rv = add_pairs(q, "buildargs", o, "build-arg", true, arguments, e);
    return rv < 0 ? rv : add_pairs(q, "labels", o, "label", false, labels, e);
}

static int ask(struct app *a, const struct opts *o, struct query *q, int context, struct err *e)
{
    CLEANUP(freep) char *logins = registry_config(a);
    const struct request r = {.method = "POST",
                              .path = query_path(q),
                              .registry_config = logins,
                              .upload = true,
                              .upload_fd = context};
    const char *id_file = opts_text(o, "iidfile");
    CLEANUP(freep) char *id = NULL;
    int rv = image_run_stream(a, &r, false, &id, e);
    if (rv < 0 || id_file == NULL)
        return rv;
    if (id == NULL)
        return err_set(e, ERR_CORRUPT, "cannot write %s: the daemon sent no image ID", id_file);
    CLEANUP(closep) int fd = open(id_file, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    return fd < 0 ? err_errno(e, errno, "--iidfile %s", id_file)
                  : fs_write_all(fd, id, strlen(id), e);
}

int build_image(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(query_done) struct query q;
    CLEANUP(stdin_dockerfile_done) struct stdin_dockerfile piped = {0};
    const char *context = o->args[0], *file = opts_text(o, "file");
    bool is_context_piped = strcmp(context, "-") == 0;
    bool is_file_piped = file != NULL && strcmp(file, "-") == 0;
    struct tar tar;
    struct stat st;
    query_init(&q, "/build", NULL);
    if (add_options(a, &q, o, e) < 0)
        return e->code;
    if (is_context_piped && is_file_piped)
        return err_set(e, ERR_INVALID, "the context and the Dockerfile cannot both be -");
    if (is_context_piped && (file != NULL || !stdin_dockerfile_is_given())) {
        query_add(&q, "dockerfile", file != NULL ? file : "");
        return ask(a, o, &q, STDIN_FILENO, e);
    }
    if ((is_context_piped || is_file_piped) && stdin_dockerfile_save(&piped, e) < 0)
        return e->code;
    file = is_file_piped ? piped.path : file;
    CLEANUP(freep) char *dir = realpath(is_context_piped ? piped.dir : context, NULL);
    if (dir == NULL || stat(dir, &st) < 0 || !S_ISDIR(st.st_mode))
        return err_set(e, ERR_NOT_FOUND, "unable to prepare context: %s is not a directory",
                       o->args[0]);
    CLEANUP(freep) char *path = file != NULL ? realpath(file, NULL) : NULL;
    if (file != NULL && path == NULL)
        return err_errno(e, errno, "%s", file);
    size_t n = strlen(dir);
    bool is_outside = path != NULL && (strncmp(path, dir, n) != 0 || path[n] != '/');
    query_add(&q, "dockerfile", path == NULL ? "" : is_outside ? DOCKERFILE_AS : path + n + 1);
    const struct tar_plan plan = {
        .dir = dir, .name = ".", .more = is_outside ? path : NULL, .more_as = DOCKERFILE_AS};
    return tar_start(&tar, &plan, e) < 0 ? e->code : tar_finish(&tar, ask(a, o, &q, tar.fd, e), e);
}

static const struct flag build_own[] = {
    {"add-host", 0, FLAG_LIST, "list", "Add an /etc/hosts entry during the build: NAME:IP", NULL},
    {"build-arg", 0, FLAG_LIST, "list", "Set a build argument: NAME=VALUE (do not use for secrets)",
     NULL},
    {"cache-from", 0, FLAG_LIST, "list", "Images to use as a cache (ignored, with a warning)",
     NULL},
    {"file", 'f', FLAG_TEXT, "file",
     "Path of the Dockerfile (default PATH/Dockerfile); - is standard input", NULL},
    {"force-rm", 0, FLAG_SWITCH, NULL,
     "Remove intermediate containers after a failure (swarmd always does)", NULL},
    {"iidfile", 0, FLAG_TEXT, "file", "Write the image ID to this file", NULL},
    {"label", 0, FLAG_LIST, "list", "Set an image label: KEY=VALUE", NULL},
    {"network", 0, FLAG_TEXT, "string", "Network of RUN instructions: host or none (default host)",
     NULL},
    {"no-cache", 0, FLAG_SWITCH, NULL, "Do not use a build cache (none is ever used)", NULL},
    {"platform", 0, FLAG_TEXT, "string", "Target platform, such as linux/arm64", NULL},
    {"pull", 0, FLAG_SWITCH, NULL, "Pull base images even if they are present locally", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Print only the image ID", NULL},
    {"rm", 0, FLAG_SWITCH, NULL, "Remove intermediate containers (swarmd always does)", "true"},
    {"squash", 0, FLAG_SWITCH, NULL, "Merge the layers into one", NULL},
    {"tag", 't', FLAG_LIST, "list", "Name of the image: NAME[:TAG]", NULL},
    {"target", 0, FLAG_TEXT, "string", "Build stage to stop at", NULL},
    {0},
};
const struct flag *const build_flags[] = {build_own, NULL};

/* parts.c - see parts.h. */
#include "cli/backup/engine/restore/parts.h"

#include <string.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/query.h"
#include "cli/image/image.h"
#include "cli/spec/edit/spec.h"
#include "common/backup/offsite_restore.h"
#include "common/json.h"
#include "common/linux/command.h"
#include "common/linux/spawn.h"
#include "common/mem.h"
#include "common/reason.h"
#include "common/text/base64.h"

#define DESCRIBE_MS_MAX 600000

int restore_load_state(const struct restore_source *s, const json_t *index, struct backup_input *in,
                       struct err *e)
{
    const char *key = spec_text(index, "StateKey");
    const struct backup_part text = {key, strlen(key)};
    in->name = "the backup's state";
    if (offsite_catalog_load(s->catalog, s->access, spec_text(index, "State"), &in->file, e) < 0 ||
        backup_check(&in->file, &in->header, e) < 0 ||
        backup_file_key(&in->file, text, in->file_key, e) < 0)
        return err_wrap(e, "%s", in->name);
    return 0;
}

int restore_describe_state(const struct restore_source *s, const json_t *index, json_t **ret,
                           struct err *e)
{
    CLEANUP(backup_input_done) struct backup_input in = {0};
    CLEANUP(buf_wipe) struct buf text = {0};
    struct backup_contents contents;
    if (restore_load_state(s, index, &in, e) < 0 ||
        backup_open(&in.file, in.file_key, &contents, e) < 0)
        return e->code;
    CLEANUP(freep) char *program = spawn_sibling("swarm-manager", "sbin");
    CLEANUP(freep) char *input = base64_encode(contents.snapshot.data, contents.snapshot.len);
    const struct command describe = {.argv =
                                         (const char *[]){program, RESTORE_DESCRIBE_ARGUMENT, NULL},
                                     .input = input,
                                     .output_bytes_max = CLIENT_BODY_BYTES_MAX,
                                     .timeout_ms = DESCRIBE_MS_MAX,
                                     .cancel_fd = -1};
    if (command_run(&describe, &text, e) == 0 &&
        (*ret = json_parse(buf_str(&text), text.len, e)) != NULL)
        return 0;
    return err_wrap(e, "read the backup's state");
}

struct upload {
    struct app *app;
    const char *path;
    json_t *warnings;
};

static int put_archive(void *arg, int fd, struct err *e)
{
    const struct upload *u = arg;
    const struct request q = {.method = "PUT", .path = u->path, .upload = true, .upload_fd = fd};
    CLEANUP(response_done) struct response answer = {0};
    int rv = client_call_once(u->app->client, &q, &answer, e);
    if (json_get(answer.headers, "swarm-volume-warning") != NULL)
        app_warn(u->app, "%s", spec_text(answer.headers, "swarm-volume-warning"));
    json_array_append(u->warnings, json_get(answer.headers, "swarm-volume-warning"));
    return rv == 0 && answer.status >= 400 ? response_error(&answer, e) : rv;
}

int restore_put_part(const struct restore_source *s, const json_t *entry, const char *path,
                     struct err *e)
{
    return offsite_catalog_dump(s->catalog, s->access, spec_text(entry, "Part"), put_archive,
                                &(struct upload){s->app, path, s->warnings}, e);
}

int restore_check_node(const struct restore_source *s, const json_t *item, struct err *e)
{
    const char *version = spec_text(item, "To.Description.Engine.EngineVersion");
    if (json_get(item, "Directory") == NULL || strverscmp(version, "0.5") >= 0 ||
        (spec_get(item, "Census.IsFile") == NULL &&
         !(s->spares && spec_says(item, "Storage", "shared"))))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "%s is a single file or on a file server, which version %s of node %s would "
                   "restore wrongly: upgrade the node",
                   spec_text(item, "Directory"), version,
                   spec_text(item, "To.Description.Hostname"));
}

int restore_directory(const struct restore_source *s, const json_t *item, const char *step,
                      struct err *e)
{
    CLEANUP(query_done) struct query q;
    query_init(&q, "/swarm.v1/volumes/-/archive", NULL); /* an older swarmd refuses that name */
    query_add(&q, "node", spec_text(item, "To.ID"));
    query_add(&q, "directory", spec_text(item, "Directory"));
    query_add(&q, "step", step);
    CLEANUP(freep)
    char *words =
        xasprintf("%s,%s,%s", spec_get(item, "Census.IsFile") != NULL ? RESTORE_SINGLE_FILE : "",
                  s->is_whole ? RESTORE_WHOLE : "", s->spares ? RESTORE_SPARE : "");
    query_add(&q, "path", words);
    return strcmp(step, "unpack") == 0
               ? restore_put_part(s, item, query_path(&q), e)
               : client_json(s->app->client, "PUT", query_path(&q), NULL, NULL, e);
}

int restore_move_slots(struct app *a, const json_t *item, const char *from, struct err *e)
{
    if (from[0] == '\0' || spec_says(item, "To.ID", from))
        return 0;
    CLEANUP(query_done) struct query q;
    query_init(&q, "/swarm.v1/volumes/%s/release", spec_text(item, "Name"));
    query_add(&q, "from", from);
    query_add(&q, "to", spec_text(item, "To.ID"));
    int rv = client_json(a->client, "POST", query_path(&q), NULL, NULL, e);
    bool holds_no_slot = rv == ERR_NOT_FOUND || (rv < 0 && e->reason == REASON_VOLUME_NOT_ON_NODE);
    return holds_no_slot ? 0 : rv;
}

static int load_image(void *arg, int fd, struct err *e)
{
    const struct request q = {
        .method = "POST", .path = "/images/load?quiet=1", .upload = true, .upload_fd = fd};
    int rv = image_run_stream(arg, &q, true, NULL, e);
    return rv > 0 ? err_set(e, ERR_IO, "it was not loaded") : rv;
}

int restore_load_image(const struct restore_source *s, const json_t *image, struct err *e)
{
    CLEANUP(json_decrefp) json_t *here = NULL;
    const char *id = spec_text(image, "ID");
    /* Of an index, the node may have only its own platform. */
    bool is_index = json_array_size(json_get(image, "Platforms")) > 1;
    if ((is_index || app_getf(s->app, "/images/%i/json", id, &here, e) < 0) &&
        offsite_catalog_dump(s->catalog, s->access, spec_text(image, "Part"), load_image, s->app,
                             e) < 0)
        return err_wrap(e, "image %s", id);
    return 0;
}

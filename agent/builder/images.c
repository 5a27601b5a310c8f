/* images.c - swarm-build's calls that concern the image store: base images, built images, pushes.
 */
#include "agent/builder/call.h"
#include "agent/image/manifest.h"
#include "agent/image/records.h"
#include "agent/image/visit.h"
#include "common/json.h"
#include "common/mem.h"

static const char *text_of(const struct builder_call *c, const char *key)
{
    return json_string_value(json_object_get(c->request, key));
}

static void end_with(struct builder_call *c, json_t *answer)
{
    builder_call_answer(c, answer);
    builder_call_end(c, NULL);
}

static void fail(struct builder_call *c, int rv, const struct err *e)
{
    struct err why = *e;
    why.code = rv;
    builder_call_end(c, &why);
}

static void send_event(const struct builder_call *c, const char *action, const char *reference)
{
    c->options->ops->image_event(c->options->arg, action, reference);
}

static void on_progress(void *arg, const char *line)
{
    json_t *j = json_parse(line, strlen(line), NULL);
    if (j != NULL)
        builder_call_note(arg, BUILDER_PROGRESS, json_pack("{s:o}", "line", j));
}

static void cancel_request(struct builder_call *c)
{
    image_request_cancel(c->work);
}

/* ---- base images ---- */

static void end_checked(struct builder_call *c, int rv, const struct err *e)
{
    struct err why = rv < 0 ? *e : (struct err){0};
    const struct image *image =
        rv == 0 ? image_resolve(c->options->images, text_of(c, "id"), &why) : NULL;
    if (image == NULL) {
        fail(c, rv < 0 ? rv : why.code, &why);
        return;
    }
    json_t *layers = json_array();
    for (size_t i = 0; i < image->layers_len; i++)
        json_array_append_new(layers, image_layer_json(&image->layers[i]));
    end_with(c, json_pack("{s:s s:o}", "id", image->id, "layers", layers));
}

/* A check may wait long for a registry and cannot be canceled, so it can outlive its call. */
struct check {
    struct builder_call *call; /* NULL: it has ended */
};

static void on_checked(void *arg, int rv, const struct err *e)
{
    CLEANUP(freep) struct check *k = arg;
    if (k->call != NULL)
        end_checked(k->call, rv, e);
}

static void abandon_check(struct builder_call *c)
{
    struct check *k = c->work;
    k->call = NULL;
    builder_call_end(c, &(struct err){ERR_CANCELED, "canceled"});
}

static void check(struct builder_call *c, const char *image_id)
{
    const struct builder_options *o = c->options;
    json_object_set_new(c->request, "id", json_string(image_id));
    c->work = xmemdup(&(struct check){c}, sizeof(struct check));
    c->cancel = abandon_check;
    if (!o->ops->check_image(o->arg, image_id, text_of(c, "reference"), text_of(c, "auth"),
                             on_checked, c->work))
        on_checked(c->work, 0, NULL);
    else if (c->is_canceled) /* as its pull ended */
        abandon_check(c);
}

static void on_pulled(void *arg, int rv, const struct err *e, const json_t *result)
{
    struct builder_call *c = arg;
    c->cancel = NULL;
    if (rv < 0) {
        fail(c, rv, e);
        return;
    }
    send_event(c, "pull", text_of(c, "reference"));
    check(c, json_string_value(json_object_get(result, "id")));
}

static bool is_for_platform(const struct image_config *config, const char *text)
{
    struct platform want;
    if (text == NULL || platform_parse(text, &want, NULL) < 0)
        return true;
    return strcmp(config->os, want.os) == 0 &&
           strcmp(config->architecture, want.architecture) == 0 &&
           (config->variant[0] == '\0' || want.variant[0] == '\0' ||
            strcmp(config->variant, want.variant) == 0);
}

static int resolve(struct builder_call *c, struct err *e)
{
    const struct image_pull_args args = {.reference = text_of(c, "reference"),
                                         .platform = text_of(c, "platform"),
                                         .auth = text_of(c, "auth")};
    if (json_is_true(json_object_get(c->request, "pull"))) {
        c->cancel = cancel_request;
        c->work = image_pull(c->options->images, &args, on_progress, on_pulled, c, e);
        return c->work != NULL ? 0 : e->code;
    }
    const struct image *image = image_resolve(c->options->images, args.reference, e);
    if (image == NULL)
        return e->code;
    if (!is_for_platform(image->config, args.platform))
        return err_set(e, ERR_NOT_FOUND, "the local image is for %s/%s", image->config->os,
                       image->config->architecture);
    check(c, image->id);
    return 0;
}

void builder_resolve(struct builder_call *c)
{
    struct err e;
    if (resolve(c, &e) < 0)
        builder_call_end(c, &e);
}

/* ---- built images ---- */

static void on_recorded(void *arg, int rv, const struct err *e)
{
    struct builder_call *c = arg;
    size_t i;
    json_t *tag;
    if (rv < 0) {
        fail(c, rv, e);
        return;
    }
    json_array_foreach(json_object_get(c->request, "tags"), i, tag)
        send_event(c, "tag", json_string_value(tag));
    end_with(c, json_object());
}

void builder_record(struct builder_call *c)
{
    struct err e;
    char **tags = NULL;
    int rv = json_get_strings(c->request, "tags", &tags, &e);
    if (rv == 0)
        rv = image_record_built(c->options->images, json_object_get(c->request, "image"), tags,
                                on_recorded, c, &e);
    strv_free(tags);
    if (rv != 0)
        on_recorded(c, rv < 0 ? rv : 0, &e);
}

static void on_pushed(void *arg, int rv, const struct err *e, const json_t *result)
{
    struct builder_call *c = arg;
    (void)result;
    if (rv < 0) {
        fail(c, rv, e);
        return;
    }
    send_event(c, "push", text_of(c, "reference"));
    end_with(c, json_object());
}

void builder_push(struct builder_call *c)
{
    struct err e;
    c->cancel = cancel_request;
    c->work = image_push(c->options->images, text_of(c, "reference"), text_of(c, "auth"),
                         on_progress, on_pushed, c, &e);
    if (c->work == NULL)
        builder_call_end(c, &e);
}

void builder_image_layers(struct builder_call *c)
{
    struct image_store *store = c->options->images;
    CLEANUP(json_decrefp) json_t *list = image_list_json(store, NULL, NULL);
    json_t *chains = json_object(), *item;
    size_t i;
    json_array_foreach(list, i, item) {
        const struct image *image =
            image_resolve(store, json_string_value(json_object_get(item, "Id")), NULL);
        for (size_t k = 0; image != NULL && k < image->layers_len; k++)
            json_object_set_new(chains, image->layers[k].chain.hex, json_true());
    }
    end_with(c, chains);
}

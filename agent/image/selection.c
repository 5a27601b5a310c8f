/* selection.c - see selection.h. */
#include "agent/image/selection.h"

#include <string.h>

#include "common/json.h"
#include "common/mem.h"

json_t *selection_entry(json_t *selection, const struct image *image)
{
    size_t i;
    json_t *entry, *layers = json_array();
    json_array_foreach(selection, i, entry) {
        if (strcmp(json_string_value(json_object_get(entry, "id")), image->id) == 0) {
            json_decref(layers);
            return entry;
        }
    }
    for (i = 0; i < image->layers_len; i++)
        json_array_append_new(layers, json_string(digest_text(&image->layers[i].blob).s));
    entry = json_pack("{s:s, s:s, s:o, s:[]}", "id", image->id, "manifest", image->manifest,
                      "layers", layers, "tags");
    json_array_append_new(selection, entry);
    return entry;
}

static void add_tag(json_t *selection, const struct image *image, const char *tagged)
{
    size_t i;
    json_t *had, *tags = json_object_get(selection_entry(selection, image), "tags");
    json_array_foreach(tags, i, had) {
        if (strcmp(json_string_value(had), tagged) == 0)
            return;
    }
    json_array_append_new(tags, json_string(tagged));
}

/* Adds what has ref's name, and its tag if it has one; returns how many tags that were. */
static size_t add_named(json_t *selection, const struct records *r, const struct reference *ref)
{
    size_t found = 0;
    CLEANUP(freep) char *name = reference_name(ref);
    CLEANUP(freep) char *tagged = ref->tag != NULL ? reference_tagged(ref) : xasprintf("%s:", name);
    for (size_t i = 0; i < r->len; i++) {
        for (char **tag = r->images[i]->tags; tag != NULL && *tag != NULL; tag++) {
            bool fits = ref->tag != NULL ? strcmp(*tag, tagged) == 0
                                         : strncmp(*tag, tagged, strlen(tagged)) == 0;
            if (fits)
                add_tag(selection, r->images[i], *tag);
            found += fits;
        }
    }
    return found;
}

json_t *selection_to_save(const struct records *r, char *const *names, struct err *e)
{
    json_t *selection = json_array();
    for (; *names != NULL; names++) {
        struct reference ref;
        size_t found = 0;
        if (reference_parse(&ref, *names, NULL) == 0) {
            if (ref.digest == NULL)
                found = add_named(selection, r, &ref);
            reference_done(&ref);
        }
        const struct image *image = found == 0 ? records_resolve(r, *names, e) : NULL;
        if (image != NULL) {
            (void)selection_entry(selection, image);
        } else if (found == 0) {
            json_decref(selection);
            return NULL;
        }
    }
    return selection;
}

json_t *selection_to_push(const struct records *r, const struct reference *ref, struct err *e)
{
    json_t *selection = json_array();
    if (add_named(selection, r, ref) > 0)
        return selection;
    struct reference any = *ref;
    any.tag = NULL;
    CLEANUP(freep) char *familiar = reference_familiar(ref);
    CLEANUP(freep) char *name = reference_familiar_name(ref);
    if (add_named(selection, r, &any) > 0)
        err_set(e, ERR_NOT_FOUND, "tag does not exist: %s", familiar);
    else
        err_set(e, ERR_NOT_FOUND, "An image does not exist locally with the tag: %s", name);
    json_decref(selection);
    return NULL;
}

char *selection_mount_from(const struct records *r, const json_t *selection,
                           const struct reference *ref)
{
    size_t i;
    json_t *entry;
    CLEANUP(freep) char *there = xasprintf("%s/", ref->domain);
    json_array_foreach(selection, i, entry) {
        const struct image *image =
            records_by_id(r, json_string_value(json_object_get(entry, "id")));
        for (char **at = image->digests; at != NULL && *at != NULL; at++) {
            const char *path = *at + strlen(there);
            if (strncmp(*at, there, strlen(there)) != 0)
                continue;
            CLEANUP(freep) char *other = xstrndup(path, strcspn(path, "@"));
            if (strcmp(other, ref->path) != 0)
                return STEAL(other);
        }
    }
    return NULL;
}

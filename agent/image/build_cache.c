/* build_cache.c - see build_cache.h. */
#include "agent/image/build_cache.h"

#include "agent/image/errand.h"
#include "common/mem.h"

/* A name that was only ever given here is not looked for on Docker Hub, where anybody may own it.
 */
static void add_local_images(struct image_store *s, const char *reference, json_t *details)
{
    const json_t *platforms = json_object_get(details, "platforms");
    json_t *ids = json_array();
    for (size_t i = 0; i < json_array_size(platforms); i++) {
        struct err none;
        const struct image *image =
            image_resolve_for(s, reference, json_string_value(json_array_get(platforms, i)), &none);
        if (image != NULL)
            json_array_append_new(ids, json_string(image->id));
    }
    bool has_all = json_array_size(ids) == json_array_size(platforms);
    json_object_set_new(details, "local", ids);
    json_object_set_new(details, "is_local_only",
                        json_boolean(has_all && !image_needs_lookup(s, reference)));
}

struct image_request *image_build_cache(struct image_store *s, const char *reference,
                                        const char *auth, json_t *details,
                                        image_progress_cb progress, image_result_cb done, void *arg,
                                        struct err *e)
{
    if (json_object_get(details, "platforms") != NULL)
        add_local_images(s, reference, details);
    json_t *spec = json_pack("{s:s s:o}", "reference", reference, "details", details);
    if (errand_add_auth(spec, auth, e) < 0) {
        json_decref(spec);
        return NULL;
    }
    struct errand *errand = errand_begin(s, BUILD_CACHE, spec, e);
    return errand != NULL ? errand_join(errand, progress, done, arg) : NULL;
}

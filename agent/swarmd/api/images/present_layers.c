/* present_layers.c - POST /swarm.v1/images/present-layers. */
#include "agent/image/present_layers.h"

#include "agent/swarmd/api/images/images.h"
#include "agent/swarmd/api/request/reply.h"
#include "common/json.h"
#include "common/mem.h"

void api_image_present_layers(struct api *a, struct http_request *r, const char *name)
{
    (void)name;
    CLEANUP(json_decrefp) json_t *body = api_body(r);
    if (body == NULL)
        return;
    const json_t *layers = json_get(body, "Layers");
    size_t n = json_array_size(layers);
    CLEANUP(freep) struct digest *diff_ids = xcalloc(n + 1, sizeof(*diff_ids));
    bool is_valid = layers == NULL || json_is_array(layers);
    for (size_t i = 0; is_valid && i < n; i++) {
        const char *text = json_string_value(json_array_get(layers, i));
        is_valid = text != NULL && digest_parse(text, &diff_ids[i]);
    }
    if (!is_valid) {
        http_reply_error(r, 400, "Layers must be a list of diff IDs (sha256:...)");
        return;
    }
    size_t present = image_count_present_layers(a->images, diff_ids, n);
    api_reply_json(r, 200, json_pack("{sI}", "Present", (json_int_t)present));
}

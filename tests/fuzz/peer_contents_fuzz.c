/* peer_contents_fuzz.c - another node's list of an image's layers. Its digests become file names,
 * and its sizes bound the downloads. */
#include <assert.h>

#include "agent/swarm-image/peer/contents.h"
#include "common/json.h"
#include "common/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void check_digest(const struct digest *d, const json_t *sent)
{
    assert(strspn(d->hex, "0123456789abcdef") == DIGEST_HEX_CHARS);
    assert(strcmp(digest_text(d).s, json_string_value(sent)) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct manifest m;
    struct err e = {0};
    if (contents_parse(&m, p, n, &e) < 0) {
        assert(e.code == ERR_CORRUPT);
        return 0;
    }
    CLEANUP(json_decrefp) json_t *sent = json_loadb((const char *)p, n, 0, NULL);
    const json_t *layers = json_object_get(sent, "layers");
    check_digest(&m.config.digest, json_object_get(sent, "id"));
    assert(m.len == json_array_size(layers) && m.len <= MANIFEST_LAYERS_MAX);
    for (size_t i = 0; i < m.len; i++) {
        check_digest(&m.entries[i].digest, json_object_get(json_array_get(layers, i), "digest"));
        assert(m.entries[i].size >= 0 && m.entries[i].size <= LAYER_BYTES_MAX);
        assert(manifest_layer_url(&m, i, 0) == NULL); /* a node cannot send us to another host */
    }
    manifest_done(&m);
    return 0;
}
